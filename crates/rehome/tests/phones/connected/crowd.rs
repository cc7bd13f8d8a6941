//! Many phones of SIPp, each a user with a TCP connection of its own, in calls with the trunk.
//!
//! One SIPp knows one server, and ends when its connections break. So a second one then takes its
//! place at edge 2, with the same instances and Call-IDs. Debian's SIPp has no TLS.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::thread;

use sip_message::{Bytes, Message, Method};
use user_agent::Dialog;

use super::{SOON, edges};
use crate::harness::agent::Agent;
use crate::harness::sipp::Sipp;
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::network::{self, CARRIER, EDGE};
use crate::office;
use crate::phone::DOMAIN;

pub(super) struct Crowd {
    phones: Sipp,
    trunk: Trunk,
}

/// The other side of all calls.
struct Trunk {
    agent: Agent,
    dialogs: BTreeMap<Bytes, Dialog>,
}

impl Crowd {
    /// The users with these numbers log in at edge 1 and call. Returns when all talk.
    pub(super) fn call(stage: &Stage, users: Range<usize>) -> Self {
        let count = users.len();
        let mut fields = String::from("SEQUENTIAL\n");
        for number in users {
            let [user, _] = edges::users(number);
            let password = office::password(&user);
            fields += &format!(
                "{user};{DOMAIN};[authentication username={user} password={password}];\
                 00000000-0000-4000-8000-{number:012}\n"
            );
        }
        stage.write("crowd.fields", &fields);
        let agent = Agent::new("trunk", CARRIER, EDGE);
        let mut trunk = Trunk { agent, dialogs: BTreeMap::new() };
        let phones = sipp(stage, "uac_flow", edges::FIRST, count);
        trunk.answer(count);
        Self { phones, trunk }
    }

    /// The trunk puts each call on hold and then ends it. Returns how many phones saw both.
    pub(super) fn hold_and_hang_up(self, stage: &Stage) -> usize {
        let Self { mut phones, mut trunk } = self;
        let count = trunk.dialogs.len();
        thread::scope(|scope| {
            scope.spawn(|| trunk.hold_and_hang_up());
            phones.finish(SOON);
            let mut again = sipp(stage, "uac_flow_again", EDGE, count);
            let figures = again.finish(SOON);
            assert_eq!(again.tags().len(), count);
            assert_eq!(again.tags(), phones.tags(), "the dialogs are the same");
            usize::try_from(figures.successful).expect("they are few")
        })
    }
}

fn sipp(stage: &Stage, scenario: &str, edge: SocketAddr, count: usize) -> Sipp {
    let address = SocketAddr::new(network::server(8), stage.address().port());
    // With `-nd` a repeated 200 or ACK, which a busy machine causes, ends no call.
    let more = format!(
        "{edge} -t tn -max_socket 500 -inf crowd.fields -cid_str %u@crowd -nd \
         -m {count} -l {count} -r 50"
    );
    Sipp::with(stage, scenario, address, &more)
}

impl Trunk {
    fn answer(&mut self, count: usize) {
        let Self { agent, dialogs } = self;
        let mut acknowledged = 0;
        wait_until("the calls of SIPp", SOON, || {
            agent.turn();
            while let Some(heard) = agent.take(|_| true) {
                if let Some(invite) = heard.request(&Method::Invite) {
                    let tag = agent.respond(invite, 200);
                    dialogs.insert(heard.call_id(), Dialog::incoming(invite, &tag));
                }
                acknowledged += usize::from(heard.request(&Method::Ack).is_some());
            }
            acknowledged >= count
        });
    }

    fn hold_and_hang_up(&mut self) {
        let Self { agent, dialogs } = self;
        for dialog in dialogs.values_mut() {
            let mut hold = dialog.request(agent, Method::Invite);
            hold.body = [&hold.body[..], b"a=sendonly\r\n"].concat().into();
            agent.ask(&hold);
        }
        wait_until("the answers to hold and hang-up", SOON, || {
            agent.turn();
            while let Some(heard) = agent.take(|_| true) {
                let Message::Response(response) = &heard.message else { continue };
                assert!(response.status.code() < 300, "{response:?}");
                if !response.status.is_success() {
                    continue;
                } else if heard.response(&Method::Bye).is_some() {
                    dialogs.remove(&heard.call_id());
                } else if let Some(dialog) = dialogs.get_mut(&heard.call_id()) {
                    let ack = dialog.acknowledge(agent, response);
                    let bye = dialog.request(agent, Method::Bye);
                    agent.ask(&ack);
                    agent.ask(&bye);
                }
            }
            dialogs.is_empty()
        });
    }
}
