//! The call of a user to a lot or a slot, or one that a user has transferred there.
//!
//! A user who dials a slot gets the call in it. Every other call is parked, also the consultation
//! of an attended transfer, whose user the transferred party replaces later.

use interface::{Begin, CALLER, CALLS, Event, Refused, Reply, Request, Unanswered, json};
use office::Kind;
use office::destination::Destination;
use serde::{Deserialize, Serialize};

use super::{ASK_WITHIN, Call, Lot, Message, PATIENCE, Parking, slots};
use crate::ring::Address;

const PARKED: &str = "parked";
const FETCHED: &str = "fetched";
const SLOTS: &str = "slots";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Visitor {
    dialled: String,
    domain: String,
    user: String,
}

pub(super) fn begin(
    call: &mut Call,
    all: &Parking,
    lot: &Lot,
    request: &Request,
) -> Result<Begin, Refused> {
    // Rehome's own transfer to an extension comes from neither a user nor a peer.
    let is_transferred = request.header("Referred-By").is_some();
    let office = if request.caller.proven {
        Address::of(&request.caller.uri)
    } else if is_transferred && request.caller.peer.is_none() {
        Address::of(&request.uri)
    } else {
        None
    };
    let Some(Address { domain, .. }) = office.filter(|it| all.domains.contains(&it.domain)) else {
        return Ok(Begin::Answer(Reply::new(403).reason("Only Users Park And Fetch Calls")));
    };
    let visitor =
        Visitor { dialled: request.callee.clone(), user: request.caller.uri.clone(), domain };
    // A call that is transferred to a slot must not be connected with the call in it.
    if request.callee == lot.number || is_transferred {
        visitor.park(call)?;
    } else {
        let key = slots::key(&lot.number, &visitor.domain);
        call.ask(SLOTS, CALLS, json!({ "key": key }), ASK_WITHIN)?;
    }
    call.state().visitor = Some(visitor);
    Ok(Begin::Hold)
}

impl Visitor {
    pub(super) fn on_event(
        &self,
        call: &mut Call,
        all: &Parking,
        event: Event,
    ) -> Result<(), Refused> {
        if event == Event::Answered(FETCHED) {
            all.recordings.start_for_user(call, &self.user);
        }
        let is_linked = call.leg(PARKED).or(call.leg(FETCHED)).is_some();
        match event {
            _ if is_linked || call.leg(CALLER).is_none() => Ok(()),
            Event::Replied(_, Err(Unanswered::Silent)) | Event::Timer(PATIENCE) => {
                call.answer(CALLER, Reply::new(500).reason("Calls Cannot Be Looked Up Now"))
            }
            // A lot without calls has no state, so the reading is rejected.
            Event::Replied(SLOTS, reply) => {
                let parked = reply.ok().and_then(|reply| slots::call_in(reply, &self.dialled));
                let Some(parked) = parked else { return self.park(call) };
                Message::Fetch { call: call.id().into() }.send(call, parked);
                call.timer(PATIENCE, ASK_WITHIN)
            }
            Event::Told(body) => match Message::deserialize(body) {
                Ok(Message::Fetched(Some(target))) => {
                    call.cancel_timer(PATIENCE)?;
                    call.dial(FETCHED, *target, ASK_WITHIN)?;
                    call.link(CALLER, FETCHED)
                }
                Ok(_) | Err(_) => refuse_as_gone(call),
            },
            Event::Replied(_, Err(_)) | Event::Failed(FETCHED, _) => refuse_as_gone(call),
            _ => Ok(()),
        }
    }

    fn park(&self, call: &mut Call) -> Result<(), Refused> {
        let uri = Destination::Object(Kind::Parking, &self.dialled).uri(&self.domain);
        call.dial(PARKED, crate::in_office(&uri), 2 * ASK_WITHIN)?;
        call.link(CALLER, PARKED)
    }
}

fn refuse_as_gone(call: &mut Call) -> Result<(), Refused> {
    call.answer(CALLER, Reply::new(404).reason("No Call Is Parked There"))
}
