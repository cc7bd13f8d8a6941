//! An item of a chunk: all events of one step as the call has packed them, or one event as JSON.
//!
//! Most events are never read, so a step gets its ids, ranks and texts only when somebody asks.
//! JSON serves for what no step can say, such as the remnants of an erased tenant.
//!
//! A step begins with the byte 1, its length (4 bytes), the number of its events (2) and its epoch
//! (10). A *gap* is a step with nothing behind those, which keeps the positions of deleted events.
//! A line of JSON ends with a newline.

use admin_api::call_event::CallEvent;
use admin_api::feed::type_of;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use call::Events;
use call::events::Event;
use host::events::{read_some, types};
use siphasher::sip::SipHasher13;
use vocab::{Epoch, SiteId};

const STEP: u8 = 1;
const LENGTH_AT: usize = 1;
const COUNT_AT: usize = 5;
const EPOCH_AT: usize = 7;
const EVENTS_AT: usize = 17;
/// Items are packed one behind the other into blocks of this size, and few need more room.
const BLOCK_BYTES: usize = 16 << 10;
const USUAL_BYTES: usize = 1_024;

/// An item, both in its stored form and decoded.
pub(super) struct Item {
    pub(super) stored: Stored,
    pub(super) content: Content,
    /// Two items have the same fingerprint if one of them adds nothing to the other.
    pub(super) print: u64,
}

/// The bytes of one whole item.
#[derive(Clone)]
pub(super) struct Stored(Bytes);

pub(super) enum Content {
    Step(Events, Epoch),
    Event(Box<CallEvent>),
    /// Only a later release can read the item. It stays in its chunk.
    Unknown,
}

impl Item {
    pub(super) fn of_step(events: Events, epoch: Epoch, room: &mut BytesMut) -> Self {
        if room.capacity() < USUAL_BYTES {
            room.reserve(BLOCK_BYTES);
        }
        let count: usize = events.list.iter().map(|event| types(event).len()).sum();
        room.put_u8(STEP);
        room.put_u32(0);
        room.put_u16(count.try_into().unwrap_or(u16::MAX));
        room.put_u64(epoch.n);
        room.put_u16(epoch.site.0);
        events.pack(room);
        let length = room.len() as u32;
        room[LENGTH_AT..COUNT_AT].copy_from_slice(&length.to_be_bytes());
        Self::new(Stored(room.split().freeze()), Content::Step(events, epoch))
    }

    pub(super) fn of_event(event: CallEvent) -> Self {
        let mut line = serde_json::to_vec(&event).expect("an event has only texts as keys");
        line.push(b'\n');
        Self::new(Stored(line.into()), Content::Event(event.into()))
    }

    pub(super) fn gap(count: u16) -> Self {
        let mut bytes = vec![0; EVENTS_AT];
        bytes[0] = STEP;
        bytes[LENGTH_AT..COUNT_AT].copy_from_slice(&(EVENTS_AT as u32).to_be_bytes());
        bytes[COUNT_AT..EPOCH_AT].copy_from_slice(&count.to_be_bytes());
        Self::new(Stored(bytes.into()), Content::Unknown)
    }

    pub(super) fn of_stored(stored: Stored) -> Self {
        let content = stored.content();
        Self::new(stored, content)
    }

    fn new(stored: Stored, content: Content) -> Self {
        let telling = match &content {
            // A call that wakes repeats its last step in a new epoch, which only ranks an end.
            Content::Step(events, _) if events.ends().next().is_none() => &stored.0[EVENTS_AT..],
            Content::Step(..) | Content::Event(_) | Content::Unknown => &stored.0[..],
        };
        Self { print: SipHasher13::new().hash(telling), stored, content }
    }
}

impl Stored {
    /// Takes the first item of a chunk. `None` if it is cut short.
    pub(super) fn take(rest: &mut Bytes) -> Option<Self> {
        if *rest.first()? != STEP {
            let length = rest.iter().position(|byte| *byte == b'\n')? + 1;
            return Some(Self(rest.split_to(length)));
        }
        let length = rest.get(LENGTH_AT..COUNT_AT)?.get_u32() as usize;
        (EVENTS_AT..=rest.len()).contains(&length).then(|| Self(rest.split_to(length)))
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.0
    }

    fn is_step(&self) -> bool {
        self.0[0] == STEP
    }

    pub(super) fn is_gap(&self) -> bool {
        self.is_step() && self.0.len() == EVENTS_AT
    }

    /// The number of its events, each of which has a position in the log.
    pub(super) fn count(&self) -> u64 {
        if self.is_step() { (&self.0[COUNT_AT..]).get_u16().into() } else { 1 }
    }

    /// Whether it may have an event of this tenant. Looking is much cheaper than decoding.
    pub(super) fn may_be_of_tenant(&self, domain: Option<&str>) -> bool {
        domain.is_none_or(|domain| self.has(domain.as_bytes()))
    }

    /// The same for a conversation.
    pub(super) fn may_be_of_conversation(&self, id: &str) -> bool {
        match u64::from_str_radix(id, 16) {
            // A field that is 0 is not written.
            Ok(number) if self.is_step() => number == 0 || self.has(&number.to_le_bytes()),
            Ok(_) | Err(_) => self.has(id.as_bytes()),
        }
    }

    fn has(&self, part: &[u8]) -> bool {
        memchr::memmem::find(&self.0, part).is_some()
    }

    /// Its events of these types, or all if no type is given. Each has its place in the item.
    pub(super) fn events(&self, wanted: &[String]) -> Vec<(u64, CallEvent)> {
        let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|it| it == name);
        let mut events = match self.content() {
            Content::Step(events, epoch) => {
                read_some(&events, epoch, &|event| types(event).iter().any(|it| is_wanted(it)))
            }
            Content::Event(event) => vec![(0, *event)],
            Content::Unknown => Vec::new(),
        };
        events.retain(|(place, event)| *place < self.count() && is_wanted(type_of(event)));
        events
    }

    fn content(&self) -> Content {
        if !self.is_step() {
            return serde_json::from_slice(&self.0).map_or(Content::Unknown, Content::Event);
        }
        let mut header = &self.0[EPOCH_AT..];
        let epoch = Epoch { n: header.get_u64(), site: SiteId(header.get_u16()) };
        let events = Events::unpack(self.0.slice(EVENTS_AT..)).unwrap_or_default().pop();
        events.map_or(Content::Unknown, |events| Content::Step(events, epoch))
    }
}

impl Content {
    pub(super) fn at_ms(&self) -> Option<u64> {
        match self {
            Self::Step(events, _) => Some(events.at_ms),
            Self::Event(event) => Some(event.at_ms),
            Self::Unknown => None,
        }
    }

    pub(super) fn tenant(&self) -> Option<&str> {
        match self {
            Self::Step(events, _) => Some(&*events.subject.tenant).filter(|it| !it.is_empty()),
            Self::Event(event) => event.tenant.as_deref(),
            Self::Unknown => None,
        }
    }

    /// The events that may have a share in the figures, each with its place in the item.
    pub(super) fn countable(&self) -> Vec<(u64, CallEvent)> {
        match self {
            Self::Step(events, epoch) => read_some(events, *epoch, &may_count),
            Self::Event(event) => vec![(0, CallEvent::clone(event))],
            Self::Unknown => Vec::new(),
        }
    }
}

fn may_count(event: &Event) -> bool {
    match event {
        Event::Ended(end) => end.bill.is_some(),
        Event::Quality(quality) => !quality.trunk.is_empty(),
        Event::Routed { waypoint, .. } => waypoint.outcome.is_some(),
        Event::Admitted(_)
        | Event::Attempt(_)
        | Event::Rang { .. }
        | Event::Answered { .. }
        | Event::Transferred { .. }
        | Event::MessageLeft(_) => false,
    }
}
