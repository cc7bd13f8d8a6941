//! What replicas know of resources and of the subscriptions that watch them, without decoding
//! either.

use bytes::BytesMut;
use vocab::{CallKey, Epoch, SiteId};
use wire::{Form, Frame, Plain, Reader, Writer, choice, element, message};

use crate::record::{Newer, RecordHeader};

/// The field of a record that holds its [`Topic`]. It is kept among the header's newer fields, so
/// that it costs a record without one no memory.
const FIELD: u32 = 14;
/// The low bits of a version name the site that made it; the others are its time in milliseconds.
const SITE_BITS: u32 = 16;
/// The low bits of a resource's epoch count its moves since its last change.
const MOVE_BITS: u32 = 10;

choice! {
    /// What a record has to do with a resource.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Role {
        /// It holds the state of the resource.
        Holds = 1,
        /// It is a subscription, and is sent each newer version.
        Watches = 2,
        /// The same, and it needs the state now, whatever its version: it is new, or was refreshed.
        Wants = 3,
    }
}

message! {
    /// The resource that a record holds or watches.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Topic {
        /// Which of the two.
        pub role: Role = 1,
        /// See [`resource_id`].
        pub resource: u64 = 2,
        /// The version that it holds, or was sent; 0 for none.
        pub version: u64 = 3,
        /// `PACKAGE:NAME`.
        pub name: String = 4,
    }
}

element! {
    /// A version of a resource.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct Edition {
        /// See [`resource_id`].
        pub resource: u64,
        /// The version.
        pub version: u64,
    }
}

/// What indexes call a resource: the first half of its key, which is a hash under a secret.
#[must_use]
pub fn resource_id(key: CallKey) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| key.0[at]))
}

/// When a version was made, in milliseconds since 1970.
#[must_use]
pub fn changed_ms(version: u64) -> u64 {
    version >> SITE_BITS
}

/// The lowest epoch of a resource of this version at `home`. Where two records meet the higher
/// epoch wins, so the one that was changed last does.
#[must_use]
pub fn epoch_of(version: u64, home: SiteId) -> Epoch {
    Epoch { n: changed_ms(version) << MOVE_BITS, site: home }
}

impl RecordHeader {
    /// The resource that the record holds or watches.
    #[must_use]
    pub fn topic(&self) -> Option<Topic> {
        let frame = Frame::from(self.newer.shared()?);
        let reader = Reader::new(&frame);
        Plain::read(reader.find(FIELD).ok()??, &reader).ok()
    }

    /// Replaces it.
    pub fn set_topic(&mut self, topic: Option<Topic>) {
        if self.topic() == topic {
            return;
        }
        let mut fields = BytesMut::new();
        Plain::write(&topic, FIELD, &mut Writer::new(&mut fields));
        let before = Frame::from(self.newer.shared().unwrap_or_default());
        let mut read = Reader::new(&before);
        while let Ok(Some(_)) = read.next_field() {}
        let behind = Reader::new(&before).known_by(&read).since(FIELD + 1);
        fields.extend_from_slice(&behind.unwrap_or_default());
        self.newer = Newer::from(fields.freeze());
    }
}
