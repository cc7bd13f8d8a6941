//! The links between this site and others: each site connects to every other one, and sends on the
//! link that it made.
//!
//! Of a site of several processes, only the gatekeeper connects, and only the gatekeeper is spoken
//! to. Other sites find it by connecting to all processes: the gatekeeper greets them, and the
//! others close the link. So a link to one of several addresses counts when the greeting has come.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use site_gate::GateInput;
use tier_protocol::{Course, SiteMessage, SiteState};
use vocab::{Instant, SiteId};

use crate::LOG;
use crate::config::SiteConfig;
use crate::input_output::{LinkEvent, LinkId, Output};
use crate::pending::Pending;
use crate::transit::Transit;

/// Time between two log lines about links that are no peer's.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// A link that another site dialled. Nothing but a greeting is sent by it.
struct From {
    /// The sites that its certificate names; `None` without TLS.
    named: Option<Vec<SiteId>>,
    /// Known once it said Hello.
    site: Option<SiteId>,
    transit: Transit,
}

/// All links of this process with other sites.
pub(crate) struct SiteLinks {
    here: SiteId,
    /// Where each other site is reached.
    peers: BTreeMap<SiteId, Vec<SocketAddr>>,
    /// Whether several processes share this site.
    is_shared: bool,
    is_open: bool,
    /// For each site, to which of its addresses the link goes on which it hears this one.
    to: BTreeMap<SiteId, usize>,
    /// Links that nobody has greeted yet.
    ungreeted: BTreeSet<(SiteId, usize)>,
    from: BTreeMap<u64, From>,
    /// The links that a silent site leaves open, as each new one would pass for a sign of life.
    ignored: BTreeSet<u64>,
    /// What each other site last said of itself.
    states: BTreeMap<SiteId, SiteState>,
    /// Links of sites that their certificate does not name.
    misnamed: u64,
    /// Links of a site that has the id of this one.
    same_id: u64,
    /// That was logged, and no proper site has linked since. Links come and go all the time then.
    has_twin: bool,
    /// When the last line about such a link was logged, and how many were left out since.
    unknown_lines: (Option<Instant>, u64),
}

impl SiteLinks {
    pub(crate) fn new(site: &SiteConfig, is_shared: bool) -> Self {
        Self {
            here: site.here,
            peers: site.peers.clone(),
            is_shared,
            is_open: false,
            to: BTreeMap::new(),
            ungreeted: BTreeSet::new(),
            from: BTreeMap::new(),
            ignored: BTreeSet::new(),
            states: BTreeMap::new(),
            misnamed: 0,
            same_id: 0,
            has_twin: false,
            unknown_lines: (None, 0),
        }
    }

    /// Dials the other sites, and hears them, until [`Self::close`].
    pub(crate) fn open(&mut self, pending: &mut Pending) {
        self.is_open = true;
        for link in std::mem::take(&mut self.ignored) {
            pending.say(Output::Close(LinkId::FromSite(link)));
        }
        self.dialled().for_each(|(link, address)| pending.say(Output::Dial(link, address)));
    }

    pub(crate) fn close(&mut self, pending: &mut Pending) {
        if !std::mem::take(&mut self.is_open) {
            return;
        }
        self.dialled().for_each(|(link, _)| pending.say(Output::HangUp(link)));
        self.to.clear();
        self.ungreeted.clear();
        for link in std::mem::take(&mut self.from).into_keys() {
            pending.say(Output::Close(LinkId::FromSite(link)));
        }
    }

    /// Closes the links of a gate that stays open, or dials them again.
    pub(crate) fn set_silent(&mut self, is_silent: bool, why: &str, pending: &mut Pending) {
        if is_silent && self.is_open {
            tracing::warn!(target: LOG, "this site {why}, and hangs up on other sites");
            for site in Vec::from_iter(self.to.keys().copied()) {
                self.lose(site, pending);
            }
            self.close(pending);
        } else if !is_silent && !self.is_open {
            self.open(pending);
        }
    }

    /// Dials the same processes at their new addresses. Links to the others stay.
    pub(crate) fn readdress(&mut self, site: &SiteConfig, pending: &mut Pending) {
        let before: Vec<_> = self.dialled().collect();
        self.peers.clone_from(&site.peers);
        if !self.is_open {
            return;
        }
        let moved: Vec<_> = self.dialled().filter(|it| !before.contains(it)).collect();
        for (link, address) in moved {
            pending.say(Output::HangUp(link));
            if let LinkId::ToSite(site, index) = link {
                self.take_to(site, index, &LinkEvent::Down, pending);
            }
            pending.say(Output::Dial(link, address));
        }
    }

    pub(crate) fn note_pause(&mut self, pause: Duration) {
        for link in self.from.values_mut() {
            link.transit.note_pause(pause);
        }
    }

    fn dialled(&self) -> impl Iterator<Item = (LinkId, SocketAddr)> {
        self.peers.iter().flat_map(|(site, addresses)| {
            addresses.iter().enumerate().map(|(index, to)| (LinkId::ToSite(*site, index), *to))
        })
    }

    /// What `site` last said of itself; it may be dead since.
    pub(crate) fn state_of(&self, site: SiteId) -> Option<SiteState> {
        self.states.get(&site).copied()
    }

    /// The link on which `site` hears this one.
    pub(crate) fn link_to(&self, site: SiteId) -> Option<LinkId> {
        self.to.get(&site).map(|index| LinkId::ToSite(site, *index))
    }

    /// Links that were closed at their greeting, by the names of their counters.
    pub(crate) fn counters(&self) -> [(&'static str, u64); 2] {
        [("links_misnamed", self.misnamed), ("links_same_id", self.same_id)]
    }

    pub(crate) fn send(&self, site: SiteId, message: SiteMessage, pending: &mut Pending) {
        if let Some(link) = self.link_to(site) {
            pending.say(Output::Site(link, message));
        }
    }

    pub(crate) fn take(
        &mut self,
        now: Instant,
        link: LinkId,
        event: LinkEvent<SiteMessage>,
        pending: &mut Pending,
    ) {
        match (link, event) {
            (LinkId::FromSite(link), LinkEvent::Up { .. }) if !self.is_open && !self.is_shared => {
                self.ignored.insert(link);
            }
            // A dialling that was given up may still say that it stands.
            (_, LinkEvent::Up { .. }) if !self.is_open => pending.say(Output::Close(link)),
            (LinkId::ToSite(site, index), event) => self.take_to(site, index, &event, pending),
            (LinkId::FromSite(link), LinkEvent::Up { named }) => self.admit(link, named, pending),
            (LinkId::FromSite(link), LinkEvent::Frame(message)) => {
                self.take_from(now, link, message, pending);
            }
            (LinkId::FromSite(link), LinkEvent::Down) => {
                self.from.remove(&link);
                self.ignored.remove(&link);
            }
            (LinkId::FromSite(_), LinkEvent::Refused) => {}
            (LinkId::Engine(_) | LinkId::State(_) | LinkId::Peer(_), _) => {
                debug_assert!(false, "tier links carry tier frames");
            }
        }
    }

    /// Of a link that this process dialled.
    fn take_to(
        &mut self,
        site: SiteId,
        index: usize,
        event: &LinkEvent<SiteMessage>,
        pending: &mut Pending,
    ) {
        let is_only = self.peers.get(&site).is_none_or(|addresses| addresses.len() == 1);
        let is_used = self.to.get(&site) == Some(&index);
        match event {
            LinkEvent::Up { .. } if is_only => self.use_link(site, index, pending),
            LinkEvent::Up { .. } => {
                self.ungreeted.insert((site, index));
            }
            LinkEvent::Frame(SiteMessage::Hello { .. }) if is_used => {}
            LinkEvent::Frame(SiteMessage::Hello { .. }) => {
                if self.ungreeted.remove(&(site, index)) {
                    self.use_link(site, index, pending);
                }
            }
            // The other site sends its messages on a link that it dials itself.
            LinkEvent::Frame(_) | LinkEvent::Down => {
                if let LinkEvent::Frame(_) = event {
                    pending.say(Output::Close(LinkId::ToSite(site, index)));
                }
                self.ungreeted.remove(&(site, index));
                if is_used {
                    self.lose(site, pending);
                }
            }
            LinkEvent::Refused => {}
        }
    }

    fn use_link(&mut self, site: SiteId, index: usize, pending: &mut Pending) {
        if let Some(before) = self.to.insert(site, index).filter(|before| *before != index) {
            pending.say(Output::Close(LinkId::ToSite(site, before)));
        }
        if !self.may_be_twin(site) {
            tracing::info!(target: LOG, site = site.0, "linked to a site");
        }
        pending.for_gate(GateInput::LinkUp { site });
    }

    fn admit(&mut self, link: u64, named: Option<Vec<SiteId>>, pending: &mut Pending) {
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
                boot: 0,
                sent_us: 0,
            };
            pending.say(Output::Site(LinkId::FromSite(link), message));
        }
        self.from.insert(link, From { named, site: None, transit: Transit::default() });
    }

    fn take_from(
        &mut self,
        now: Instant,
        link: u64,
        mut message: SiteMessage,
        pending: &mut Pending,
    ) {
        let Some(known) = self.from.get_mut(&link) else { return };
        known.transit.age_batch(now, &mut message);
        if let (None, SiteMessage::Hello { site, .. }) = (known.site, &message) {
            // Without TLS, whoever has the secret may say that it is any site.
            let is_named = known.named.as_ref().is_none_or(|named| named.contains(site));
            known.site = Some(*site).filter(|site| is_named && self.peers.contains_key(site));
            self.has_twin &= known.site.is_none();
            if !is_named {
                tracing::warn!(
                    target: LOG,
                    link,
                    site = site.0,
                    "a site's certificate does not name it"
                );
                self.misnamed += 1;
            }
        }
        let Some(site) = known.site else {
            self.from.remove(&link);
            pending.say(Output::Close(LinkId::FromSite(link)));
            return self.log_unknown(now, &message);
        };
        if let SiteMessage::Hello { state, .. } = &message {
            self.states.insert(site, *state);
        }
        pending.for_gate(GateInput::FromSite { site, message });
    }

    /// Says why a link that began with `message` was closed.
    fn log_unknown(&mut self, now: Instant, message: &SiteMessage) {
        let SiteMessage::Hello { site, .. } = message else {
            if let Some(left_out) = self.admit_line(now) {
                tracing::warn!(
                    target: LOG,
                    left_out,
                    "a link is closed, because it began without a greeting"
                );
            }
            return;
        };
        if *site == self.here {
            self.same_id += 1;
            if !std::mem::replace(&mut self.has_twin, true) {
                tracing::error!(
                    target: LOG,
                    "two sites have one `site.id`: another process says that it is site {}, as \
                     this one does, so no call is copied between them. Give each site its own id, \
                     name the other one in `sites.backup_to` and [[sites.peer]], and restart it",
                    site.0
                );
            }
        } else if let Some(left_out) = self.admit_line(now) {
            let site = site.0;
            tracing::warn!(
                target: LOG,
                site,
                left_out,
                "a link is closed: its site is not a proven peer"
            );
        }
    }

    /// Whether a line may be logged now; with how many were left out before it.
    fn admit_line(&mut self, now: Instant) -> Option<u64> {
        let (last, left_out) = &mut self.unknown_lines;
        if last.is_some_and(|last| now.since(last) < LINE_EVERY) {
            *left_out += 1;
            return None;
        }
        *last = Some(now);
        Some(std::mem::take(left_out))
    }

    /// Whether the address of `site` may be that of a site with this one's id.
    fn may_be_twin(&self, site: SiteId) -> bool {
        self.has_twin && !self.states.contains_key(&site)
    }

    fn lose(&mut self, site: SiteId, pending: &mut Pending) {
        if self.to.remove(&site).is_some() {
            if !self.may_be_twin(site) {
                tracing::warn!(target: LOG, site = site.0, "the link to a site is lost");
            }
            pending.for_gate(GateInput::LinkDown { site });
        }
    }
}

#[cfg(test)]
mod tests;
