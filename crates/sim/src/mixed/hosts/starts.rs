//! The start counts on the disks and in the directory, which the product's [`Evidence`] judges.
//!
//! Deliberately absent: the directory's own protocol. Services that are linked are level at once.

use supervision::incarnation::{Evidence, Raise};

use super::net::Net;
use super::plan::{HOSTS, Part};
use super::planted::Mend;

/// What the disk of one host has.
#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    own: u64,
    /// The directory's entry for each site.
    published: [u64; 2],
}

#[derive(Default)]
pub(super) struct Starts(pub(super) [Counts; HOSTS.len()]);

impl Starts {
    /// Counts a start of the site's process at a host.
    pub(super) fn count(&mut self, host: usize) -> u64 {
        self.0[host].own += 1;
        self.0[host].own
    }

    /// Does what a service does before it starts its programs.
    pub(super) fn prepare(&mut self, net: &Net, host: usize) -> Option<Raise> {
        let asked = self.fetch(net, host);
        let evidence = self.evidence(net, host)?;
        let site = net.plan.site_of(host);
        let backs_up =
            |other: &usize| net.plan.keeps_calls(*other) && net.plan.site_of(*other) != site;
        let raise = evidence.before_start(asked.iter().any(backs_up))?;
        let (Raise::Behind(count) | Raise::Provisional(count)) = raise;
        self.0[host].own = count;
        Some(raise)
    }

    /// Does the review of a running service. Says whether its site has to start again.
    pub(super) fn review(&mut self, net: &Net, host: usize) -> bool {
        self.fetch(net, host);
        let Some(evidence) = self.evidence(net, host) else { return false };
        if let Some(count) = evidence.while_running() {
            self.0[host].own = count;
            return true;
        }
        self.0[host].published[net.plan.site_of(host)] = evidence.on_disk;
        false
    }

    /// Takes the entries of the other services in reach, and returns their hosts.
    fn fetch(&mut self, net: &Net, host: usize) -> Vec<usize> {
        let mut asked = Vec::new();
        for other in (0..net.plan.hosts.len()).filter(|other| *other != host) {
            if net.runs(Part::Service.at(other)) && net.damage.are_linked(host, other) {
                let theirs = self.0[other].published;
                for (own, theirs) in self.0[host].published.iter_mut().zip(theirs) {
                    *own = theirs.max(*own);
                }
                asked.push(other);
            }
        }
        asked
    }

    /// `None` unless the host is a whole site, and can write its disk.
    fn evidence(&self, net: &Net, host: usize) -> Option<Evidence> {
        let has_disk = net.plan.keeps_calls(host) && net.damage.is_sound(Part::Disk.at(host));
        if !has_disk || net.lacks(Mend::StartCount) {
            return None;
        }
        let site = net.plan.site_of(host);
        let Counts { own, published } = self.0[host];
        let evidence =
            Evidence { on_disk: own, published: published[site], age_s: net.age_s(host) };
        (!net.plan.is_large(site)).then_some(evidence)
    }
}
