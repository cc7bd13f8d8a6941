//! The links of a site process as sockets: dials what the host wants dialled, and keeps the sending
//! end of each connection. What is said on them is the host's business.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::BytesMut;
use host::{Input, LinkEvent, LinkId};
use tier_protocol::frame::{SiteFrame, TierFrame};

use crate::net::link::{Dialling, LinkMessage, Links, Outbox};

pub(crate) struct OpenLinks {
    pub(crate) of_tier: Links,
    pub(crate) of_sites: Links,
    dialling: BTreeMap<LinkId, Dialling>,
    outboxes: BTreeMap<LinkId, Outbox>,
}

fn is_of_sites(link: LinkId) -> bool {
    matches!(link, LinkId::ToSite(..) | LinkId::FromSite(_))
}

impl OpenLinks {
    pub(crate) fn new(of_tier: Links, of_sites: Links) -> Self {
        Self { of_tier, of_sites, dialling: BTreeMap::new(), outboxes: BTreeMap::new() }
    }

    pub(super) fn dial(&mut self, link: LinkId, address: SocketAddr) {
        let dialling = match is_of_sites(link) {
            true => self.of_sites.dial::<SiteFrame>(address, link),
            false => self.of_tier.dial::<TierFrame>(address, link),
        };
        self.dialling.insert(link, dialling);
    }

    pub(super) fn close(&mut self, link: LinkId) {
        self.outboxes.remove(&link);
    }

    pub(super) fn hang_up(&mut self, link: LinkId) {
        self.dialling.remove(&link);
        self.close(link);
    }

    /// Has `encode` append a frame to what the link sends at the end of the turn.
    pub(super) fn send(&mut self, link: LinkId, encode: impl FnOnce(&mut BytesMut)) {
        if let Some(outbox) = self.outboxes.get_mut(&link) {
            encode(outbox.buffer());
        }
    }

    /// What the host is to hear of a message of a link's task.
    pub(super) fn take<F, G>(
        &mut self,
        link: LinkId,
        message: LinkMessage<F>,
        unwrap: impl FnOnce(F) -> G,
    ) -> Option<LinkEvent<G>> {
        Some(match message {
            LinkMessage::Up(outbox) => {
                let named = outbox.named();
                self.outboxes.insert(link, outbox);
                LinkEvent::Up { named }
            }
            LinkMessage::Frame(frame) => LinkEvent::Frame(unwrap(frame)),
            LinkMessage::Writable => {
                self.outboxes.get_mut(&link)?.note_writable();
                return None;
            }
            LinkMessage::Down => {
                self.close(link);
                LinkEvent::Down
            }
            LinkMessage::Refused => LinkEvent::Refused,
        })
    }

    /// Whether what is sent on a link is encrypted; `None` while it has no connection.
    pub(crate) fn is_encrypted(&self, link: LinkId) -> Option<bool> {
        self.outboxes.get(&link).map(Outbox::is_encrypted)
    }

    /// Writes what waits. `tell` hears of the links that broke over it.
    pub(super) fn flush(&mut self, mut tell: impl FnMut(Input)) {
        for (link, _) in self.outboxes.extract_if(.., |_, outbox| outbox.flush().is_err()) {
            tell(match is_of_sites(link) {
                true => Input::Site(link, LinkEvent::Down),
                false => Input::Tier(link, LinkEvent::Down),
            });
        }
    }
}
