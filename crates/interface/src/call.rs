//! A call as a callback sees it. Each method hands one action to the container, which carries it
//! out or refuses it at once.

use std::time::{Duration, SystemTime};

use serde_json::Value;

use crate::host::Container;
use crate::note::{MessageLeft, Waypoint};
use crate::protocol::{Action, Happened, Step};
use crate::{Begin, Body, LegState, Refused, Reply, Target};

/// The leg of whoever began the call.
pub const CALLER: &str = "caller";
/// The leg of whomever the next application connects.
pub const NEXT: &str = "next";
/// The service that Rehome is itself: asked `{"user": "sip:bob@example.com"}`, it replies
/// `{"contacts": ["sip:bob@192.0.2.7"], "phones": [{"target": {...}, "q": 1000}]}`, the best one
/// first. A `target` is a [`Target`] that leads to the phone through NAT and proxies, too.
pub const REGISTRATIONS: &str = "registrations";
/// The service that knows the users of `[users]`. It is asked `{"user": "sip:bob@example.com"}`.
pub const USERS: &str = "rehome.users";

/// The service that reads a switch by `{"tenant": DOMAIN, "switch": NAME}`, and sets it with `"on"`
/// or `"toggle": true`. It replies `{"on": true}`.
pub const SWITCHES: &str = "rehome.switches";
/// The service that makes a prompt of a recording:
/// `{"tenant": DOMAIN, "prompt": NAME, "recording": KEY}`.
pub const PROMPTS: &str = "rehome.prompts";
/// The service that keeps recordings, in `[storage]`.
pub const STORAGE: &str = "rehome.storage";
/// The service that leads to the other calls and keys of the application. With
/// `{"key": KEY, "body": BODY}` that key hears `Told`; `{"key": KEY}` alone reads its state.
pub const CALLS: &str = "rehome.calls";
/// The service that takes `{"activate": SITE}` and `{"delete": SITE}` for the copies that this site
/// keeps of another one. The application's section needs `may_order_backup = true`.
pub const BACKUP: &str = "rehome.backup";

/// One call. What is asked for here is stored first and done then, by whichever engine or site is
/// left. What cannot be done returns [`Refused`] and changes nothing.
pub struct Call<'a, S> {
    pub(crate) step: &'a Step,
    pub(crate) state: S,
    pub(crate) container: &'a mut dyn Container,
}

impl<S> Call<'_, S> {
    /// What the application remembers of the call.
    pub fn state(&mut self) -> &mut S {
        &mut self.state
    }

    /// The same at every site, in logs and in accounting.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.step.call
    }

    /// When the event happened, by the wall clock. Timers do not depend on that clock.
    #[must_use]
    pub fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.step.now_ms)
    }

    /// Where a leg stood when this callback began; `None` if there was no such leg.
    #[must_use]
    pub fn leg(&self, leg: &str) -> Option<LegState> {
        self.step.legs.get(leg).copied()
    }

    /// What another call can dial to take the place of this one at the phone of a leg (RFC 3891).
    /// `None` until that phone has a dialog; a caller has one once it has heard that it rings.
    /// Whoever learns the target can end this call.
    #[must_use]
    pub fn replacing(&self, leg: &str) -> Option<Target> {
        self.container.replacing(leg)
    }

    /// Whether the emergency service is in this call, even if only a transfer has put it there.
    /// Only built-in applications read it.
    #[doc(hidden)]
    #[must_use]
    pub fn has_emergency_party(&self) -> bool {
        self.container.has_emergency_party()
    }

    /// At `Failed` after a 3xx: the URI of its first Contact. Nobody has checked whether the callee
    /// may dial that.
    #[must_use]
    pub fn redirection(&self) -> Option<String> {
        self.container.redirection()
    }

    /// At `Ended`: why, as a sentence for a log.
    #[must_use]
    pub fn end_reason(&self) -> Option<&str> {
        let Happened::Ended { reason, .. } = &self.step.event else { return None };
        Some(reason)
    }

    /// At `TakenOver`: the site that had the call, and the one that has it now.
    #[must_use]
    pub fn sites(&self) -> Option<(u16, u16)> {
        let Happened::TakenOver { site, former_site } = self.step.event else { return None };
        Some((former_site, site))
    }

    /// Decides about a caller that still waits, also after a leg has failed.
    pub fn decide(&mut self, begin: Begin) -> Result<(), Refused> {
        self.container.act(match begin {
            Begin::Answer(reply) => Action::Answer { leg: CALLER.into(), reply },
            Begin::Hold => Action::Hold {},
            Begin::Next => Action::Next {},
            Begin::Pass => Action::Pass {},
            Begin::Proxy { to, stay } => Action::Proxy { to, stay },
            Begin::Watch(name) => Action::Watch { name },
            Begin::Publish(name) => Action::TakePublication { name },
        })
    }

    /// Lets the next application see the request with this Request-URI.
    pub fn retarget(&mut self, uri: &str) -> Result<(), Refused> {
        self.container.act(Action::Retarget { uri: uri.into() })
    }

    /// Calls `to` as a new leg of this name. Without an answer within `ring` it fails with 408,
    /// and earlier if the phone says nothing for `timers.ring_max_s`.
    pub fn dial(
        &mut self,
        leg: &str,
        to: impl Into<Target>,
        ring: Duration,
    ) -> Result<(), Refused> {
        self.container.act(Action::Dial { leg: leg.into(), to: to.into(), ring_ms: ms(ring) })
    }

    /// Lets two legs talk. A leg may be linked with many that ring: the first one to answer wins,
    /// and the others are cancelled. Whomever either leg talked with before is put on hold.
    pub fn link(&mut self, one: &str, other: &str) -> Result<(), Refused> {
        self.link_keeping(one, other, &[])
    }

    /// As [`Self::link`], but the legs in `keep` outlive the other one. At `Ended` such a leg needs
    /// something to wait for, or it ends after all.
    pub fn link_keeping(&mut self, one: &str, other: &str, keep: &[&str]) -> Result<(), Refused> {
        let keep = keep.iter().map(|leg| (*leg).into()).collect();
        self.container.act(Action::Link { one: one.into(), other: other.into(), keep })
    }

    /// Parts a leg from the one that it is linked with. Both stay, on hold.
    pub fn unlink(&mut self, leg: &str) -> Result<(), Refused> {
        self.container.act(Action::Unlink { leg: leg.into() })
    }

    /// Answers the request of [`Event::Request`](crate::Event::Request), or a caller that waits.
    pub fn answer(&mut self, leg: &str, reply: Reply) -> Result<(), Refused> {
        self.container.act(Action::Answer { leg: leg.into(), reply })
    }

    /// Ends one leg, by CANCEL, refusal, BYE or a last NOTIFY. A leg that was linked with it stays.
    pub fn drop_leg(&mut self, leg: &str) -> Result<(), Refused> {
        self.container.act(Action::DropLeg { leg: leg.into() })
    }

    /// Sends INFO, MESSAGE, NOTIFY, OPTIONS or REFER within the dialog of an answered leg.
    pub fn send(&mut self, leg: &str, method: &str, body: Body) -> Result<(), Refused> {
        self.container.act(Action::Send { leg: leg.into(), method: method.into(), body })
    }

    /// Sets a header, or with `None` removes it, in the requests and responses that leave on a leg
    /// from now on; the leg may be dialled later in this callback. Headers that Rehome writes
    /// itself are refused, but `Contact` takes a user part and feature tags, as in `700;isfocus`.
    pub fn header(&mut self, leg: &str, name: &str, value: Option<&str>) -> Result<(), Refused> {
        let value = value.map(str::to_owned);
        self.container.act(Action::Header { leg: leg.into(), name: name.into(), value })
    }

    /// Starts or restarts a timer, counted from [`Self::now`]. It stops when the last leg ends.
    ///
    /// It fires wherever the call lives. **After the death of its site it waits** until that site
    /// is routed to its backup site (`rehome route set`, `balancer.auto_failover`), until its calls
    /// are activated there, or until a message wakes the call.
    pub fn timer(&mut self, name: &str, after: Duration) -> Result<(), Refused> {
        self.container.act(Action::Timer { name: name.into(), after_ms: ms(after) })
    }

    /// Stops a timer, if it runs.
    pub fn cancel_timer(&mut self, name: &str) -> Result<(), Refused> {
        self.container.act(Action::CancelTimer { name: name.into() })
    }

    /// `false` keeps the call from being copied to the backup site until it is taken back, for
    /// `crossing.disregarded_max_ms` at most. All applications of a call must agree.
    pub fn steady(&mut self, steady: bool) -> Result<(), Refused> {
        self.container.act(Action::Steady { steady })
    }

    /// Asks a service. Whoever has the call asks again under the same id, until the service replies
    /// or `within` is over; then [`Event::Replied`](crate::Event::Replied) has this name.
    pub fn ask(
        &mut self,
        name: &str,
        service: &str,
        body: Value,
        within: Duration,
    ) -> Result<(), Refused> {
        let (name, service) = (name.into(), service.into());
        self.container.act(Action::Ask { name, service, body, within_ms: ms(within) })
    }

    /// Tells a service, again and again for up to a day, also after the call has ended. The id is
    /// made of the call and `name`, so each name can be told once in a call.
    pub fn tell(&mut self, name: &str, service: &str, body: Value) -> Result<(), Refused> {
        self.container.act(Action::Tell { name: name.into(), service: service.into(), body })
    }

    /// Tells a service from now on when a leg rings, answers, fails or ends. If it is away, the
    /// oldest reports are dropped, and the call goes on.
    pub fn status_to(&mut self, service: &str) -> Result<(), Refused> {
        self.container.act(Action::StatusTo { service: service.into() })
    }

    /// At `Told`: answers the program that has posted the event with `?wait`.
    pub fn respond(&mut self, body: Value) -> Result<(), Refused> {
        self.container.act(Action::Respond { body })
    }

    /// Keeps the state for this long, also without a leg, a timer or a question.
    pub fn remember(&mut self, time: Duration) -> Result<(), Refused> {
        self.container.act(Action::Remember { for_ms: ms(time) })
    }

    /// Names who pays in the CDR; it is the caller otherwise.
    pub fn charge_to(&mut self, payer: &str) -> Result<(), Refused> {
        self.container.act(Action::ChargeTo { payer: payer.into() })
    }

    /// Adds a step to the way of the call, as the event `routed` of the feed.
    pub fn note_route(&mut self, waypoint: Waypoint) -> Result<(), Refused> {
        let Waypoint { kind, name, outcome, waited_ms } = waypoint;
        self.container.act(Action::NoteRoute { kind, name, outcome, waited_ms })
    }

    /// Tells that the caller has left a message, as the event `message_left` of the feed.
    pub fn note_message(&mut self, message: MessageLeft) -> Result<(), Refused> {
        let MessageLeft { mailbox, recording, from: caller, duration_ms } = message;
        self.container.act(Action::NoteMessage { mailbox, recording, caller, duration_ms })
    }

    /// Ends all legs of the application, and stops its timers. Sounds of this callback come first.
    pub fn end(&mut self) -> Result<(), Refused> {
        self.container.act(Action::End {})
    }
}

pub(crate) fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
