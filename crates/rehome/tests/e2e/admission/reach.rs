//! What reaches a user's phone without a caller: MWI that nobody has subscribed to, and the call of
//! an application, with its push.

use std::io::Read as _;
use std::net::TcpListener;
use std::process::Command;

use sip_message::{Response, StatusCode};

use super::line::{Line, PASSWORD, PATIENCE, text};
use super::users;
use crate::harness::config::{self, Intake};
use crate::harness::process::PROGRAM;
use crate::harness::program;
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::wait_for;
use crate::sdk::script::{Script, python};

const CLICK: &str = "import rehome
app = rehome.Application()
app.on(rehome.Told)(lambda call, event: call.dial('a', event.body['a']))
app.serve()";

#[test]
fn a_registered_phone_gets_unsolicited_mwi_and_an_application_s_call_with_an_offer() {
    let stage = Stage::new("reach");
    let [edge, admin, trunk_at, alice_at, click, push] = stage.addresses();
    let gateway = TcpListener::bind(push).expect("the address is free");
    gateway.set_nonblocking(true).expect("it is open");
    let _click =
        Script::serve(&stage, "click", &mut python(&stage.write("click.py", CLICK)), click);
    let sip = config::sip(edge, &Intake::Listen(edge), trunk_at, 500);
    let more = format!(
        "[notifier]\nunsolicited_mwi = true\n[ring]\npush = 'wake'\n\
         [service.wake]\nurl = 'http://{push}/'\n\
         [application.click]\nurl = 'http://{click}/'\nevents = ['told']\n"
    );
    let _site = whole_site(&stage, 1, admin, &sip, &(users("") + &more)).serving();
    let mut alice = Line::new(alice_at, edge);
    let app = format!("Contact: <sip:app@{alice_at};pn-provider=fcm;pn-prid=a%3Ab>\r\n");
    let more = alice.credentials("REGISTER sip:d.test", "alice", PASSWORD) + &app;
    assert_eq!(alice.ask("REGISTER sip:d.test", "alice", &more), 200);
    let notify = alice.request("NOTIFY");
    assert_eq!(notify.body, "Messages-Waiting: no\r\n");
    alice.send(&Response::to_request(&notify, StatusCode::OK).print());

    let order = r#"{"a": "sip:alice@d.test"}"#;
    let words = ["tell", "click", "1", order, "--admin", &admin.to_string()];
    program::run(Command::new(PROGRAM).args(words)).succeeded();
    assert!(text(&alice.request("INVITE").body).contains("m=audio"));
    let (mut stream, _) = wait_for("the push", PATIENCE, || gateway.accept().ok());
    stream.set_nonblocking(true).expect("it is open");
    let mut asked = Vec::new();
    wait_for("its token", PATIENCE, || {
        let _would_block = stream.read_to_end(&mut asked);
        text(&asked).find(r#""prid":"a:b""#)
    });
}
