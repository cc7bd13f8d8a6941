//! What a balancer learns about sites from its pings, their pongs and the reports of witnesses, and
//! what it tells them in turn.

use std::net::SocketAddr;
use std::time::Duration;

use edge::scan::Scan;
use vocab::{Instant, SiteId};

use super::{Balancer, Output};
use crate::edge_frame::{EdgeFrame, Report};
use crate::health::{self, Observer};
use crate::verdict::{LeaseMail, SiteReport, SitesSeen, Verdict};

/// A site's judgement of another is worth something for so long; it comes with each pong.
const PEER_MESSAGE_VALID_FOR: Duration = Duration::from_secs(2);
/// Witnesses that are listened to, the first ones that speak.
pub(super) const WITNESSES_MAX: usize = 16;

/// Whether a message is an OPTIONS or a response to one.
pub(super) fn is_of_options(scan: &Scan<'_>) -> bool {
    scan.cseq.is_some_and(|cseq| cseq.trim_ascii_end().ends_with(b"OPTIONS"))
}

impl Balancer {
    pub(super) fn ping(&mut self, now: Instant) {
        let seen = SitesSeen {
            dead_after: self.config.health.dead_after,
            heard: self.engines.sites().filter(|site| self.engines.is_healthy(*site)).collect(),
            fences: self.policy.failover.fences.iter().map(|(site, it)| (*site, *it)).collect(),
            advice: self.consulted.advice.clone(),
            lease: None,
        };
        let mail = std::mem::take(&mut self.consulted.mail_for_sites);
        for engine in self.engines.pinged() {
            let for_site = mail.iter().filter(|(site, _)| *site == engine.site);
            let messages = for_site.map(|(_, message)| *message).collect();
            let mut others = self.engines.sites().filter(|site| *site != engine.site);
            let does_peer_answer = others.any(|site| self.engines.answers(site));
            let terms = self.consulted.lease.clone();
            let lease = terms.map(|terms| LeaseMail { messages, does_peer_answer, ..terms });
            let sites = (!engine.is_missed).then(|| SitesSeen { lease, ..seen.clone() });
            let verdict = Verdict { is_missed: engine.is_missed, sites };
            // The nonce is the moment of sending: the answer proves the engine alive since.
            let ping = EdgeFrame::Ping { nonce: now.0, routed: self.lost_to(engine.site), verdict };
            let bytes = ping.encode(&self.config.secret);
            self.outputs.push_back(Output::ToEngine { addr: engine.addr, bytes });
        }
        let valid_for = 3 * self.config.ping_every;
        let known: Vec<SiteId> = self.engines.sites().collect();
        for site in known {
            let answers = self.engines.answers(site);
            self.observe(now, Observer::Balancer, site, answers, valid_for);
        }
    }

    /// The homes that `site` stands in for. A home that this balancer hears keeps its deadlines
    /// itself. One of which it knows no engine is always routed elsewhere, which says nothing.
    fn lost_to(&self, site: SiteId) -> Vec<SiteId> {
        let mut homes = self.policy.routed_to(site);
        homes.retain(|home| {
            self.engines.sites().any(|known| known == *home)
                && !self.engines.is_healthy(*home)
                && self.policy.runner_of(*home) == site
                && !self.judge.awaits_lease(*home)
        });
        homes
    }

    /// Whether a message that an engine sends is dropped, because its site is fenced or this edge
    /// is muted. OPTIONS and their responses pass: witnesses must see the site, and the site its
    /// next hops.
    ///
    /// The 503 of an engine that cannot commit is dropped too, because a fitter engine will serve
    /// the repetition of its request.
    pub(super) fn is_fenced_off(&mut self, engine: SocketAddr, message: &[u8]) -> bool {
        let is_silenced = self.engines.is_fenced(engine) || self.consulted.is_muted;
        let is_dropped = is_silenced && !is_of_options(&Scan::of(message))
            || message.starts_with(b"SIP/2.0 503") && self.engines.is_passed_over(engine);
        self.drops.fenced += u64::from(is_dropped);
        is_dropped
    }

    /// A site tells which others it hears, and how it stands itself.
    pub(super) fn take_site_report(
        &mut self,
        now: Instant,
        of: SiteId,
        peers: Vec<(SiteId, bool)>,
        report: Option<SiteReport>,
    ) {
        let peers = peers.into_iter().filter(|(site, _)| *site != of).collect();
        let valid_for = PEER_MESSAGE_VALID_FOR;
        if report.as_ref().is_some_and(|report| report.is_handing_over) {
            self.consulted.sites_busy_at = Some(now);
        }
        self.judge(now, health::Input::Reported { site: of, peers, valid_for, report });
    }

    pub(super) fn take_report(&mut self, now: Instant, report: Report) {
        let Report { witness, life, number, valid_for, sites } = report;
        let newest = (life, number);
        match self.reports.get(&witness) {
            Some(before) if *before >= newest => {
                self.drops.old_reports += 1;
                return;
            }
            None if self.reports.len() >= WITNESSES_MAX => {
                self.drops.old_reports += 1;
                return;
            }
            Some(_) | None => {}
        }
        self.reports.insert(witness.clone(), newest);
        if self.config.fails_over_with_witness {
            self.config.health.auto_failover = true;
            self.judge.enable_auto_failover();
        }
        for (site, answers) in sites {
            let observer = Observer::Witness(witness.clone());
            self.observe(now, observer, site, answers, valid_for);
        }
    }

    fn observe(
        &mut self,
        now: Instant,
        observer: Observer,
        site: SiteId,
        answers: bool,
        valid_for: Duration,
    ) {
        let input = health::Input::Observed { observer, site, answers, valid_for };
        self.judge(now, input);
    }

    /// Tells the judge, and carries out what it says.
    pub(super) fn judge(&mut self, now: Instant, input: health::Input) {
        self.judge.handle_input(now, input);
        let mut has_changed = false;
        self.judge_at = loop {
            match self.judge.poll_output() {
                health::Output::SetPolicy(policy) => {
                    self.put_in_force(now, policy);
                    has_changed = true;
                }
                health::Output::Activate { home, at } => {
                    self.outputs.push_back(Output::Activate { home, at });
                }
                health::Output::WakeAt(at) => break at,
            }
        };
        if has_changed {
            self.send_waiting(now);
        }
    }
}
