//! The phones of one user: they ring at once or one after the other, and all get a message.

use std::time::Duration;

use interface::identity::DIALLED;
use interface::{Begin, CALLER, REGISTRATIONS, Refused, Target, Value, json};
use serde::Deserialize as _;
use sip_message::Uri;

use super::hunt::{DOMAIN, Miss, hash, mark};
use super::{Address, Turn, ask_user};
use crate::registrar::CONTACTS_MAX;

/// Longer than an engine looks for a record at other sites.
const WITHIN: Duration = Duration::from_secs(4);

/// Marks the INVITE for a Contact that may be Rehome itself. Two such Contacts would double a call
/// with each round, for 70 rounds (RFC 5393 §3).
pub(super) const RINGING: &str = "Rehome-Ringing";

pub(super) fn leg(number: usize) -> String {
    format!("phone-{number}")
}

/// A browser behind a proxy that ends TLS registers a `sips` Contact on a plain WebSocket. A call
/// that has not asked for TLS reaches it by the `sip` form of that Contact (RFC 5630 §5.3).
pub(super) fn target_of(phone: &Value) -> Option<Target> {
    let mut target = Target::deserialize(&phone["target"]).ok()?;
    if let Some(rest) = target.uri.strip_prefix("sips:").filter(|_| phone["transport"] == "ws") {
        target.uri = format!("sip:{rest}");
    }
    Some(target)
}

impl Turn<'_, '_> {
    pub(super) fn ask_phones(&mut self) -> Result<(), Refused> {
        self.call.ask("phones", REGISTRATIONS, json!({ "user": self.hunt.at.to }), WITHIN)
    }

    pub(super) fn on_phones(&mut self, found: &Value) -> Result<(), Refused> {
        self.hunt.is_cut_off = found["is_cut_off"] == true;
        let found = found["phones"].as_array().into_iter().flatten();
        let is_registered = found.clone().next().is_some();
        let is_secure = |phone: &&Value| matches!(phone["transport"].as_str(), Some("tls" | "wss"));
        let found = found.filter(|phone| !self.hunt.is_sips || is_secure(phone));
        let mut phones: Vec<Target> = found.filter_map(target_of).collect();
        if phones.is_empty() && is_registered && self.hunt.is_sips {
            return self.missed(Miss::WithoutTls);
        } else if phones.is_empty() && self.hunt.is_unsure && self.hunt.rung.is_empty() {
            return self.leave_office();
        } else if phones.is_empty() {
            return self.missed(Miss::NotRegistered);
        } else if self.hunt.is_message {
            let sent = self.call.decide(Begin::Proxy { to: phones, stay: false });
            return sent.or_else(|_| self.refuse(Miss::Unreachable));
        }
        if self.hunt.caller == mark(&self.hunt.at.to) && self.hunt.at.at_pbx.is_none() {
            // Some phones call with another Contact than they have registered.
            let has_others = phones.len() > 1;
            phones.retain(|phone| has_others && mark(&phone.uri) != self.hunt.contact);
            match (phones.is_empty(), self.hunt.at.by) {
                (true, None) => return self.refuse(Miss::Itself),
                (true, Some(_)) => return self.missed(Miss::Loop),
                (false, _) => {}
            }
        }
        for phone in phones {
            if self.hunt.ringing == 0 || !self.hunt.is_in_order {
                self.ring_once(phone)?;
            }
        }
        if self.hunt.ringing == 0 { self.missed(Miss::Unreachable) } else { Ok(()) }
    }

    pub(super) fn ring_once(&mut self, mut phone: Target) -> Result<(), Refused> {
        let rung = &mut self.hunt.rung;
        let name = hash([&phone.uri, phone.via.as_deref().unwrap_or("")].concat().as_bytes());
        if rung.contains(&name) || rung.len() == CONTACTS_MAX {
            return Ok(());
        }
        rung.push(name);
        let (leg, time) = (leg(rung.len()), self.ring_time());
        if self.ring.may_lead_back(&phone.uri) {
            self.call.header(&leg, RINGING, Some("1"))?;
        }
        let shown = self.hunt.from.as_ref().zip(Address::of(&self.hunt.at.to));
        phone.caller_id = shown.map(|(from, user)| from.replace(DOMAIN, &user.domain));
        if let Some(number) = &self.hunt.at.at_pbx {
            self.call.header(&leg, DIALLED, self.ring.callee_at_pbx(number).as_deref())?;
            phone.caller_id = phone.caller_id.and_then(|it| self.ring.caller_at_pbx(number, &it));
        }
        self.push(&phone.uri);
        // A phone that cannot be dialled does not keep the others from ringing.
        if self.call.dial(&leg, phone.to(&self.hunt.at.to), time).is_ok() {
            self.hunt.ringing += 1;
            self.call.link(CALLER, &leg)?;
            if !self.hunt.called.is_empty() && self.hunt.called != self.hunt.at.to {
                let called = format!("<{}>", self.hunt.called);
                let _rings_without = self.call.header(&leg, "P-Called-Party-ID", Some(&called));
            }
        }
        Ok(())
    }

    /// Has an app woken that sleeps. Its INVITE waits for its next REGISTER (RFC 8599 §5.6.2).
    fn push(&mut self, contact: &str) -> Option<()> {
        let (service, uri) = (self.ring.push.as_ref()?, contact.parse::<Uri>().ok()?);
        let text = |name| crate::unescaped(str::from_utf8(uri.param(name)??).ok()?);
        let body = json!({
            "provider": text("pn-provider")?, "prid": text("pn-prid")?, "param": text("pn-param"),
            "user": self.hunt.at.to, "call": self.call.id(),
        });
        self.call.ask(&format!("push-{}", self.hunt.rung.len()), service, body, WITHIN).ok()
    }

    fn drop_phones(&mut self) -> Result<(), Refused> {
        self.hunt.ringing = 0;
        for leg in (1..=self.hunt.rung.len()).map(leg) {
            if self.call.leg(&leg).is_some() {
                self.call.drop_leg(&leg)?;
            }
        }
        Ok(())
    }

    pub(super) fn on_phone_failed(&mut self, status: u16) -> Result<(), Refused> {
        let Some(ringing) = self.hunt.ringing.checked_sub(1) else { return Ok(()) };
        self.hunt.ringing = ringing;
        // A redirect is a forward of the phone's user. It never reaches the caller, whose phone
        // would dial the target with its own rights, even if that is an emergency number.
        let contact = self.call.redirection();
        if !self.hunt.is_call_back
            && let Some((contact, user)) = contact.zip(Address::of(&self.hunt.at.to))
            && let Some(target) = self.ring.redirected_to(&contact, &user)
        {
            self.hunt.redirect = Some(target);
            self.drop_phones()?;
            return ask_user(self.call, "redirect", &self.hunt.at.to);
        }
        let miss = Miss::of(status);
        self.hunt.miss = self.hunt.miss.max(miss);
        // RFC 3261 §21.6: it is the person who says no, not one phone.
        if matches!(status, 600 | 603) && !self.is_answer_of_pbx(status) {
            self.drop_phones()?;
            self.missed(miss)
        } else if ringing > 0 || self.is_answer_of_pbx(status) {
            // When no leg is left, the caller gets the PBX's answer as the best of the failures.
            Ok(())
        } else if self.hunt.is_in_order {
            self.ask_phones()
        } else {
            self.missed(miss)
        }
    }
}
