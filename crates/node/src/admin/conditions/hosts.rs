//! The conditions of the hosts of a deployment: their lines, programs, disks and clocks.

mod parts;
mod seen;

use admin_api::{Finding, Grade};

use super::{Condition as C, Found, alarm_if};
pub(super) use parts::parts;
pub(super) use seen::{Seen, name_at};

const DISK_HANGS_MS: u64 = 10_000;
/// A disk that takes longer is of no use to the queue, whose batches wait a third of that.
const DISK_SLOW_MS: u64 = 300;
/// A status may be 1.5 s under way, so a smaller difference could be an error of measurement.
const CLOCK_OFF_MS: u64 = 5_000;
/// Callers hear this much loss.
pub(super) const LOSS_PERCENT: u8 = 5;
/// Hosts that have all run for so long have had the time to hear each other.
const PROBED_WITHIN_MS: u64 = 60_000;
const BLACKOUT_TOLD_FOR_MS: u64 = 900_000;
const DATES_DIFFER: &str = "Each host dates its own, so the clocks are more than a day apart.";

pub(super) fn look(all: &[Seen]) -> Vec<Finding> {
    let mut found = Found::of_site(0);
    let has_own_wrong_date = has_own_wrong_date(all);
    let is_cut_off = is_cut_off(all) || has_own_wrong_date;
    for seen in all {
        found.site = seen.host.site;
        found.host = Some(seen.host.name.clone());
        found.subject = format!("Host {}", seen.host.name);
        if seen.is_own && has_own_wrong_date {
            let detail = format!("It refuses the certificates of all other hosts. {DATES_DIFFER}");
            found.alarm(C::ClockWrong, "has a wrong date", detail);
        } else if seen.is_own && is_cut_off {
            let detail = "It reaches no other host over it, but hears them at their public \
                addresses. What it shows of them is incomplete.";
            found.alarm(C::LinkDown, "has lost its private link", detail);
        }
        // Over a link that loses packets, a late answer says nothing about a process.
        let is_lossy = seen.fitness.link != Grade::Unfit
            && seen.fitness.heard
            && seen.fitness.link_loss_percent >= LOSS_PERCENT;
        if !seen.is_silent || is_lossy && !is_cut_off {
            let found_before = found.all.len();
            found.programs(seen, is_lossy);
            found.lines(seen, all);
            // A fault of the host explains by itself why the host is not in the DNS.
            if seen.fitness.out_of_dns && found.all.len() == found_before {
                let detail = "It is put back when it has worked for `balancer.healthy_after_ms`.";
                found.warn(C::OutOfDns, "is not in the DNS", detail);
            }
            found.disk(seen);
            found.clock(seen, all);
        } else if !is_cut_off {
            found.silence(seen);
        }
    }
    found.all.extend(blackout(all));
    found.all
}

/// Whether the fault lies with the host that answers, because all others seem to have it.
fn is_cut_off(all: &[Seen]) -> bool {
    let others: Vec<_> = all.iter().filter(|it| !it.is_own && it.host.has_joined).collect();
    let living = others.iter().filter(|it| it.fitness.heard).count();
    living >= 2 && others.iter().all(|it| it.is_silent)
}

/// Whether the host that answers differs from two or more others, and agrees with none.
fn has_own_wrong_date(all: &[Seen]) -> bool {
    let others: Vec<_> = all.iter().filter(|it| !it.is_own && it.host.has_joined).collect();
    let differing = others.iter().filter(|it| it.has_other_date()).count();
    differing >= 2 && others.iter().all(|it| it.is_silent)
}

impl Found {
    fn silence(&mut self, seen: &Seen) {
        let level = alarm_if(!seen.is_witness());
        let address = &seen.host.address;
        let why = seen.front_error.as_deref().or(seen.site_error.as_deref()).unwrap_or_default();
        if !seen.host.has_joined {
            self.say(C::HostDown, level, "has not joined", "It is only named in the file.");
        } else if seen.has_other_date() {
            let detail = format!("Its certificate is refused. {DATES_DIFFER} Here, {why}.");
            self.alarm(C::ClockWrong, "has another date than this host", detail);
        } else if seen.fitness.link == Grade::Fit {
            let detail = format!(
                "Small packets reach {address}, but connections to it fail: {why}. A firewall, or \
                 a link that drops large packets, does that."
            );
            self.say(C::LinkDown, level, "takes no connections over the private link", detail);
        } else if seen.fitness.heard {
            let detail = format!("It is heard at its public address, but not at {address}.");
            self.say(C::LinkDown, level, "is not reached over the private link", detail);
        } else {
            let mut detail = format!("None of its processes answers at {address}: {why}.");
            if seen.is_witness() {
                detail += " Until it is back, a cut between the other hosts can split calls.";
            }
            self.say(C::HostDown, level, "is down or cut off", detail);
        }
    }

    fn programs(&mut self, seen: &Seen, is_lossy: bool) {
        if let Some(why) = &seen.site_error
            && !is_lossy
        {
            let detail = format!("A process of site {} does not answer: {why}.", seen.host.site);
            self.alarm(C::SiteUnfit, "cannot work on calls", detail);
        }
        if let Some(why) = &seen.front_error
            && !seen.fitness.heard
        {
            if seen.host.has_further_relay {
                let detail = format!("Its tap does not answer: {why}.");
                return self.warn(C::RelayUnfit, "cannot relay sound", detail);
            }
            // The edge reports on the other parts, so nothing new is known of them.
            let detail = format!("Its edge does not answer: {why}.");
            return self.alarm(C::EdgeDown, "takes no SIP from phones and carriers", detail);
        }
        if seen.fitness.calls == Grade::Unfit {
            let detail = format!("Site {} does not serve, or cannot store a call.", seen.host.site);
            self.alarm(C::SiteUnfit, "cannot work on calls", detail);
        }
        if seen.fitness.relay == Grade::Unfit {
            self.warn(C::RelayUnfit, "cannot relay sound", "Its rtpengine fails the probe.");
        } else if seen.fitness.tap == Grade::Unfit {
            let detail = "Its tap, which hears keys and records messages, does not answer.";
            self.warn(C::RelayUnfit, "cannot relay sound", detail);
        }
    }

    fn lines(&mut self, seen: &Seen, all: &[Seen]) {
        // Only edges and witnesses are probed.
        let is_probed = |it: &Seen| {
            (it.has_edge() || it.is_witness()) && it.front_error.is_none() && it.machine.is_some()
        };
        if !is_probed(seen) && !seen.fitness.heard {
            return;
        }
        let fitness = &seen.fitness;
        if fitness.line == Grade::Unfit && seen.host.has_further_relay {
            let detail = "No probe passes UDP 29999 at its public address, so it gets no media.";
            self.warn(C::LineDown, "is not reached at its RTP ports", detail);
        } else if fitness.line == Grade::Unfit {
            let detail = "The other hosts hear it over the private link, but its public address \
                or its BGP session has failed.";
            self.say(C::LineDown, alarm_if(seen.has_edge()), "has lost its public line", detail);
        }
        if fitness.link == Grade::Unfit {
            let detail = "No probe passes between it and any other host there.";
            self.say(C::LinkDown, alarm_if(seen.has_edge()), "has lost its private link", detail);
        }
        let mut probers = all.iter().filter(|it| it.has_edge() || it.is_witness());
        let has_had_time = probers.all(|it| is_probed(it) && it.uptime_ms > PROBED_WITHIN_MS);
        for (path, fit, loss) in [
            ("public line", fitness.line, fitness.line_loss_percent),
            ("private link", fitness.link, fitness.link_loss_percent),
        ] {
            if fit == Grade::Unknown && has_had_time {
                let what = format!("has never been probed over its {path}");
                self.warn(C::ProbeNeverWorked, &what, "No probe has passed there both ways.");
            } else if matches!(fit, Grade::Fit | Grade::Suspect) && loss >= LOSS_PERCENT {
                let detail = format!("{loss} % of the recent probes were lost.");
                self.warn(C::PacketLoss, &format!("loses packets on its {path}"), detail);
            }
        }
    }

    fn disk(&mut self, seen: &Seen) {
        let Some(machine) = &seen.machine else { return };
        let level = alarm_if(!seen.is_witness());
        if machine.disk_waits_ms >= DISK_HANGS_MS {
            let detail = format!("A write has waited for {} s.", machine.disk_waits_ms / 1_000);
            self.say(C::DiskFails, level, "has a disk that hangs", detail);
        } else if let Some(why) = &machine.disk_error {
            let detail = format!("The reason: {why}.");
            self.say(C::DiskFails, level, "cannot write to its disk", detail);
        } else if machine.disk_write_ms > DISK_SLOW_MS {
            let detail = format!("A small write takes {} ms.", machine.disk_write_ms);
            self.warn(C::DiskSlow, "has a slow disk", detail);
        }
    }

    /// The clock in the middle counts as right. Of two clocks, nobody can tell which is.
    fn clock(&mut self, seen: &Seen, all: &[Seen]) {
        let Some(ahead_ms) = seen.clock_ahead_ms else { return };
        let mut clocks: Vec<_> =
            all.iter().filter_map(|it| Some((it.clock_ahead_ms?, &it.host.name))).collect();
        clocks.sort();
        let (middle_ms, other) = clocks[clocks.len() / 2];
        let off_ms = ahead_ms.abs_diff(middle_ms);
        if off_ms < CLOCK_OFF_MS {
            return;
        }
        let way = if ahead_ms > middle_ms { "ahead of" } else { "behind" };
        let off = format!("It is {} s {way}", (off_ms + 500) / 1_000);
        if clocks.len() == 2 {
            let what = format!("has another time than host {other}");
            self.warn(C::ClockWrong, &what, format!("{off} that host. Either may be wrong."));
        } else {
            self.warn(C::ClockWrong, "has a wrong clock", format!("{off} the other hosts."));
        }
    }
}

/// A site reads its disk only if the other one lacks records. If all have, none had the calls.
fn blackout(all: &[Seen]) -> Vec<Finding> {
    let mut found = Found { subject: "No site".into(), ..Found::of_site(0) };
    let has_restored = |seen: &&Seen| {
        seen.machine.as_ref().is_some_and(|it| it.has_restored)
            && seen.site_uptime_ms < BLACKOUT_TOLD_FOR_MS
    };
    let restored: Vec<_> = all.iter().filter(has_restored).map(|seen| seen.host.site).collect();
    let mut running = all.iter().filter(|seen| !seen.is_witness() && !seen.is_silent);
    if !restored.is_empty() && running.all(|seen| restored.contains(&seen.host.site)) {
        let detail = "Registrations and subscriptions were read back from disk.";
        found.warn(C::Blackout, "in reach has kept its calls through a recent restart", detail);
    }
    found.all
}

#[cfg(test)]
mod tests;
