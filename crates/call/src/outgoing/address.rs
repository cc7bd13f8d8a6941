//! Chooses the address of a request for a name, and keeps it with the transaction (RFC 3263 §4).
//!
//! The engine calls [`Call::choose_addresses`] between the step and the put. So a request leaves
//! only for an address that is stored, and whichever engine repeats it sends it there again.
//! Another address always gets another branch: an INVITE by [`crate::state::next_hop::Fallback`], a
//! trunk's REGISTER by its record, and any other request here.

use std::time::Duration;

use bytes::Bytes;
use sip_message::{HeaderName, Response, StatusCode};
use vocab::Instant;

use crate::io::input_output::{Changed, Effect};
use crate::io::outbox::Outbox;
use crate::message::destination::{Choice, Destination, TransportAddress};
use crate::message::fields::kept_request;
use crate::query::Known;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::client_transaction::ClientMachine;
use crate::state::next_hop::{ATTEMPTS_MAX, FALLBACK_T1, REGISTER_FALLBACK_T1, Tried};
use crate::transaction::Packet;

/// A request other than INVITE goes to the next address when it is repeated after so much silence.
const SILENT_FOR: Duration = Duration::from_secs(3);

/// Knows the addresses behind names.
pub trait Resolver {
    /// The address of a request that has none yet.
    fn choose(&mut self, now: Instant, wanted: &Wanted<'_>) -> Chosen;

    /// The address of the name that is [`Wanted::wish`], if the name is known to have it.
    fn confirm(&mut self, now: Instant, wanted: &Wanted<'_>) -> Option<TransportAddress>;

    /// Whether anything has come from an address since then, for any call.
    fn has_heard(&self, from: TransportAddress, since: Instant) -> bool;
}

/// A message for a name.
#[derive(Clone, Copy, Debug)]
pub struct Wanted<'a> {
    /// A host, or a group of next hops.
    pub name: &'a Bytes,
    /// The port.
    pub port: u16,
    /// How transport and port are found.
    pub choice: Choice,
    /// How often the request has begun anew.
    pub attempt: u8,
    /// The message.
    pub bytes: &'a Bytes,
    /// Where it went before. Engines of older versions leave their attempts out.
    pub tried: &'a [TransportAddress],
    /// Since when the last of those has left the request without an answer.
    pub silent_since: Option<Instant>,
    /// The address that comes first, if the name has it.
    pub wish: Option<TransportAddress>,
    /// It is the REGISTER of a trunk, which decides where the trunk's other requests go.
    pub registers_trunk: bool,
}

impl<'a> Wanted<'a> {
    /// A message of which nothing more is known; `None` if it is for an address.
    #[must_use]
    pub fn of(to: &'a Destination, bytes: &'a Bytes) -> Option<Self> {
        let Destination::Host { name, port, attempt, choice, at: _ } = to else { return None };
        Some(Self {
            name,
            port: *port,
            choice: *choice,
            attempt: *attempt,
            bytes,
            tried: &[],
            silent_since: None,
            wish: None,
            registers_trunk: false,
        })
    }
}

/// What a [`Resolver`] says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Chosen {
    /// The request goes there.
    At {
        /// The address.
        place: TransportAddress,
        /// The name has another one that the request has not tried.
        has_more: bool,
    },
    /// The name is being looked up.
    Later,
    /// There is no address, or none that the request has not tried.
    Nowhere,
}

/// A request that was taken out of the effects, because it has no address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsent {
    /// Its name.
    pub to: Destination,
    /// The request.
    pub bytes: Bytes,
    /// Its name is being looked up; then [`Call::unsent`] gives it again. Otherwise it has failed.
    pub waits: bool,
}

impl Call {
    /// Gives each request among `effects` that is for a name its address, and keeps that with its
    /// transaction. Those that get none are moved to `unsent`. Messages without a transaction stay.
    pub fn choose_addresses(
        &mut self,
        (now, setting): (Instant, &Setting),
        resolver: &mut dyn Resolver,
        effects: &mut Vec<Effect>,
        unsent: &mut Vec<Unsent>,
    ) -> Changed {
        let is_named =
            |it: &Effect| matches!(it, Effect::Transmit { to: Destination::Host { .. }, .. });
        let mut changed = Changed::Nothing;
        if !effects.iter().any(is_named) {
            return changed;
        }
        // A transaction may move while an earlier copy of its request is among the effects.
        let of_each: Vec<_> = effects.iter().map(|effect| self.transaction_of(effect)).collect();
        let mut of_each = of_each.into_iter();
        effects.retain_mut(|effect| {
            let index = of_each.next().flatten();
            let Effect::Transmit { to, bytes, .. } = effect else { return true };
            let Some(index) = index else {
                self.address_ack(now, resolver, to, bytes);
                return true;
            };
            if self.has_failed(now, index, resolver) && self.move_on(now, index, setting).is_some()
            {
                changed = Changed::Crossing;
            }
            let chosen = self.address(now, index, resolver);
            if let Some(chosen) = chosen {
                changed = changed.max(self.time_fallback(now, index, chosen, setting));
            }
            Packet { to: *to, bytes: *bytes } = self.local.client_txs[index].request().clone();
            match chosen {
                None => {}
                Some(Chosen::At { .. }) => changed = changed.max(Changed::Local),
                Some(why @ (Chosen::Later | Chosen::Nowhere)) => {
                    let (to, bytes, waits) = (to.clone(), bytes.clone(), why == Chosen::Later);
                    unsent.push(Unsent { to, bytes, waits });
                    return false;
                }
            }
            true
        });
        changed
    }

    /// The wait for an answer begins when a request leaves, after its name and its relay.
    fn time_fallback(
        &mut self,
        now: Instant,
        index: usize,
        chosen: Chosen,
        setting: &Setting,
    ) -> Changed {
        let (client_tx, timers) = (&mut self.local.client_txs[index], &setting.timers);
        let is_invite = client_tx.is_invite();
        let registration = self.crossing.registration.as_mut();
        let (at, wait, changed) = match (&mut client_tx.fallback, registration) {
            (Some(fallback), _) => (&mut fallback.at, timers.t1 * FALLBACK_T1, Changed::Local),
            (None, Some(it)) if it.attempt.is_some() && it.failures == 0 => {
                (&mut it.due_at, timers.t1 * REGISTER_FALLBACK_T1, Changed::Crossing)
            }
            (None, _) => return Changed::Nothing,
        };
        *at = match chosen {
            Chosen::Later if *at <= now + wait => now + timers.patience(),
            Chosen::At { .. } if *at > now + wait || is_invite => now + wait,
            Chosen::At { .. } | Chosen::Later | Chosen::Nowhere => return Changed::Nothing,
        };
        changed
    }

    /// The effect that sends a request which waited for its name, if it still has no address.
    #[must_use]
    pub fn unsent(&self, bytes: &Bytes) -> Option<Effect> {
        let Packet { to, bytes } = self.local.client_txs[self.sending(bytes)?].request().clone();
        matches!(to, Destination::Host { at: None, .. }).then_some(Effect::printed(to, bytes))
    }

    /// Whether an effect is a request whose transaction has to get an address before it leaves.
    #[must_use]
    pub fn lacks_address(&self, effect: &Effect) -> bool {
        matches!(effect, Effect::Transmit { to: Destination::Host { at: None, .. }, .. })
            && self.transaction_of(effect).is_some()
    }

    fn transaction_of(&self, effect: &Effect) -> Option<usize> {
        let Effect::Transmit { to: Destination::Host { .. }, bytes, .. } = effect else {
            return None;
        };
        self.sending(bytes)
    }

    /// The transaction that sends these bytes to a name.
    fn sending(&self, bytes: &Bytes) -> Option<usize> {
        let mut requests = self.local.client_txs.iter().map(|client_tx| client_tx.request());
        requests.position(|it| matches!(it.to, Destination::Host { .. }) && it.bytes == bytes)
    }

    /// Chooses for a transaction; `None` if it has its address already.
    fn address(
        &mut self,
        now: Instant,
        index: usize,
        resolver: &mut dyn Resolver,
    ) -> Option<Chosen> {
        let client_tx = &mut self.local.client_txs[index];
        let Packet { to: to @ Destination::Host { at: None, .. }, bytes } = client_tx.request()
        else {
            return None;
        };
        let wanted = Wanted::of(to, bytes)?;
        let before = client_tx.tried.as_deref();
        let all = before.map_or(&[][..], |it| &it.addresses);
        let (tried, wish) = all.split_at(all.len().min(wanted.attempt.into()));
        let is_silent = |it: &&Tried| !it.has_answered && wish.is_empty();
        let wanted = Wanted {
            tried,
            silent_since: before.filter(is_silent).map(|it| it.since),
            wish: wish.first().copied(),
            registers_trunk: self.crossing.registration.is_some(),
            ..wanted
        };
        let chosen = resolver.choose(now, &wanted);
        if let Chosen::At { place, has_more } = chosen {
            let addresses = [tried, &[place]].concat();
            let has_more = has_more && wanted.attempt + 1 < ATTEMPTS_MAX;
            let tried = Tried { addresses, since: now, has_more, has_answered: false };
            client_tx.tried = Some(Box::new(tried));
            if let Destination::Host { at, .. } = &mut client_tx.request_mut().to {
                *at = Some(place);
            }
        }
        Some(chosen)
    }

    /// The ACK of a 2xx goes to the address that has answered, if its name has that one.
    fn address_ack(
        &self,
        now: Instant,
        resolver: &mut dyn Resolver,
        to: &mut Destination,
        bytes: &Bytes,
    ) -> Option<()> {
        let wanted = Wanted::of(to, bytes)?;
        let mut client_txs = self.local.client_txs.iter();
        let invite = client_txs.find(|it| it.acks.iter().any(|ack| ack.packet.bytes == *bytes))?;
        let wish = Some(invite.next_hop()?.into());
        let place = resolver.confirm(now, &Wanted { wish, ..wanted });
        if let Destination::Host { at, .. } = to {
            *at = place;
        }
        Some(())
    }

    /// Where a request went that this module can take to a further address.
    fn movable(&self, index: usize) -> Option<(TransportAddress, &Tried)> {
        let client_tx = &self.local.client_txs[index];
        let Destination::Host { at: Some(at), .. } = client_tx.request().to else { return None };
        let is_ours = !client_tx.is_invite() && self.crossing.registration.is_none();
        let tried = client_tx.tried.as_deref().filter(|tried| is_ours && tried.has_more)?;
        Some((at, tried))
    }

    /// A server that answers others may just be slow with this request, so it keeps it.
    fn has_failed(&self, now: Instant, index: usize, resolver: &dyn Resolver) -> bool {
        self.movable(index).is_some_and(|(at, tried)| {
            tried.has_answered
                || now.since(tried.since) >= SILENT_FOR && !resolver.has_heard(at, tried.since)
        })
    }

    /// Makes the transaction one for the next address. It ends when it would have ended.
    fn move_on(&mut self, now: Instant, index: usize, setting: &Setting) -> Option<()> {
        let mut request = kept_request(&self.local.client_txs[index].request().bytes)?;
        let branch = self.fresh_branch();
        let known = Known { call: self, setting, is_aimed: false, heard: &None };
        request.headers.pop_via();
        request.headers.push_front(HeaderName::Via, known.via(branch));
        let ClientMachine::Other(machine) = &mut self.local.client_txs[index].machine else {
            return None;
        };
        machine.begin_anew(branch, request.print(), now, &setting.timers);
        if let Destination::Host { attempt, at, .. } = &mut machine.request.to {
            (*attempt, *at) = (attempt.saturating_add(1), None);
        }
        Some(())
    }
}

/// Notes a response. `true`: it is a 503 that nobody hears of, because the next address is asked.
pub(crate) fn absorbs(
    call: &mut Call,
    effects: &mut Outbox,
    index: usize,
    response: &Response,
) -> bool {
    let Some(tried) = &mut call.local.client_txs[index].tried else { return false };
    tried.has_answered = true;
    let moves = response.status == StatusCode::SERVICE_UNAVAILABLE && call.movable(index).is_some();
    if moves {
        effects.send(call.local.client_txs[index].request().clone());
    }
    moves
}
