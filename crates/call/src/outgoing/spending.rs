//! The stage for a first INVITE that leaves the office, whatever has caused it (decision 60).
//!
//! The leg gets its payers, a user and a tenant, and has to fit their bounds once. Each trunk that
//! it tries has to have room for it. An emergency call passes all of this, and takes a channel.

use admission::{Bounds, Reached, Serves};
use bytes::Bytes;
use interface::identity::{Liability, OFFICE};
use sip_message::StatusCode;
use telephone::Number;
use vocab::{Label, LabelKind};

use super::{Withheld, trunk};
use crate::dialog::leg::Leg;
use crate::dialog::paid::{Allowance, MINUTES_KEY, Paid, describe, label_of_spent};
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::outgoing::new_leg::Cause;
use crate::setting::meter::{DirectoryAway, Meter};
use crate::setting::{Env, Setting};
use crate::state::crossing::Crossing;

/// Why no trunk may carry a leg.
#[derive(Clone, Copy, Debug)]
enum Denial {
    Barred,
    Locked,
    Suspended,
    DirectoryAway,
    Calls(Reached),
    NoMinutes,
    NoOutsideCalls,
}

impl Denial {
    fn reason(self) -> &'static str {
        match self {
            Self::Barred => "Destination Not Allowed",
            Self::Locked => "User Is Locked",
            Self::Suspended => "Tenant Is Suspended",
            Self::DirectoryAway => "Directory Is Away",
            Self::Calls(Reached::AtOnce) => "Too Many Outside Calls At Once",
            Self::Calls(Reached::Rate) => "Too Many Outside Calls A Minute",
            Self::NoMinutes => "No Outside Minutes Left",
            Self::NoOutsideCalls => "Outside Calls Not Allowed",
        }
    }
}

/// The failure of a first INVITE that this stage has kept from leaving, if it has.
pub(crate) fn refusal(leg: &Leg) -> Option<Answer> {
    let paid = leg.paid.as_ref()?;
    if !paid.refusal.is_empty() {
        Some(Answer { reason: Some(paid.refusal.clone()), ..Answer::new(StatusCode::FORBIDDEN) })
    } else if paid.is_judged && paid.trunk.is_none() {
        let reason = Some("Trunk Is Full".into());
        Some(Answer { reason, ..Answer::new(StatusCode::SERVICE_UNAVAILABLE) })
    } else {
        None
    }
}

/// Whether a leg costs money: it goes to a trunk, or a route of users sends a number to a next hop.
/// A customer's PBX costs nothing either way.
fn is_outside(leg: &Leg, outgoing: &Outgoing, setting: &Setting) -> bool {
    if !leg.trunk.is_empty() {
        return !setting.rules.as_ref().is_some_and(|rules| rules.is_pbx(&leg.trunk));
    }
    if !leg.is_routed || !setting.has_users() || admission::is_name(&outgoing.request.uri) {
        return false;
    }
    let Destination::Peer(hop) = &outgoing.to else { return true };
    let peer = setting.rules.as_ref().and_then(|rules| rules.peers.at(hop.addr));
    peer.is_none_or(|peer| !matches!(peer.serves, Serves::Tenant(_)))
}

impl Paid {
    /// What a leg keeps of its cause, because it may reach its carrier only in a later step.
    pub(super) fn of(cause: Cause, setting: &Setting) -> Self {
        let Cause { identity, target } = cause;
        let Liability { payer, chosen_by } = identity.liability;
        let user = payer.or(identity.user).filter(|payer| payer != OFFICE);
        let mut paid = Self { user, is_emergency: identity.is_emergency, ..Self::default() };
        let Some(rules) = &setting.rules else { return paid };
        // Admission has not seen the number that a forward or an application dials.
        if let Some(dialled) = Number::in_uri(&target, rules.plan) {
            paid.is_emergency |= rules.emergency_numbers().any(|number| number == dialled.keys());
        }
        let dial = chosen_by.as_ref().and_then(|name| setting.dial_of_applications.get(name));
        if dial.is_some_and(|dial| !rules.lets_application_dial(dial, &target)) {
            paid.barred_for = chosen_by;
        }
        paid
    }

    /// Gives back all that the leg has taken of any bound.
    fn release(&mut self) {
        self.labels.clear();
        self.allowances.clear();
        self.trunk = None;
    }
}

/// What the stage works with.
pub(super) struct Spending<'a> {
    pub(super) crossing: &'a mut Crossing,
    pub(super) meter: &'a dyn Meter,
    pub(super) env: Env<'a>,
    pub(super) effects: &'a mut Outbox,
}

impl Spending<'_> {
    /// Judges a first INVITE of the leg `id`.
    pub(super) fn judge(&mut self, id: u16, outgoing: &Outgoing) -> Option<Withheld> {
        let leg = self.crossing.leg_mut(id)?;
        if !is_outside(leg, outgoing, self.env.setting) {
            let mut paid = leg.paid.take()?;
            // A route may list a customer's PBX before or behind a carrier.
            if leg.walk.is_some() {
                paid.release();
                paid.is_judged = false;
                leg.paid = Some(paid);
            }
            return None;
        }
        let trunk = leg.trunk.clone();
        let mut paid = leg.paid.take().unwrap_or_default();
        if !paid.is_judged
            && !paid.is_emergency
            && let Err(denial) = self.add_payers(&mut paid)
        {
            paid.release();
            paid.refusal = Bytes::from(denial.reason());
        }
        paid.is_judged = true;
        let withheld = if !paid.refusal.is_empty() {
            Some(Withheld::ByPolicy)
        } else if paid.trunk.as_ref() == Some(&trunk) {
            None
        } else {
            self.take_channel(&mut paid, trunk).err()
        };
        self.crossing.leg_mut(id)?.paid = Some(paid);
        withheld
    }

    fn add_payers(&mut self, paid: &mut Paid) -> Result<(), Denial> {
        if let Some(application) = &paid.barred_for {
            self.report_bar(application);
            return Err(Denial::Barred);
        }
        self.add_user(paid)?;
        let Some(rules) = &self.env.setting.rules else { return Ok(()) };
        let Some(tenant) = &rules.tenant else { return Ok(()) };
        if rules.tenant_bounds.calls_max == Some(0) {
            return Err(Denial::Suspended);
        }
        if !rules.emergency_calls.is_empty()
            && let Some(exceeded) = self.exceeded(tenant, rules.tenant_bounds)
        {
            self.report(&describe(tenant), exceeded.key());
            return Err(Denial::Calls(exceeded));
        }
        self.add_payer(paid, tenant, rules.tenant_bounds, rules.tenant_minutes_per_day)
    }

    /// The bound on all calls of a tenant that call-backs have taken it beyond. They may ring
    /// phones then, but must cost nothing.
    fn exceeded(&self, tenant: &str, bounds: Bounds) -> Option<Reached> {
        if bounds == Bounds::default() {
            return None;
        }
        let beyond = Bounds {
            calls_max: bounds.calls_max.map(|max| max.saturating_add(1)),
            calls_per_minute: bounds.calls_per_minute.map(|max| max.saturating_add(1)),
        };
        // A call from the hairpin is counted in the record that has dialled it.
        let callers = self.crossing.legs.iter().filter(|leg| leg.side == servlet::Side::Uas);
        let own = callers.filter(|leg| !leg.is_hairpin()).count();
        self.meter.reached(Label::new(LabelKind::Tenant, tenant), beyond, own)
    }

    fn report_bar(&mut self, name: &str) {
        let notice = if name == OFFICE {
            let text = "a leg got 403: a menu, group, queue or number leads to a barred number";
            Notice::effect("", self.env.key, NoticeKind::NotAllowed, text.into())
        } else {
            let text = format!(
                "a leg got 403: to allow its number, add a prefix of it to the list `dial` in \
                 [application.{name}]"
            );
            Notice::effect(name, self.env.key, NoticeKind::Refused, text)
        };
        self.effects.push(notice);
    }

    /// The office alone pays for a name that is no user's.
    fn add_user(&mut self, paid: &mut Paid) -> Result<(), Denial> {
        let Some(Ok(uri)) = paid.user.as_deref().map(str::parse) else { return Ok(()) };
        let user = self.meter.user(&uri).map_err(|DirectoryAway| Denial::DirectoryAway)?;
        let Some(user) = user else { return Ok(()) };
        if user.is_locked {
            return Err(Denial::Locked);
        }
        let payer = user.own_name().uri().to_string();
        self.add_payer(paid, &payer, user.bounds, user.outside_minutes_per_day)
    }

    fn add_payer(
        &mut self,
        paid: &mut Paid,
        payer: &str,
        bounds: Bounds,
        minutes_per_day: Option<u32>,
    ) -> Result<(), Denial> {
        let label = Label::new(LabelKind::Payer, payer);
        if let Some(reached) = self.reached(label, bounds) {
            self.report(&describe(payer), reached.key());
            return Err(Denial::Calls(reached));
        }
        paid.labels.push(label);
        let Some(minutes_per_day) = minutes_per_day else { return Ok(()) };
        // A limit of 0 is a bar, as for a weak password, so no alarm says that it was used up.
        if minutes_per_day == 0 {
            return Err(Denial::NoOutsideCalls);
        }
        let spent = label_of_spent(payer, minutes_per_day.into());
        let any = Bounds { calls_max: Some(1), calls_per_minute: None };
        if self.reached(spent, any).is_some() {
            self.report(&describe(payer), MINUTES_KEY);
            return Err(Denial::NoMinutes);
        }
        paid.allowances.push(Allowance { payer: payer.into(), minutes_per_day, bought: 0 });
        Ok(())
    }

    /// Gives up the channel at the trunk that was tried before, and takes one of this trunk.
    fn take_channel(&mut self, paid: &mut Paid, name: String) -> Result<(), Withheld> {
        paid.trunk = None;
        paid.labels.retain(|label| !label.is(LabelKind::Trunk));
        if let Some(trunk) = trunk::named(self.env.setting, name.as_bytes()) {
            let label = Label::new(LabelKind::Trunk, &name);
            // Replicas forget the beginnings of this kind of label after a second.
            let bounds = Bounds {
                calls_max: trunk.capacity.channels,
                calls_per_minute: trunk.capacity.calls_per_s,
            };
            if !paid.is_emergency
                && let Some(reached) = self.reached(label, bounds)
            {
                let key = if reached == Reached::AtOnce { "channels" } else { "calls_per_s" };
                self.report(&format!("trunk {name}"), key);
                return Err(Withheld::ByFullTrunk);
            }
            paid.labels.push(label);
        }
        let tenant = self.crossing.tenant.clone();
        self.effects.push(Notice::effect(&name, self.env.key, NoticeKind::OutsideCall, tenant));
        paid.trunk = Some(name);
        Ok(())
    }

    fn reached(&self, label: Label, bounds: Bounds) -> Option<Reached> {
        if bounds == Bounds::default() {
            return None;
        }
        let own = self.crossing.legs.iter().filter(|leg| leg.paid_labels().contains(&label));
        self.meter.reached(label, bounds, own.count())
    }

    fn report(&mut self, who: &str, key: &str) {
        self.effects.push(Notice::effect(who, self.env.key, NoticeKind::BoundReached, key.into()));
    }
}
