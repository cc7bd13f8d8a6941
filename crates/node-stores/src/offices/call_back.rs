//! Begins and ends the hour in which an emergency call awaits its call-back (decision 73).

use interface::call_back::EmergencyCall;
use node_clients::failure::Failure;
use office::history::Author;
use office::switch::{EMERGENCY, Position, Wish};
use office::{Kind, OPERATOR, call_back};

use super::Offices;

impl Offices {
    /// Turns the switch `emergency` on, and stores the call. It is safe to repeat.
    pub fn await_call_back(&mut self, call: &EmergencyCall, now_ms: u64) -> Result<(), Failure> {
        let office = self.catalog.office(call.tenant.as_deref().unwrap_or(OPERATOR));
        let switch = office.get(Kind::Switch, EMERGENCY).map(Position::of).unwrap_or_default();
        // A report that comes late must not shorten the hour of a newer call.
        let until_ms = switch.until_ms.max(Some(call.until_ms()));
        let wish = Wish { until_ms, ..turning(call, true) };
        let author = Author { by: format!("the emergency call {}", call.id), at_ms: now_ms };
        if !self.fulfil(&wish, &author)?.on {
            // Somebody has ended the hour of this call already.
            return Ok(());
        }
        let store = super::writable(&self.catalog, self.store.as_ref())?;
        store.change(|log| call_back::note(log, call)).map_err(Failure::Silent)?;
        self.catch_up().map_err(Failure::Silent)
    }

    /// Forgets a call whose user has another password now, and ends the hour if it was the last.
    pub fn end_call_back(&mut self, call: &EmergencyCall, now_ms: u64) -> Result<(), Failure> {
        let tenant = call.tenant.as_deref().unwrap_or(OPERATOR);
        let is_over = |it: &EmergencyCall| it.user == call.user && it.password == call.password;
        if self.catalog.office(tenant).emergency_calls.iter().all(is_over) {
            let by = format!("a new password after the emergency call {}", call.id);
            self.fulfil(&turning(call, false), &Author { by, at_ms: now_ms })?;
        }
        let store = super::writable(&self.catalog, self.store.as_ref())?;
        let forgotten = store.change(|log| call_back::forget(log, tenant, now_ms, is_over));
        forgotten.and_then(|()| self.catch_up()).map_err(Failure::Silent)
    }
}

fn turning(call: &EmergencyCall, on: bool) -> Wish {
    Wish { tenant: call.tenant.clone(), switch: EMERGENCY.into(), on: Some(on), ..Wish::default() }
}
