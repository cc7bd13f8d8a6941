//! Says which complaints no server could have avoided. All others are violations.
//!
//! The judge knows the faults, which processes have ended, and what phones have heard. It looks
//! into no process. Under one fault, only [`Excuse::DeadConnection`] and [`Excuse::DeadAddress`]
//! can hold.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use call::Cdr;
use supervision::TICK;
use vocab::Epoch;

use super::damage::Damage;
use super::net::Net;
use super::parties::Far;
use super::plan::{HOSTS, Part, Plan, Unit};
use super::provider;
use super::scenario::{Fault, Harm};
use super::street::Pressed;
use crate::mixed::Rule;
use crate::mixed::bills::{Billable, TOO_LONG, TOO_SHORT, best, lines};

/// A longer silence is a complaint.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(3);
/// After a fault, a host has its processes, links and BGP session back within this time.
const RECOVERS_WITHIN: Duration = Duration::from_secs(5);
/// A site that starts and hears no other one serves after `return_wait_s`.
const RETURN_WAIT: Duration = Duration::from_secs(30);
/// A message that leaves so soon after the link has failed has waited for its copy.
const PROTECTED_FOR: Duration = Duration::from_millis(250);
/// A request fails at most so long after it was sent.
const REQUEST_LASTS: Duration = Duration::from_secs(40);

/// Why no server could have avoided a complaint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// A phone's connection ended at a host that had a fault, and the phone had not made a new one.
    /// This excuses no BYE of Rehome's, and a bill only if the phone's own BYE was lost there.
    DeadConnection,
    /// Each site lacked something that a call needs: line, address, edge, relay or its processes.
    NoWholeHost,
    /// One fault had left the call's newest state at one site, and another fault struck that site.
    SoleCopy,
    /// A phone sent a request to the own address of an edge that had just failed. This holds for
    /// the first 3 s within a call, and for a user's new call until the DNS could have followed.
    /// The excuse ends with that request, and covers neither a BYE of Rehome's nor a bill.
    DeadAddress,
}

impl Excuse {
    /// Every excuse.
    pub const ALL: [Self; 4] =
        [Self::DeadConnection, Self::NoWholeHost, Self::SoleCopy, Self::DeadAddress];

    /// The line of the report that counts the calls with this excuse.
    #[must_use]
    pub fn counter(self) -> &'static str {
        match self {
            Self::DeadConnection => "calls excused: the phone knew only a dead connection",
            Self::NoWholeHost => "calls excused: no whole host was left",
            Self::DeadAddress => "calls excused: a key was pressed just as its edge failed",
            Self::SoleCopy => "calls excused: a second fault struck the only copy",
        }
    }
}

/// What the faults have left of the deployment.
#[derive(Default)]
pub(super) struct Judge {
    /// How many faults have begun.
    faults: usize,
    /// From when on each site has to serve calls by itself.
    whole_from: [Duration; 2],
    /// Until when each host has a fault, or recovers from one.
    troubled_until: [Duration; HOSTS.len()],
    /// Until when each host's replica may lack calls, after its process has ended.
    empty_until: [Duration; HOSTS.len()],
    /// Until when each site that has lost its memory may wait for the other one.
    waits_until: [Duration; 2],
    /// When the sites last ceased to copy calls, and from when on they have to do so again.
    apart_since: Duration,
    copies_from: Duration,
    /// Since when the edge of a host has taken no SIP of a party to any site.
    deaf_since: BTreeMap<(usize, Far), Duration>,
}

/// What the judge knows of one call.
#[derive(Default)]
pub(super) struct Case {
    /// Which sites have the newest state; `None` until a site has spoken.
    copies: Option<[bool; 2]>,
    has_lost_its_copy: bool,
    /// When no whole host was last left.
    dark_at: Option<Duration>,
    /// When a fault last kept the phone's connection dead.
    unreachable_at: Option<Duration>,
    is_unreachable: bool,
    /// The phone has sent its BYE over a connection, and the other phone never got one.
    pub(super) has_lost_its_bye: bool,
    /// The requests to the own address of an edge that may still be under way.
    pub(super) pressed: Vec<(Duration, Pressed)>,
    /// When the last such request began that met an edge which had just failed.
    pressed_in_vain_at: Option<Duration>,
    pub(super) excuses: BTreeSet<Excuse>,
}

impl Judge {
    pub(super) fn note_fault(&mut self, net: &Net, fault: Fault) {
        self.faults += 1;
        let Unit { host, part } = fault.unit;
        let may_keep_gate = matches!(part, Part::Host | Part::Link | Part::Service | Part::Site);
        if may_keep_gate && net.plan.keeps_calls(host) {
            self.note_apart(net.now);
        }
        self.survey(net);
    }

    /// A process that keeps calls has ended. Returns its site if that has lost all calls.
    pub(super) fn note_end(&mut self, net: &Net, host: usize) -> Option<usize> {
        self.empty_until[host] = net.now + RECOVERS_WITHIN;
        let site = net.plan.site_of(host);
        net.plan.hosts_of(site).all(|host| net.now < self.empty_until[host]).then_some(site)
    }

    pub(super) fn survey(&mut self, net: &Net) {
        let Net { now, plan, damage, .. } = net;
        if self.faults == 0 {
            return;
        }
        let recovered_at = *now + RECOVERS_WITHIN;
        self.survey_edges(net);
        for host in 0..plan.hosts.len() {
            if damage.has_hit(host) {
                self.troubled_until[host] = recovered_at;
            }
            if *now < self.troubled_until[host] && !net.exists(Part::Site.at(host)) {
                self.empty_until[host] = recovered_at;
            }
        }
        let are_linked = (0..2).all(|site| can_copy(plan, damage, site));
        for site in 0..2 {
            let is_gone = plan.hosts_of(site).all(|host| self.empty_until[host] == recovered_at);
            if is_gone {
                self.waits_until[site] = *now + RETURN_WAIT;
            } else if self.copies_from <= *now {
                self.waits_until[site] = Duration::ZERO;
            }
            if is_gone || !are_linked {
                self.note_apart(*now);
            }
            let waits = !are_linked && *now < self.waits_until[site];
            if is_gone || waits || !can_serve(plan, damage, site) {
                self.whole_from[site] = recovered_at;
            }
        }
    }

    fn survey_edges(&mut self, net: &Net) {
        let Net { now, plan, damage, .. } = net;
        for host in 0..2 {
            let reaches_site = damage.are_linked(0, 1) || can_serve(plan, damage, host);
            let takes_sip = net.runs(Part::Edge.at(host))
                && damage.is_sound(Part::SipPort.at(host))
                && reaches_site;
            for party in Far::PARTIES {
                if takes_sip && damage.connects(Part::Line.at(host), party) {
                    self.deaf_since.remove(&(host, party));
                } else {
                    self.deaf_since.entry((host, party)).or_insert(*now);
                }
            }
        }
    }

    fn note_apart(&mut self, now: Duration) {
        if self.copies_from <= now {
            self.apart_since = now;
        }
        self.copies_from = now + RECOVERS_WITHIN;
    }

    /// A phone has heard a site speak of a call.
    pub(super) fn hear(&self, now: Duration, case: &mut Case, site: usize) {
        let has_crossed = self.copies_from <= now || now < self.apart_since + PROTECTED_FOR;
        let copies = case.copies.get_or_insert([true; 2]);
        if !has_crossed {
            copies[site] = true;
            copies[1 - site] = false;
        }
    }

    /// Notes the requests of a call that have met an edge which has just failed.
    pub(super) fn follow_requests(&self, case: &mut Case) {
        for (_, pressed) in &case.pressed {
            let grace =
                if pressed.is_new_call { provider::TAKES + SILENCE_MAX } else { SILENCE_MAX };
            let deaf_since = self.deaf_since.get(&(pressed.host, pressed.by));
            if deaf_since.is_some_and(|since| pressed.first_at < *since + grace) {
                case.pressed_in_vain_at = case.pressed_in_vain_at.max(Some(pressed.first_at));
            }
        }
    }

    /// Follows a call through the time that has passed. `dead_end` is the host at which the
    /// connection of its phone is dead.
    pub(super) fn follow(&self, now: Duration, case: &mut Case, dead_end: Option<usize>) {
        case.is_unreachable =
            dead_end.is_some_and(|host| case.is_unreachable || now < self.troubled_until[host]);
        self.follow_requests(case);
        case.pressed.retain(|(at, _)| now < *at + TICK);
        if case.is_unreachable {
            case.unreachable_at = Some(now + TICK);
        }
        if self.copies_from <= now
            && let Some(copies) = &mut case.copies
        {
            *copies = [true; 2];
        }
        if self.faults < 2 {
            return;
        }
        let is_whole = self.whole_from.map(|from| from <= now);
        if is_whole == [false; 2] {
            case.dark_at = Some(now + TICK);
        }
        if let Some(copies) = case.copies
            && copies != [true; 2]
        {
            case.has_lost_its_copy |= !(0..2).any(|site| copies[site] && is_whole[site]);
        }
    }
}

impl Case {
    /// A site has lost its memory.
    pub(super) fn lose(&mut self, site: usize) {
        if let Some(copies) = &mut self.copies {
            copies[site] = false;
        }
    }

    /// The excuse for a complaint about something that began at `since` or later.
    pub(super) fn excuse(&self, now: Duration, rule: Rule, since: Duration) -> Option<Excuse> {
        let since = match rule {
            Rule::NoSound => now.saturating_sub(SILENCE_MAX),
            Rule::WrongBill => since,
            _ => since.max(now.saturating_sub(REQUEST_LASTS)),
        };
        let is_unserved =
            matches!(rule, Rule::NoService | Rule::NoSound | Rule::CallIsDeaf | Rule::NotRefreshed);
        let is_said_twice = matches!(rule, Rule::ConnectedTwice | Rule::OutOfOrder);
        let is_unbilled = rule == Rule::WrongBill && self.has_lost_its_bye;
        if (is_unserved || is_unbilled) && self.unreachable_at >= Some(since) {
            Some(Excuse::DeadConnection)
        } else if is_unserved && self.pressed_in_vain_at.is_some_and(|at| now < at + REQUEST_LASTS)
        {
            Some(Excuse::DeadAddress)
        } else if !is_said_twice && self.dark_at >= Some(since) {
            Some(Excuse::NoWholeHost)
        } else {
            self.has_lost_its_copy.then_some(Excuse::SoleCopy)
        }
    }
}

/// Whether a site has all that it needs to serve calls without the other one.
fn can_serve(plan: &Plan, damage: &Damage, site: usize) -> bool {
    // The first two hosts have the edges, in the order of their sites.
    let first = site;
    damage.is_open(Part::Line.at(first))
        && damage.are_sound(first, &[Part::Service, Part::Edge, Part::Relay, Part::Bird])
        && (!plan.is_large(site) || damage.is_open(Part::Link.at(first)))
        && keeps_calls(plan, damage, site)
}

fn keeps_calls(plan: &Plan, damage: &Damage, site: usize) -> bool {
    let works = |host| {
        damage.are_sound(host, &[Part::Host, Part::Site, Part::Engine])
            && !damage.has(Part::Service.at(host), Harm::Dies)
    };
    plan.hosts_of(site).any(works) && (!plan.is_large(site) || damage.has_majority(plan, site))
}

/// Whether a site can exchange copies without delay.
fn can_copy(plan: &Plan, damage: &Damage, site: usize) -> bool {
    keeps_calls(plan, damage, site)
        && plan.hosts_of(site).any(|host| damage.is_open(Part::Link.at(host)))
        && plan.hosts_of(site).all(|host| !damage.has(Part::Link.at(host), Harm::Lossy))
}

/// What is wrong with the bill of a call, by the accounting files of all hosts.
pub(super) fn wrong_bill(cdrs: &[(Cdr, Epoch)], call: &Billable) -> Option<String> {
    let ids: BTreeSet<_> = lines(cdrs, call).map(|(it, _)| (it.key, it.salt, it.leg)).collect();
    if ids.len() != 1 {
        return Some(format!("it has {} bills", ids.len()));
    }
    let (cdr, _) = best(cdrs, call)?;
    let billed = cdr.answered_at.map_or(Duration::ZERO, |at| cdr.ended_at.since(at));
    let least = call.ended.start().saturating_sub(*call.answered.end() + TOO_SHORT);
    let most = *call.ended.end() + TOO_LONG - *call.answered.start();
    Some(format!("its bill is {} ({:?})", misfit(billed, least, most)?, cdr.why))
}

/// Says how a billed duration misses its bounds.
pub(super) fn misfit(billed: Duration, least: Duration, most: Duration) -> Option<String> {
    if (least..=most).contains(&billed) {
        return None;
    }
    let fault = if billed < least { "too short" } else { "too long" };
    Some(format!("{fault}; {billed:.1?}, not {least:.1?} to {most:.1?}"))
}
