//! Judges what the phones have seen, and reports it fault by fault.
//!
//! Nothing excuses the loss or the silence of a UDP call. A TLS phone is out of reach from the end
//! of its connection until it registers again, so a call that it loses during a fault is only
//! counted. Its sound must return.

use std::fmt::{self, Display};
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use super::books::Audit;
use super::call::{Harm, Incident, SILENCE_BORNE};
use super::traffic::Seen;

const SILENCE_MAX: Duration = Duration::from_secs(3);
/// It allows for the ringing, and for a request that passes only at its repetition after 7.5 s. A
/// request that has to wait for the end of a fault takes longer.
const WAIT_MAX: Duration = Duration::from_secs(12);
/// A TLS phone notices the end of its connection with its next REGISTER.
const OUT_OF_REACH_FOR: Duration = Duration::from_secs(25);
/// A call that a fault harms was last seen sound up to so long before it, as it began to ring.
const LEAD: Duration = Duration::from_secs(3);

/// A fault that was played.
pub(super) struct Struck {
    pub(super) name: &'static str,
    /// Chance decides how often a phone has to repeat a request.
    pub(super) loses_sip: bool,
    pub(super) at: Duration,
    pub(super) mended_at: Duration,
    pub(super) whole_at: Duration,
    /// What was still wrong when the soak gave up waiting.
    pub(super) lasting: Option<String>,
}

pub(super) struct Verdict {
    pub(super) struck: Vec<Struck>,
    pub(super) seen: Seen,
    pub(super) audit: Audit,
}

/// The calls of one transport in some span of time.
#[derive(Default, Serialize)]
struct Figures {
    calls: usize,
    lost: usize,
    longest_silence_ms: u128,
    longest_wait_ms: u128,
}

impl Verdict {
    /// The index of the last fault before a time.
    fn fault_at(&self, time: Duration) -> Option<usize> {
        self.struck.iter().rposition(|fault| fault.at <= time + LEAD)
    }

    /// The figures of UDP and of TLS, from one fault until the next, or else of the whole soak.
    fn figures(&self, fault: Option<usize>) -> [Figures; 2] {
        let counts = |time| fault.is_none() || self.fault_at(time) == fault;
        let mut both = [Figures::default(), Figures::default()];
        for (_, sort) in self.seen.calls.iter().filter(|(at, _)| counts(*at)) {
            both[usize::from(sort.phone.has_tls())].calls += 1;
        }
        for incident in self.seen.incidents.iter().filter(|incident| counts(incident.at)) {
            let Figures { lost, longest_silence_ms, longest_wait_ms, .. } =
                &mut both[usize::from(incident.sort.phone.has_tls())];
            match incident.harm {
                Harm::Lost(..) => *lost += 1,
                Harm::Silent(time) => {
                    *longest_silence_ms = time.as_millis().max(*longest_silence_ms)
                }
                Harm::Waited(_, time) => *longest_wait_ms = time.as_millis().max(*longest_wait_ms),
            }
        }
        both
    }

    fn is_borne(&self, incident: &Incident) -> bool {
        let fault = self.fault_at(incident.at).map(|index| &self.struck[index]);
        let may_be_out_of_reach = incident.sort.phone.has_tls()
            && fault.is_some_and(|fault| incident.at <= fault.whole_at + OUT_OF_REACH_FOR);
        match incident.harm {
            Harm::Waited(..) if fault.is_some_and(|fault| fault.loses_sip) => true,
            Harm::Waited(_, time) => time <= WAIT_MAX || may_be_out_of_reach,
            Harm::Silent(time) if may_be_out_of_reach => time < SILENCE_BORNE,
            Harm::Silent(time) => time <= SILENCE_MAX,
            Harm::Lost(..) => may_be_out_of_reach,
        }
    }

    fn describe(&self, Incident { number, sort, at, harm }: &Incident) -> String {
        let fault = self.fault_at(*at).map_or("no fault", |index| self.struck[index].name);
        let length = if sort.is_long { "long" } else { "short" };
        let what = match harm {
            Harm::Waited(phase, time) => format!("waited {time:.1?} in {phase:?}"),
            Harm::Silent(time) => format!("silent for {time:.1?}"),
            Harm::Lost(why, lost_at) => format!("lost at {lost_at:.1?} in {why}"),
        };
        let phone = sort.phone.user();
        format!("{fault}, {at:.1?}: call {number} ({phone}, {length}, {:?}) {what}", sort.direction)
    }

    pub(super) fn problems(&self) -> Vec<String> {
        let harmful = self.seen.incidents.iter().filter(|incident| !self.is_borne(incident));
        let lasting = self.struck.iter().filter_map(|fault| {
            Some(format!("{}: the hosts did not recover: {}", fault.name, fault.lasting.as_ref()?))
        });
        let of_bills = self.audit.problems.iter().cloned();
        harmful.map(|incident| self.describe(incident)).chain(lasting).chain(of_bills).collect()
    }

    pub(super) fn summary(&self) -> String {
        let [udp, tls] = self.figures(None).map(|it| {
            format!(
                "{} of {} calls lost, longest silence {} ms",
                it.lost, it.calls, it.longest_silence_ms
            )
        });
        let Audit { legs, apart, repeated, .. } = self.audit;
        format!(
            "{} faults; UDP: {udp}; TLS: {tls}; {legs} legs billed, {apart} more than 2 s apart, \
             {repeated} read twice; the machine stalled the phones for at most {:.0?}",
            self.struck.len(),
            self.seen.longest_stall
        )
    }

    pub(super) fn json(&self, seed: u64) -> Value {
        let of_fault = |(index, fault): (usize, &Struck)| {
            let [udp, tls] = self.figures(Some(index));
            json!({ "name": fault.name, "at_s": fault.at.as_secs(), "udp": udp, "tls": tls })
        };
        let faults: Vec<_> = self.struck.iter().enumerate().map(of_fault).collect();
        let [udp, tls] = self.figures(None);
        let problems = self.problems();
        json!({
            "seed": seed, "udp": udp, "tls": tls, "bills": self.audit, "faults": faults,
            "problems": problems,
        })
    }
}

impl Display for Verdict {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for incident in &self.seen.incidents {
            if matches!(incident.harm, Harm::Lost(..)) && self.is_borne(incident) {
                writeln!(out, "only counted: {}", self.describe(incident))?;
            }
        }
        let columns = "calls  lost  silence ms    wait ms";
        writeln!(out, "{:<30}recovery s | UDP {columns} | TLS {columns}", "fault")?;
        for (index, fault) in self.struck.iter().enumerate() {
            write!(out, "{:<30}{:>10}", fault.name, (fault.whole_at - fault.mended_at).as_secs())?;
            for figures in self.figures(Some(index)) {
                let Figures { calls, lost, longest_silence_ms, longest_wait_ms } = figures;
                write!(out, " |{calls:>10}{lost:>6}{longest_silence_ms:>12}{longest_wait_ms:>11}")?;
            }
            writeln!(out)?;
        }
        Ok(())
    }
}
