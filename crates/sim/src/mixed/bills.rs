//! The judge of bills. Each call that phones saw answered and hung up has one bill of the right
//! duration, at the site that ended it and at that site's backup, if they live in the end.
//!
//! A run is judged if its `Setup` has `billing`. An actor reports such a call by `Deed::Billable`.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use call::Cdr;
use servlet::EndReason;
use sip_message::Bytes;
use vocab::Epoch;

use super::actor::Cast;
use super::calls::between_peers;
use super::faults::{Episode, FOR_GOOD, Fault, OPENING};
use super::judge::{CROSSES_WITHIN, Excuse, Rule};
use super::layout::{Front, Place, site_of};
use super::net::Mail;
use super::report::{Complaint, Report};
use super::truth::Truth;

/// A bill may be so much too short: a copy does not know how long it took to cross.
pub(super) const TOO_SHORT: Duration = Duration::from_millis(250);
/// It may be so much too long: a BYE that is lost in a fault too brief to show comes again at T1.
pub(super) const TOO_LONG: Duration = Duration::from_millis(650);
/// A link that works again has repeated its unacknowledged batches after this time.
const REPEATED_WITHIN: Duration = Duration::from_secs(3);
/// The run goes on for so long after the last call, so that its bill can cross.
const SETTLES_WITHIN: Duration = Duration::from_secs(20);

/// What the sites promise of a bill whose site is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Billing {
    /// The backup has it a quarter of a second after the call, while the link stands.
    Steady,
    /// The backup has it at any moment while the link stands, and no request under way excuses it.
    Acknowledged,
}

/// Turns accounting on, and adds calls that are hung up around the beginning of the first fault.
pub(super) fn cast(cast: &mut Cast<'_>) {
    let level = if cast.layout.is_acknowledged { Billing::Acknowledged } else { Billing::Steady };
    cast.setup.billing = Some(level);
    let Some(fault_at) = cast.script.episodes.first().map(|it| it.from) else { return };
    for after_ms in [0, 150, 700] {
        cast.add(|cast, seat| {
            let mut talk = between_peers(cast, seat, "billed");
            talk.move_to(OPENING);
            talk.ends_at = fault_at + Duration::from_millis(after_ms) - Duration::from_millis(50);
            talk
        });
    }
}

/// A call as its phones saw it.
#[derive(Clone, Debug)]
pub(super) struct Billable {
    /// The caller's.
    pub(super) call_id: Bytes,
    /// From the callee's answer until the caller heard it.
    pub(super) answered: RangeInclusive<Duration>,
    /// From the first BYE until both phones knew of the end.
    pub(super) ended: RangeInclusive<Duration>,
    /// The phone that sent that BYE.
    pub(super) hung_up_by: SocketAddr,
    /// What would have excused the loss of the call itself.
    pub(super) excuse: Option<Excuse>,
}

#[derive(Debug)]
struct Kill {
    at: Duration,
    site: usize,
    /// All that had happened before this time had crossed.
    crossed_until: Duration,
    was_copying: bool,
}

/// The accounting files of all sites, and what is needed to judge them.
#[derive(Debug, Default)]
pub(super) struct Bills {
    pub(super) calls: Vec<Billable>,
    pub(super) files: [Vec<(Cdr, Epoch)>; 3],
    /// When a phone's BYE reached which life of which balancer.
    byes: Vec<(Duration, SocketAddr, (usize, u64))>,
    /// When a process went on after a pause, with a BYE in its socket.
    stalled_byes: Vec<Duration>,
    kills: Vec<Kill>,
    pub(super) faults: Vec<Episode>,
    crossed_until: Duration,
    is_copying: bool,
}

impl Bills {
    /// Takes note of the time that has passed. It must be called before each change of `truth`.
    pub(super) fn survey(&mut self, now: Duration, truth: &Truth) {
        self.is_copying = truth.copies_since(now).is_some_and(|at| at + CROSSES_WITHIN <= now);
        if self.is_copying {
            self.crossed_until = now - CROSSES_WITHIN;
        }
    }

    pub(super) fn note_kill(&mut self, at: Duration, site: usize) {
        let (crossed_until, was_copying) = (self.crossed_until, self.is_copying);
        self.kills.push(Kill { at, site, crossed_until, was_copying });
    }

    pub(super) fn note_bye(&mut self, now: Duration, from: SocketAddr, balancer: (usize, u64)) {
        self.byes.push((now, from, balancer));
    }

    /// A process goes on after a pause, and this has waited for it.
    pub(super) fn note_stalled(&mut self, now: Duration, mail: &Mail) {
        if matches!(mail, Mail::Datagram(it) if it.bytes.windows(4).any(|it| it == b"BYE ")) {
            self.stalled_byes.push(now);
        }
    }

    /// Whether the run may end. No bill crosses before the cut or the pause is over.
    pub(super) fn have_settled(&self, now: Duration, faults: &[Episode]) -> bool {
        let mends = faults.iter().map(|it| it.until).filter(|at| *at < FOR_GOOD);
        let last = self.calls.last().map(|call| mends.fold(*call.ended.end(), Duration::max));
        last.is_none_or(|at| at + SETTLES_WITHIN <= now)
    }

    /// The complaints that nothing excuses.
    pub(super) fn judge(
        &self,
        level: Billing,
        truth: &Truth,
        report: &mut Report,
    ) -> Vec<Complaint> {
        let mut complaints = Vec::new();
        for call in &self.calls {
            let home = best(self.files.iter().flatten(), call).map(|(_, it)| site_of(it.site));
            let keeps =
                |site| home.is_none_or(|it| [it, truth.layout.backup_of(it)].contains(&site));
            let living = (0..truth.layout.sites).filter(|site| !truth.is_dead(Place::Site(*site)));
            for site in living.filter(|site| keeps(*site)) {
                let Err(what) = self.check(call, site, truth) else {
                    report.count("bills that are right at a site");
                    continue;
                };
                if self.is_excused(call, (site, home), level) {
                    report.count("bills that are wrong at a site, and excused");
                    continue;
                }
                let what = format!("call {:?}: site {} has {what}", call.call_id, site + 1);
                complaints.push(Complaint { at: *call.ended.end(), rule: Rule::WrongBill, what });
            }
        }
        complaints
    }

    fn check(&self, call: &Billable, site: usize, truth: &Truth) -> Result<(), String> {
        let ids = lines(&self.files[site], call).map(|(it, _)| (it.key, it.salt, it.leg));
        let count = ids.collect::<BTreeSet<_>>().len();
        let Some((cdr, _)) = best(&self.files[site], call).filter(|_| count == 1) else {
            return Err(format!("{count} bills"));
        };
        let billed = cdr.answered_at.map_or(Duration::ZERO, |at| cdr.ended_at.since(at));
        let least =
            call.ended.start().saturating_sub(*call.answered.end() + TOO_SHORT + self.unaged(call));
        // A 481 of the phone that has hung up can end the call before its lost BYE comes again.
        let end = if cdr.why == EndReason::Lost {
            *call.ended.end()
        } else {
            self.end_known_at(call, truth)
        };
        let most = end + TOO_LONG - *call.answered.start();
        match (least..=most).contains(&billed) {
            true => Ok(()),
            false => {
                Err(format!("a bill of {billed:?} ({:?}), not {least:?} to {most:?}", cdr.why))
            }
        }
    }

    /// For how long a copy may have lain in a socket. Its home repeats it with the true age after
    /// the pause or the cut, unless that was too brief to break the link, or another fault comes
    /// first.
    fn unaged(&self, call: &Billable) -> Duration {
        let is_unrepeated = |stall: &&Episode| {
            let follows =
                |it: &&Episode| it.from <= stall.until + REPEATED_WITHIN && stall.from <= it.until;
            !matches!(stall.fault, Fault::Dead(_))
                && (call.answered.start()..=call.ended.end()).contains(&&stall.until)
                && (stall.until - stall.from < REPEATED_WITHIN
                    || self.faults.iter().filter(follows).count() > 1)
        };
        self.faults.iter().filter(is_unrepeated).map(|it| it.until - it.from).sum()
    }

    /// When the balancer that got the BYE last had got it first. A foreign one tells nobody. Nor
    /// does a socket tell how long the BYE has lain in it, during a pause too short for a failover,
    /// or in a cut link that it was forwarded over.
    fn end_known_at(&self, call: &Billable, truth: &Truth) -> Duration {
        let is_link = |way: &(Place, Place)| matches!(way, (Place::Site(_), Place::Site(_)));
        let is_cut =
            |it: &&Episode| matches!(&it.fault, Fault::Cut(ways) if ways.iter().any(is_link));
        let healed = self.faults.iter().filter(is_cut).map(|it| &it.until);
        if self.stalled_byes.iter().chain(healed).any(|at| call.ended.contains(at)) {
            return *call.ended.end();
        }
        let byes = self.byes.iter().filter(|_| truth.layout.front != Front::Foreign);
        let mut byes =
            byes.filter(|(at, from, _)| *from == call.hung_up_by && call.ended.contains(at));
        let last = byes.clone().next_back().map(|(.., balancer)| balancer);
        byes.find(|(.., balancer)| Some(balancer) == last).map_or(*call.ended.end(), |(at, ..)| *at)
    }

    /// CDRs wait for the link in memory, so a kill of `home` loses those that had not crossed.
    fn is_excused(
        &self,
        call: &Billable,
        (site, home): (usize, Option<usize>),
        level: Billing,
    ) -> bool {
        let is_exposed = |kill: &&Kill| {
            *call.ended.start() <= kill.at
                && kill.crossed_until < *call.ended.end()
                && home.is_none_or(|home| home == kill.site)
        };
        let mut kills = self.kills.iter().filter(is_exposed);
        match level {
            Billing::Steady => {
                call.excuse.is_some_and(|it| it != Excuse::UnderWay || home.is_none())
                    || kills.any(|kill| kill.site != site)
            }
            // A site that is killed while it waits for its backup has not written the CDR itself.
            Billing::Acknowledged => {
                call.excuse.is_some_and(|it| it != Excuse::UnderWay)
                    || kills.any(|kill| kill.site == site || !kill.was_copying)
            }
        }
    }
}

/// The lines that bill the call. An attempt that was refused may have had the same Call-ID.
pub(super) fn lines<'a>(
    file: impl IntoIterator<Item = &'a (Cdr, Epoch)>,
    call: &Billable,
) -> impl Iterator<Item = &'a (Cdr, Epoch)> {
    file.into_iter().filter(|(cdr, _)| cdr.call_id == call.call_id && cdr.answered_at.is_some())
}

/// The line that counts, by the rule of the manual. It may be one that says "not answered".
pub(super) fn best<'a>(
    file: impl IntoIterator<Item = &'a (Cdr, Epoch), IntoIter: Clone>,
    call: &Billable,
) -> Option<&'a (Cdr, Epoch)> {
    let (file, id) = (file.into_iter(), |cdr: &Cdr| (cdr.key, cdr.salt, cdr.leg));
    let (billed, _) = lines(file.clone(), call).next()?;
    file.filter(|(cdr, _)| id(cdr) == id(billed)).max_by_key(|(cdr, epoch)| {
        let has_timed_out = matches!(cdr.why, EndReason::Expired | EndReason::Lost);
        (
            !has_timed_out,
            cdr.answered_at.is_some(),
            cdr.why == EndReason::Bye,
            *epoch,
            Reverse(cdr.ended_ms),
        )
    })
}
