//! What outlives the processes: the disk of each host, and etcd and NATS of a site of three hosts.
//!
//! etcd and NATS run on the site's own hosts. They answer while a majority of those has link and
//! disk, but not during the election that follows the loss of their leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use call::events::OUTAGE;
use call::{Cdr, Events};
use host::{Input, QueueNews, QueueOrder};
use replica::{DiskAsk, DiskMessage, StoreAsk, StoreMessage};
use site_gate::QueuedBatch;
use supervision::incarnation::Raise;
use vocab::{CallKey, Epoch, SiteId};

use super::feed::{Feed, Logs};
use super::net::Net;
use super::plan::{HOSTS, Part, Unit};
use super::scenario::Harm;
use super::starts::{Counts, Starts};
use crate::coordination::{Coordination, PATIENCE};
use crate::mixed::disk::{Disk, TAKES};
use crate::mixed::sites::{SYNC, obey_queue};
use crate::rng::Rng;

/// The only site that may have several hosts.
const LARGE_SITE: usize = 0;
/// etcd's default election timeout is drawn between 1 and 2 s.
const ELECTION: Duration = Duration::from_millis(1_500);
/// The default of `queue.timeout_ms`.
const NATS_PATIENCE: Duration = Duration::from_secs(2);
/// A busy process has its shared syncs on the disk at this pace.
const SHARED_SYNC_EVERY_MS: u64 = 200;
/// A busy store commits events at this pace while no other site holds them.
const COMMIT_EVERY_MS: u64 = 100;

/// What a process wants of a store.
pub(super) enum Work {
    /// An order under this opening of the queue.
    Queue(u64, QueueOrder),
    Map(StoreAsk),
    Lasting(DiskAsk),
    /// CDRs and events, with the number of their batch if they are another site's.
    Cdrs(Option<u64>, Vec<(Cdr, Epoch)>, Vec<(Events, Epoch)>),
}

struct Job {
    by: Unit,
    since: Duration,
    not_before: Duration,
    work: Work,
}

#[derive(Clone, Default)]
struct Queue {
    batches: BTreeMap<u64, (Duration, QueuedBatch)>,
    /// The process that has opened the queue last. The rows have its numbers.
    owner: Option<Unit>,
}

/// The disk of a host that is a whole site, as it once was.
#[derive(Clone)]
struct Snapshot {
    counts: Counts,
    lasting: Disk,
    queue: Queue,
    events: Option<Logs>,
}

pub(super) struct Stores {
    /// The lines of all hosts' accounting files, as `rehome cdrs` gathers them.
    pub(super) cdrs: Vec<(Cdr, Epoch)>,
    pub(super) feed: Feed,
    pub(super) starts: Starts,
    snapshots: BTreeMap<usize, Snapshot>,
    /// The lost calls of which each site has a CDR.
    lost: [BTreeSet<CallKey>; 2],
    lasting: [Disk; HOSTS.len()],
    queues: [Queue; 2],
    etcd: Coordination,
    leader: usize,
    elected_at: Duration,
    /// The hosts whose watch of etcd has yet to tell the newest map.
    is_behind: [bool; HOSTS.len()],
    waiting: Vec<Job>,
}

impl Stores {
    pub(super) fn new(rng: Rng) -> Self {
        Self {
            cdrs: Vec::new(),
            feed: Feed::default(),
            starts: Starts::default(),
            snapshots: BTreeMap::new(),
            lost: Default::default(),
            lasting: Default::default(),
            queues: Default::default(),
            etcd: Coordination::new(SiteId(1), rng),
            leader: 0,
            elected_at: Duration::ZERO,
            is_behind: [false; HOSTS.len()],
            waiting: Vec::new(),
        }
    }

    pub(super) fn ask(&mut self, net: &mut Net, by: Unit, work: Work) {
        self.waiting.push(Job { by, since: net.now, not_before: net.now, work });
        self.tick(net);
    }

    /// Takes CDRs or events that wait for a shared sync.
    pub(super) fn ask_with_shared_sync(&mut self, net: &mut Net, by: Unit, work: Work) {
        self.ask_at_pace(net, by, work, SHARED_SYNC_EVERY_MS);
    }

    /// Takes events that only this site holds.
    pub(super) fn ask_with_next_commit(&mut self, net: &mut Net, by: Unit, work: Work) {
        self.ask_at_pace(net, by, work, COMMIT_EVERY_MS);
    }

    fn ask_at_pace(&mut self, net: &Net, by: Unit, work: Work, every_ms: u64) {
        let syncs = net.now.as_millis() as u64 / every_ms;
        let not_before = Duration::from_millis((syncs + 1) * every_ms);
        self.waiting.push(Job { by, since: net.now, not_before, work });
    }

    /// Forgets what a process that has ended had not written yet.
    pub(super) fn bury(&mut self, now: Duration, process: Unit) {
        self.waiting.retain(|job| job.by != process);
        if process.part == Part::Site {
            self.lasting[process.host].end_write(now);
        }
    }

    pub(super) fn take_snapshot(&mut self, net: &Net, host: usize) {
        let mut lasting = self.lasting[host].clone();
        lasting.end_write(net.now);
        let snapshot = Snapshot {
            counts: self.starts.0[host],
            lasting,
            queue: self.queues[net.plan.site_of(host)].clone(),
            events: self.feed.stores.get(&host).cloned(),
        };
        self.snapshots.insert(host, snapshot);
    }

    /// Sets the disk of a host that is off back to its snapshot.
    pub(super) fn revert(&mut self, net: &Net, host: usize) {
        let Snapshot { counts, lasting, queue, events } = self.snapshots[&host].clone();
        self.starts.0[host] = counts;
        self.lasting[host] = lasting;
        self.queues[net.plan.site_of(host)] = queue;
        self.feed.stores.remove(&host);
        self.feed.stores.extend(events.map(|logs| (host, logs)));
    }

    /// Does what the service of a host does to its disk before it starts the site.
    pub(super) fn prepare_start(&mut self, net: &mut Net, host: usize) {
        match self.starts.prepare(net, host) {
            Some(Raise::Behind(_)) => {
                net.report.count("disks that were found to be behind");
                self.lasting[host] = Disk::default();
            }
            Some(Raise::Provisional(_)) => net.report.count("provisional start counts"),
            None => {}
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        let plan = net.plan;
        if !net.damage.can_vote(self.leader) || !net.damage.has_majority(plan, LARGE_SITE) {
            let next = plan.hosts_of(LARGE_SITE).find(|host| net.damage.can_vote(*host));
            self.leader = next.unwrap_or(self.leader);
            self.elected_at = net.now + ELECTION;
        }
        for job in std::mem::take(&mut self.waiting) {
            let host = job.by.host;
            let is_shared = matches!(job.work, Work::Queue(..) | Work::Map(_))
                && plan.is_large(plan.site_of(host));
            let can_write = if is_shared {
                self.answers(net, host)
            } else {
                net.damage.is_sound(Part::Disk.at(host))
            };
            if net.now < job.not_before {
                self.waiting.push(job);
            } else if can_write {
                self.carry_out(net, job);
            } else if let Some(input) = refusal(net, &job, is_shared) {
                net.give_site(SYNC, job.by, input);
            } else {
                self.waiting.push(job);
            }
        }
        for host in plan.hosts_of(LARGE_SITE) {
            if self.is_behind[host] && self.answers(net, host) {
                self.is_behind[host] = false;
                net.give_site(SYNC, Part::Site.at(host), Input::Store(self.etcd.told(false)));
            }
        }
    }

    /// Whether etcd and NATS answer a host.
    fn answers(&self, net: &Net, host: usize) -> bool {
        self.elected_at <= net.now && net.damage.is_open(Part::Link.at(host))
    }

    fn note_lost(&mut self, net: &mut Net, host: usize, cdrs: &[(Cdr, Epoch)]) {
        let site = net.plan.site_of(host);
        for (cdr, _) in cdrs.iter().filter(|(cdr, _)| cdr.ended_by == OUTAGE) {
            if !self.lost[site].insert(cdr.key) {
                continue;
            }
            if self.lost.iter().all(|calls| calls.contains(&cdr.key)) {
                net.report.count("lost calls with a CDR at both sites");
            } else {
                net.report.count("lost calls with a CDR");
            }
        }
    }

    fn carry_out(&mut self, net: &mut Net, Job { by, work, .. }: Job) {
        match work {
            Work::Queue(mut opening, order) => {
                let queue = &mut self.queues[net.plan.site_of(by.host)];
                if matches!(order, QueueOrder::Open { .. }) {
                    queue.owner = Some(by);
                }
                let news = match order {
                    order if queue.owner == Some(by) => {
                        obey_queue(net.now, &mut queue.batches, &mut opening, order)
                    }
                    QueueOrder::Append(batch) => Some(QueueNews::Refused(batch.row)),
                    _ => None,
                };
                if let Some(news) = news {
                    net.give_site(SYNC, by, Input::Queue { opening, news });
                }
            }
            Work::Map(ask) => {
                let (messages, is_written) = self.etcd.carry_out(ask);
                for message in messages {
                    net.give_site(SYNC, by, Input::Store(message));
                }
                if is_written {
                    self.is_behind.fill(true);
                    net.note(format_args!("{by} writes {:?}", self.etcd.map().partitions));
                }
            }
            Work::Lasting(ask) => {
                let answer = self.lasting[by.host].answer(net.now, ask);
                net.give_site(TAKES, by, Input::Disk(answer));
            }
            Work::Cdrs(batch, cdrs, events) => {
                self.feed.store(net, by.host, batch.is_some(), &events);
                self.note_lost(net, by.host, &cdrs);
                self.cdrs.extend(cdrs);
                if let Some(batch) = batch {
                    net.give_site(
                        SYNC,
                        by,
                        Input::Engine(engine::Input::CdrCopiesWritten { batch }),
                    );
                }
            }
        }
    }
}

/// The answer to a job that cannot be done now. Without one the job waits.
fn refusal(net: &Net, job: &Job, is_shared: bool) -> Option<Input> {
    let waited = net.now - job.since;
    let is_full = !is_shared && net.damage.has(Part::Disk.at(job.by.host), Harm::Full);
    match &job.work {
        Work::Queue(opening, QueueOrder::Append(batch))
            if is_full || is_shared && waited >= NATS_PATIENCE =>
        {
            Some(Input::Queue { opening: *opening, news: QueueNews::Refused(batch.row) })
        }
        Work::Map(ask) if waited >= PATIENCE => {
            let may_have_happened = matches!(ask, StoreAsk::CompareAndSet { .. });
            Some(Input::Store(StoreMessage::Away { may_have_happened }))
        }
        Work::Lasting(DiskAsk::Write { ask, .. }) if is_full => {
            Some(Input::Disk(DiskMessage::Failed { ask: *ask }))
        }
        _ => None,
    }
}
