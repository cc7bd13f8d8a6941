//! The links between this site and others: each site connects to every other one, and sends on the
//! link that it made.
//!
//! Of a site of several processes, only the gatekeeper connects, and only the gatekeeper is spoken
//! to. Other sites find it by connecting to all processes: the gatekeeper greets them, and the
//! others close the link. So a link to one of several addresses counts when the greeting has come.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use site_gate::GateInput;
use tier_protocol::frame::SiteFrame;
use tier_protocol::{Course, SiteMessage, SiteState};
use vocab::SiteId;

use super::CoreInput;
use crate::config::Config;
use crate::link::{Dialling, LinkId, LinkMessage, Links, Outbox};
use crate::seldom::Seldom;

/// A link that another site dialled.
struct From {
    /// Nothing but a greeting is sent by it; the link is open as long as it is held.
    outbox: Outbox,
    /// Known once it said Hello.
    site: Option<SiteId>,
}

/// All links of this process with other sites.
pub(crate) struct SiteLinks {
    here: SiteId,
    /// `None` in tests that open no socket.
    links: Option<Links>,
    /// Where each other site is reached.
    peers: BTreeMap<SiteId, Vec<SocketAddr>>,
    /// Whether several processes share this site.
    is_shared: bool,
    is_open: bool,
    dialling: Vec<Dialling>,
    /// The link on which each site hears this one, and which of its addresses it goes to.
    to: BTreeMap<SiteId, (usize, Outbox)>,
    /// Links that nobody has greeted yet.
    ungreeted: BTreeMap<(SiteId, usize), Outbox>,
    from: BTreeMap<u64, From>,
    /// What each other site last said of itself.
    states: BTreeMap<SiteId, SiteState>,
    /// Links of sites that their certificate does not name.
    misnamed: u64,
    /// Links of a site that has the id of this one.
    same_id: u64,
    /// That was logged, and no proper site has linked since. Links come and go all the time then.
    has_twin: bool,
    unknown_lines: Seldom,
}

impl SiteLinks {
    pub(crate) fn new(config: &Config, links: Option<Links>) -> Self {
        let peers = config.sites.iter().flat_map(|sites| &sites.peer);
        Self {
            here: SiteId(config.site.id),
            links,
            peers: peers.map(|peer| (SiteId(peer.id), peer.address.0.clone())).collect(),
            is_shared: config.coordination.is_some(),
            is_open: false,
            dialling: Vec::new(),
            to: BTreeMap::new(),
            ungreeted: BTreeMap::new(),
            from: BTreeMap::new(),
            states: BTreeMap::new(),
            misnamed: 0,
            same_id: 0,
            has_twin: false,
            unknown_lines: Seldom::default(),
        }
    }

    /// Dials the other sites, and hears them, until [`Self::close`].
    pub(crate) fn open(&mut self) {
        self.is_open = true;
        let Some(links) = &self.links else { return };
        for (site, addresses) in &self.peers {
            for (index, address) in addresses.iter().enumerate() {
                let link = LinkId::ToSite(*site, index);
                self.dialling.push(links.dial::<SiteFrame>(*address, link));
            }
        }
    }

    pub(crate) fn close(&mut self) {
        self.is_open = false;
        self.dialling.clear();
        self.to.clear();
        self.ungreeted.clear();
        self.from.clear();
    }

    /// What `site` last said of itself; it may be dead since.
    pub(crate) fn state_of(&self, site: SiteId) -> Option<SiteState> {
        self.states.get(&site).copied()
    }

    /// Whether what is said to `site` is encrypted; `None` while there is no link.
    pub(crate) fn is_encrypted(&self, site: SiteId) -> Option<bool> {
        self.to.get(&site).map(|(_, outbox)| outbox.is_encrypted())
    }

    /// How long this site's certificate is valid still; `None` without TLS.
    pub(crate) fn certificate_ends_in(&self) -> Option<Duration> {
        self.links.as_ref()?.tls.as_ref()?.ends_in()
    }

    /// Links that did not come to stand, by the names of their counters.
    pub(crate) fn counters(&self) -> Vec<(&'static str, u64)> {
        let counts = self.links.iter().flat_map(|links| links.failures.counters());
        counts.chain([("links_misnamed", self.misnamed), ("links_same_id", self.same_id)]).collect()
    }

    pub(crate) fn send(&mut self, site: SiteId, message: SiteMessage) {
        if let Some((_, outbox)) = self.to.get_mut(&site) {
            SiteFrame(message).encode_into(outbox.buffer());
        }
    }

    pub(crate) fn take(
        &mut self,
        link: LinkId,
        message: LinkMessage<SiteFrame>,
        messages: &mut VecDeque<CoreInput>,
    ) {
        match link {
            LinkId::ToSite(site, index) => self.take_to(site, index, message, messages),
            LinkId::FromSite(link) => match message {
                LinkMessage::Up(outbox) => self.admit(link, outbox),
                LinkMessage::Frame(SiteFrame(message)) => self.take_from(link, message, messages),
                LinkMessage::Writable | LinkMessage::Refused => {}
                LinkMessage::Down => {
                    self.from.remove(&link);
                }
            },
            LinkId::Engine(_) | LinkId::State(_) | LinkId::Peer(_) => {
                debug_assert!(false, "tier links carry tier frames");
            }
        }
    }

    /// Of a link that this process dialled.
    fn take_to(
        &mut self,
        site: SiteId,
        index: usize,
        message: LinkMessage<SiteFrame>,
        messages: &mut VecDeque<CoreInput>,
    ) {
        let is_only = self.peers.get(&site).is_none_or(|addresses| addresses.len() == 1);
        let is_used = self.to.get(&site).is_some_and(|(used, _)| *used == index);
        match message {
            // A dialling that was given up may still say that it stands.
            LinkMessage::Up(_) if !self.is_open => {}
            LinkMessage::Up(outbox) if is_only => self.use_link(site, index, outbox, messages),
            LinkMessage::Up(outbox) => {
                self.ungreeted.insert((site, index), outbox);
            }
            LinkMessage::Frame(SiteFrame(SiteMessage::Hello { .. })) if is_used => {}
            LinkMessage::Frame(SiteFrame(SiteMessage::Hello { .. })) => {
                if let Some(outbox) = self.ungreeted.remove(&(site, index)) {
                    self.use_link(site, index, outbox, messages);
                }
            }
            LinkMessage::Writable => {
                if let Some((_, outbox)) = self.to.get_mut(&site).filter(|_| is_used) {
                    outbox.note_writable();
                }
            }
            // The other site sends its messages on a link that it dials itself.
            LinkMessage::Frame(_) | LinkMessage::Down => {
                self.ungreeted.remove(&(site, index));
                if is_used {
                    self.lose(site, messages);
                }
            }
            LinkMessage::Refused => {}
        }
    }

    fn use_link(
        &mut self,
        site: SiteId,
        index: usize,
        outbox: Outbox,
        messages: &mut VecDeque<CoreInput>,
    ) {
        self.to.insert(site, (index, outbox));
        if !self.may_be_twin(site) {
            tracing::info!(site = site.0, "linked to a site");
        }
        messages.push_back(CoreInput::Gate(GateInput::LinkUp { site }));
    }

    fn admit(&mut self, link: u64, mut outbox: Outbox) {
        if !self.is_open {
            return;
        }
        if self.is_shared {
            // What this site is and does it says on the link that it dials.
            let (site, state) = (self.here, SiteState::Serving);
            let message = SiteMessage::Hello {
                site,
                start: 0,
                state,
                dictionary: 0,
                course: Course::default(),
                schema: 0,
                refills: None,
            };
            SiteFrame(message).encode_into(outbox.buffer());
        }
        self.from.insert(link, From { outbox, site: None });
    }

    fn take_from(&mut self, link: u64, message: SiteMessage, messages: &mut VecDeque<CoreInput>) {
        let Some(known) = self.from.get_mut(&link) else { return };
        if let (None, SiteMessage::Hello { site, .. }) = (known.site, &message) {
            let is_named = known.outbox.may_be(*site);
            known.site = Some(*site).filter(|site| is_named && self.peers.contains_key(site));
            self.has_twin &= known.site.is_none();
            if !is_named {
                tracing::warn!(link, site = site.0, "a site's certificate does not name it");
                self.misnamed += 1;
            }
        }
        let Some(site) = known.site else {
            self.from.remove(&link);
            return self.log_unknown(&message);
        };
        if let SiteMessage::Hello { state, .. } = &message {
            self.states.insert(site, *state);
        }
        messages.push_back(CoreInput::Gate(GateInput::FromSite { site, message }));
    }

    /// Says why a link that began with `message` was closed.
    fn log_unknown(&mut self, message: &SiteMessage) {
        let SiteMessage::Hello { site, .. } = message else {
            if let Some(left_out) = self.unknown_lines.admit() {
                tracing::warn!(left_out, "a link is closed, because it began without a greeting");
            }
            return;
        };
        if *site == self.here {
            self.same_id += 1;
            if !std::mem::replace(&mut self.has_twin, true) {
                tracing::error!(
                    "two sites have one `site.id`: another process says that it is site {}, as \
                     this one does, so no call is copied between them. Give each site its own id, \
                     name the other one in `sites.backup_to` and [[sites.peer]], and restart it",
                    site.0
                );
            }
        } else if let Some(left_out) = self.unknown_lines.admit() {
            let site = site.0;
            tracing::warn!(site, left_out, "a link is closed: its site is not a proven peer");
        }
    }

    /// Whether the address of `site` may be that of a site with this one's id.
    fn may_be_twin(&self, site: SiteId) -> bool {
        self.has_twin && !self.states.contains_key(&site)
    }

    fn lose(&mut self, site: SiteId, messages: &mut VecDeque<CoreInput>) {
        if self.to.remove(&site).is_some() {
            if !self.may_be_twin(site) {
                tracing::warn!(site = site.0, "the link to a site is lost");
            }
            messages.push_back(CoreInput::Gate(GateInput::LinkDown { site }));
        }
    }

    /// Writes what waits.
    pub(crate) fn flush(&mut self, messages: &mut VecDeque<CoreInput>) {
        let flushed = self.to.iter_mut().map(|(site, (_, out))| (*site, out.flush().is_err()));
        let broken: Vec<SiteId> =
            flushed.filter(|(_, is_broken)| *is_broken).map(|(site, _)| site).collect();
        for site in broken {
            self.lose(site, messages);
        }
        self.from.retain(|_, from| from.outbox.flush().is_ok());
    }
}

#[cfg(test)]
mod tests;
