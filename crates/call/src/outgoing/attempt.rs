//! The last stage of a first INVITE: it notes the attempt, with what a biller needs of a trunk leg.

use servlet::EndReason;
use sip_message::{HeaderName, Headers, NameAddr};
use vocab::Instant;

use super::{Withheld, trunk};
use crate::dialog::leg::Leg;
use crate::io::events::{Bill, Callee, Event, Times};
use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::setting::Env;
use crate::setting::trunk::{CallerProfile, Trunk};
use crate::state::client_transaction::ClientTransaction;
use crate::state::crossing::Crossing;
use crate::state::journal::Entry;
use crate::state::journal::words::{self, Spelling};

impl Crossing {
    /// An INVITE that goes to its next hop once more, as with credentials, is no new attempt.
    pub(super) fn note_attempt(
        &mut self,
        id: u16,
        outgoing: &Outgoing,
        withheld: Option<Withheld>,
        env: &Env<'_>,
    ) -> Option<()> {
        if let Some(entry) = self.journal.entry_mut(id) {
            entry.reason = None;
            return None;
        }
        if withheld == Some(Withheld::ForService) {
            return None;
        }
        let leg = self.leg(id)?;
        let headers = &outgoing.request.headers;
        let trunk = trunk::named(env.setting, leg.trunk.as_bytes());
        let spelling = Spelling::of(trunk.as_deref(), env.setting);
        let called =
            if is_named_by_to(leg) { &headers.parsed_to()?.uri } else { &outgoing.request.uri };
        // The To of an INVITE with Replaces is whatever the transferor has written.
        let caller = leg.peer.and_then(|peer| self.leg(peer)?.identity());
        let replaced = caller.and_then(|caller| caller.replaces_at.as_ref()?.parse().ok());
        let called = replaced.as_ref().unwrap_or(called);
        let paid = leg.paid.as_deref();
        let carrier = match &trunk {
            Some(trunk) => Some(trunk.name.clone()),
            None => paid.is_some_and(|paid| paid.is_judged).then(|| name_of(&outgoing.to, env)),
        };
        let callee = Callee {
            leg: id,
            to: spelling.party(called),
            call_id: words::call_id(headers),
            trunk: carrier.clone(),
            hop: outgoing.to.clone(),
        };
        let mut entry = Entry { leg: id, ..Entry::default() };
        // An INVITE that does not leave is in no carrier's books.
        if let Some(carrier) = carrier
            && withheld.is_none()
        {
            let user = paid.and_then(|paid| paid.user.clone());
            entry.bill = Some(Box::new(Bill {
                is_inbound: false,
                trunk: carrier,
                from: calling_number(headers, trunk.as_deref(), spelling).unwrap_or_default(),
                to: callee.to.clone(),
                payer: user.unwrap_or_else(|| self.tenant.clone()),
                call_id: callee.call_id.clone(),
                is_emergency: paid.is_some_and(|paid| paid.is_emergency),
                rang_at_takeover: false,
            }));
        }
        self.note_begun(entry, Event::Attempt(Box::new(callee)), env.now);
        Some(())
    }

    /// The leg of `invite` is called again under a new Call-ID. To a carrier these are two calls,
    /// so the first one is told as an attempt of its own, with the unused number `spare`.
    pub(crate) fn note_redial(
        &mut self,
        invite: &ClientTransaction,
        spare: u16,
        call_id: &str,
        now: Instant,
    ) -> Option<()> {
        let begun_ms = self.age_ms(now);
        let entry = self.journal.entry_mut(invite.leg)?;
        let reason = Some("its edge was lost".into());
        let given_up = Entry { leg: spare, reason, ..entry.clone() };
        let bill = entry.bill.as_mut()?;
        let callee = Callee {
            leg: spare,
            to: bill.to.clone(),
            call_id: std::mem::replace(&mut bill.call_id, call_id.into()),
            trunk: Some(bill.trunk.clone()),
            hop: invite.request().to.clone(),
        };
        entry.times = Times { begun_ms, ..Times::default() };
        self.journal.entries.push(given_up);
        self.journal.fresh.push(Event::Attempt(Box::new(callee)));
        self.journal.note_end(spare, EndReason::Cancelled, b"rehome");
        Some(())
    }
}

/// What stands for the trunk where a route leads outside without one: its peer, or its next hop.
fn name_of(hop: &Destination, env: &Env<'_>) -> String {
    if let Destination::Peer(hop) = hop
        && let Some(peer) = env.setting.rules.as_ref().and_then(|rules| rules.peers.at(hop.addr))
    {
        return peer.name.clone();
    }
    hop.to_string()
}

/// The Request-URI of such a leg may have a technical prefix, or be the Contact of a phone.
fn is_named_by_to(leg: &Leg) -> bool {
    !leg.trunk.is_empty() || leg.is_steered && !leg.is_routed && !leg.is_hairpin()
}

/// The caller as the carrier is told it, wherever the trunk wants that written.
fn calling_number(headers: &Headers, trunk: Option<&Trunk>, spelling: Spelling) -> Option<String> {
    let from = &headers.parsed_from()?.uri;
    let is_account = trunk.is_some_and(|trunk| {
        matches!(trunk.caller, CallerProfile::Preferred | CallerProfile::Account)
    });
    if !is_account && let Some(number) = spelling.public(from) {
        return Some(number);
    }
    let names = [HeaderName::parse(b"P-Preferred-Identity"), HeaderName::PAssertedIdentity];
    let mut identities = names.iter().flat_map(|name| headers.values(name));
    let number = identities.find_map(|value| spelling.public(&NameAddr::parse(&value).ok()?.uri));
    Some(number.unwrap_or_else(|| words::name(from)))
}
