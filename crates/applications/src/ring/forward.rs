//! Where a call goes that no phone of its user takes: to another destination of the office, or out
//! of it. A call that leaves the office says who has forwarded it (RFC 5806).

use interface::identity::PAYER;
use interface::{Begin, CALLER, NEXT, Refused};
use office::Kind;
use office::destination::{Asked, is_open_to};

use super::address::{Address, is_voicemail};
use super::hunt::{Entry, Miss, Stop, TARGETS_MAX};
use super::{Ring, Turn, ask_user};

/// The leg to a URI in another domain.
pub(super) const OUTSIDE: &str = "outside";
/// The leg to a destination that stands before this application, such as a menu or a queue.
pub(super) const INSIDE: &str = "inside";

/// Why a forward does not reach a target that is no user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreached {
    /// Only a user could have the target's name.
    NoSuchUser,
    /// The user who forwards may not dial the target.
    Barred,
}

impl Ring {
    /// Checks that the forward of a user with this `dial` reaches a URI that is no user's.
    ///
    /// # Errors
    /// Fails if a call would skip this target, and says why.
    pub fn check_forward(&self, dial: &[String], uri: &str) -> Result<(), Unreached> {
        let is_at_pbx = Address::of(uri).is_some_and(|it| self.pbx_with(&it.name).is_some());
        if is_voicemail(uri) || self.object_at(uri).is_some() || is_at_pbx {
            Ok(())
        } else if !self.can_leave(uri) {
            Err(Unreached::NoSuchUser)
        } else if self.bars(dial, uri) {
            Err(Unreached::Barred)
        } else {
            Ok(())
        }
    }

    /// Whether the routes, a trunk or another domain can take a target that the office lacks.
    fn can_leave(&self, uri: &str) -> bool {
        let Some(local) = self.local(uri) else { return true };
        match Asked::by_text(uri) {
            Some(Asked::Trunk(_)) => true,
            Some(_) if !is_voicemail(uri) => false,
            Some(_) | None => {
                local.is_number() || self.routed.iter().any(|prefix| local.name.starts_with(prefix))
            }
        }
    }

    fn bars(&self, dial: &[String], uri: &str) -> bool {
        self.may_dial.as_ref().is_some_and(|may_dial| !may_dial(dial, uri))
    }
}

impl Turn<'_, '_> {
    /// The targets of this user come before the remaining ones of whoever forwarded to it.
    pub(super) fn plan_forwards(&mut self, entry: &Entry) {
        let (ring, Some(user)) = (self.ring, Address::of(&self.hunt.at.to)) else { return };
        self.plan(entry.forward.iter().filter_map(|text| ring.forwarded_to(text, &user)), entry);
    }

    /// The forward key of a phone counts like the first target of its user's `forward`.
    pub(super) fn follow_redirect(&mut self, entry: Option<Entry>) -> Result<(), Refused> {
        let target = self.hunt.redirect.take();
        self.plan(target.into_iter(), &entry.unwrap_or_default());
        self.missed(Miss::Unreachable)
    }

    pub(super) fn plan(&mut self, targets: impl Iterator<Item = String>, entry: &Entry) {
        let Self { ring, hunt, .. } = self;
        let room = TARGETS_MAX.saturating_sub(hunt.behind.len() + hunt.ahead.len());
        let stops = targets.take(room).map(|to| Stop {
            is_barred: ring.bars(&entry.dial, &to),
            to,
            is_dialled: false,
            number: None,
            at_pbx: None,
            by: hunt.behind.len().checked_sub(1),
            ring_s: entry.ring_s,
        });
        hunt.ahead.splice(0..0, stops);
    }

    /// The present target does not take the call, which goes on to the next one.
    pub(super) fn missed(&mut self, miss: Miss) -> Result<(), Refused> {
        if self.hunt.is_cut_off && matches!(miss, Miss::NotRegistered | Miss::Unreachable) {
            // The caller's carrier then tries the other edge, where the phone may be.
            let refusal = interface::Reply::new(503).reason("Phone Not Reachable From Here");
            return self.call.answer(CALLER, refusal);
        }
        self.hunt.miss = self.hunt.miss.max(miss);
        let has_one_target = self.hunt.is_message || self.hunt.is_call_back;
        if has_one_target || !(self.hunt.next_stop() || self.go_to_last()) {
            return self.refuse(self.hunt.miss);
        }
        let to = &self.hunt.at.to;
        if self.ring.local(to).is_none() || !is_open_to(Kind::User, to) {
            self.leave_office()
        } else if self.ring.has_voicemail && is_voicemail(to) {
            // The mailbox would refuse, and hide whether its user is busy.
            if self.hunt.wants_person {
                return self.missed(miss);
            }
            self.call.retarget(to)?;
            self.call.decide(Begin::Pass)
        } else {
            ask_user(self.call, "user", to)
        }
    }

    /// `last` counts as a target of the user who was called.
    fn go_to_last(&mut self) -> bool {
        let Self { ring, hunt, .. } = self;
        // Nobody would listen to the mailbox of a PBX.
        let first = hunt.behind.first().filter(|first| first.at_pbx.is_none());
        let user = first.and_then(|first| ring.local(&first.to));
        let last =
            ring.last.as_ref().zip(user).and_then(|(last, user)| ring.forwarded_to(last, &user));
        let last = last.filter(|last| !hunt.has_tried(last));
        hunt.ahead.extend(last.map(|to| Stop { to, by: Some(0), ..Stop::default() }));
        hunt.next_stop()
    }

    /// The present target is no user.
    pub(super) fn leave_office(&mut self) -> Result<(), Refused> {
        if self.hunt.at.at_pbx.is_some() {
            return self.missed(Miss::NotRegistered);
        }
        let Stop { to, is_dialled, by, is_barred, .. } = self.hunt.at.clone();
        if !is_dialled
            && !self.hunt.is_message
            && let Some(object) = self.ring.object_at(&to)
        {
            return self.hand_over(&object);
        }
        let must_stay = is_dialled && self.hunt.is_for_user;
        if self.hunt.is_message || must_stay || !self.ring.can_leave(&to) {
            let miss = if self.hunt.is_unsure { Miss::Unreadable } else { Miss::NoSuchUser };
            return if by.is_some() { self.missed(miss) } else { self.refuse(miss) };
        } else if is_dialled {
            return self.pass_on();
        } else if is_barred {
            return self.missed(Miss::Barred);
        } else if self.hunt.stays_inside {
            return self.missed(Miss::Unreachable);
        }
        let time = self.ring_time();
        if self.ring.local(&to).is_some() {
            self.divert(NEXT)?;
            self.call.retarget(&to)?;
            self.call.timer(NEXT, time)?;
            self.call.decide(Begin::Next)
        } else if self.call.dial(OUTSIDE, to, time).is_ok() {
            self.divert(OUTSIDE)?;
            self.call.link(CALLER, OUTSIDE)
        } else {
            self.missed(Miss::Unreachable)
        }
    }

    /// No further target is tried after such a destination. Each call that came back from
    /// there would try them all again, and a loop would multiply.
    fn hand_over(&mut self, object: &str) -> Result<(), Refused> {
        if self.hunt.wants_person {
            return self.missed(Miss::Unreachable);
        }
        self.call.dial(INSIDE, crate::in_office(object), crate::HANDED_OVER_RINGS)?;
        self.call.link(CALLER, INSIDE)
    }

    fn divert(&mut self, leg: &str) -> Result<(), Refused> {
        let Some(user) = self.hunt.forwarder(&self.hunt.at) else { return Ok(()) };
        self.call.header(leg, PAYER, Some(&user.to))?;
        let reason = match self.hunt.miss {
            _ if self.ring.forwards_all(&user.to) => "unconditional",
            Miss::Busy | Miss::Declined => "user-busy",
            Miss::NoAnswer => "no-answer",
            _ => "unavailable",
        };
        let numbered = user.number.clone().zip(Address::of(&user.to));
        let uri = numbered.map_or(user.to.clone(), |(name, it)| Address { name, ..it }.uri());
        self.call.header(leg, "Diversion", Some(&format!("<{uri}>;reason={reason}")))
    }

    /// Whoever has sent the call out of the office pays for it.
    pub(super) fn on_answered(&mut self, leg: &str) -> Result<(), Refused> {
        self.call.cancel_timer(NEXT)?;
        let payer = self.hunt.forwarder(&self.hunt.at).filter(|_| leg == NEXT || leg == OUTSIDE);
        payer.map_or(Ok(()), |user| self.call.charge_to(&user.to))
    }
}
