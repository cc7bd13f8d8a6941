//! The CDR of an outside caller whom a menu, a group or a queue sends on to an outside number. It
//! names that number, and the office as its payer, as a user's forward names that user.

use interface::identity::OFFICE;

use crate::dialog::cdr::uri_of;
use crate::io::events::OPERATOR;
use crate::outgoing::new_leg::Cause;
use crate::setting::Setting;
use crate::state::crossing::Crossing;
use crate::state::journal::words::Spelling;

impl Crossing {
    fn office(&self) -> &str {
        if self.tenant.is_empty() { OPERATOR } else { &self.tenant }
    }

    /// Notes the payer when a leg is dialled. A caller without a CDR gets none by this.
    pub(super) fn charge_office(&mut self, cause: Option<&Cause>, setting: &Setting) {
        let Some(cause) = cause else { return };
        if cause.identity.liability.payer.as_deref() != Some(OFFICE)
            || Spelling::of(None, setting).public(&cause.target).is_none()
        {
            return;
        }
        let office = self.office().to_owned();
        for cdr in self.legs.iter_mut().filter_map(|leg| leg.cdr.as_mut()) {
            if !cdr.is_unbilled && cdr.payer.is_empty() && cdr.identity.get().user.is_none() {
                cdr.payer = office.clone().into();
            }
        }
    }

    /// Notes the number when a trunk answers, because a carrier's Contact seldom has it.
    pub(crate) fn note_reached_for_office(&mut self, callee: u16) -> Option<()> {
        let callee = self.leg(callee).filter(|leg| !leg.trunk.is_empty())?;
        let caller = callee.peer?;
        if self.leg(caller)?.cdr.as_ref()?.payer == self.office() {
            let number = uri_of(&callee.remote);
            self.leg_mut(caller)?.cdr.as_mut()?.reached = number;
        }
        Some(())
    }
}
