//! Rings whoever has made an emergency call, when the number that it showed is called (decision
//! 73). A call that nobody takes goes on as any other does.
//!
//! Admission decides which calls come here. Each user is rung through the hairpin, so lamps,
//! recordings and relays are those of any call to that user.

use std::sync::Arc;
use std::time::Duration;

use interface::call_back::{self, EmergencyCall};
use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Event, EventKind, NoSettings, Refused, Reply, Request, Waypoint,
};
use office::Kind;
use office::destination::Destination;
use office::switch::EMERGENCY;
use telephone::{Number, Plan};

use crate::ring::{Address, DIALLER};
use crate::{team, waiting};

/// A user rings for the own `ring_s`, but no longer than this. A PBX rings for this time.
const RINGS_MAX: Duration = Duration::from_secs(60);

/// The state is the count of the legs that ring.
type Call<'a> = interface::Call<'a, usize>;

/// The application.
#[derive(Clone, Debug, Default)]
pub struct CallBack {
    /// The emergency calls of the office, of which the newest is the first.
    pub emergency_calls: Arc<[EmergencyCall]>,
    /// How numbers are dialled.
    pub plan: Plan,
}

impl Application for CallBack {
    const NAME: &'static str = call_back::NAME;
    const PART: Part = Part::Destination;
    const EVENTS: &'static [EventKind] = &[EventKind::Answered, EventKind::Failed];
    type Settings = NoSettings;
    type State = usize;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        waiting::note(call, Waypoint::new("switch", EMERGENCY).outcome("on"));
        let diallers = self.diallers(&request.callee, waiting::now_ms(call));
        if !diallers.is_empty() {
            // The phone may be dead by now, and some carriers give a call up that does not ring.
            call.answer(CALLER, Reply::new(180))?;
        }
        for (place, uri) in diallers.iter().enumerate() {
            if team::ring(call, &format!("dialler-{place}"), crate::in_office(uri), RINGS_MAX)? {
                *call.state() += 1;
            }
        }
        Ok(if *call.state() == 0 { Begin::Pass } else { Begin::Hold })
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let ringing = *call.state();
        match event {
            Event::Answered(_) => *call.state() = 0,
            Event::Failed(..) if ringing > 0 && call.leg(CALLER).is_some() => {
                *call.state() = ringing - 1;
                if ringing == 1 {
                    call.decide(Begin::Pass)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl CallBack {
    /// The URIs of those who have shown this number. Nothing tells which of them is meant.
    fn diallers(&self, callee: &str, now_ms: u64) -> Vec<String> {
        let number = Number::dialled(callee, self.plan);
        let called = number.as_ref().map_or(callee.into(), Number::canonical);
        let mut all = Vec::new();
        for made in self.emergency_calls.iter() {
            if all.len() < team::RINGING_MAX
                && made.is_called_back_at(&called, now_ms)
                && let Some(uri) = uri_of_dialler(made)
                && !all.contains(&uri)
            {
                all.push(uri);
            }
        }
        all
    }
}

fn uri_of_dialler(made: &EmergencyCall) -> Option<String> {
    if let Some(name) = &made.pbx_trunk {
        let called = made.pbx_number.as_ref()?;
        return Some(Destination::Trunk { name, called }.uri(made.tenant.as_ref()?));
    }
    let user = Address::of(made.user.as_ref()?)?;
    let uri = Destination::Object(Kind::User, &user.name).uri(&user.domain);
    Some(match &made.pbx_number {
        Some(number) => format!("{uri};{DIALLER}={number}"),
        None => format!("{uri};{DIALLER}"),
    })
}
