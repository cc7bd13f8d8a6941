//! One call each way between a PBX, which knows neither the password nor PRACK, and SIPp behind the
//! carrier.

use std::time::Duration;

use sip_message::{Method, Request, Response};
use user_agent::Dialog;

use super::PATIENCE;
use super::carrier::Carrier;
use crate::harness::agent::Agent;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::{wait_for, wait_until};

pub(super) struct Calls {
    outward: Dialog,
    inward: Dialog,
    far_ends: [Sipp; 2],
}

impl Calls {
    pub(super) fn place(stage: &Stage, carrier: &Carrier, pbx: &mut Agent) -> Self {
        let callee = Sipp::callee(stage, "uas_carrier", carrier.callee, 1);
        let to = format!("sip:+442079460000@{}", pbx.edges[0]);
        let mut outward = Dialog::outgoing(pbx, "sip:alice@pbx.test", &to);
        succeed(pbx, &mut outward, Method::Invite);

        let load = Load { calls: 1, per_second: 100, hold: Duration::ZERO };
        let caller = Sipp::caller(stage, "uac_carrier", stage.address(), carrier.inner, &load);
        let invite = request(pbx, &Method::Invite);
        assert_eq!(invite.uri.user().expect("a number"), "+4930123456", "the number in To");
        let pracks = carrier.told("PRACK answered").len();
        pbx.respond(&invite, 180);
        wait_until("the caller's PRACK", PATIENCE, || {
            carrier.told("PRACK answered").len() > pracks
        });
        let inward = Dialog::incoming(&invite, &pbx.respond(&invite, 200));
        request(pbx, &Method::Ack);
        Self { outward, inward, far_ends: [callee, caller] }
    }

    /// The PBX changes its call and hangs up. Its INFO has the other caller hang up.
    pub(super) fn end(mut self, pbx: &mut Agent) {
        succeed(pbx, &mut self.outward, Method::Invite);
        succeed(pbx, &mut self.outward, Method::Bye);
        succeed(pbx, &mut self.inward, Method::Info);
        let bye = request(pbx, &Method::Bye);
        pbx.respond(&bye, 200);
        for far_end in &mut self.far_ends {
            let figures = far_end.finish(PATIENCE);
            assert_eq!((figures.successful, figures.failed), (1, 0));
        }
    }
}

/// The final response to a request.
pub(super) fn ask(agent: &mut Agent, dialog: &mut Dialog, method: Method) -> Response {
    agent.ask_in(dialog, method.clone());
    wait_for(&format!("the answer to {method}"), PATIENCE, || {
        agent.turn();
        agent.take_final(&method)
    })
}

fn succeed(agent: &mut Agent, dialog: &mut Dialog, method: Method) {
    let response = ask(agent, dialog, method.clone());
    assert_eq!(response.status.code(), 200, "{method}: {:?}", response.reason);
    if method == Method::Invite {
        agent.acknowledge(dialog, &response);
    }
}

fn request(agent: &mut Agent, method: &Method) -> Request {
    wait_for(&format!("{method} at the PBX"), PATIENCE, || {
        agent.turn();
        agent.take_request(method)
    })
}
