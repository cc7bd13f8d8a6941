//! The LDAP port against slapd: replies, both kinds of TLS, several servers, and broken ones.

use test_support::certificates::Authority;
use test_support::servers::slapd::{PASSWORD, READER, Slapd};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

const SEARCHES: &str = "
[service.billing.searches]
by_uid.base = 'dc=example,dc=com'
by_uid.filter = '(uid={uid})'
by_uid.attributes = ['CN', 'mobile', 'jpegPhoto']
by_dn = { base = 'uid={uid},ou=people,dc=example,dc=com', scope = 'base', attributes = [] }
like = { base = 'dc=example,dc=com', filter = '(uid={uid}*)', attributes = ['description'] }
astray = { base = 'ou=nowhere,dc=example,dc=com', attributes = [] }
";

fn start(scratch: &Scratch) -> (Slapd, String) {
    let person = |rdn: &str, more: &str| {
        format!(
            "dn: {rdn},ou=people,dc=example,dc=com\nobjectClass: inetOrgPerson\nsn: -\n{more}\n\n"
        )
    };
    let entries = person("uid=ann", "cn: Ann\ncn: Annie\njpegPhoto:: /wA=")
        + &person("uid=a*\\,(b)", "cn: Odd")
        + &person("uid=large", &format!("cn: -\ndescription: {}", "x".repeat(40_000)));
    let files = Authority::new("directory").issue(scratch.path(), "127.0.0.1");
    let slapd = Slapd::start(scratch.path(), &entries, [&files.cert_file, &files.key_file]);
    let password = scratch.write("password", PASSWORD);
    let ca_file = files.ca_file;
    (slapd, format!("bind_dn = '{READER}'\npassword_file = {password:?}\nca_file = {ca_file:?}\n"))
}

fn desk(urls: &[String], keys: &str) -> Desk {
    Desk::new(&format!("[service.billing]\nurl = {urls:?}\n{keys}{SEARCHES}"))
}

fn of(name: &str, uid: &str) -> Question {
    ask(name, &json!({ "uid": uid }))
}

#[tokio::test]
async fn h41_entries_are_found_by_values_that_stay_values() {
    let scratch = Scratch::new("ldap-values");
    let (mut slapd, keys) = start(&scratch);
    let mut desk = desk(&[slapd.url()], &format!("{keys}starttls = true\n"));
    let ann = json!([{
        "dn": "uid=ann,ou=people,dc=example,dc=com",
        "CN": ["Ann", "Annie"], "mobile": [], "jpegPhoto": ["\\xff00"],
    }]);
    assert_eq!(desk.ask(&of("by_uid", "ann")).await.unwrap(), ann);
    assert_eq!(desk.ask(&of("by_dn", "ann")).await.unwrap(), json!([{ "dn": ann[0]["dn"] }]));
    for name in ["by_uid", "by_dn"] {
        let odd = desk.ask(&of(name, "a*,(b)")).await.unwrap();
        assert!(odd[0].is_object() && odd[1].is_null(), "{odd}");
        for uid in ["*", "a*", "x)(uid=ann", "\\61nn", "ann+cn=Ann", "ann,ou=people", "bob"] {
            assert_eq!(desk.ask(&of(name, uid)).await, Ok(json!([])), "{name} {uid}");
        }
    }
    assert_rejected(desk.ask(&of("like", "")).await, "`uid` is empty");
    assert_rejected(desk.ask(&of("like", "lar")).await, "more than 32768 bytes");
    assert_rejected(desk.ask(&ask("like", &json!({ "uid": ["a"] }))).await, "is no text");
    assert_rejected(desk.ask(&ask("like", &json!({}))).await, "no field `uid`");
    assert_rejected(desk.ask(&of("other", "ann")).await, "no search `other`");
    assert_rejected(desk.ask(&tell("by_uid", &json!({ "uid": "ann" }))).await, "only searched");
    assert_silent(desk.ask(&of("astray", "")).await, "noSuchObject");

    // The kept connection is dead after this, and no question suffers from it.
    slapd.kill();
    slapd.start_again();
    assert_eq!(desk.ask(&of("by_uid", "ann")).await.unwrap(), ann);
    slapd.kill();
    assert_silent(desk.ask(&of("by_uid", "ann")).await, "no connection");
}

#[tokio::test]
async fn a_wrong_certificate_or_password_is_silence_and_another_server_is_asked() {
    let [one, two] = ["ldap-one", "ldap-two"].map(Scratch::new);
    let ((first, keys), (second, _)) = (start(&one), start(&two));
    for (url, more) in [(second.url(), "starttls = true\n"), (second.secure_url(), "")] {
        let mut desk = desk(&[url], &format!("{keys}{more}"));
        assert_silent(desk.ask(&of("by_dn", "ann")).await, "TLS failed");
    }
    let mut stranger = desk(&[first.secure_url()], &keys.replace("cn=rehome", "cn=other"));
    assert_silent(stranger.ask(&of("by_dn", "ann")).await, "invalidCredentials");

    // A server that hangs costs one question half of its time, and the next ones nothing.
    let mut desk = desk(&[second.url(), first.secure_url()], &format!("{keys}pool = 2\n"));
    second.signal("-STOP");
    assert!(desk.ask(&of("by_dn", "ann")).await.unwrap()[0].is_object());
    assert!(desk.status().addresses[0].trouble.as_ref().unwrap().contains("no answer within"));
    second.signal("-CONT");
    let port = |url: String| url.rsplit(':').next().unwrap().parse::<u16>().unwrap();
    let connections = |port: u16| {
        let all = std::fs::read_to_string("/proc/net/tcp").unwrap();
        all.matches(&format!(" 0100007F:{port:04X} 01 ")).count()
    };
    (0..50).for_each(|_| desk.send(&of("by_dn", "ann")));
    desk.settle().await;
    assert_eq!(desk.events.len(), 50);
    let kept = [second.url(), first.secure_url()].map(|url| connections(port(url)));
    assert!(kept != [0, 0] && kept.iter().all(|count| *count <= 2), "{kept:?}");
}

#[tokio::test]
async fn a_refused_password_rests_until_its_file_changes() {
    let scratch = Scratch::new("ldap-lockout");
    let (slapd, keys) = start(&scratch);
    scratch.write("password", "outdated");
    let [mut one, mut other] = [(); 2].map(|()| desk(&[slapd.secure_url()], &keys));
    assert_silent(one.ask(&of("by_dn", "ann")).await, "invalidCredentials");
    assert_silent(other.ask(&of("by_dn", "ann")).await, "the password rests");
    scratch.write("password", PASSWORD);
    assert!(one.ask(&of("by_dn", "ann")).await.unwrap()[0].is_object());
}

#[tokio::test]
async fn a_server_that_sends_nonsense_costs_its_connection_alone() {
    let deep = (0..40).fold(Vec::new(), |inner, _| [vec![0x30, inner.len() as u8], inner].concat());
    let no_tls = b"\x30\x0c\x02\x01\x01\x78\x07\x0a\x01\x02\x04\x00\x04\x00";
    for (answer, keys, words) in [
        (&b"HTTP/1.1 400 Bad Request\r\n\r\n"[..], "", "is no LDAP"),
        (&deep[..], "", "is no LDAP"),
        (b"\x30\x05\x02\x01\x01\x61\x00", "", "is no LDAP"),
        (b"\x30\x84\x7f\xff\xff\xff", "", "more than 1048576 bytes"),
        (b"", "", "closed the connection"),
        (no_tls, "starttls = true\n", "refuses StartTLS"),
    ] {
        let scratch = Scratch::new("ldap-nonsense");
        let ca_file = Authority::new("any").issue(scratch.path(), "any").ca_file;
        let keys = keys.replace('\n', &format!("\nca_file = {ca_file:?}\n"));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut desk = desk(&[format!("ldap://{}", listener.local_addr().unwrap())], &keys);
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 100]).await.unwrap() > 0);
            stream.write_all(answer).await.unwrap();
        };
        let question = of("by_dn", "ann");
        assert_silent(tokio::join!(desk.ask(&question), serve).0, words);
    }
}
