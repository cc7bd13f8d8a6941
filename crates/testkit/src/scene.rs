//! What a scenario is written with.

use std::collections::BTreeSet;
use std::panic::{Location, resume_unwind};
use std::time::Duration;

use interface::Body;
use serde_json::Value;
use sip_message::{Method, StatusCode};

use crate::account::Account;
use crate::moves::{Expected, Move, Played};
use crate::phones::{Message, Standing};
use crate::relay::seat_in;
use crate::services::{Asked, Service};
use crate::world::World;

/// The least time between two acts, and the longest that an expectation waits.
const BEAT: Duration = Duration::from_secs(1);

/// Phones, services and time, as a scenario moves them.
///
/// A phone is named by its user: `"bob"` stands for `sip:bob@example.com`, and a whole URI works,
/// too. A phone appears wherever a call is sent, and rings until the scenario answers.
///
/// Messages take no time, but people do: two acts are at least a second apart. An expectation waits
/// for up to a second. Acts and expectations are played again in each run with a kill; what the
/// scenario reads and asserts itself is checked in the first run alone.
pub struct Scene<'a> {
    pub(crate) world: World<'a>,
    pub(crate) script: Vec<Played>,
    next_act_at: Duration,
}

impl<'a> Scene<'a> {
    pub(crate) fn new(world: World<'a>) -> Self {
        Self { world, script: Vec::new(), next_act_at: Duration::ZERO }
    }

    #[track_caller]
    fn play(&mut self, what: Move) {
        let played = Played { what, at: self.world.now, source: Location::caller() };
        if let Err(why) = played.play(&mut self.world, BEAT) {
            // The kit catches this and reports it. Unlike a panic, it prints nothing.
            resume_unwind(Box::new(why));
        }
        self.script.push(played);
    }

    #[track_caller]
    fn act(&mut self, what: Move) {
        self.world.pass_until(self.next_act_at);
        self.play(what);
        self.next_act_at = self.world.now + BEAT;
    }

    /// One phone calls another one.
    #[track_caller]
    pub fn call(&mut self, from: &str, to: &str) {
        self.request(from, "INVITE", to, Body::default());
    }

    /// A phone sends a request outside a dialog, with these headers and this text.
    #[track_caller]
    pub fn request(&mut self, from: &str, method: &str, to: &str, body: Body) {
        self.act(Move::Begin { from: from.into(), method: method.into(), to: to.into(), body });
    }

    /// A phone of this name registers for a user of `example.com`.
    #[track_caller]
    pub fn register(&mut self, user: &str, phone: &str) {
        let contact = format!("<sip:{phone}@203.0.113.1>");
        self.request(user, "REGISTER", user, Body::default().header("Contact", &contact));
        self.expect_status(user, 200);
    }

    /// A phone subscribes to an event of a user or URI, and refreshes that by itself.
    #[track_caller]
    pub fn subscribe(&mut self, phone: &str, to: &str, event: &str) {
        self.request(phone, "SUBSCRIBE", to, Body::default().header("Event", event));
    }

    /// A phone ends its latest subscription.
    #[track_caller]
    pub fn unsubscribe(&mut self, phone: &str) {
        self.act(Move::Unsubscribe(phone.into()));
    }

    /// A phone that an application has subscribed to tells it this state.
    #[track_caller]
    pub fn notify(&mut self, phone: &str, state: Body) {
        self.act(Move::Notify(phone.into(), state));
    }

    /// A phone that rings is answered.
    #[track_caller]
    pub fn answer(&mut self, phone: &str) {
        self.act(Move::PickUp(phone.into(), StatusCode::OK));
    }

    /// A phone that rings refuses the call; 486 means busy.
    ///
    /// # Panics
    /// Unless the status is from 300 to 699.
    #[track_caller]
    pub fn refuse(&mut self, phone: &str, status: u16) {
        let status = StatusCode::new(status).filter(|status| status.code() >= 300);
        self.act(Move::PickUp(phone.into(), status.expect("a refusal is from 300 to 699")));
    }

    /// A phone ends its call, or cancels the one that has no answer yet.
    #[track_caller]
    pub fn hang_up(&mut self, phone: &str) {
        self.act(Move::HangUp(phone.into()));
    }

    /// A phone sends a request within its call, such as INFO.
    #[track_caller]
    pub fn send(&mut self, phone: &str, method: &str, body: Body) {
        self.act(Move::Send(phone.into(), Method::parse(method.as_bytes()), body));
    }

    /// Does what `POST /v1/applications/APPLICATION/KEY` does. The key is any name, or
    /// [`Self::call_id`].
    #[track_caller]
    pub fn tell(&mut self, application: &str, key: &str, body: Value) {
        self.act(Move::Tell { application: application.into(), key: key.into(), body });
    }

    /// A service behaves in this way from now on. After the scenario it is well again.
    #[track_caller]
    pub fn set_service(&mut self, service: &str, behaviour: Service) {
        self.act(Move::Set(service.into(), behaviour));
        self.next_act_at = self.world.now;
    }

    /// A phone presses these keys, all at once (RFC 4733). Its sound must go through the relay.
    #[track_caller]
    pub fn press(&mut self, phone: &str, keys: &str) {
        self.act(Move::Press(phone.into(), keys.into()));
    }

    /// The relay dies with all its sessions, and another one takes its place.
    #[track_caller]
    pub fn lose_relay(&mut self) {
        self.act(Move::LoseRelay);
    }

    /// Lets virtual time pass.
    pub fn advance(&mut self, time: Duration) {
        self.world.pass_until(self.world.now + time);
    }

    /// The phone rings.
    #[track_caller]
    pub fn expect_ringing(&mut self, phone: &str) {
        self.play(Move::Expect(phone.into(), Expected::Ringing));
    }

    /// Both phones are in a call, and each has the session description of the other one.
    #[track_caller]
    pub fn expect_talking(&mut self, one: &str, other: &str) {
        self.play(Move::Expect(one.into(), Expected::TalkingWith(other.into())));
    }

    /// The latest call or request of the phone has got this final status.
    #[track_caller]
    pub fn expect_status(&mut self, phone: &str, status: u16) {
        self.play(Move::Expect(phone.into(), Expected::Status(status)));
    }

    /// The latest call of the phone is over, in whatever way.
    #[track_caller]
    pub fn expect_ended(&mut self, phone: &str) {
        self.play(Move::Expect(phone.into(), Expected::Ended));
    }

    /// The last state that the phone was told in one of its dialogs contains this text.
    #[track_caller]
    pub fn expect_notified(&mut self, phone: &str, text: &str) {
        self.play(Move::Expect(phone.into(), Expected::Notified(text.into())));
    }

    /// The latest subscription of the phone, or to it, is over.
    #[track_caller]
    pub fn expect_unsubscribed(&mut self, phone: &str) {
        self.play(Move::Expect(phone.into(), Expected::Unsubscribed));
    }

    /// This sound is being played to the phone.
    #[track_caller]
    pub fn expect_hearing(&mut self, phone: &str, sound: &str) {
        self.play(Move::Expect(phone.into(), Expected::Hearing(sound.into())));
    }

    /// The phone is in this conference.
    #[track_caller]
    pub fn expect_in_room(&mut self, phone: &str, room: &str) {
        self.play(Move::Expect(phone.into(), Expected::InRoom(room.into())));
    }

    /// The phone is in a conference, and is muted and whispers as this seat says.
    #[track_caller]
    pub fn expect_seated(&mut self, phone: &str, seat: interface::Seat) {
        self.play(Move::Expect(phone.into(), Expected::Seated(seat)));
    }

    /// What the phone says is being copied to this URL.
    #[track_caller]
    pub fn expect_copied(&mut self, phone: &str, to: &str) {
        self.play(Move::Expect(phone.into(), Expected::CopiedTo(to.into())));
    }

    /// A recording is stored under this key.
    #[track_caller]
    pub fn expect_recorded(&mut self, key: &str) {
        self.play(Move::ExpectRecorded(key.into()));
    }

    /// The sounds that were begun for a phone, in their order.
    #[must_use]
    pub fn played(&self, phone: &str) -> Vec<String> {
        let messages = self.messages(phone);
        let seats: BTreeSet<_> = messages.iter().filter_map(|it| seat_in(it.body())).collect();
        seats.into_iter().flat_map(|at| self.world.relay.seats[at].played.clone()).collect()
    }

    /// The length of the recording that is stored under this key.
    #[must_use]
    pub fn recording(&self, key: &str) -> Option<Duration> {
        self.world.relay.stored.get(key).copied()
    }

    /// The time since the scenario began.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.world.now
    }

    /// The phones that ring, in the order in which they began to.
    #[must_use]
    pub fn ringing(&self) -> Vec<String> {
        self.phones(Standing::Ringing)
    }

    pub(crate) fn phones(&self, standing: Standing) -> Vec<String> {
        let lines = self.world.phones.lines.iter().filter(|line| line.standing == standing);
        lines.map(|line| line.phone.clone()).collect()
    }

    /// The id of the call in which an application took the latest step; empty before the first.
    #[must_use]
    pub fn call_id(&self) -> String {
        self.world.steps.last().map(|taken| taken.step.call.clone()).unwrap_or_default()
    }

    /// The state that an application left at its latest step.
    #[must_use]
    pub fn state(&self, application: &str) -> Value {
        let latest = self.world.steps.iter().rfind(|it| it.step.application == application);
        latest.map(|taken| taken.made.state.clone()).unwrap_or_default()
    }

    /// Whether the backup site has every call as it is now.
    #[must_use]
    pub fn has_crossed(&self) -> bool {
        self.world.sites.has_crossed()
    }

    /// What a phone has received, without repetitions.
    #[must_use]
    pub fn messages(&self, phone: &str) -> Vec<Message> {
        let mut all: Vec<_> = self.world.phones.of(phone).flat_map(|it| &it.received).collect();
        all.sort_by_key(|message| message.at);
        all.into_iter().cloned().collect()
    }

    /// What a service was asked and told, without repetitions.
    #[must_use]
    pub fn heard(&self, service: &str) -> Vec<Asked> {
        self.world.services.heard.iter().filter(|it| it.service == service).cloned().collect()
    }

    /// The accounting records of the calls that have ended.
    #[must_use]
    pub fn accounts(&self) -> Vec<Account> {
        self.world.accounts.iter().map(Account::of).collect()
    }

    /// All messages and steps so far, one in a line.
    #[must_use]
    pub fn ladder(&self) -> String {
        self.world.ladder.to_string()
    }
}
