//! Debian's slapd holds the users and answers an application, which also asks a SOAP service on
//! Spyne. The sections of the configuration are those of the manual.

use std::process::Command;
use std::time::{Duration, Instant};

use sip_message::Method;

use crate::harness::certificates::Authority;
use crate::harness::config;
use crate::harness::pair::{Pair, T1};
use crate::harness::process::Node;
use crate::harness::servers::slapd::{LIMITED, PASSWORD, READER, Slapd};
use crate::harness::stage::Stage;
use crate::harness::{let_pass, program, sized, wait_for};
use crate::sdk::script::{PATIENCE, Script, example};
use crate::users::{logs_in, users};

const LDAP_PAGE: &str = include_str!("../../../../docs/operating/ldap.md");
const SERVICES_PAGE: &str = include_str!("../../../../docs/operating/services.md");
const PEOPLE: &str = "ou=people,dc=example,dc=com";

fn person(uid: &str, more: &str) -> String {
    format!("dn: uid={uid},{PEOPLE}\nobjectClass: inetOrgPerson\nsn: -\n{more}\n\n")
}

fn start_slapd(stage: &Stage, entries: &str) -> Slapd {
    let files = Authority::new("directory").issue(stage.folder(), "127.0.0.1");
    std::fs::copy(files.ca_file, stage.path("ca.pem")).expect("the folder is writable");
    stage.write("ldap.password", &format!("{PASSWORD}\n"));
    Slapd::start(&stage.path("slapd"), entries, [&files.cert_file, &files.key_file])
}

/// The block of a page that has this section, with this `url` and the files of the test.
fn documented(stage: &Stage, page: &str, section: &str, url: &str) -> String {
    let mut blocks = page.split("```").filter_map(|block| block.strip_prefix("toml"));
    let block = blocks.find(|block| block.contains(section)).expect("the page has it");
    let line = |line: &str| match line.split_once(" = ") {
        Some(("url", _)) => format!("url = {url:?}\n"),
        Some((key @ ("password_file" | "ca_file"), file)) => {
            format!("{key} = {:?}\n", stage.path(file.split('"').nth(1).expect("it is quoted")))
        }
        _ => format!("{line}\n"),
    };
    block.lines().map(line).collect()
}

/// `rehome check --reach` for this configuration: whether it succeeded, and what it printed.
fn reach(stage: &Stage, text: &str) -> (bool, String) {
    let mut check = Command::new(stage.program("check"));
    let file = stage.write("check.toml", &config::open_to_callers(text));
    check.args(["check", "--reach", "--config"]).arg(file);
    let ran = program::run(&mut check);
    (ran.status.success(), ran.printed())
}

#[test]
fn users_of_slapd_log_in_and_go_on_while_it_is_away() {
    let stage = Stage::new("ldap_users");
    // More than a page, and more than slapd gives to those without a limit of their own.
    let (count, away) = sized((600, 2), (100_000, 60));
    let user = |n| person(&format!("u{n}"), &format!("cn: -\nuserPassword: word-{n}"));
    let entries: String = (0..count).map(user).collect();
    let hashed = person("hashed", "cn: -\nuserPassword: {SSHA}c2FsdGVk");
    let mut slapd = start_slapd(&stage, &(entries + &hashed));
    let [sip, admin, trunk] = stage.addresses();
    let section = documented(&stage, LDAP_PAGE, "[users.ldap]", &slapd.secure_url());
    let text = config::lone(&stage.path("data"), admin, sip, trunk)
        + &section.replace("\"example.com\"", "\"office.example\"")
        + "every_s = 1\n";

    let (is_good, said) = reach(&stage, &text);
    assert!(is_good && said.contains("lets us log in"), "{said}");
    let (is_good, said) = reach(&stage, &text.replace(READER, "cn=nobody,dc=example,dc=com"));
    assert!(!is_good && said.contains("invalidCredentials"), "{said}");
    stage.write("office.toml", &text.replace(READER, LIMITED));
    let said = users(&stage, "list", "").1.to_string();
    assert!(said.contains("only 500 of the users: raise its size limit"), "{said}");

    let began = Instant::now();
    let mut node = Node::start(&stage, "office", &text, admin);
    let status = node.wait_until("knows all", PATIENCE, |it| {
        it.state == "serving" && it.directory[1].users == count
    });
    let read = began.elapsed();
    assert_eq!(status.directory[1].left_out, 1);
    assert!(logs_in(&stage, sip, "u0", "word-0") && !logs_in(&stage, sip, "u0", "word-1"));
    assert!(!logs_in(&stage, sip, "hashed", "{SSHA}c2FsdGVk"), "a hash is no password");
    assert!(!logs_in(&stage, sip, "u*", "word-0"), "a name is no filter");
    assert!(users(&stage, "check", "").1.to_string().contains("`userPassword` is hashed"));
    assert!(users(&stage, "remove u0", "").1.to_string().contains("only reads LDAP"));

    slapd.kill();
    let killed = Instant::now();
    node.wait_until("misses slapd", PATIENCE, |status| status.directory[1].trouble.is_some());
    // None of these has logged in before.
    let mut logins = 0;
    while logins < 2 || killed.elapsed().as_secs() < away {
        logins += 1;
        let n = count - logins;
        assert!(logs_in(&stage, sip, &format!("u{n}"), &format!("word-{n}")), "u{n}");
        let_pass(Duration::from_millis(500));
    }
    let gone = format!("dn: uid=u1,{PEOPLE}\nchangetype: delete\n\n");
    let new = format!("dn: uid=hashed,{PEOPLE}\nchangetype: modify\nreplace: userPassword\n");
    slapd.change(&format!("{gone}{new}userPassword: mended"));
    slapd.start_again();
    let back = Instant::now();
    node.wait_until("sees the changes", PATIENCE, |status| status.directory[1].left_out == 0);
    let seen = back.elapsed();
    assert!(logs_in(&stage, sip, "hashed", "mended") && !logs_in(&stage, sip, "u1", "word-1"));
    stage.say(&format!(
        "{count} users were known {read:.1?} after the start; all of {logins} logged in while \
         slapd was dead for {:.0?}; its changes counted {seen:.1?} after its return",
        back - killed
    ));
}

/// The final status of a call, which the callee answers with 486 if it comes there.
fn call(pair: &mut Pair, from: &str, to: &str) -> u16 {
    let [from, to] = [from, to].map(|user| format!("sip:{user}@example.com"));
    pair.caller.dial(&from, &to);
    wait_for("a final response", PATIENCE, || {
        pair.turn();
        if let Some(there) = pair.callee.take_request(&Method::Invite) {
            pair.callee.respond(&there, 486);
        }
        let heard = pair.caller.take(|it| it.response(&Method::Invite).is_some())?;
        Some(heard.response(&Method::Invite)?.status.code()).filter(|code| *code >= 200)
    })
}

#[test]
fn h41_an_application_asks_slapd_and_a_soap_service_and_values_stay_values() {
    let stage = Stage::new("ldap_soap");
    let name = "Bob <b> & \"Sons\" </callee>";
    let entries = person("bob", &format!("cn: {name}\ntelephoneNumber: +49 30 1234"));
    let slapd = start_slapd(&stage, &entries);
    stage.write("crm.password", "crm word\n");
    let [callee, crm_at, server_at] = stage.addresses();
    // Debian's packages are for Debian's Python.
    let mut crm = Command::new("/usr/bin/python3");
    crm.args(["-u", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/ldap/crm.py")]);
    let crm = Script::serve(&stage, "crm", &mut crm, crm_at);
    let _server = Script::serve(&stage, "look_up", &mut example("look_up.py"), server_at);

    for (round, (version, path)) in [("1.1", "soap"), ("1.2", "soap12")].into_iter().enumerate() {
        let [sip, admin] = stage.addresses();
        let soap =
            documented(&stage, SERVICES_PAGE, "[service.crm]", &format!("http://{crm_at}/{path}"));
        let text = config::lone(&stage.path(path), admin, sip, callee)
            + &format!("[application.look-up]\nurl = 'http://{server_at}/'\nwithin_ms = 30000\n")
            + "events = ['begin', 'replied']\n"
            + &documented(&stage, LDAP_PAGE, "[service.directory]", &slapd.url())
            + &soap.replace("\"1.1\"", &format!("{version:?}"));
        let (is_good, said) = reach(&stage, &text);
        assert!(is_good && said.contains("lets us log in"), "{said}");
        let _node = Node::start(&stage, path, &text, admin).serving();
        let mut pair = Pair::new(&stage, callee, sip, T1);

        assert_eq!(call(&mut pair, "a%3C%26b", "+49301234"), 486);
        assert!(crm.count(&format!("asked: [a<&b] [{name}]")) > round);
        assert_eq!(call(&mut pair, "mallory", "+49301234"), 603);
        for number in ["+49309999", "*", "+49*", "1)(uid=*", "%5C2a"] {
            assert_eq!(call(&mut pair, "alice", number), 404, "{number}");
        }
        assert_eq!(call(&mut pair, "unknown", "+49301234"), 503);
        let fault = ".NoSuchCustomer: we do not know this caller";
        stage.wait_logged(&format!("{path}.log"), fault, PATIENCE);
    }
}
