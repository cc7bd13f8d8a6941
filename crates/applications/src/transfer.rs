//! The transferee of RFC 5589, in the place of a party that cannot follow a REFER.
//!
//! The container puts it into a call when such a REFER comes. Its leg `caller` is the party that
//! stays. It dials the target, tells the transferor how that goes, and brings a failed call back.

use std::time::Duration;

use interface::identity::TRANSFER;
use interface::{
    Application, Begin, Body, CALLER, Event, EventKind, Refused, Request, Target, Verb,
};
use serde::{Deserialize, Serialize};
use sip_message::{NameAddr, StatusCode};

/// The transferor, the target, and the transferor's user when the call comes back.
const OLD: &str = "old";
const NEW: &str = "new";
const BACK: &str = "back";
/// Long enough for the forwards and the voicemail of the target.
const RING_FOR: Duration = Duration::from_secs(170);
/// A phone that hangs up so soon after the last NOTIFY does that by itself, whatever the result.
const HANGS_UP_WITHIN: Duration = Duration::from_secs(3);
/// The ringing tone that ITU-T E.180 recommends.
const TONE: &str = "tone:425/1000";
const TONE_EVERY: Duration = Duration::from_secs(4);
const RINGBACK: &str = "ringback";

type Call<'a> = interface::Call<'a, Option<Order>>;

/// The application, and its settings.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Transfer {
    /// There are relays, so the party that waits hears a ringing tone.
    pub has_relays: bool,
}

/// What is remembered of a REFER until the call has settled.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    cseq: String,
    /// The URI of the transferor.
    by: String,
    has_failed: bool,
}

impl Application for Transfer {
    const NAME: &'static str = TRANSFER;
    const METHODS: &'static [&'static str] = &[];
    const EVENTS: &'static [EventKind] =
        &[EventKind::Answered, EventKind::Failed, EventKind::Ended, EventKind::Timer];
    type Settings = Self;
    type State = Option<Order>;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call, refer: &Request) -> Result<Begin, Refused> {
        let by = refer.header("Referred-By").unwrap_or_default();
        let cseq = refer.header("CSeq").and_then(|it| it.split_whitespace().next()).unwrap_or("0");
        let order =
            Order { cseq: cseq.into(), by: by.trim_matches(['<', '>']).into(), has_failed: false };
        if call.leg(OLD).is_none() {
            // The transferor has left while the target rings on.
            *call.state() = Some(order);
            self.ring_back(call)?;
            return Ok(Begin::Hold);
        }
        order.notify(call, 100);
        let mut target = Target::new(&refer.uri);
        target.replaces = replaces_in(refer);
        // A phone answers a call that replaces another one at once.
        let rings = target.replaces.is_none();
        if call.dial(NEW, target, RING_FOR).is_err() {
            order.notify(call, 400);
            return Ok(Begin::Hold);
        }
        call.header(NEW, "Referred-By", Some(by))?;
        call.link(CALLER, NEW)?;
        *call.state() = Some(order);
        if rings {
            self.ring_back(call)?;
        }
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let Some(order) = call.state().clone().filter(|_| call.leg(CALLER).is_some()) else {
            return Ok(());
        };
        match event {
            Event::Timer(RINGBACK) => self.ring_back(call),
            Event::Answered(leg) => {
                if leg == NEW {
                    order.notify(call, 200);
                    call.timer(OLD, HANGS_UP_WITHIN)?;
                }
                stop_ringback(call)
            }
            Event::Failed(NEW, status) if call.leg(OLD).is_some() => {
                order.notify(call, status);
                *call.state() = Some(Order { has_failed: true, ..order });
                call.timer(OLD, HANGS_UP_WITHIN)?;
                call.link_keeping(CALLER, OLD, &[CALLER])?;
                stop_ringback(call)
            }
            Event::Failed(NEW, _) => self.come_back(call, &order),
            Event::Ended(OLD, _) if order.has_failed => self.come_back(call, &order),
            Event::Timer(OLD) if call.leg(OLD).is_some() => {
                *call.state() = None;
                if order.has_failed { call.link(CALLER, OLD) } else { call.drop_leg(OLD) }
            }
            _ => Ok(()),
        }
    }
}

impl Transfer {
    fn come_back(&self, call: &mut Call, order: &Order) -> Result<(), Refused> {
        call.dial(BACK, &order.by, RING_FOR)?;
        call.link(CALLER, BACK)?;
        self.ring_back(call)
    }

    fn ring_back(&self, call: &mut Call) -> Result<(), Refused> {
        match self.has_relays && call.play(CALLER, TONE).is_ok() {
            true => call.timer(RINGBACK, TONE_EVERY),
            false => Ok(()),
        }
    }
}

fn stop_ringback(call: &mut Call) -> Result<(), Refused> {
    call.cancel_timer(RINGBACK)?;
    call.stop(CALLER, Verb::Play)
}

impl Order {
    /// RFC 3515 §2.4.5. Many transferors hang up without waiting for this.
    fn notify(&self, call: &mut Call, status: u16) {
        let reason = StatusCode::new(status).map_or("", StatusCode::default_reason);
        let state =
            if status < 200 { "active;expires=180" } else { "terminated;reason=noresource" };
        let body = Body::new("message/sipfrag", format!("SIP/2.0 {status} {reason}\r\n"))
            .header("Event", &format!("refer;id={}", self.cseq))
            .header("Subscription-State", state);
        let _gone = call.send(OLD, "NOTIFY", body);
    }
}

/// The Replaces within Refer-To.
fn replaces_in(refer: &Request) -> Option<String> {
    let target = NameAddr::parse(&refer.header("Refer-To")?.to_owned().into()).ok()?.uri;
    let mut headers = str::from_utf8(target.headers()?).ok()?.split('&');
    let (_, value) = headers.find_map(|header| {
        header.split_once('=').filter(|(name, _)| name.eq_ignore_ascii_case("Replaces"))
    })?;
    crate::unescaped(value)
}
