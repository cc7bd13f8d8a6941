//! URLs get their default ports, and mistakes name their lines.

use super::*;
use crate::tests::assert_mistake;

#[test]
fn a_url_has_the_port_of_its_scheme() {
    for (text, shown) in [
        ("aaa://ocs.example.net", "aaa://ocs.example.net:3868"),
        ("aaas://[::1];transport=tcp", "aaas://[::1]:5658"),
        ("aaa://[::1]:7", "aaa://[::1]:7"),
    ] {
        assert_eq!(Url::parse(text).unwrap().to_string(), shown);
    }
}

#[test]
fn a_mistake_names_its_line() {
    let peer = "'aaa://localhost'";
    let question =
        |avps| format!("questions.q = {{ command = 'Accounting', avps = {{ {avps} }} }}");
    let [unknown, open, none] =
        ["Accounting-Record-Type = 1, Colour = '{c}'", "Accounting-Record-Type = '{kind'", ""]
            .map(question);
    for (url, more, line, words) in [
        ("'aaa://localhost;transport=sctp'", "", 2, "always TCP"),
        ("['aaa://localhost', 'http://localhost/']", "", 2, "neither `aaa://`"),
        ("['aaa://localhost', 'aaa://localhost:3868']", "", 2, "already connects"),
        ("'aaas://localhost'", "", 2, "needs `ca_file`"),
        (peer, "cert_file = 'a.pem'", 2, "no peer has TLS"),
        (peer, "identity = 'a b'", 6, "no name of a host"),
        (peer, "watchdog_ms = 1000", 6, "too small"),
        (peer, "interfaces = ['Gx']", 6, "Gx"),
        (peer, "dictionary.A = { code = 1, type = 'Time', values.B = 1 }", 6, "Enumerated"),
        (peer, unknown.as_str(), 6, "\"Colour\" is not known"),
        (peer, open.as_str(), 6, "not closed"),
        (peer, none.as_str(), 6, "needs the AVP"),
    ] {
        let text = format!(
            "[service.ocs]\nurl = {url}\n[service.ocs.diameter]\norigin_host = '*.example.net'\n\
             origin_realm = 'example.net'\n{more}\n[site]\n"
        );
        assert_mistake(&text, line, words);
    }
}
