//! The rules by which each of the three voters gives its votes.

use vocab::Instant;

use crate::{Epoch, Reply, Request, Site, Stamp, Timing};

/// A vote that is given away, and cannot go to the other site until it expires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Promise {
    pub(crate) epoch: Epoch,
    pub(crate) until: Instant,
}

/// What one voter knows and has promised. The arrays have an element for each site.
#[derive(Clone, Debug)]
pub(crate) struct Votes {
    pub(crate) timing: Timing,
    pub(crate) incarnation: u64,
    /// When the promises that an earlier process of this voter may have made have expired.
    pub(crate) votes_from: Instant,
    pub(crate) epochs: [Epoch; 2],
    pub(crate) promises: [Option<Promise>; 2],
    /// The stamp of each site's newest accepted request.
    pub(crate) newest: [Option<Stamp>; 2],
    /// From when each site counts as silent, unless it sends another request.
    pub(crate) silent_from: [Instant; 2],
}

impl Votes {
    pub(crate) fn new(now: Instant, timing: Timing, incarnation: u64) -> Self {
        let votes_from = now + timing.takeover_after;
        Self {
            timing,
            incarnation,
            votes_from,
            epochs: Default::default(),
            promises: [None; 2],
            newest: [None; 2],
            silent_from: [votes_from; 2],
        }
    }

    pub(crate) fn stamp(&self, now: Instant) -> Stamp {
        Stamp { incarnation: self.incarnation, at: now }
    }

    pub(crate) fn owner(&self, home: Site) -> Site {
        self.epochs[home].owner(home)
    }

    pub(crate) fn is_silent(&self, now: Instant, site: Site) -> bool {
        now >= self.silent_from[site]
    }

    /// Whether a site has just sent a request. One that is neither heard nor silent may be either.
    pub(crate) fn is_heard(&self, now: Instant, site: Site) -> bool {
        self.newest[site].is_some() && now + self.timing.lease / 2 < self.silent_from[site]
    }

    /// Whether this voter's vote on the calls of `home` may go to `site`.
    pub(crate) fn is_free_for(&self, now: Instant, home: Site, site: Site) -> bool {
        self.promises[home].is_none_or(|it| now >= it.until || it.epoch.owner(home) == site)
    }

    /// Takes the epochs of any message, however old it is, because epochs only rise.
    pub(crate) fn learn(&mut self, epochs: [Epoch; 2]) {
        for home in Site::BOTH {
            self.epochs[home] = self.epochs[home].max(epochs[home]);
        }
    }

    /// Whether this request or a later one has been accepted. It is then ignored, so that a late
    /// request cannot undo a later one.
    pub(crate) fn is_overtaken(&self, request: &Request) -> bool {
        self.newest[request.from].is_some_and(|newest| {
            newest.incarnation == request.sent.incarnation && newest.at >= request.sent.at
        })
    }

    /// Takes a request, and returns whether it may change anything but the epochs. It must echo a
    /// recent reply, so that a site that has gone deaf loses its lease.
    pub(crate) fn accept(&mut self, now: Instant, request: &Request) -> bool {
        self.learn(request.epochs);
        let is_recent = request.echo.is_some_and(|echo| {
            echo.incarnation == self.incarnation && now.since(echo.at) <= self.timing.echo_max()
        });
        if !is_recent {
            return false;
        }
        self.newest[request.from] = Some(request.sent);
        self.silent_from[request.from] = now + self.timing.takeover_after;
        // A site that knows of a later epoch has stopped using its lease, so a handover need not
        // wait for the promise to expire.
        for home in Site::BOTH {
            self.promises[home].take_if(|promise| {
                promise.epoch.owner(home) == request.from && promise.epoch < request.epochs[home]
            });
        }
        true
    }

    /// Promises the vote on the calls of `home` to the claim of an accepted request, if it is free.
    pub(crate) fn promise(&mut self, now: Instant, home: Site, request: &Request) -> Option<Epoch> {
        let epoch = request.claims[home]?;
        let is_valid = epoch >= self.epochs[home] && epoch.owner(home) == request.from;
        if !is_valid || !self.is_free_for(now, home, request.from) {
            return None;
        }
        self.epochs[home] = epoch;
        self.promises[home] = Some(Promise { epoch, until: now + self.timing.takeover_after });
        Some(epoch)
    }

    pub(crate) fn reply(&self, now: Instant, to: &Request, grants: [Option<Epoch>; 2]) -> Reply {
        Reply {
            request: to.sent,
            sent: self.stamp(now),
            epochs: self.epochs,
            grants,
            is_peer_absent: false,
            is_peer_heard: false,
            misses_witness: false,
        }
    }
}
