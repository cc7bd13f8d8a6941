//! The TCP connections between sites: each site dials every other one.
//!
//! Bytes wait behind a short cut, and a connection breaks behind a longer one. The kernel of a
//! paused process goes on accepting connections and bytes.

use std::collections::BTreeMap;
use std::time::Duration;

use host::{Input, LinkEvent, LinkId};
use tier_protocol::SiteMessage;

use super::layout::{Place, site_id, site_of};
use super::net::{Mail, Net};

/// The program gives a connection up when its bytes have not been acknowledged for so long.
pub(super) const UNANSWERED_MAX: Duration = Duration::from_secs(3);
/// The program's first and longest pause between two tries to connect.
pub(super) const BACK_OFF: [Duration; 2] = [Duration::from_millis(50), Duration::from_secs(1)];

#[derive(Debug)]
struct Connection {
    number: u64,
    /// The life of the site that has accepted it.
    life: u64,
    stalled_since: Option<Duration>,
    waiting: Vec<SiteMessage>,
}

#[derive(Debug)]
struct Dialled {
    pause: Duration,
    connection: Option<Connection>,
}

/// The links, by the site that dials and the site that listens.
#[derive(Debug, Default)]
pub(super) struct Links {
    all: BTreeMap<(usize, usize), Dialled>,
    accepted: u64,
}

impl Links {
    pub(super) fn dial(&mut self, net: &mut Net, from: usize, link: LinkId) {
        if let LinkId::ToSite(to, _) = link {
            self.all.insert((from, site_of(to)), Dialled { pause: BACK_OFF[0], connection: None });
            self.connect(net, from, site_of(to));
        }
    }

    pub(super) fn connect(&mut self, net: &mut Net, from: usize, to: usize) {
        let Some(dialled) = self.all.get_mut(&(from, to)).filter(|it| it.connection.is_none())
        else {
            return;
        };
        let (here, there) = (Place::Site(from), Place::Site(to));
        if !net.truth.are_joined(here, there) || net.truth.is_dead(there) {
            net.give(dialled.pause, here, Mail::Dial(to));
            dialled.pause = BACK_OFF[1].min(2 * dialled.pause);
            return;
        }
        self.accepted += 1;
        let (number, life) = (self.accepted, net.lives[there.index()]);
        dialled.pause = BACK_OFF[0];
        dialled.connection =
            Some(Connection { number, life, stalled_since: None, waiting: Vec::new() });
        let (up, way) = (LinkEvent::Up { named: None }, net.layout.delay(here, there));
        tell(net, 2 * way, from, LinkId::ToSite(site_id(to), 0), up.clone());
        tell(net, 2 * way, to, LinkId::FromSite(number), up);
    }

    /// A site of one process sends only on the links that it has dialled.
    pub(super) fn send(&mut self, net: &mut Net, from: usize, link: LinkId, message: SiteMessage) {
        let LinkId::ToSite(to, _) = link else { return };
        let to = site_of(to);
        let dialled = self.all.get_mut(&(from, to));
        if let Some(connection) = dialled.and_then(|it| it.connection.as_mut()) {
            connection.waiting.push(message);
            if connection.waiting.len() == 1 {
                flush(net, (from, to), connection);
            }
        }
    }

    pub(super) fn close(&mut self, net: &mut Net, site: usize, link: LinkId, dials_again: bool) {
        let is_it = |(ends, dialled): &(&(usize, usize), &Dialled)| match link {
            LinkId::FromSite(number) => {
                dialled.connection.as_ref().is_some_and(|it| it.number == number)
            }
            _ => link == LinkId::ToSite(site_id(ends.1), 0) && ends.0 == site,
        };
        let Some(ends) = self.all.iter().find(is_it).map(|(ends, _)| *ends) else { return };
        self.break_off(net, ends);
        if !dials_again && ends.0 == site {
            self.all.remove(&ends);
        }
    }

    /// A site has died. If its machine lives, that resets the connections.
    pub(super) fn bury(&mut self, net: &mut Net, site: usize) {
        for other in (0..net.layout.sites).filter(|other| *other != site) {
            self.break_off(net, (site, other));
            self.all.remove(&(site, other));
            if net.layout.machines_live && net.truth.flows(Place::Site(site), Place::Site(other)) {
                self.break_off(net, (other, site));
            }
        }
    }

    /// Sends what has waited, and breaks the connections that have stalled for too long.
    pub(super) fn survey(&mut self, net: &mut Net) {
        let mut broken = Vec::new();
        for (&(from, to), dialled) in &mut self.all {
            let Some(connection) = &mut dialled.connection else { continue };
            let there = Place::Site(to);
            let is_answered =
                net.truth.are_joined(Place::Site(from), there) && !net.truth.is_dead(there);
            let since = connection.stalled_since.or(Some(net.now)).filter(|_| !is_answered);
            connection.stalled_since = since;
            let is_reset = is_answered && connection.life != net.lives[there.index()];
            if is_reset || since.is_some_and(|since| since + UNANSWERED_MAX <= net.now) {
                broken.push((from, to));
            } else {
                flush(net, (from, to), connection);
            }
        }
        broken.into_iter().for_each(|ends| self.break_off(net, ends));
    }

    fn break_off(&mut self, net: &mut Net, (from, to): (usize, usize)) {
        let dialled = self.all.get_mut(&(from, to));
        let Some(connection) = dialled.and_then(|it| it.connection.take()) else { return };
        // The end follows whatever is still on its way, also the news that the connection stands.
        let after = 2 * net.layout.distance;
        tell(net, after, from, LinkId::ToSite(site_id(to), 0), LinkEvent::Down);
        tell(net, after, to, LinkId::FromSite(connection.number), LinkEvent::Down);
        net.give(after + BACK_OFF[0], Place::Site(from), Mail::Dial(to));
    }
}

fn flush(net: &mut Net, (from, to): (usize, usize), connection: &mut Connection) {
    let (here, there) = (Place::Site(from), Place::Site(to));
    if net.truth.flows(here, there) && connection.life == net.lives[there.index()] {
        for message in connection.waiting.drain(..) {
            let link = LinkId::FromSite(connection.number);
            tell(net, net.layout.delay(here, there), to, link, LinkEvent::Frame(message));
        }
    }
}

fn tell(net: &mut Net, after: Duration, site: usize, link: LinkId, event: LinkEvent<SiteMessage>) {
    net.give(after, Place::Site(site), Mail::Host(Box::new(Input::Site(link, event))));
}
