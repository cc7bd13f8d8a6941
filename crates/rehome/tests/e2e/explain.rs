//! `rehome explain` tells the way of a number without a server.

use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;

const OFFICE: &str = "country = 'DE'
site = { id = 1, data_dir = 'FOLDER/data' }
sip = { listen = '127.0.0.1:5060', advertise = '127.0.0.1:5060' }
registrar.domains = ['d.test']
users.home_prefixes = ['+49', '!0900']
user = [
    { name = 'ann', login = 'x7', password = 'a long password', numbers = ['+4930123451', '11'] },
    { name = 'bob', numbers = ['+4930123452'], forward = ['11', '01705550000'] },
]
b2bua = { next_hop = 'carrier', routes = [{ user_prefix = '+4940', next_hop = '127.0.0.2:5060' }] }
trunk = [{ name = 'carrier', domain = 'carrier.test', transport = 'tls', format = 'e164' }]
application.own.url = 'http://127.0.0.1:1/'
";

#[test]
fn a_number_is_routed_rung_or_refused_as_in_a_call() {
    let stage = Stage::new("explain");
    let text = OFFICE.replace("FOLDER", &stage.folder().display().to_string());
    let file = stage.write("office.toml", &text).display().to_string();
    for (from, number, told) in [
        (
            "ann",
            "0170 123456",
            &[
                "otherwise: own.",
                "leads to carrier",
                "sip:49170123456@carrier.test",
                "from sip:4930123451@",
            ][..],
        ),
        ("11", "040555555", &["Route 1, for \"+4940\", leads to 127.0.0.2:5060"]),
        ("ann", "+49900123456", &["403 Destination Not Allowed", "!0900"]),
        ("ann", "urn:service:sos", &["sent to sip:112@carrier.test", "from sip:4930123451@"]),
        ("ann", "110", &["sent to sip:110@carrier.test", "from sip:4930123451@"]),
        ("ann", "nobody", &["404 No Such User"]),
        ("carrier", "4930123452", &["rings sip:bob@", "rings sip:ann@", "to sip:491705550000@"]),
        ("carrier", "4940555555", &["refused: 404"]),
    ] {
        assert_has(&rehome(&["explain", "-c", &file, "--from", from, number]).succeeded(), told);
    }
    assert_has(&rehome(&["explain", "-c", &file, "--from", "eve", "1"]).err, &["is no user"]);
    assert!(!stage.path("data").exists());
}
