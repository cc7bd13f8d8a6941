//! The [`Engine`] itself: hands each input to the part that it is for, and gives out the outputs.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use call::{Destination, Heard, Peer};
use sip_message::{Method, StatusCode};
use tier_protocol::{Cause, Command, GateMessage, Reply};
use vocab::{CallKey, Instant, Mark, ReplicaId, SiteId, ViewNumber};

use crate::arrival::{Arrival, Content, Kind, Origin};
use crate::bounds::Bounds;
use crate::cache::Cache;
use crate::cdrs::Delayed;
use crate::config::Config;
use crate::counting;
use crate::entering;
use crate::entrance::Entrance;
use crate::find_call::second_key;
use crate::held::Grant;
use crate::ingress::{self, Ingress};
use crate::input_output::{Input, Output, Reason};
use crate::leases::Leases;
use crate::lookups::Lookups;
use crate::news::{self, Newsstand};
use crate::next_hops::Hops;
use crate::overload::{Overload, Verdict};
use crate::planted::Planted;
use crate::protection::Tryings;
use crate::reader::Answer;
use crate::registrations::Registrations;
use crate::site_inbox::{SiteInbox, ToTier};
use crate::sites::Sites;
use crate::stateless;
use crate::stats::{Refusals, Stats};
use crate::tellers::Tellers;
use crate::terminations::{self, Terminations};
use crate::tier::Tier;
use crate::turn::{State, Turn};
use crate::turns::Turns;
use crate::{forward, receipt, sending};

/// Time between two searches of the cache for calls that have gone on at other engines.
const CACHE_PRUNE_EVERY: Duration = Duration::from_secs(10);

/// Hears which call is about to be stepped and under which lock, and `None` when the step is over.
pub type OnStep = Box<dyn Fn(Option<(CallKey, vocab::LockToken)>) + Send + Sync>;

/// Which new calls an engine takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Takes {
    All,
    Emergencies,
    Nothing,
}

/// One engine. After each [`handle_input`](Self::handle_input) its outputs are drained with
/// [`poll_output`](Self::poll_output) until [`Output::WakeAt`].
pub struct Engine {
    pub(crate) config: Config,
    pub(crate) entrance: Option<Entrance>,
    pub(crate) tier: Tier,
    pub(crate) sites: Sites,
    pub(crate) leases: Leases,
    pub(crate) kept_for_lease: Vec<(CallKey, Arrival)>,
    pub(crate) inbox: SiteInbox,
    pub(crate) cache: Cache,
    /// When the cache was last looked through for calls that are overdue.
    pub(crate) cache_pruned_at: Instant,
    /// Where calls are encoded.
    pub(crate) room: RefCell<BytesMut>,
    pub(crate) bounds: Bounds,
    pub(crate) stats: Stats,
    pub(crate) refusals: Refusals,
    pub(crate) turns: Turns,
    pub(crate) tellers: Tellers,
    pub(crate) tryings: Tryings,
    pub(crate) terminations: Terminations,
    pub(crate) lookups: Lookups,
    pub(crate) registrations: Registrations,
    /// A pace of their own, so that a storm of boxes keeps no phone from registering.
    pub(crate) subscriptions: Registrations,
    pub(crate) overload: Overload,
    pub(crate) newsstand: Newsstand,
    pub(crate) hops: Hops,
    /// The 503s to requests that could not be sent, until their calls hear them.
    pub(crate) own_answers: VecDeque<Bytes>,
    /// When the input came that is being worked.
    pub(crate) now: Instant,
    pub(crate) delayed: Delayed,
    /// What calls have sent to [`vocab::HAIRPIN`]. It is empty again when an input is handled.
    pub(crate) hairpinned: std::collections::VecDeque<Bytes>,
    pub(crate) takes: Takes,
    pub(crate) on_step: Option<OnStep>,
    pub(crate) planted: Option<Planted>,
}

impl Engine {
    /// An engine that has taken nothing in yet.
    #[must_use]
    pub fn new(mut config: Config) -> Self {
        config.share_rules();
        Self {
            entrance: config.admission.clone().map(|it| Entrance::new(it, &config.setting.secret)),
            tier: Tier::new(&config.views, config.limits.tier_patience),
            sites: Sites::new(config.here, config.start),
            leases: Leases::ALL,
            kept_for_lease: Vec::new(),
            inbox: SiteInbox::default(),
            cache: Cache::new(config.limits.cache_calls_max),
            cache_pruned_at: Instant(0),
            room: RefCell::default(),
            bounds: Bounds::default(),
            stats: Stats::default(),
            refusals: Refusals::default(),
            turns: Turns::default(),
            tellers: Tellers::default(),
            tryings: Tryings::default(),
            terminations: Terminations::default(),
            lookups: Lookups::default(),
            registrations: Registrations::new(config.limits.registrations_per_s),
            subscriptions: Registrations::new(config.limits.subscriptions_per_s),
            overload: Overload::new(&config),
            newsstand: Newsstand::default(),
            hops: sending::hops(&config, &config.next_hops, Default::default()),
            own_answers: VecDeque::new(),
            now: Instant(0),
            delayed: Delayed::default(),
            hairpinned: std::collections::VecDeque::new(),
            takes: Takes::All,
            on_step: None,
            planted: None,
            config,
        }
    }

    /// Puts a bug back, for the simulator's proof of itself.
    #[doc(hidden)]
    pub fn plant(&mut self, planted: Planted) {
        self.planted = Some(planted);
    }

    /// Takes one input in.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        self.now = now;
        if self.hops.wake_at() <= now {
            // The first request must find the addresses of the groups.
            sending::serve(self, now);
        }
        prune(self, now);
        match input {
            Input::Datagram { source, .. } if source.is_hairpin() => self.stats.malformed += 1,
            Input::Datagram { source, bytes, offered_by } => {
                let origin = offered_by.map_or(Origin::Outside, Origin::Offered);
                let mark = receipt::wanted(source, &bytes);
                if self.hops.hear(now, source, &bytes) {
                    self.overload.repeats = false;
                    receipt::give(&mut self.tier, source, mark);
                } else if offered_by.is_none() && self.sheds(now, (source, mark), &bytes) {
                    return;
                } else {
                    self.overload.repeats = false;
                    self.on_datagram(now, (source, mark), bytes, origin);
                }
            }
            Input::Waited(time) => self.overload.waited = time,
            Input::Repeats => self.overload.repeats = true,
            Input::Delayed { bytes, by } => self.delayed.note(now, &bytes, by, &mut self.stats),
            Input::CdrCopiesWritten { batch } => {
                self.inbox.unwritten.release(&mut self.tier, batch)
            }
            Input::Reply { from, view, reply } => self.on_reply(now, from, view, reply),
            Input::TierUp { replica } => {
                for partition in self.tier.map.set_up(now, replica, true) {
                    self.repeat_in_view(now, partition);
                }
            }
            Input::TierDown { replica } => self.on_tier_down(now, replica),
            Input::NewView(view) => {
                let partition = view.partition;
                if self.tier.map.adopt(*view) {
                    self.repeat_in_view(now, partition);
                }
            }
            Input::Gate(message) => self.on_gate(now, message),
            Input::Replied { key, replied } => {
                self.admit(now, key, Arrival::of_reply(replied, &self.config.setting.secret));
            }
            Input::Told(told) => self.on_told(now, *told, None),
            Input::Nudge(label) => self.tier.nudge(label),
            Input::Is(name, user) => entering::hear_directory(self, now, name, user),
            Input::Revoked(name, hashes) => terminations::on_revoked(self, now, &name, &hashes),
            Input::Locked(name) => terminations::on_locked(self, now, &name),
            Input::Unlocked(name) => self.terminations.lift_lock(&name),
            Input::Verified(login, valid) => terminations::on_verified(self, now, &login, &valid),
            Input::Found { query, servers, is_partial } => {
                sending::on_found(self, now, &query, servers, is_partial);
            }
            Input::Refused(address) => sending::on_refused(self, now, address),
            Input::Registered { trunk, at, by } => self.hops.note_registrar(trunk, at, by),
            Input::MayBeReplaced(may) => {
                // A cached header may not say yet that its call has crossed.
                if may {
                    self.cache.clear();
                }
                self.sites.note_doubt(now, may);
            }
            Input::Leases(leases) => self.note_leases(now, leases),
            Input::EdgesLost(lost) => self.lose_edges(now, &lost),
            Input::EdgeStops(edge) => self.config.setting.update(|it| it.edges.stopping = edge),
            Input::PathsCut(cuts) => {
                self.config.setting.update(|it| it.edges.cuts.clone_from(&cuts))
            }
            Input::RelaysLost(lost) => self.lose_relays(now, &lost),
            Input::StoodStill => self.tellers.outdate(),
            Input::Clock(wall) => self.config.setting.note_clock(now, wall),
            Input::Drain(true) => self.takes = Takes::Nothing,
            Input::Drain(false) => self.takes = Takes::All,
            Input::TakeOnlyEmergencies => self.takes = Takes::Emergencies,
            Input::Tenants(tenants) => self.set_tenants(tenants),
            Input::Groups { changed, gone } => self.hops.set_groups(now, changed, &gone),
            Input::Changed(config) => self.change(now, *config),
            Input::Wake => self.on_wake(now),
        }
        loop {
            self.serve_lookups(now);
            while entering::go_on(self, now) {
                self.serve_lookups(now);
            }
            if sending::is_due(self, now) {
                sending::serve(self, now);
            }
            let Some(bytes) = self.hairpinned.pop_front() else { return };
            self.on_datagram(now, (vocab::HAIRPIN.into(), None), bytes, Origin::Outside);
        }
    }

    /// Gives the next output; [`Output::WakeAt`] ends the drain.
    #[must_use]
    pub fn poll_output(&mut self) -> Output {
        if self.overload.has_clients()
            && let Some(Output::Transmit { bytes, .. }) = self.tier.out.front_mut()
        {
            self.overload.advise(bytes);
        }
        self.tier.out.pop_front().unwrap_or_else(|| {
            // The ring begins at its start again, which is still in the processor's cache.
            self.tier.out.clear();
            let (at, reason) = self.turns.next_wake().min((self.lookups.wake_at(), Reason::Read));
            let entrance = self.entrance.as_ref().map_or(Instant::NEVER, Entrance::wake_at);
            let (at, reason) = (at, reason).min((entrance, Reason::Admission));
            let (at, reason) = (at, reason).min((self.hops.wake_at(), Reason::NextHop));
            let (at, reason) = (at, reason).min((self.tier.unlocks.wake_at(), Reason::Store));
            if !self.terminations.is_idle() && self.terminations.wake_at() < at {
                return Output::WakeAt(self.terminations.wake_at(), Reason::Termination);
            }
            Output::WakeAt(at, reason)
        })
    }

    /// The counters.
    #[must_use]
    pub fn stats(&self) -> Stats {
        Stats {
            turns: self.turns.len() as u64,
            cached: self.cache.len() as u64,
            inputs: self.turns.inputs_len() as u64,
            inputs_bytes: self.turns.bytes() as u64,
            next_hops: self.hops.counts(),
            ..self.stats
        }
    }

    /// How many requests were answered with 300 or above. What another site answered is counted
    /// there.
    #[must_use]
    pub fn refusals(&self) -> &Refusals {
        &self.refusals
    }

    fn change(&mut self, now: Instant, mut config: Config) {
        config.share_rules();
        let own_rules = config.admission.clone();
        config.succeed(&mut self.config);
        config.setting.lease_lost_since = self.config.setting.lease_lost_since;
        let Config { setting, admission, limits, next_hops, .. } = config;
        let old = &mut self.config;
        self.hops.set_secret(&setting.secret);
        self.entrance.iter_mut().for_each(|it| it.admission.set_secret(&setting.secret));
        self.hops.change(now, &old.next_hops, &next_hops);
        old.next_hops = next_hops;
        match (&mut self.entrance, own_rules) {
            (Some(entrance), Some(rules)) => entrance.admission.change(rules),
            (entrance, rules) => *entrance = rules.map(|it| Entrance::new(it, &setting.secret)),
        }
        if limits.registrations_per_s != old.limits.registrations_per_s {
            self.registrations = Registrations::new(limits.registrations_per_s);
        }
        if limits.subscriptions_per_s != old.limits.subscriptions_per_s {
            self.subscriptions = Registrations::new(limits.subscriptions_per_s);
        }
        (old.setting, old.admission, old.limits) = (setting, admission, limits);
    }

    fn lose_edges(&mut self, now: Instant, lost: &[SocketAddr]) {
        if !lost.is_empty() {
            self.overload.takeover.note_loss(now);
        }
        self.config.setting.update(|it| it.edges.lost = lost.to_vec());
    }

    fn lose_relays(&mut self, now: Instant, lost: &[String]) {
        if !lost.is_empty() {
            self.overload.takeover.note_loss(now);
        }
        self.config.setting.update(|it| it.lost_relays = lost.to_vec());
    }

    /// What the steps of its calls are told, with the settings of all tenants.
    #[must_use]
    pub fn setting(&self) -> &call::Setting {
        &self.config.setting
    }

    fn set_tenants(&mut self, tenants: Vec<crate::Tenant>) {
        for tenant in tenants {
            let domain = tenant.domain.clone();
            let rules = self.config.set_tenant(tenant);
            if let Some(entrance) = &mut self.entrance {
                entrance.admission.set_tenant(&domain, rules);
            }
        }
    }

    fn on_gate(&mut self, now: Instant, message: GateMessage) {
        match message {
            GateMessage::Sites { .. } => {
                let outranked = self.sites.outranks_any();
                let heard = self.sites.count_alive();
                self.sites.note(now, message);
                if self.sites.count_alive() < heard {
                    self.overload.takeover.note_loss(now);
                }
                // A cached header lacks the newest acknowledgements, which say what has crossed.
                if self.sites.outranks_any() && !outranked {
                    self.cache.clear();
                }
            }
            GateMessage::Pulled { key, turn, answer } if self.is_read(key, turn) => {
                self.on_read(now, key, turn, Answer::Sites(answer));
            }
            GateMessage::Pulled { key, turn, answer } => self.on_pulled(now, key, turn, answer),
            GateMessage::Forwarded { from, message } => {
                let (source, mark) = forward::sender(&message);
                if let Some(telling) = message.telling {
                    return self.on_telling(now, from, *telling);
                }
                self.stats.forwarded_in += 1;
                if message.delay_ms > 0 {
                    let by = Duration::from_millis(message.delay_ms);
                    self.delayed.note(now, &message.bytes, by, &mut self.stats);
                }
                self.on_datagram(now, (source, mark), message.bytes, Origin::Forwarded(from));
            }
            GateMessage::Batch { id, from: _, bytes, waited_ms } => {
                self.with_inbox(|inbox, site| {
                    inbox.take(site, id, &bytes, Duration::from_millis(waited_ms));
                });
            }
        }
    }

    /// Whether the overload control has dealt with a datagram.
    fn sheds(&mut self, now: Instant, (source, mark): (Peer, Option<Mark>), bytes: &Bytes) -> bool {
        let Self { overload, tier, config, stats, .. } = self;
        match overload.screen((now, tier.last_number()), (source, bytes), config, stats) {
            Verdict::Passes => return false,
            Verdict::Ends => receipt::give(tier, source, mark),
            Verdict::Refused(method, to, bytes) => {
                self.refusals.count(method, StatusCode::SERVICE_UNAVAILABLE.code());
                tier.push(Output::Transmit { to, name: None, bytes });
            }
        }
        stats.datagrams += 1;
        true
    }

    pub(crate) fn on_datagram(
        &mut self,
        now: Instant,
        (source, mark): (Peer, Option<Mark>),
        bytes: Bytes,
        origin: Origin,
    ) {
        self.stats.datagrams += 1;
        let came_at = self.delayed.take(now, &bytes);
        let limits = &self.config.limits.message;
        match ingress::take(source, bytes, origin, &self.config.setting, limits) {
            Ingress::Request(mut incoming) => {
                if let Some(entrance) = &self.entrance {
                    incoming.source =
                        entrance.admission.recognise(source, Some(&incoming.request.headers));
                }
                incoming.mark = mark;
                incoming.came_at = came_at;
                self.overload.note_taken(now, &incoming.request, &self.config);
                return entering::enter(self, now, incoming, now);
            }
            Ingress::For(key, mut arrival) => {
                if let (Some(entrance), Content::Sip(message, source)) =
                    (&self.entrance, &mut arrival.content)
                {
                    *source = entrance.admission.recognise(*source, None);
                    entrance.admission.clean(message.headers_mut(), source.addr);
                }
                (arrival.mark, arrival.came_at) = (mark, came_at);
                return self.admit(now, key, arrival);
            }
            Ingress::Malformed(answer) => {
                self.stats.malformed += 1;
                if let Some(bytes) = answer {
                    self.send(Destination::Peer(source), bytes);
                }
            }
            Ingress::Through(to, bytes) => {
                self.stats.forwarded_responses += 1;
                sending::send(self, to, bytes);
            }
            Ingress::Stray => self.stats.strays += 1,
            Ingress::Nothing => {}
        }
        receipt::give(&mut self.tier, source, mark);
    }

    /// Lets a message wait for its call, within the bounds.
    pub(crate) fn admit(&mut self, now: Instant, key: CallKey, mut arrival: Arrival) {
        if !self.tier.map.is_up(key, now) {
            if self.tier.map.may_heal(key, now) {
                return self.drop_closed(&arrival);
            }
            return self.refuse_closed(&arrival);
        }
        if !self.turns.has_room(&self.config.limits, key, &arrival) {
            let is_first_request = arrival.begins() && arrival.sip().is_some();
            let is_invite = arrival.request().is_some_and(|it| it.method == Method::Invite);
            if is_first_request && self.overload.takeover.puts_off(now, is_invite, &mut self.stats)
            {
                return;
            }
            return self.refuse_overload(&arrival);
        }
        if (arrival.registers() || arrival.subscribes())
            && let Some(away) = self.sends_away(now, key, &arrival)
        {
            let pace =
                if arrival.registers() { &mut self.registrations } else { &mut self.subscriptions };
            if pace.is_brisk() && self.overload.takeover.puts_off(now, false, &mut self.stats) {
                return pace.forget_last();
            }
            self.stats.refused_registrations += u64::from(arrival.registers());
            self.stats.refused_subscriptions += u64::from(arrival.subscribes());
            return self.refuse_until(&arrival, StatusCode::SERVICE_UNAVAILABLE, away);
        }
        let Some(mut turn) = self.turns.take(key) else {
            self.bounds.ask(now, key, &mut arrival, &mut self.tier);
            return crate::work::begin_or_batch(self, now, key, Turn::new(vec![arrival]));
        };
        if turn.has(&arrival) {
            self.stats.repeated += 1;
        } else if turn.all().count() >= self.config.limits.inputs_per_call_max {
            // To a resource "full" would mean that it has too many parts, which is final.
            if arrival.told().is_some_and(|told| told.application != interface::RESOURCES) {
                self.turn_away([&arrival], &Heard::Full);
            }
            self.refuse_overload(&arrival);
        } else {
            self.bounds.ask(now, key, &mut arrival, &mut self.tier);
            turn.arrivals.push(arrival);
            if turn.waits_for_order() {
                // It may be what the others wait for.
                return self.ask(now, key, turn);
            }
            if turn.is_batched {
                return crate::work::begin_or_batch(self, now, key, turn);
            }
        }
        self.turns.keep(key, turn);
    }

    /// Takes a request to the call of the other user that it asks for:
    /// [`call::Call::is_for_another`].
    pub(crate) fn admit_second(&mut self, now: Instant, mut arrival: Arrival) {
        arrival.is_second = true;
        match arrival.request().and_then(|request| second_key(request, &self.config.setting)) {
            Some(key) => self.admit(now, key, arrival),
            None => self.reject(now, arrival),
        }
    }

    /// For how long a request of a storm is sent away, before anything is asked of the
    /// state tier: calls go first. One that waits here already is no other.
    fn sends_away(
        &mut self,
        now: Instant,
        key: CallKey,
        arrival: &Arrival,
    ) -> Option<RangeInclusive<Duration>> {
        if self.turns.get(key).is_some_and(|turn| turn.has(arrival)) {
            return None;
        }
        let limits = &self.config.limits;
        let least = limits.retry_after;
        if self.turns.registrations_len() >= limits.registrations_max
            || self.turns.is_pressed(limits)
        {
            return Some(least..=least * 2);
        }
        let pace =
            if arrival.registers() { &mut self.registrations } else { &mut self.subscriptions };
        pace.come(now, least).err().map(|most| least..=most)
    }

    /// Whether calls may begin here.
    pub(crate) fn is_open(&self) -> bool {
        self.sites.is_serving() && self.takes == Takes::All
    }

    /// Lets the inbox work batches of other sites.
    pub(crate) fn with_inbox(&mut self, work: impl FnOnce(&mut SiteInbox, &mut ToTier<'_>)) {
        let Self { tier, stats, config, inbox, turns, .. } = self;
        let (limits, engine) = (&config.limits, config.engine);
        let (is_pressed, writes_cdrs) = (turns.is_pressed(limits), config.setting.accounts);
        let writes_events = config.setting.copies_events;
        work(
            inbox,
            &mut ToTier { tier, stats, limits, engine, is_pressed, writes_cdrs, writes_events },
        );
    }

    /// Asks for the lock of the turn's call.
    pub(crate) fn ask(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        // A call that another site may hold is never begun here by mistake: it is asked for first.
        turn.begins = turn.seek.pulled.is_some()
            || turn.seek.ghost
            || turn.arrivals.iter().any(|arrival| self.may_begin(arrival))
                && !turn.arrivals.iter().any(Arrival::is_sought);
        turn.number = self.tier.next_number();
        self.ask_again(now, key, turn);
    }

    /// Asks under the number that the turn has: the primary takes it for the same ask.
    pub(crate) fn ask_again(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        (turn.is_confirmed, turn.is_batched) = (false, false);
        turn.state = State::Lock;
        turn.until = now + self.config.limits.lock_wait;
        turn.wake_at = turn.until;
        self.command_lock(key, &turn);
        self.turns.keep(key, turn);
    }

    pub(crate) fn command_lock(&mut self, key: CallKey, turn: &Turn) {
        let Turn { number, begins, .. } = *turn;
        let yields = !turn.arrivals.is_empty()
            && turn.arrivals.iter().all(|arrival| arrival.subscribes() && arrival.begins());
        let cached = self.cache.stamp(key);
        self.tier.tell_primary(key, |view| Command::LockAndGet {
            view,
            key,
            turn: number,
            begins,
            cached,
            yields,
        });
    }

    fn on_reply(&mut self, now: Instant, from: ReplicaId, view: ViewNumber, reply: Reply) {
        if let Reply::StaleView { key, current } = reply {
            return self.on_stale_view(now, from, key, current);
        }
        let Some(believed) = self.tier.map.view(reply.key()) else { return };
        let (is_primary, is_named) = (believed.primary() == Some(from), believed.names(from));
        if view != believed.number || !is_named {
            self.stats.other_view += 1;
            return;
        }
        if let Reply::Granted { cause: Cause::Asked { turn }, .. } | Reply::Unchanged { turn, .. } =
            &reply
        {
            self.overload.hear_answer(*turn);
        }
        match reply {
            Reply::Granted { .. }
            | Reply::Unchanged { .. }
            | Reply::Busy { .. }
            | Reply::Quarantined { .. }
            | Reply::NotHere { .. }
            | Reply::Got { .. }
                if !is_primary =>
            {
                self.stats.other_view += 1;
            }
            Reply::Granted { key, token, cause, record, dormant, resume, floor, doubt } => {
                let base = record.as_ref().map(|record| record.header.stamp);
                let grant = Grant { token, cause, dormant, resume, base, floor, doubt };
                self.on_granted(now, key, grant, record);
            }
            Reply::Unchanged { key, token, turn, stamp } => {
                self.on_unchanged(now, key, Grant::unchanged(token, turn, stamp));
            }
            Reply::Got { key, turn, record, dormant: _ } => {
                self.on_read(now, key, turn, Answer::Got(record));
            }
            Reply::Busy { key, turn } if self.is_read(key, turn) => {
                self.on_read(now, key, turn, Answer::Busy);
            }
            Reply::Busy { key, turn } => self.on_busy(key, turn),
            Reply::Quarantined { key, turn } => self.on_quarantined(key, turn),
            Reply::NotHere { key, turn } => self.on_not_here(now, key, turn),
            // It was handled above, because it counts whatever view it comes from.
            Reply::StaleView { .. } => {}
            Reply::Lost { key: _, record, unseen_for } => self.bill_lost(now, &record, unseen_for),
            Reply::Announce { key, editions, sites } => {
                news::pass_on(&mut self.tier, Some(key), &editions, &sites);
            }
            Reply::Found { key, turn, keys, has_more } => {
                self.terminations.hear_found((key, turn), (&keys, has_more), &mut self.tier);
            }
            Reply::Counted { key, turn, counts } => counting::hear(self, now, key, turn, &counts),
            Reply::Confirmed { key, turn } if self.bounds.awaits(turn) => {
                counting::hear(self, now, key, turn, &[]);
            }
            Reply::Confirmed { key, turn } if self.is_read(key, turn) => {
                self.on_read(now, key, turn, Answer::Confirmed(from));
            }
            Reply::Confirmed { key, turn } => self.on_confirmed(now, from, key, turn),
            Reply::Stored { key, stamp } => self.on_stored(now, from, (key, stamp), false),
            Reply::Unprotected { key, stamp } => self.on_stored(now, from, (key, stamp), true),
            Reply::Refused { key, stamp, why } => {
                self.on_refused(now, key, stamp, why, is_primary);
            }
            Reply::Dormant { key, batch, outcome } => {
                self.with_inbox(|inbox, site| {
                    inbox.answered(site, (from, is_primary), key, batch, outcome);
                });
            }
        }
    }

    fn on_busy(&mut self, key: CallKey, number: u64) {
        if let Some(turn) = self.turns.take_asking(key, number) {
            for arrival in &turn.arrivals {
                self.refuse_overload(arrival);
            }
        }
    }

    /// The link is gone, and the locks with it. Where there is no other replica, nothing that was
    /// held may leave any more.
    fn on_tier_down(&mut self, now: Instant, replica: ReplicaId) {
        self.tier.send_unlocks(Instant::NEVER);
        for partition in self.tier.map.set_up(now, replica, false) {
            if !self.tier.map.is_only(partition, replica) {
                continue;
            }
            for key in self.turns.keys_of(&self.tier.map, partition) {
                if let Some(turn) = self.turns.take(key) {
                    self.stats.dropped_tier += turn.all().count() as u64;
                    self.turn_away(turn.all(), &Heard::NotNow);
                }
            }
            self.with_inbox(|inbox, site| inbox.defer(site, partition));
        }
    }

    pub(crate) fn on_wake(&mut self, now: Instant) {
        self.tier.send_unlocks(now);
        while let Some((key, turn)) = self.turns.take_due(now) {
            self.on_turn_wake(now, key, turn);
        }
    }

    /// Refuses what cannot be taken for lack of room.
    pub(crate) fn refuse_overload(&mut self, arrival: &Arrival) {
        if arrival.begins() {
            self.stats.refused_overload += 1;
            self.refuse(arrival, StatusCode::SERVICE_UNAVAILABLE);
        } else {
            self.stats.dropped_overload += 1;
            self.turn_away([arrival], &Heard::NotNow);
        }
    }

    /// Refuses what cannot be taken at the moment. Messages of calls are dropped: over UDP they
    /// come again, and a 503 would end a transaction that can still succeed. A first request over
    /// UDP is dropped too just after a restart, because its retransmission finds a serving site.
    pub(crate) fn refuse_closed(&mut self, arrival: &Arrival) {
        let is_repeated = arrival.sip().is_some_and(|(_, source)| !source.transport.is_stream());
        if arrival.begins() && !(is_repeated && self.sites.had_just_started(arrival.came_at)) {
            self.stats.refused_closed += 1;
            self.refuse(arrival, StatusCode::SERVICE_UNAVAILABLE);
        } else {
            self.drop_closed(arrival);
        }
    }

    fn drop_closed(&mut self, arrival: &Arrival) {
        self.stats.dropped_tier += 1;
        self.turn_away([arrival], &Heard::NotNow);
    }

    /// Answers without a state, if the message is one that is answered.
    pub(crate) fn refuse(&mut self, arrival: &Arrival, status: StatusCode) {
        let least = self.config.limits.retry_after;
        self.refuse_until(arrival, status, least..=least * 2);
    }

    /// The same, where a 503 says a time of this range to come back in.
    fn refuse_until(
        &mut self,
        arrival: &Arrival,
        status: StatusCode,
        away: RangeInclusive<Duration>,
    ) {
        let Some((message, source)) = arrival.sip() else {
            return self.turn_away([arrival], &Heard::NotNow);
        };
        match arrival.kind {
            Kind::Begins | Kind::Request => {}
            Kind::Ack | Kind::Answer | Kind::Response => return,
        }
        let retry_after = (status == StatusCode::SERVICE_UNAVAILABLE).then_some(away);
        let secret = &self.config.setting.secret;
        if let Some((to, bytes)) = stateless::refuse(message, source, status, retry_after, secret) {
            self.send(to, bytes);
        }
    }

    pub(crate) fn bounce(&mut self, arrival: Arrival, to: SiteId) {
        let Some((_, source)) = arrival.sip() else { return };
        self.stats.bounced += 1;
        let is_of_dialog = arrival.has_token;
        self.tier.push(Output::Bounce { source, bytes: arrival.raw, to, is_of_dialog });
    }

    pub(crate) fn send(&mut self, to: Destination, bytes: Bytes) {
        self.refusals.note(&bytes);
        sending::send(self, to, bytes);
    }

    /// Gives back a lock under which nothing was put.
    pub(crate) fn unlock(&mut self, key: CallKey, token: vocab::LockToken) {
        self.tier.tell_primary(key, |view| Command::Unlock { view, key, token });
    }
}

#[inline]
fn prune(engine: &mut Engine, now: Instant) {
    engine.bounds.prune(now, &mut engine.stats);
    if now.since(engine.cache_pruned_at) >= CACHE_PRUNE_EVERY {
        // A call that came due just now may be on its way to this very engine.
        engine.cache.drop_overdue(now - Duration::from_secs(1));
        engine.cache_pruned_at = now;
    }
}
