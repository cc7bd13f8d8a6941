//! The phones and the carrier, which take the steps of a chain one after the other.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use admin_api::call_event::CallEvent;
use sip_message::{Bytes, HeaderName, Limits, Message, Method, StatusCode, parse_datagram};

use super::ear::{self, Heard, Source};
use super::handset::{Handset, Headers, Wish, user_in};
use super::office::{self, CARRIER, CUSTOMER, MOBILE, PHONES, Party, SLOTS, WATCHER, uri, user_of};
use super::script::{Deed, Script, Step};
use super::{Chain, books};
use crate::mixed::actor::{Actor, Seat, Stage};
use crate::mixed::every_message::escaped;
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::lamp::Lamp;
use crate::mixed::line::{News, State, text};
use crate::mixed::relays::{Death, Farm};
use crate::mixed::setup::Setup;
use crate::mixed::users::Binding;

/// A step is complete within this time, a failover and a forward included.
const STEP_MAX: Duration = Duration::from_secs(35);
/// People look at their phones so often, and take one step each time.
const LOOK_EVERY: Duration = Duration::from_millis(100);

pub(super) struct Day {
    seat: Seat,
    chain: Chain,
    script: Script,
    farm: Rc<RefCell<Farm>>,
    feed: Rc<RefCell<Vec<CallEvent>>>,
    bindings: Vec<Binding>,
    lamps: Vec<Lamp>,
    calls: Vec<Handset>,
    /// How many calls there were at the last attended transfer.
    calls_before_transfer: usize,
    /// How many steps are complete, and since when.
    taken: usize,
    since: Duration,
    /// `None` when the day is over.
    look_at: Option<Duration>,
}

impl Day {
    pub(super) fn new(setup: &mut Setup, seat: Seat, chain: &Chain) -> Self {
        office::configure(setup, seat, chain);
        let times = (OPENING, Duration::from_secs(3_600));
        let binding = |at: usize| Binding::new(user_of(PHONES[at]), seat.phone(at), seat, times);
        Self {
            seat,
            chain: chain.clone(),
            script: Script::of(chain),
            farm: setup.relays.get_or_insert_default().clone(),
            feed: setup.feed.get_or_insert_default().clone(),
            bindings: (0..PHONES.len()).map(binding).collect(),
            lamps: Vec::new(),
            calls: Vec::new(),
            calls_before_transfer: 0,
            taken: 0,
            since: OPENING,
            look_at: Some(OPENING),
        }
    }

    fn add(&mut self, party: Party) -> &mut Handset {
        let phone = PHONES.iter().position(|it| *it == party).unwrap_or(CARRIER);
        let number = self.calls.len();
        self.calls.push(Handset::new(party, self.seat.phone(phone), number, &self.chain));
        &mut self.calls[number]
    }

    /// The numbers of a party's calls that are not over, the newest first.
    fn live(&self, party: Party) -> impl Iterator<Item = usize> {
        let is_live = move |call: &Handset| call.party == party && call.line.state != State::Over;
        (0..self.calls.len()).rev().filter(move |at| is_live(&self.calls[*at]))
    }

    fn newest(&self, party: Party) -> Option<&Handset> {
        Some(&self.calls[self.live(party).next()?])
    }

    fn heard_by(&self, now: Duration, party: Party) -> Option<Heard> {
        let call = self.newest(party).filter(|call| call.line.state == State::Up)?;
        call.is_idle().then(|| ear::listen(now, &self.farm.borrow(), call))
    }

    /// Does a deed; `None` if the party cannot do it yet.
    fn perform(&mut self, now: Duration, party: Party, deed: Deed) -> Option<()> {
        if let Deed::Dial(number) = &deed {
            self.add(party).dial(now, &uri(number), Vec::new());
            return Some(());
        }
        let needs_ringing = matches!(deed, Deed::Answer | Deed::Decline | Deed::Redirect(_));
        let fits = |at: &usize| (self.calls[*at].line.state == State::Ringing) == needs_ringing;
        let Some(at) = self.live(party).find(fits) else {
            // The transfer has ended this call already.
            return matches!(deed, Deed::HangUp).then_some(());
        };
        let call = &mut self.calls[at];
        if call.line.state == State::Up && !call.is_idle() {
            return None;
        }
        match deed {
            Deed::Dial(_) => {}
            Deed::Answer => _ = call.line.pick_up(now),
            Deed::Decline => call.refuse(now, StatusCode::BUSY_HERE, &uri(party)),
            Deed::Redirect(to) => call.refuse(now, StatusCode::new(302)?, &uri(to)),
            Deed::Hold => call.wishes.push_back(Wish::Hold(true)),
            Deed::Resume => call.wishes.push_back(Wish::Hold(false)),
            Deed::Press(key) => call.wishes.push_back(Wish::Press(key)),
            Deed::Transfer(number) => call.wishes.push_back(Wish::Refer(uri(number))),
            Deed::HangUp => call.hang_up(now),
            Deed::Connect => {
                let dialog = call.line.early.as_ref().or(call.line.dialog.as_ref())?;
                let to =
                    if self.chain.has("+address") { &dialog.remote.uri } else { &dialog.target };
                let target = format!("{to}?Replaces={}", escaped(&dialog.replaces(), true));
                let held = self.live(party).last()?;
                self.calls[held].wishes.push_back(Wish::Refer(target));
                self.calls_before_transfer = self.calls.len();
            }
        }
        Some(())
    }

    /// Takes a step; `None` or `false` while it is not complete.
    fn take(&mut self, now: Duration, step: Step) -> Option<bool> {
        Some(match step {
            Step::Does(party, deed) => self.perform(now, party, deed).is_some(),
            Step::Rings(party) => self.newest(party)?.line.state == State::Ringing,
            Step::HearsRinging(party) => {
                let is_announced =
                    self.calls.iter().any(|call| ear::is_announcing(&self.farm.borrow(), call));
                let call = self.newest(party)?;
                call.line.early.is_some() && !call.has_early_media && !is_announced
            }
            Step::HasDialog(party) => {
                let line = &self.newest(party)?.line;
                line.early.is_some() || line.state == State::Up
            }
            Step::RingsOn(party) => self.live(party).next()? < self.calls_before_transfer,
            Step::Shows(party, other) => self.newest(party)?.shown == user_of(other),
            Step::ShowsTeam(party) => self.newest(party)?.has_diversion,
            Step::Hears(party, wanted) => {
                let heard = self.heard_by(now, party)?;
                matches!(heard.source, Source::Sound(sound) if sound.starts_with(wanted))
            }
            Step::Talk(one, other) => {
                self.heard_by(now, one)?.source == Source::Party(self.newest(other)?.port)
                    && self.heard_by(now, other)?.source == Source::Party(self.newest(one)?.port)
            }
            Step::IsRefused(party) => self.calls[self.live(party).last()?].transfer_result? >= 300,
            Step::HasLeft(party) => {
                self.live(party).all(|at| self.calls[at].line.state == State::Ringing)
            }
            Step::Only(mut parties) => {
                let live = self.calls.iter().filter(|call| call.line.state != State::Over);
                let mut busy: Vec<Party> = live.map(|call| call.party).collect();
                busy.sort_unstable();
                parties.sort_unstable();
                busy == parties
            }
            Step::Lamps(slot) => self.lamps.iter().all(|lamp| {
                let mut phones = PHONES.into_iter().filter(|phone| user_of(phone) == lamp.name);
                let is_busy = phones.any(|phone| self.newest(phone).is_some());
                lamp.is_lit() == Some(is_busy || slot == Some(lamp.name))
            }),
            Step::IsRecorded(party) => self.heard_by(now, party)?.is_recorded,
            Step::IsUnrecorded(party) => !self.heard_by(now, party)?.is_recorded,
            Step::RestartRelays => {
                for relay in 0..2 {
                    let during = now..now + Duration::from_millis(500);
                    self.farm.borrow_mut().deaths.push(Death { relay, during, is_closed: true });
                }
                true
            }
            Step::Pass(seconds) => (now - self.since).as_secs() >= seconds,
        })
    }

    /// What keeps the day from going on; `None` if a step was taken or the day is over.
    fn look(&mut self, now: Duration) -> Option<String> {
        if self.lamps.is_empty() {
            for name in PHONES.into_iter().filter(|it| user_of(it) == *it).chain(SLOTS) {
                self.lamps.push(Lamp::watch(now, name, "16", self.seat.phone(WATCHER)));
            }
        }
        let Some(step) = self.script.steps.get(self.taken).cloned() else {
            let has_death = self.chain.death.is_some();
            let fault = books::fault(&self.feed.borrow(), &self.calls, &self.script, has_death);
            if fault.is_none() {
                self.look_at = None;
            }
            return fault;
        };
        if self.take(now, step.clone()) == Some(true) {
            self.taken += 1;
            self.since = now;
            return None;
        }
        (!matches!(step, Step::Pass(_))).then(|| format!("{step:?} is not complete"))
    }

    fn fail(&mut self, stage: &mut Stage<'_>, what: &str) {
        let mut seen = Vec::new();
        for call in self.calls.iter().filter(|call| call.line.state != State::Over) {
            let source = ear::listen(stage.now, &self.farm.borrow(), call).source;
            seen.push(format!(
                "{} {:?} with {}, {source:?}",
                call.party, call.line.state, call.shown
            ));
        }
        let lit = self.lamps.iter().filter(|lamp| lamp.is_lit() == Some(true));
        let lit: Vec<_> = lit.map(|lamp| lamp.name).collect();
        let what = format!("{what}; calls: {}; lamps: {lit:?}", seen.join("; "));
        if self.look_at.take().is_some() {
            stage.complain(&Cover::new(0), Rule::NoService, what);
        }
    }

    /// A phone takes a new call, and answers it at once if it replaces another one.
    fn on_invite(&mut self, now: Duration, phone: usize, invite: &Message, bytes: &Bytes) {
        let called = text(invite.headers(), "To").and_then(|to| user_in(&to));
        let outsider = if called.as_deref() == Some(CUSTOMER) { CUSTOMER } else { MOBILE };
        let party = PHONES.get(phone).copied().unwrap_or(outsider);
        let replaces = text(invite.headers(), "Replaces").unwrap_or_default();
        let is_named =
            |at: &usize| replaces.as_bytes().starts_with(&self.calls[*at].line.call_id());
        let replaced = self.live(party).find(is_named);
        let call = self.add(party);
        call.receive(now, invite, bytes);
        if let Some(replaced) = replaced {
            call.line.pick_up(now);
            self.calls[replaced].hang_up(now);
        }
    }

    fn follow(&mut self, now: Duration, at: usize, refer: &Message) -> Option<()> {
        let target = text(refer.headers(), "Refer-To")?;
        let mut parts = target.trim_matches(['<', '>']).split("?Replaces=");
        let to = parts.next()?;
        let mut extra: Headers =
            parts.map(|it| (HeaderName::Replaces, escaped(it, false))).collect();
        extra.extend(text(refer.headers(), "Referred-By").map(|by| (HeaderName::ReferredBy, by)));
        let call = self.add(self.calls[at].party);
        call.referrer = Some(at);
        call.dial(now, to, extra);
        Some(())
    }

    /// The first INVITE of a call has its final response.
    fn on_final(&mut self, now: Duration, at: usize, status: u16, response: &Message) {
        let referrer = self.calls[at].referrer.take();
        if status >= 300 {
            self.calls[at].line.end();
        }
        if status == 302 {
            let extra = self.calls[at].extra.clone();
            let contact = text(response.headers(), "Contact").unwrap_or_default();
            let call = self.add(self.calls[at].party);
            call.referrer = referrer;
            call.dial(now, contact.trim_matches(['<', '>']), extra);
        } else if let Some(referrer) = referrer {
            self.calls[referrer].wishes.push_back(Wish::Notify(status));
        }
    }
}

impl Actor for Day {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else { return };
        let Ok(call_id) = message.headers().call_id() else { return };
        if message.headers().cseq().is_ok_and(|it| it.method == Method::Register) {
            return self.bindings[phone].hear(stage, bytes);
        }
        if let Some(lamp) = self.lamps.iter_mut().find(|it| it.line.call_id() == call_id) {
            return lamp.receive(stage.now, bytes);
        }
        let Some(at) = self.calls.iter().position(|it| it.line.call_id() == call_id) else {
            if bytes.starts_with(b"INVITE ") {
                self.on_invite(stage.now, phone, &message, bytes);
            }
            return;
        };
        let was_calling = self.calls[at].line.state == State::Calling;
        self.calls[at].receive(stage.now, &message, bytes);
        match self.calls[at].line.news.last() {
            Some(News::Asked(Method::Refer)) if phone != CARRIER => {
                self.follow(stage.now, at, &message);
            }
            Some(&News::Answered(Method::Invite, status, _)) if was_calling => {
                self.on_final(stage.now, at, status, &message);
            }
            _ => {}
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        for binding in self.bindings.iter_mut().filter(|it| !it.is_bound) {
            binding.act(stage);
        }
        if self.look_at.is_some_and(|at| at <= now) {
            self.look_at = Some(now + LOOK_EVERY);
            let is_open = self.bindings.iter().all(|it| it.is_bound);
            let obstacle = if is_open { self.look(now) } else { Some("REGISTER fails".into()) };
            if let Some(obstacle) = obstacle
                && now >= self.since + STEP_MAX
            {
                self.fail(stage, &obstacle);
            }
        }
        for at in 0..self.calls.len() {
            self.calls[at].wake(now);
            stage.send_all(&mut self.calls[at].line.agent);
            for news in std::mem::take(&mut self.calls[at].line.news) {
                if matches!(news, News::OutOfOrder | News::Expired | News::NoAck) {
                    self.fail(stage, &format!("{news:?} at {}", self.calls[at].party));
                }
            }
        }
        for lamp in &mut self.lamps {
            lamp.line.wake(now);
            stage.send_all(&mut lamp.line.agent);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        self.look_at
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}
