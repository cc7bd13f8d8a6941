//! Spreadsheets go into each kind of store as a whole, or not at all.

use super::*;

const STAFF: &str = "name,password,numbers\nzoë,sesame-7q,\"+49 30 123456, 11\"\n102,barley-4z,\n";

pub(super) fn import(office: &Office, bytes: impl AsRef<[u8]>, is_dry_run: bool) -> Imported {
    import_with(office, bytes, ImportOptions { is_dry_run, lifts_locks: false })
}

fn import_with(office: &Office, bytes: impl AsRef<[u8]>, options: ImportOptions) -> Imported {
    let (sheet, plan) = (Sheet::read(bytes.as_ref()).unwrap(), telephone::Plan::of("DE").unwrap());
    office.manager().import(&sheet, plan, options).unwrap()
}

#[test]
fn each_way_of_saving_a_sheet_gives_the_same_users() {
    let office = Office::new("import-forms", "users.file = 'FOLDER/users.toml'");
    assert_eq!(import(&office, STAFF, false).added, ["zoë@a.example", "102@a.example"]);
    let tabs = "Name\tPassword\tNumbers\r\nzoë\tsesame-7q\t030 123456; 11\r\n102\tbarley-4z\r\n";
    let wide = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    for form in [
        format!("\u{feff}{STAFF},,\n").into_bytes(),
        wide(&format!("\u{feff}{tabs}")),
        b"sep=;\nStaff;;\n\nName;Extension;DID;Number\nZ;zo\xeb;4930123456;11,0\nB;102.0;;".into(),
        "user,numbers\rzoë@a.example,\"'+4930123456, 11\"\r=\"102\",".into(),
    ] {
        let done = import(&office, &form, false);
        assert_eq!(done.unchanged, 2, "{}: {done:?}", String::from_utf8_lossy(&form));
    }
}

#[test]
fn one_mistake_names_its_line_and_changes_nothing() {
    for store in ["users = {}", "users.file = 'FOLDER/users.toml'", "users.url = 'sqlite:FOLDER/u'"]
    {
        let office = Office::new("import-mistakes", store);
        let count = || office.manager().list().unwrap().users().len();
        for (line, cause) in [
            ("bob,millet-2k,4.93E+10", "has lost digits"),
            ("bob,millet-2k,30123457", "may have lost its +"),
            ("bob,millet-2k,\"4,930,123,457\"", "one number or several"),
            ("bob,millet-2k,030123456", "belongs to both zoë@a.example and bob@a.example"),
            ("bob,millet-2k,102", "belongs to both"),
            ("bob,#NAME?,", "the error of a formula"),
            ("１００,millet-2k,", "digits that no phone dials"),
            ("102,millet-2k,", "is also in line 3"),
            ("Total,,", "a row of sums"),
            (",millet-2k,12", "the name is empty"),
            ("bob,millet-2k,12,13", "more cells"),
            ("bob@c.example,millet-2k,", "is not served here"),
        ] {
            let mistakes = import(&office, format!("{STAFF}\n{line}\n"), false).mistakes;
            assert!(matches!(&mistakes[..], [(5, why)] if why.contains(cause)), "{mistakes:?}");
        }
        assert_eq!((import(&office, STAFF, true).added.len(), count()), (2, 0));
        import(&office, STAFF, false);
        let swap = import(&office, "name,numbers\n102,11\nzoë,\nbob,12\n", false);
        assert_eq!((swap.changed.len(), swap.without_password, count()), (2, 1, 3), "{swap:?}");
        assert!(office.manager().has_password("zoë", "sesame-7q").unwrap());
        assert_eq!(import(&office, "name\n12\n", false).mistakes.len(), 1);
    }
}

#[test]
fn a_cut_off_sheet_and_a_password_in_a_guessed_encoding_change_nothing() {
    let office = Office::new("import-damaged", "users.file = 'FOLDER/users.toml'");
    for (row, cause) in [
        (&b"bob,sesame-7q,\"+4"[..], "a quote is never closed"),
        (b"bob,sesame-7", "the last row lacks cells"),
        (b"bob,s\xe9same-7q,\n", "save the file as UTF-8"),
    ] {
        let sheet = [b"name,password,dial\nann,sesame-7q,\n", row].concat();
        let mistakes = import(&office, sheet, false).mistakes;
        assert!(matches!(&mistakes[..], [(3, why)] if why.contains(cause)), "{mistakes:?}");
        assert_eq!(office.manager().list().unwrap().users().len(), 0);
    }
}

#[test]
fn a_prefix_that_may_have_lost_its_plus_is_refused() {
    let office = Office::new("import-prefixes", "users.file = 'FOLDER/users.toml'");
    let mistakes = import(&office, "name,dial\na,44\nb,+44\nc,'44\nd,030\n", true).mistakes;
    assert!(matches!(&mistakes[..], [(2, why)] if why.contains("+44")), "{mistakes:?}");
}

#[test]
fn weak_passwords_are_refused_or_else_counted() {
    let office = Office::new(
        "import-weak",
        "users = { file = 'FOLDER/users.toml', allow_weak_passwords = true }",
    );
    let sheet = "name,password\nzoë,sesame\n102,open\n";
    assert_eq!(import(&office, sheet, true).weak_passwords, 2);
    office.configure("users.file = 'FOLDER/users.toml'");
    assert_eq!(import(&office, sheet, false).mistakes.len(), 2);
    let weak = || Ok(Password::Set("201".into()));
    let added = office.manager().put("201", false, Default::default(), weak);
    assert!(added.is_err_and(|why| why.contains("easy to guess")));
}

#[test]
fn the_exports_of_other_pbxs_keep_their_passwords() {
    for (export, key, value) in [
        (
            "extension,password,name,ringtimer,tech,dial,user,secret\n\
             201,,Desk,15,pjsip,PJSIP/201,201,sesame-7q\n\
             202,4711,Lab,0,pjsip,PJSIP/202,202,barley-4z\n",
            "ring_s",
            "15",
        ),
        (
            "action,extension,name,ringtimer,password,tech,devinfo_secret,email\n\
             edit,201,Desk,0,,sip,sesame-7q,desk@d.test\nadd,202,Lab,0,4711,sip,barley-4z,\n",
            "email",
            r#""desk@d.test""#,
        ),
        (
            "Number,FirstName,AuthID,AuthPassword,Disabled,DID\n\
             201,Desk,a1B2,sesame-7q,0,+4930123456:4930123457\n202,Lab,c3D4,barley-4z,0,\n",
            "numbers",
            r#"["+4930123456","+4930123457"]"#,
        ),
        (
            "extension,number_alias,password,enabled\n201,21,sesame-7q,true\n202,,barley-4z,WAHR\n",
            "numbers",
            r#"["21"]"#,
        ),
    ] {
        let office = Office::new("import-exports", "users.file = 'FOLDER/users.toml'");
        let done = import(&office, export, false);
        assert_eq!((done.added.len(), done.locked.len()), (2, 0), "{done:?}");
        assert!(office.manager().has_password("201", "sesame-7q").unwrap());
        assert!(office.manager().has_password("202", "barley-4z").unwrap());
        assert_eq!(office.manager().find("201").unwrap().unwrap()[key].to_string(), value);
        assert_eq!(import(&office, export.replace(',', ";"), false).unchanged, 2);
    }
}

#[test]
fn an_extension_that_was_turned_off_or_barred_is_not_set_free_in_silence() {
    for export in [
        "extension,password,enabled\n201,sesame,false\n",
        "extension;password;enabled\n201;sesame;FALSCH\n",
        "extension,password,enabled\n201,sesame,\n",
        "Number,AuthID,AuthPassword,Disabled\n201,a1B2,sesame,1.0\n",
    ] {
        let office = Office::new("import-disabled", "users.file = 'FOLDER/users.toml'");
        assert_eq!(import(&office, export, false).locked, ["201@a.example"], "{export}");
        assert!(!office.manager().has_password("201", "sesame").unwrap());
    }
    let barred = Sheet::read(b"Number,AuthPassword,DisableExternalCalls\n201,a,0\n202,b,1\n");
    assert!(matches!(barred.unwrap().lost[..], [(3, _)]));
}

#[test]
fn an_export_loses_its_thousands_and_keeps_its_choice_of_mail() {
    let office = Office::new("import-mail", "users.file = 'FOLDER/users.toml'");
    let export = "Number;Auth Password;Email Address;VM Email Options\n\
                  8.001;sesame-7q;ann@example.com;2\n8 002;barley-4z;bob@example.com;0\n";
    assert_eq!(import(&office, export, false).added, ["8001@a.example", "8002@a.example"]);
    let email = |name| office.manager().find(name).unwrap().unwrap()["email"].take();
    assert_eq!(email("8001"), "ann@example.com");
    assert!(email("8002").is_null());
}

#[test]
fn a_row_that_freepbx_would_not_add_makes_no_user() {
    let office = Office::new("import-actions", "users.file = 'FOLDER/users.toml'");
    let done = import(&office, "action,extension,devinfo_secret\ndel,201,\nTotal,603,\n", false);
    assert_eq!((done.added.len(), done.mistakes.len()), (0, 2));
}

#[test]
fn an_older_sheet_unlocks_a_user_only_when_asked_to() {
    let office = Office::new("import-locks", "users.file = 'FOLDER/users.toml'");
    let ann = || office.manager().find("ann").unwrap().unwrap();
    import(&office, "name,password,locked\nann,replaced,yes\n", false);
    let older = "name,password,locked,ring_s\nann,stolen,,20\n";
    assert_eq!(import(&office, older, false).kept_locked, ["ann@a.example"]);
    assert_eq!((ann()["locked"].as_bool(), ann()["ring_s"].as_u64()), (Some(true), Some(20)));

    let options = ImportOptions { is_dry_run: false, lifts_locks: true };
    assert_eq!(import_with(&office, "name,locked\nann,no\n", options).changed.len(), 1);
    assert_ne!(ann()["locked"], true);
    assert!(office.manager().has_password("ann", "replaced").unwrap());
}
