//! What the application of a proxy that stays hears. All branches together are its leg `next`.

use interface::protocol::Happened;
use interface::{CALLER, NEXT, Why};
use servlet::EndReason;
use sip_message::StatusCode;

use crate::setting::Env;
use crate::state::chain::{Applications, Waiting};
use crate::state::crossing::Crossing;
use crate::state::proxy::Proxied;

/// A provisional response or a 2xx to the first request is about to be forwarded.
pub(super) fn responded(
    crossing: &mut Crossing,
    at: usize,
    status: StatusCode,
    env: &Env<'_>,
) -> Option<()> {
    let (proxied, leg) = (&mut crossing.proxied[at], NEXT.into());
    let member = crossing.chain.proxying(proxied.route)?;
    let event = match status.is_success() {
        true => Happened::Answered { leg },
        false if std::mem::replace(&mut proxied.has_rung, true) => return None,
        false => Happened::Ringing { leg },
    };
    member.waiting.push(Waiting::new(event, env));
    Some(())
}

pub(super) fn ended(
    chain: &mut Applications,
    proxied: &Proxied,
    (why, by): (EndReason, &str),
    env: &Env<'_>,
) {
    let Some(member) = chain.proxying(proxied.route) else { return };
    let ended = |leg, why| member.ended(leg, why, None);
    let both = |why| [ended(CALLER, why), ended(NEXT, why)];
    let events = match why {
        EndReason::Bye if by == "caller" => {
            [ended(CALLER, Why::HungUp), ended(NEXT, Why::OtherHungUp)]
        }
        EndReason::Bye => [ended(NEXT, Why::HungUp), ended(CALLER, Why::OtherHungUp)],
        EndReason::Failed(status) => [
            Happened::Failed { leg: NEXT.into(), status: status.code() },
            ended(CALLER, Why::Failed),
        ],
        EndReason::Cancelled => both(Why::Cancelled),
        EndReason::Expired => both(Why::Expired),
        EndReason::Ended if by != "unseen" => both(Why::Application),
        EndReason::Lost | EndReason::Ended => both(Why::Lost),
    };
    (member.proxies, member.had_legs) = (None, true);
    member.waiting.extend(events.map(|event| Waiting::new(event, env)));
}
