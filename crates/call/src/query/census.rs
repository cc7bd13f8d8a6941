//! What a call contributes to an operator's statistics: whether somebody talks, how callers were
//! answered, and who takes part. Nothing here changes a call.

use std::time::Duration;

use bytes::Bytes;
use servlet::Side;
use sip_message::{NameAddr, Uri};
use vocab::Instant;

use crate::dialog::leg::LegState;
use crate::state::call::{Call, of_registrar};
use crate::state::client_transaction::Cancel;
use crate::state::server_transaction::{ServerMachine, ServerTransaction};
use crate::transaction::invite_server::State;

/// What a record is to the people who use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// A call in which somebody has answered.
    Talking,
    /// A call that nobody has answered yet.
    Ringing,
    /// A user with at least one registered phone.
    Registered,
    /// Only transactions are left.
    Lingering,
    /// Anything else.
    Other,
}

/// What callers have heard for the first time, of the INVITEs with which they began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answered {
    /// The time until the first response above 100: the "session request delay" of RFC 6076 §4.2.
    pub set_up_in: Option<Duration>,
    /// The status of the final response. Every 2xx is 200.
    pub status: Option<u16>,
}

/// What callers had heard at some moment: the last status of each first INVITE, by its name.
#[derive(Clone, Debug)]
pub struct Statuses(Vec<(u16, Option<u16>)>);

/// Who calls whom, as URIs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parties {
    /// The caller.
    pub from: String,
    /// Who was called.
    pub to: String,
    /// The id by which applications know the call, if one has heard of it.
    pub id: Option<String>,
}

impl Call {
    /// What the record is at this moment.
    #[must_use]
    pub fn phase(&self) -> Phase {
        let (crossing, local) = (&self.crossing, &self.local);
        let mut proxied = crossing.proxied.iter();
        if crossing.legs.iter().any(|leg| leg.state == LegState::Confirmed)
            || proxied.any(|it| it.server_tx.is_none() && !it.callees.is_empty())
        {
            return Phase::Talking;
        }
        let mut dialled = local.client_txs.iter().filter(|it| it.is_invite() && !it.is_in_dialog);
        if self.first_invites().any(ServerTransaction::is_pending)
            || dialled.any(|it| it.is_pending() && it.cancel == Cancel::No)
        {
            Phase::Ringing
        } else if of_registrar(self).is_some_and(|state| !state.timers.is_empty()) {
            Phase::Registered
        } else if self.has_ended() {
            Phase::Lingering
        } else {
            Phase::Other
        }
    }

    fn first_invites(&self) -> impl Iterator<Item = &ServerTransaction> {
        self.local
            .server_txs
            .iter()
            .filter(|server_tx| server_tx.is_initial && server_tx.is_invite())
    }

    /// What callers have heard so far, for [`Self::answered_since`].
    #[must_use]
    pub fn statuses(&self) -> Statuses {
        Statuses(
            self.first_invites().map(|server_tx| (server_tx.id, last_status(server_tx))).collect(),
        )
    }

    /// What callers have heard since `before`. A repeated response is no news.
    #[must_use]
    pub fn answered_since(&self, before: &Statuses, now: Instant) -> Answered {
        let mut answered = Answered::default();
        for server_tx in self.first_invites() {
            let earlier = before.0.iter().find(|(id, _)| *id == server_tx.id);
            let earlier = earlier.map_or(Some(0), |(_, status)| *status);
            let Some((earlier, status)) = earlier.zip(last_status(server_tx)) else { continue };
            if earlier <= 100 && status > 100 {
                answered.set_up_in = Some(now.since(self.crossing.begun_at));
            }
            if earlier < 200 && status >= 200 {
                answered.status = Some(status);
            }
        }
        answered
    }

    /// Whether a record can be of a call that [`Self::parties_with`] finds. This spares decoding
    /// nearly all records of a search.
    #[must_use]
    pub fn may_have_party(crossing: &[u8], number: &str) -> bool {
        memchr::memmem::find(crossing, number.as_bytes()).is_some()
    }

    /// Who calls whom, if `number` is a part of the user of any party, or the caller's Call-ID.
    #[must_use]
    pub fn parties_with(&self, number: &str) -> Option<Parties> {
        let crossing = &self.crossing;
        let of_legs = crossing.legs.iter().map(|leg| match leg.side {
            Side::Uas => [&leg.remote, &leg.local],
            Side::Uac => [&leg.local, &leg.remote],
        });
        let accounts = || crossing.proxied.iter().filter_map(|it| it.account.as_ref());
        let contacts = crossing.proxied.iter().filter_map(|proxied| {
            Some([&proxied.caller.as_ref()?.target, &proxied.callees.first()?.target])
        });
        let pairs: Vec<_> =
            of_legs.chain(accounts().map(|it| [&it.from, &it.to])).chain(contacts).collect();
        let targets = crossing.dialogs().map(|(_, dialog)| &dialog.target);
        let dialled = crossing.legs.iter().filter_map(|leg| Some(&leg.cdr.as_ref()?.dialled));
        let mut addresses = pairs.iter().flatten().copied().chain(targets).chain(dialled);
        let call_ids = crossing.legs.iter().filter_map(|leg| leg.call_id.as_ref());
        let is_found = number.is_empty()
            || addresses.any(|it| uri_of(it).is_some_and(|uri| has_user(&uri, number)))
            || call_ids.chain(accounts().map(|it| &it.call_id)).any(|id| id == number.as_bytes());
        let [from, to] = pairs
            .first()
            .filter(|_| is_found)?
            .map(|address| uri_of(address).map_or_else(String::new, |uri| uri.to_string()));
        let origin = crossing.chain.members.first().map(|member| member.origin);
        let id = origin.map(|origin| crate::io::outside::CallId(self.key, origin).to_string());
        Some(Parties { from, to, id })
    }
}

/// The status of the last response to an INVITE; 0 before the first. `None` after the ACK of a
/// failure, when the transaction has forgotten it.
fn last_status(server_tx: &ServerTransaction) -> Option<u16> {
    let ServerMachine::Invite(machine) = &server_tx.machine else { return None };
    let last = match &machine.state {
        State::Proceeding { last: None } => return Some(0),
        State::Proceeding { last: Some(last) } | State::Completed { last, .. } => last,
        State::Accepted { .. } => return Some(200),
        State::Confirmed { .. } | State::Terminated => return None,
    };
    str::from_utf8(last.strip_prefix(b"SIP/2.0 ")?.get(..3)?).ok()?.parse().ok()
}

fn uri_of(address: &Bytes) -> Option<Uri> {
    NameAddr::parse(address).ok().map(|address| address.uri)
}

/// A `tel:` URI is nothing but its number.
fn has_user(uri: &Uri, number: &str) -> bool {
    let user = if uri.is_sip() { uri.user() } else { Some(uri.as_bytes()) };
    user.is_some_and(|user| memchr::memmem::find(user, number.as_bytes()).is_some())
}
