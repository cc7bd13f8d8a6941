//! Puts the addresses of a name in order for one request, and takes the first that the request has
//! not tried (RFC 3263 §4.3).

use std::net::SocketAddr;

use bytes::Bytes;
use call::{Chosen, Resolver, TransportAddress, Wanted};
use sip_message::{Limits, Message, parse_datagram};
use vocab::{Instant, Transport};

use super::{DOUBTED_FOR, Hops, Query, Standing, UNHEARD_MAX, Waiting, Watch, order};

impl Hops {
    /// The addresses for a message, best first; `None` while its name is being looked up.
    pub(crate) fn order(
        &mut self,
        now: Instant,
        wanted: &Wanted<'_>,
    ) -> Option<Vec<TransportAddress>> {
        if self.groups.get(wanted.name).is_some_and(|known| known.due_at <= now) {
            self.renew(now, wanted.name);
        }
        let secret = &self.asker.secret;
        let mut all: Vec<TransportAddress> = Vec::new();
        if let Some(known) = self.groups.get(wanted.name) {
            let of_call = call_id(wanted.bytes);
            let weights: Vec<_> = known.group.hops.iter().map(|hop| hop.weight).collect();
            let members = call::draw_by_weight(&weights, secret, &of_call).into_iter();
            for place in
                members.flat_map(|at| order::of_servers(&known.addresses[at], secret, &of_call))
            {
                if !all.contains(&place)
                    && known.withdrawn.filter(|_| wanted.registers_trunk) != Some(place)
                {
                    all.push(place);
                }
            }
            if wanted.choice.transport.is_some_and(Transport::is_secure) {
                all.retain(|place| place.transport.is_secure());
            }
            if all.is_empty() && known.is_looked_up {
                return None;
            }
        } else {
            let found = self.names.find(now, &query(wanted))?;
            self.names.dropped += u64::from(found.is_empty());
            if let [only] = found[..] {
                return Some(vec![only.place]);
            }
            all = order::of_servers(&found, secret, &call_id(wanted.bytes));
            if wanted.choice.transport.is_some_and(Transport::is_secure) {
                all.retain(|place| place.transport.is_secure());
            }
        }
        all.sort_by_key(|address| self.doubts(now, *address));
        // A carrier may take calls only where the trunk is registered, however that server seems.
        let registrar = self.registrars.get(wanted.name).filter(|_| !wanted.registers_trunk);
        let first = wanted.wish.map(|wish| wish.addr).or(registrar.map(|it| it.at));
        if let Some(at) = first.and_then(|first| position(&all, first)) {
            all[..=at].rotate_right(1);
        }
        Some(all)
    }

    /// Lets a message wait until its name is found, or the next name of its group.
    pub(crate) fn keep(&mut self, message: Waiting) {
        let Some(wanted) = Wanted::of(&message.to, &message.bytes) else { return };
        let members = self.groups.get(wanted.name).into_iter().flat_map(|known| &known.group.hops);
        let asked = members.map(|hop| &hop.at).find(|name| self.names.is_asked(name));
        let name = asked.cloned().unwrap_or_else(|| query(&wanted));
        self.names.keep(&name, message);
    }

    /// How late an address is tried: 0 for those that live.
    fn doubts(&self, now: Instant, address: TransportAddress) -> u8 {
        let standing = self.watches.get(&address).map(Watch::standing);
        let is_doubted = self.marks.get(&address).is_some_and(|mark| now < mark.doubted_until);
        match standing {
            Some(Standing::Silent) => 2,
            Some(Standing::Unwilling) => 1,
            Some(Standing::Alive | Standing::Unknown) | None => u8::from(is_doubted),
        }
    }

    /// The first address that the request has not tried. Where an engine of an older version made
    /// some of its attempts, as many of those that live are left out.
    fn untried(
        &self,
        now: Instant,
        order: &[TransportAddress],
        wanted: &Wanted<'_>,
    ) -> Option<TransportAddress> {
        let unknown = usize::from(wanted.attempt).saturating_sub(wanted.tried.len());
        let left: Vec<TransportAddress> =
            order.iter().filter(|address| !wanted.tried.contains(address)).copied().collect();
        if unknown >= left.len() {
            return None;
        }
        let best = self.doubts(now, left[0]);
        let alike = left.iter().filter(|address| self.doubts(now, **address) == best).count();
        left.get(unknown % alike).copied()
    }
}

impl Resolver for Hops {
    fn choose(&mut self, now: Instant, wanted: &Wanted<'_>) -> Chosen {
        let Some(order) = self.order(now, wanted) else { return Chosen::Later };
        let chosen = self.untried(now, &order, wanted);
        // Others try an address last that has left this request without an answer. One that
        // answered 503 has spoken for this request alone.
        if let (Some(last), Some(since)) = (wanted.tried.last(), wanted.silent_since)
            && order.len() > 1
            && let Some(mark) = self.mark(now, *last).filter(|mark| mark.heard_at < since)
        {
            mark.doubted_until = now + DOUBTED_FOR;
        }
        let Some(place) = chosen else { return Chosen::Nowhere };
        self.counts.went_on += u64::from(wanted.attempt > 0);
        let has_more = order.len() > usize::from(wanted.attempt) + 1;
        if has_more
            && let Some(mark) = self.mark(now, place).filter(|it| it.unheard.len() < UNHEARD_MAX)
        {
            mark.unheard.push(wanted.bytes.clone());
        }
        Chosen::At { place, has_more }
    }

    fn confirm(&mut self, now: Instant, wanted: &Wanted<'_>) -> Option<TransportAddress> {
        let order = self.order(now, wanted)?;
        position(&order, wanted.wish?.addr).map(|at| order[at])
    }

    fn has_heard(&self, from: TransportAddress, since: Instant) -> bool {
        self.marks.get(&from).is_some_and(|mark| mark.heard_at >= since)
    }
}

fn query(wanted: &Wanted<'_>) -> Query {
    Query { name: wanted.name.clone(), port: wanted.port, choice: wanted.choice }
}

/// What decides between hops with weights, so that all requests of a call and all engines agree.
fn call_id(bytes: &Bytes) -> Bytes {
    match parse_datagram(bytes, &Limits::default()) {
        Ok(Message::Request(request)) => request.headers.call_id().cloned().unwrap_or_default(),
        Ok(Message::Response(_)) | Err(_) => Bytes::new(),
    }
}

/// Which of `all` has answered from `source`. A server may answer from another port.
fn position(all: &[TransportAddress], source: SocketAddr) -> Option<usize> {
    let is_host = |place: &TransportAddress| place.addr.ip() == source.ip().to_canonical();
    let exact = all.iter().position(|place| is_host(place) && place.addr.port() == source.port());
    exact.or_else(|| all.iter().position(is_host))
}
