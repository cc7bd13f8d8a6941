//! Completes the journal of a call that wakes without one. Such a call was stored while events were
//! off, or by a release that had no journal.

use servlet::Side;
use sip_message::{Bytes, NameAddr};

use super::Entry;
use super::words::{self, Spelling};
use crate::dialog::leg::{Leg, LegState};
use crate::io::events::Bill;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::crossing::Crossing;

impl Call {
    /// Gives each answered leg an entry with its answer, so that its end is billed.
    pub(crate) fn adopt_legs(&mut self, setting: &Setting) {
        if !setting.emits_events {
            return;
        }
        let Crossing { journal, legs, proxied, .. } = &mut self.crossing;
        if proxied.is_empty() {
            journal.entries.retain(|entry| legs.iter().any(|leg| leg.id == entry.leg));
        }
        for at in 0..self.crossing.legs.len() {
            let leg = &self.crossing.legs[at];
            let id = leg.id;
            let Some(answered_ms) = self.answered_ms(leg) else { continue };
            if !self.crossing.journal.follows(id) {
                let bill = self.bill_of(leg, setting).map(Box::new);
                let is_withheld = leg.withholds_number();
                let entry = Entry { leg: id, bill, ..Entry::default() };
                self.crossing.journal.is_withheld |= is_withheld;
                self.crossing.journal.entries.push(entry);
            }
            if let Some(entry) = self.crossing.journal.entry_mut(id) {
                entry.times.answered_ms.get_or_insert(answered_ms);
            }
        }
    }

    /// A stored call may have only the time at which the caller was answered.
    fn answered_ms(&self, leg: &Leg) -> Option<u64> {
        if leg.state != LegState::Confirmed {
            return None;
        }
        let at = leg.answered_at.or_else(|| self.crossing.leg(leg.peer?)?.answered_at)?;
        Some(self.crossing.age_ms(at))
    }

    fn bill_of(&self, leg: &Leg, setting: &Setting) -> Option<Bill> {
        if leg.trunk.is_empty() || leg.is_hairpin() {
            return None;
        }
        let spelling = Spelling::of(setting.trunks.named(&leg.trunk).as_deref(), setting);
        let party = |address: &Bytes| Some(spelling.party(&NameAddr::parse(address).ok()?.uri));
        let is_inbound = leg.side == Side::Uas;
        let user = if is_inbound { None } else { self.payer_of(leg) };
        Some(Bill {
            rang_at_takeover: false,
            is_inbound,
            trunk: leg.trunk.clone(),
            from: party(if is_inbound { &leg.remote } else { &leg.local })?,
            to: party(if is_inbound { &leg.local } else { &leg.remote })?,
            payer: user.unwrap_or_else(|| self.crossing.tenant.clone()),
            call_id: words::text(&self.call_id_of(leg, &setting.secret)),
            is_emergency: self
                .crossing
                .legs
                .iter()
                .filter_map(Leg::identity)
                .any(|it| it.is_emergency),
        })
    }

    /// The user who pays for a callee's leg, as far as the CDR of its caller knows.
    fn payer_of(&self, callee: &Leg) -> Option<String> {
        if let Some(paid) = &callee.paid {
            return paid.user.clone();
        }
        let cdr = self.crossing.leg(callee.peer?)?.cdr.as_ref()?;
        if cdr.payer.is_empty() {
            cdr.identity.get().user.clone()
        } else {
            Some(words::text(&cdr.payer))
        }
    }
}
