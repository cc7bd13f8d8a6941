//! The stage for a first INVITE that leaves the office, whatever has caused it (decision 60).
//!
//! The leg gets its payers, a user and a tenant, and has to fit their bounds once. Each trunk that
//! it tries has to have room for it. An emergency call passes all of this, and takes a channel.

use admission::{Bounds, Config, Reached, Serves};
use bytes::Bytes;
use interface::identity::OFFICE;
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
use crate::setting::meter::{DirectoryAway, Meter};
use crate::setting::{Env, Setting};
use crate::state::crossing::Crossing;
use crate::stepper::Cause;

/// Why no trunk may carry a leg.
#[derive(Clone, Copy, Debug)]
enum Denial {
    Barred,
    Locked,
    Suspended,
    DirectoryAway,
    Calls(Reached),
    NoMinutes,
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
        }
    }
}

/// The failure of a first INVITE that this stage has kept from leaving, if it has.
pub(crate) fn refusal(leg: &Leg) -> Option<Answer> {
    let paid = leg.paid.as_ref()?;
    if !paid.refusal.is_empty() {
        Some(Answer { reason: Some(paid.refusal.clone()), ..Answer::new(StatusCode::FORBIDDEN) })
    } else if paid.trunk.is_none() {
        let reason = Some("Trunk Is Full".into());
        Some(Answer { reason, ..Answer::new(StatusCode::SERVICE_UNAVAILABLE) })
    } else {
        None
    }
}

/// Whether a leg costs money: it goes to a trunk, or a route of users sends a number to a next hop
/// that is no customer's PBX.
fn is_outside(leg: &Leg, outgoing: &Outgoing, setting: &Setting) -> bool {
    if !leg.trunk.is_empty() {
        return true;
    }
    if !leg.is_routed || !setting.has_users() || admission::is_name(&outgoing.request.uri) {
        return false;
    }
    let Destination::Peer(hop) = &outgoing.to else { return true };
    let peer = setting.rules.as_ref().and_then(|rules| rules.peers.at(hop.addr));
    peer.is_none_or(|peer| !matches!(peer.serves, Serves::Tenant(_)))
}

/// What the stage works with.
pub(super) struct Spending<'a> {
    pub(super) crossing: &'a mut Crossing,
    pub(super) meter: &'a dyn Meter,
    pub(super) env: Env<'a>,
    pub(super) effects: &'a mut Outbox,
}

impl Spending<'_> {
    /// Judges a first INVITE. Only the first one of its leg has a `cause`.
    pub(super) fn judge(
        &mut self,
        id: u16,
        cause: Option<&Cause>,
        outgoing: &Outgoing,
    ) -> Option<Withheld> {
        let leg = self.crossing.leg_mut(id)?;
        if !is_outside(leg, outgoing, self.env.setting) {
            return None;
        }
        let trunk = leg.trunk.clone();
        let mut paid = match leg.paid.take() {
            Some(paid) => paid,
            None => Box::new(self.find_payers(cause)),
        };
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

    fn find_payers(&mut self, cause: Option<&Cause>) -> Paid {
        let mut paid = Paid::default();
        if cause.is_some_and(|cause| self.is_emergency(cause)) {
            paid.is_emergency = true;
        } else if let Err(denial) = self.add_payers(&mut paid, cause) {
            paid = Paid { refusal: Bytes::from(denial.reason()), ..Paid::default() };
        }
        paid
    }

    /// Admission has not seen the number that a forward or an application dials.
    fn is_emergency(&self, cause: &Cause) -> bool {
        let dials_one = |rules: &Config| {
            let dialled = Number::in_uri(&cause.target, rules.plan);
            dialled.is_some_and(|it| rules.emergency_numbers().any(|number| number == it.keys()))
        };
        cause.identity.is_emergency || self.env.setting.rules.as_deref().is_some_and(dials_one)
    }

    fn add_payers(&mut self, paid: &mut Paid, cause: Option<&Cause>) -> Result<(), Denial> {
        if let Some(cause) = cause {
            self.check_application(cause)?;
            let payer = cause.identity.liability.payer.as_ref().or(cause.identity.user.as_ref());
            if let Some(user) = payer.filter(|payer| *payer != OFFICE) {
                self.add_user(paid, user)?;
            }
        }
        let Some(rules) = &self.env.setting.rules else { return Ok(()) };
        let Some(tenant) = &rules.tenant else { return Ok(()) };
        if rules.tenant_bounds.calls_max == Some(0) {
            return Err(Denial::Suspended);
        }
        self.add_payer(paid, tenant, rules.tenant_bounds, rules.tenant_minutes_per_day)
    }

    fn check_application(&mut self, cause: &Cause) -> Result<(), Denial> {
        let setting = self.env.setting;
        let Some(name) = &cause.identity.liability.chosen_by else { return Ok(()) };
        let Some(dial) = setting.dial_of_applications.get(name) else { return Ok(()) };
        if setting.rules.clone().unwrap_or_default().lets_application_dial(dial, &cause.target) {
            return Ok(());
        }
        let notice = if name == OFFICE {
            let text = "a leg got 403: a menu, group, queue or number leads to a barred number";
            Notice::effect("", self.env.key, NoticeKind::NotAllowed, text.into())
        } else {
            let text = format!("a leg got 403: its `dial` does not allow {}", cause.target);
            Notice::effect(name, self.env.key, NoticeKind::Refused, text)
        };
        self.effects.push(notice);
        Err(Denial::Barred)
    }

    /// The office alone pays for a name that is no user's.
    fn add_user(&mut self, paid: &mut Paid, uri: &str) -> Result<(), Denial> {
        let Ok(uri) = uri.parse() else { return Ok(()) };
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
        let spent = label_of_spent(payer, minutes_per_day.into());
        let any = Bounds { calls_max: Some(1), calls_per_minute: None };
        if minutes_per_day == 0 || self.reached(spent, any).is_some() {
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
