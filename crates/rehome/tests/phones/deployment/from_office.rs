//! The guide's office moves from one machine to three, as `docs/guide/office.md` says.

use serde_json::json;

use super::SOON;
use super::machine::Machine;
use crate::harness::program::assert_has;
use crate::harness::wait_until;
use crate::network::{EDGE, Line, sip_at};
use crate::phone::{Kind, Phone};
use crate::{first_office, office};

const CALLER: &str = "+4940654321";
/// The host of the trunk.
const TRUNK: u8 = 99;
const HOSTS: &str = "
[deployment]
hosts = [
  { name = 'a', site = 1, address = '127.0.1.1' },
  { name = 'b', site = 2, address = '127.0.2.1' },
]
";

#[test]
fn an_office_takes_its_users_its_trunk_and_its_bills_along() {
    office::test("deployment_from_office", |stage| {
        let mut server = first_office::start(stage, sip_at(TRUNK).ip(), "");
        let settings = json!({ "domain": EDGE.ip() });
        let mut caller = Phone::start(stage, (Kind::Pjsip, CALLER), (TRUNK, Line::Open), &settings);
        caller.wait_ready().expect("it starts");
        caller.call("+4930123456").expect("it dials");
        wait_until("the trunk leg", SOON, || {
            first_office::run("rehome legs --from 1h").out.contains(CALLER)
        });
        server.kill();

        stage.write("office.toml", &(stage.read("office.toml") + HOSTS));
        let a = Machine::on_loopback(stage, "a", 1);
        let b = Machine::on_loopback(stage, "b", 2);
        a.rehome("init office.toml --host a").succeeded();
        b.rehome(&a.rehome("invite b").succeeded().replace("rehome ", "")).succeeded();
        wait_until("the trunk leg at b", SOON, || b.rehome("legs --from 1h").out.contains(CALLER));
        assert_has(&b.rehome("users list").succeeded(), &["alice", "bob"]);
        assert_has(&b.rehome("routes list").succeeded(), &["carrier"]);
    });
}
