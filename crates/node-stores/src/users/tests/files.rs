//! Users in the configuration and in a file of their own.

use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt, PermissionsExt};

use super::*;

const FILE: &str = "users.file = 'FOLDER/users.toml'";

#[test]
fn a_file_is_changed_and_broken_and_known_users_go_on() {
    let office = Office::new("file", FILE);
    let mut directory = office.open();
    adds_changes_and_removes(&office, &mut directory);
    assert!(!office.read("users.toml").contains("sesame"));
    assert_eq!(office.path("users.toml").metadata().expect("a file").mode() & 0o777, 0o600);

    office.write("users.toml", "[[user]]\nname = 'new'\ncall_max = 1\n");
    wait_for_trouble(&directory, "users.toml:3: unknown field `call_max`");
    assert!(Directory::open(&office.config()).is_err_and(|why| why.contains("mean `calls_max`")));
    std::fs::remove_file(office.path("users.toml")).expect("a file");
    wait_for_trouble(&directory, "cannot read");
    assert_eq!(ask(&mut directory, "u3")["known"], true);
    assert_eq!(ask(&mut directory, "0301234")["known"], false);

    office.write("users.toml", "\u{feff}[[user]]\r\nname = 'new'\r\n");
    wait(|| ask(&mut directory, "new")["known"] == true);
    assert_eq!((last_source(&directory).users, last_source(&directory).trouble), (1, None));
}

#[test]
fn users_of_the_configuration_need_no_restart_either() {
    let office = Office::new("inline", "[[user]]\nname = 'ann'\npassword_file = 'FOLDER/ann'");
    office.write("ann", "first\n");
    let mut directory = office.open();
    office.write("ann", "second\r\n");
    let second = Some(account::hashes("ann", "a.example", "second").0);
    wait(|| matches!(directory.find("ann", "a.example"), Found::User(_, ann) if ann.md5 == second));
    let password = || Ok(Password::Set("the third one".into()));
    office.manager().put("ann", true, Default::default(), password).expect("ann exists");
    assert_eq!(office.manager().has_password("ann", "the third one"), Ok(true));

    office.manager().remove("ann").expect("ann exists");
    assert!(office.config().users.is_some(), "the registrar would be open to everybody");
    adds_changes_and_removes(&office, &mut directory);
    office.configure("user = []\n[users]");
    wait(|| last_source(&directory).users == 0);
    adds_changes_and_removes(&office, &mut directory);
}

#[test]
fn who_logs_in_has_both_hashes_and_the_default_bounds() {
    let users = "users.calls_max = 2\n[[user]]\nname = 'a'\npassword = 'x'\ncalls_per_minute = 3";
    let name = Name { name: "a".into(), domain: "a.example".into() };
    let told = Office::new("who", users).open().who_is(name);
    let Some(engine::Input::Is(_, Some(user))) = told else { panic!("the user is known") };
    assert_eq!(user.hashes, admission::Hashes::of("a", "a.example", "x"));
    assert_eq!(user.bounds, Bounds { calls_max: Some(2), calls_per_minute: Some(3) });
}

#[test]
fn a_change_keeps_comments_line_ends_links_and_a_chosen_mode() {
    let office = Office::new("comments", FILE);
    let bob = "# Sales\r\n[[user]]\r\nname = 'bob'\r\n# He is slow.\r\nring_s = 40 # seconds\r\n";
    office.write("real", &format!("# Ours.\r\n\r\n[[user]]\r\nname = 'ann' # Ann\r\n\r\n{bob}"));
    std::os::unix::fs::symlink("real", office.path("users.toml")).expect("a link");
    std::fs::set_permissions(office.path("real"), Permissions::from_mode(0o640)).expect("ours");
    office.manager().remove("ann").expect("ann exists");
    office.change("bob", json!({"ring_s": 50})).expect("bob exists");
    assert_eq!(office.read("real"), format!("# Ours.\r\n\r\n{}", bob.replace("40", "50")));
    assert_eq!(office.path("real").metadata().expect("a file").mode() & 0o777, 0o640);
}

#[test]
fn a_user_who_is_in_two_places_is_told_of_and_removed_from_both() {
    let office = Office::new("twice", &format!("{FILE}\n[[user]]\nname = 'ann'\nring_s = 1"));
    office.write("users.toml", "[[user]]\nname = 'ann'\nring_s = 2");
    assert_eq!(ask(&mut office.open(), "ann")["ring_s"], 1);
    assert_eq!(office.manager().list().expect("good files").mistakes.len(), 1);
    office.manager().remove("ann").expect("ann exists");
    assert_eq!(ask(&mut office.open(), "ann")["known"], false);
}

#[test]
fn the_check_of_users_warns_of_what_fails_at_the_first_call_or_login() {
    let office =
        Office::new("slips", &format!("{FILE}\nring.numbers = {{ 11 = 'ann', 12 = 'bbo' }}"));
    let warnings = |users: &str| {
        office.write("users.toml", &format!("user = [{users}]"));
        office.manager().list().expect("good files").warnings(&office.config())
    };
    let good = "{ name = 'ann', password = 'x' }, { name = 'bbo', forward = ['11', 'voicemail'] }";
    assert_eq!(warnings(good), [""; 0]);
    let ann = format!("{{ name = 'ann', sha256 = '{}', forward = ['bob'] }}", "0".repeat(64));
    let all = warnings(&format!("{ann}, {{ name = '112' }}"));
    let wanted = [
        "112@a.example: whoever dials 112 makes an emergency call",
        "users without a hash for MD5: 1, such as ann@a.example",
        "ring.numbers: `bbo` is no user",
        "ann@a.example: no call is forwarded to `bob`",
    ];
    assert!(all.len() == 4 && all.iter().zip(wanted).all(|(a, b)| a.starts_with(b)), "{all:?}");
    let many: String = (0..25).map(|n| format!("{{ name = 'u{n}', forward = ['x'] }}, ")).collect();
    assert_eq!(warnings(&(many + good))[20..], ["and 5 more"]);
}

#[test]
fn the_check_of_a_configuration_names_the_line() {
    let office = Office::new("check", "");
    office.write("users.toml", "[[user]]\nname = 'a'\n[[user]]\nname = 'a'\ndomain = 'a.example'");
    for (users, said) in [
        (FILE, "users.toml:4: a@a.example has two entries"),
        ("[[user]]\nname = 'a@b'", ":6: \"a@b\" is no name"),
        ("[[user]]\nname = 'a'\npassword = ''", ":7: the password is empty"),
        ("[[user]]\nname = 'a'\npassword = 'x'\nmd5 = ''", ":7: the password is given in two"),
        ("[[user]]\nname = 'a'\nsha256 = 'abc'", ":7: `sha256` is not 64"),
        ("[[user]]\nname = 'a'\nforward = ['a b']", ":7: no call can be forwarded"),
        ("[[user]]\nname = 'a'\nring_s = 0", ":7: ring_s = 0"),
        ("[users]\nfile = 'a'\nurl = 'sqlite:a'", ":7: both `file` and `url`"),
        ("[users]\nurl = 'postgres://a:b@127.0.0.1/d'", "it holds a password"),
        ("[users]\nurl = 'sqlite:a'\nquery = 'SELECT :name'", "it has a parameter"),
        ("[users]\nquery = 'SELECT 1'", ":6: `query` is only for a database"),
    ] {
        office.configure(users);
        let checked = node_config::examine(&office.path("office.toml"), None, &Compiled::default());
        let told = change::told(checked.err().unwrap_or_default());
        assert!(told.contains(said), "{users}: {told}");
    }
}
