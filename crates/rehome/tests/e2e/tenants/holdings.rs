//! What a tenant has, by the ways that people take: files, history, spreadsheets and forms.

use std::fs;

use serde_json::Value;

use super::objects::wav;
use super::provider::Party::{B100, CarrierOfB};
use super::provider::Provider;
use crate::harness::program::{self, assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::sdk::script::{PATIENCE, node};

#[test]
fn an_export_has_the_recordings_and_boxes_of_one_tenant_alone() {
    let stage = Stage::new("objects_files");
    let long = "0123456789".repeat(900_000);
    for (key, content) in [
        ("recordings/b.test/2027/long.wav", long.as_str()),
        ("recordings/a.test/other.wav", "of a"),
        ("voicemail/100@a.test/1-1-x.wav", "of a"),
        ("voicemail/100@b.test/greeting-1.wav", "a greeting"),
        ("voicemail/gone@b.test/1-1-x.wav", "a message"),
    ] {
        let file = format!("sounds/{key}");
        fs::create_dir_all(stage.path(&file).with_file_name("")).expect("the folder is writable");
        stage.write(&file, content);
    }
    let storage = format!("[storage]\nfolder = {:?}\n", stage.path("sounds"));
    let all = Provider::start_on(stage, true, &storage);
    let said = all.objects("b", &format!("export b.test {}", all.stage.path("out").display()));
    assert_has(&said.succeeded(), &["recordings: 1", "voicemail: 2"]);
    assert!(all.stage.read("out/recordings/2027/long.wav") == long);
    assert_eq!(all.stage.read("out/voicemail/gone/1-1-x.wav"), "a message");

    let files = "/v1/tenants/b.test/files";
    let b = all.client("b");
    let page = b.get::<Value>(&format!("{files}?limit=1&cursor=recordings/2027/long.wav"));
    assert_eq!(page.expect("they are its own")["next"], "voicemail/100/greeting-1.wav");
    for name in ["recordings/../a.test/other.wav", "voicemail/100@a.test/1-1-x.wav"] {
        assert!(b.text("GET", &format!("{files}/{name}"), "").is_err(), "{name}");
    }
    let recording = format!("{files}/recordings/2027/long.wav");
    assert!(b.text("DELETE", &recording, "").is_err());
    all.client("operator").text("DELETE", &recording, "").expect("the operator may");
    assert!(!all.stage.path("sounds/recordings/b.test").exists());
    assert_has(&all.objects("b", "purge b.test").err, &["403"]);
}

#[test]
fn the_history_has_what_came_by_file_by_the_older_routes_and_by_spreadsheet() {
    let all = Provider::start("objects_history", true);
    let trunk = r#"{"settings": {"user": "u"}, "password": "sesame"}"#;
    all.client("operator").text("PUT", "/v1/trunks/b", trunk).expect("it is sound");
    all.client("b")
        .text("PUT", "/v1/users/100", r#"{"settings": {}, "password": "open sesame"}"#)
        .expect("it is sound");
    let sheet = all.stage.write("numbers.csv", "Name;To\r\n600;user:100\r\n601;user:101\r\n");
    let import = format!("import b.test/numbers {}", sheet.display());
    all.make(&import);
    all.stage.write("numbers.csv", &all.make("list b.test/numbers --csv"));
    assert_eq!(all.make(&import), "Nothing was changed.\n");
    for (settings, told) in [
        (r#"{"settings": {"numbers": ["600"]}}"#, "belongs to b.test/numbers/600"),
        (r#"{"settings": {"forward": ["queue:9"]}}"#, "needs a queue `9`"),
    ] {
        let refusal = all.client("b").text("PUT", "/v1/users/101", settings).expect_err(settings);
        assert_has(&refusal.to_string(), &[told]);
    }

    let history = all.make("changes b.test");
    let told = [
        "b.test/menus/m  made by an editor of the file",
        "b.test/trunks/b  changed by the operator",
        "password: (not shown)",
        "b.test/users/100  changed by the token of b.test",
        "b.test/numbers/601  made by the operator",
    ];
    assert_has(&history, &told);
    assert!(!history.contains("sesame"));
    assert!(!all.objects("b", "changes b.test").succeeded().contains("trunks"));
    assert_eq!(all.make("changes b.test/numbers/600").lines().count(), 2);
}

#[test]
fn a_tenant_is_made_and_erased_in_the_forms_of_the_console() {
    let stage = Stage::new("objects_forms");
    let storage = format!("[storage]\nfolder = {:?}\n", stage.path("sounds"));
    let sound = stage.path("sounds/recordings/b.test/2027-01-01/090000-100-1.wav");
    fs::create_dir_all(sound.with_file_name("")).expect("the folder is writable");
    fs::write(&sound, wav()).expect("the folder is writable");
    let mut all = Provider::start_on(stage, true, &storage);
    assert_eq!(all.ask_as(CarrierOfB, "=1+1@far.test", "INVITE sip:+494022221@b.test", ""), 486);
    assert_eq!(all.ask(B100, "INVITE sip:+4969555555@b.test", ""), 486);
    let url = format!("http://{}", all.admin());
    let legs = || rehome(&["legs", "--csv", "--admin", &url, "--token", "b"]).succeeded();
    wait_until("both legs", PATIENCE, || legs().lines().count() == 3);

    let mut script = node("test/offices.mjs");
    script.args([&url, "operator", crate::harness::process::PROGRAM]);
    let downloaded = program::run(script.arg(all.stage.path("site.toml"))).succeeded();
    assert_eq!(downloaded, legs());
}

#[test]
fn commands_keep_to_the_tenant_that_they_are_given_and_refuse_a_misspelt_one() {
    let all = Provider::start("objects_commands", true);
    let file = all.stage.path("site.toml").display().to_string();
    let import = |tenant: &str, sheet: &str| {
        let sheet = all.stage.write("staff.csv", sheet).display().to_string();
        rehome(&["users", "import", &sheet, "--tenant", tenant, "--config", &file])
    };
    let staff = "name,password\n102,a-long-password\n";
    assert_has(&import("bb.test", staff).printed(), &["bb.test"]);
    let foreign = import("b.test", "name,password\n102@a.test,a-long-password\n");
    assert_has(&foreign.printed(), &["102@a.test is no user of b.test"]);
    import("b.test", staff).succeeded();
    let users = rehome(&["users", "list", "--config", &file]).succeeded();
    assert!(users.contains("102@b.test") && users.matches("102@").count() == 1, "{users}");

    let admin = all.admin().to_string();
    let cdrs =
        |tenant| rehome(&["cdrs", "--tenant", tenant, "--admin", &admin, "--token", "operator"]);
    assert_has(&cdrs("b.test").succeeded(), &["calls: 0"]);
    assert_has(&cdrs("bb.test").err, &["there is no tenant bb.test"]);
}

#[test]
fn a_user_and_an_object_that_ask_for_a_number_at_once_do_not_both_get_it() {
    let all = Provider::start("objects_race", true);
    let of_users = all.client("b");
    let of_objects = all.client("b");
    for number in 600..640 {
        let settings = format!(r#"{{"settings": {{"numbers": ["{number}"]}}}}"#);
        let path = format!("/v1/tenants/b.test/numbers/{number}");
        std::thread::scope(|scope| {
            let user = scope.spawn(|| of_users.text("PUT", "/v1/users/101", &settings).is_ok());
            let object = of_objects.text("PUT", &path, r#"{"to": "user:100"}"#);
            assert_ne!(user.join().expect("it only asks"), object.is_ok(), "{number}: {object:?}");
        });
    }
}
