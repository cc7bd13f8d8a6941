//! The two carriers. Each has one address for all calls, and answers the OPTIONS of its trunk.

use std::collections::BTreeMap;

use sip_message::{Bytes, Limits, Message, Method, Request, StatusCode, parse_datagram};
use user_agent::UserAgent;

use super::flows::Flows;
use super::net::Net;
use super::parties::TENANT_PREFIX;
use crate::mixed::net::Datagram;

/// The call of each Call-ID that a carrier has seen.
#[derive(Default)]
pub(super) struct Carriers(BTreeMap<Bytes, usize>);

impl Carriers {
    /// Notes a Call-ID that a carrier has chosen.
    pub(super) fn note_call(&mut self, call_id: Bytes, call: usize) {
        self.0.insert(call_id, call);
    }

    /// Finds the call of a datagram for a carrier, and answers a request that belongs to none.
    pub(super) fn receive(
        &mut self,
        net: &mut Net,
        flows: &mut Flows,
        datagram: &Datagram,
    ) -> Option<usize> {
        let message = parse_datagram(&datagram.bytes, &Limits::default()).ok()?;
        let call_id = message.headers().call_id().ok()?.clone();
        if let Some(call) = self.0.get(&call_id) {
            return Some(*call);
        }
        let Message::Request(request) = message else { return None };
        if let Some(call) = call_by_caller_id(&request) {
            self.note_call(call_id, call);
            return Some(call);
        }
        let status = match request.method {
            Method::Ack => return None,
            Method::Options => {
                net.report.count("pings that a carrier answered");
                StatusCode::OK
            }
            _ => StatusCode::FORBIDDEN,
        };
        let Datagram { from: edge, to: own, .. } = *datagram;
        let bytes = UserAgent::new("carrier", own, edge).answer(&request, status).print();
        let response = Datagram { from: own, to: edge, bytes, speaker: None };
        if net.plan.shape.is_tls() {
            flows.write_to_edge(net, response);
        } else {
            net.send_from_party(response);
        }
        None
    }
}

fn call_by_caller_id(request: &Request) -> Option<usize> {
    let number = String::from_utf8_lossy(request.headers.parsed_from()?.uri.user()?);
    number.strip_prefix(TENANT_PREFIX)?.parse().ok()
}
