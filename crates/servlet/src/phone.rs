//! A phone that an application wants to be reachable after its request is over, as a registrar
//! does. The container remembers the way to it, and keeps that way open through a NAT.

use bytes::Bytes;

/// The sender of a request, as [`Cx::keep_phone`](crate::Cx::keep_phone) takes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Phone {
    /// A timer of the application. The phone is kept for as long as that timer runs.
    pub timer: String,
    /// The URI of its user.
    pub user: Bytes,
    /// The URI of its Contact.
    pub contact: Bytes,
    /// What tells it from other phones, also after a reboot; empty if it says nothing.
    pub instance: Bytes,
    /// Its User-Agent.
    pub agent: Bytes,
    /// The proxies on the way to it, the nearest first (RFC 3327).
    pub path: Vec<Bytes>,
    /// The container says that it has stopped answering.
    pub is_silent: bool,
}

impl Phone {
    /// Bytes of all its texts.
    pub const BYTES_MAX: usize = 2048;

    /// Whether it is within [`Self::BYTES_MAX`].
    #[must_use]
    pub fn fits(&self) -> bool {
        let texts = [&self.user, &self.contact, &self.instance, &self.agent].into_iter();
        texts.chain(&self.path).map(Bytes::len).sum::<usize>() <= Self::BYTES_MAX
    }
}

/// What a callback did with phones, for its container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PhoneChanges {
    /// To be kept, the newest last.
    pub kept: Vec<Phone>,
    /// Contacts that had to make room.
    pub evicted: Vec<Bytes>,
}
