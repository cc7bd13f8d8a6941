//! The provider whose API the `move` program calls, for a floating address or for the DNS.
//!
//! It complains when two hosts fight: when the programs of both reach it at once, or when they
//! change the holder more often than faults begin and end.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use balancer::fitness::Move;

use super::edges::Edges;
use super::net::Net;
use super::plan::{HOSTS, Part};
use crate::mixed::{Complaint, Rule};

const RUNS_FOR: Duration = Duration::from_millis(300);
/// An address arrives so long after the run, and so long caches keep the old records.
pub(super) const TAKES: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct Provider {
    /// The run of each edge, and when it ends.
    runs: [Option<(Move, Duration)>; 2],
    /// The hosts in the DNS, or the one to which the address is assigned.
    named: BTreeSet<usize>,
    /// From when on phones reach which host.
    under_way: VecDeque<(Duration, usize)>,
    changes: u64,
    pub(super) complaints: Vec<Complaint>,
}

impl Provider {
    pub(super) fn tick(&mut self, net: &mut Net, edges: &mut Edges) {
        if net.holder.is_none() {
            net.holder = Some(0);
            self.named.insert(0);
        }
        for host in 0..self.runs.len() {
            if net.runs(Part::Edge.at(host)) {
                self.follow(net, edges, host);
            } else {
                self.runs[host] = None;
            }
        }
        while let Some((_, host)) = self.under_way.pop_front_if(|(at, _)| *at <= net.now) {
            net.holder = Some(host);
            net.report.count("changes of the address's holder");
            net.note(format_args!("ADDRESS at {}", HOSTS[host]));
        }
    }

    fn follow(&mut self, net: &mut Net, edges: &mut Edges, host: usize) {
        let wanted = edges.wanted_move(host);
        self.runs[host].take_if(|(run, _)| Some(&*run) != wanted);
        if let Some(run) = wanted
            && self.runs[host].is_none()
        {
            net.note(format_args!("{} runs `move` for {:?}", HOSTS[host], run.fit));
            self.runs[host] = Some((run.clone(), net.now + RUNS_FOR));
            let reach_api = [0, 1].iter().all(|host| net.damage.is_open(Part::Line.at(*host)));
            if reach_api && self.runs.iter().all(Option::is_some) {
                self.complain(net, "both hosts run `move` at once");
            }
        }
        let Some((run, _)) = self.runs[host].take_if(|(_, end)| *end <= net.now) else { return };
        let reaches_api = net.damage.is_open(Part::Line.at(host));
        edges.note_moved(net, host, reaches_api);
        if !reaches_api {
            return;
        }
        let before = self.named.first().copied();
        self.named.retain(|it| net.plan.shape.has_two_addresses() && !run.unfit.contains(it));
        self.named.extend(run.fit);
        match self.named.first().copied() {
            None => self.complain(net, "the DNS names no edge"),
            first if first == before => {}
            Some(first) => {
                self.under_way.push_back((net.now + TAKES, first));
                self.changes += 1;
                if self.changes > 2 * net.report.counted("faults") {
                    self.complain(net, "the hosts fight over the address");
                }
            }
        }
    }

    fn complain(&mut self, net: &Net, what: &str) {
        self.complaints.push(Complaint { at: net.now, rule: Rule::NoService, what: what.into() });
    }
}
