//! The fitness of all members as operators and alarms read it.

use std::net::SocketAddr;

use vocab::SiteId;

use super::line::State;
use super::{EDGES, Fitness, Path, peer_of};

/// How well a part does its job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grade {
    /// The host lacks the part or is silent, or the probe has never worked.
    Unknown,
    /// The part does its job.
    Fit,
    /// The part may be failing, or is on probation after a failure.
    Suspect,
    /// The part fails.
    Unfit,
}

/// One host of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The name of the host.
    pub name: String,
    /// The host's site; 0 for a witness.
    pub site: SiteId,
    /// The host's beacons arrive on some path.
    pub is_heard: bool,
    /// SIP for the moving address arrives at this host.
    pub holds_address: bool,
    /// The program `move` has taken the host out of the DNS.
    pub out_of_dns: bool,
    /// Beacons pass the host's line, but the SIP of its phones or of the moving address does not.
    pub misses_sip: bool,
    /// The host stands still again and again.
    pub starves: bool,
    /// The operator's trunks that do not answer this standby. Only its own edge knows them.
    pub unprobed_trunks: Vec<SocketAddr>,
    /// The trunks that answer only the other edge.
    pub cut_trunks: Vec<SocketAddr>,
    /// The public line.
    pub line: Grade,
    /// The private link.
    pub link: Grade,
    /// Whether the host's site can commit records.
    pub calls: Grade,
    /// Whether the relay answers on its own host.
    pub relay: Grade,
    /// Whether the tap answers on its own host.
    pub tap: Grade,
    /// The share of beacons that the line loses.
    pub line_loss_percent: u8,
    /// The share of beacons that the link loses.
    pub link_loss_percent: u8,
}

impl Fitness {
    /// A row for each member and then each further host, as this edge has last judged it.
    #[must_use]
    pub fn table(&self) -> Vec<Row> {
        let members = (0..self.config.members.len()).map(|member| self.row(member));
        members.chain(self.further_rows()).collect()
    }

    fn row(&self, member: usize) -> Row {
        let report = self.heard(member);
        let site = self.config.members[member].site;
        Row {
            name: self.config.members[member].name.clone(),
            site,
            is_heard: report.is_some(),
            holds_address: self.holder() == Some(member),
            out_of_dns: self.is_out_of_dns(member),
            misses_sip: report.is_some_and(|report| report.parts.misses_sip),
            starves: self.report(member).is_some_and(|report| {
                report.parts.starves && self.is_within(Some(report.at), self.times.lasting)
            }),
            unprobed_trunks: if member == self.config.me {
                self.parties.unprobed_carriers()
            } else {
                Vec::new()
            },
            cut_trunks: self.cut_trunks(member),
            line: self.line_grade(member),
            link: self.path_grade(member, Path::Private),
            calls: self.site_grade(member, site),
            relay: grade_of(report.and_then(|report| report.parts.relay)),
            tap: grade_of(report.and_then(|report| report.parts.tap)),
            line_loss_percent: self.loss_percent(member, Path::Public).unwrap_or(0),
            link_loss_percent: self.loss_percent(member, Path::Private).unwrap_or(0),
        }
    }

    fn line_grade(&self, member: usize) -> Grade {
        let Some(line) = self.lines.get(member) else {
            // Beacons to a witness may take the link, so one edge is proof enough of its line.
            let grade = self.path_grade(member, Path::Public);
            return if grade == Grade::Suspect { Grade::Fit } else { grade };
        };
        // Without a third host, two edges that are parted may not know whose line has failed.
        let peer = peer_of(member);
        let is_tied = self.heard(peer).is_some()
            && self.lines[peer].state != State::Down
            && !self.is_within(line.proven_at, self.times.gone);
        match line.state {
            _ if self.heard(member).is_none() => Grade::Unknown,
            State::Fit if self.report(member).is_some_and(|it| it.parts.misses_sip) => {
                Grade::Suspect
            }
            State::Unproven => Grade::Unknown,
            State::Fit if !is_tied => Grade::Fit,
            State::Fit | State::Late | State::Lossy | State::Recovering { .. } => Grade::Suspect,
            State::Down => Grade::Unfit,
        }
    }

    /// A member that reaches nobody is to blame for a cut. Two that miss only each other share it.
    fn path_grade(&self, member: usize, path: Path) -> Grade {
        let reaches = |one, other| self.is_within(self.exchange(one, other, path), self.times.gone);
        let is_isolated = |one| !self.others_than(one).any(|other| reaches(one, other));
        let has_worked = |other: &usize| {
            self.arrival(member, *other, path).or(self.arrival(*other, member, path)).is_some()
        };
        let heard = self.others_than(member).filter(|other| self.heard(*other).is_some());
        let probers: Vec<usize> = heard.filter(has_worked).collect();
        if self.heard(member).is_none() || probers.is_empty() {
            Grade::Unknown
        } else if is_isolated(member) {
            Grade::Unfit
        } else if probers.into_iter().all(|other| reaches(member, other) || is_isolated(other)) {
            Grade::Fit
        } else {
            Grade::Suspect
        }
    }

    fn site_grade(&self, member: usize, site: SiteId) -> Grade {
        let mut edges = EDGES.into_iter().filter_map(|edge| self.heard(edge));
        if edges.any(|report| report.traffic.reached.contains(&site)) {
            Grade::Fit
        } else if EDGES.contains(&member) && self.heard(member).is_some() {
            Grade::Unfit
        } else {
            Grade::Unknown
        }
    }
}

pub(super) fn grade_of(answers: Option<bool>) -> Grade {
    match answers {
        Some(true) => Grade::Fit,
        Some(false) => Grade::Unfit,
        None => Grade::Unknown,
    }
}
