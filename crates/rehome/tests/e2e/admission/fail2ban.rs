//! The real fail2ban reads the log with the shipped filter.

use std::net::SocketAddr;
use std::process::Command;

use super::line::{Line, PASSWORD, PATIENCE};
use super::users;
use crate::harness::config::{self, Intake};
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::wait_for;

const FILTER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/fail2ban/rehome.conf");

#[test]
fn a_guesser_is_banned_and_an_office_with_an_old_password_is_not() {
    let stage = Stage::new("fail2ban");
    let [edge, admin, trunk, office_at, guessing] = stage.addresses();
    let sip = config::sip(edge, &Intake::Listen(edge), trunk, 500);
    let _site = whole_site(&stage, 1, admin, &sip, &users("")).serving();
    let mut office = Line::new(office_at, edge);
    let mut guesser = Line::new(SocketAddr::from(([127, 0, 9, 66], guessing.port())), edge);
    assert_eq!(office.log_in("REGISTER sip:d.test", "alice", PASSWORD), 200);
    for _ in 0..10 {
        assert_eq!(office.log_in("REGISTER sip:d.test", "bob", "old"), 403);
        assert_eq!(guesser.log_in("REGISTER sip:d.test", "bob", "guess"), 403);
    }
    let log = wait_for("both sources in the log", PATIENCE, || {
        let log = std::fs::read_to_string(stage.path("site1.log")).ok()?;
        (log.matches("too many wrong passwords").count() == 2).then_some(log)
    });
    for prefix in ["", "2027-01-05T10:00:00.123456+00:00 host-a rehome[71]: site: "] {
        let file = stage.path("read.log");
        let lines: Vec<_> = log.lines().map(|line| format!("{prefix}{line}\n")).collect();
        std::fs::write(&file, lines.concat()).unwrap();
        let read = Command::new("fail2ban-regex").arg("--out=ip").arg(file).arg(FILTER).output();
        let banned = read.expect("`cargo xtask install` installs fail2ban").stdout;
        assert_eq!(String::from_utf8_lossy(&banned), "127.0.9.66\n", "{prefix}{log}");
    }
}
