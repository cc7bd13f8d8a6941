//! Words the parts of a host, for its card in the console and its row in `rehome watch`.

use admin_api::{Finding, Grade, HostPart, Level};

use super::{C, LOSS_PERCENT, Seen};

const DAY_S: u64 = 86_400;

/// A part that the host lacks is left out, and one that cannot be seen is never `ok`.
pub(in crate::admin::conditions) fn parts(seen: &Seen, findings: &[Finding]) -> Vec<HostPart> {
    let Seen { host, fitness, machine, .. } = seen;
    let found = |words: &[(C, &'static str)]| {
        words.iter().find_map(|(condition, word)| {
            let mut own = findings.iter().filter(|it| it.host.as_ref() == Some(&host.name));
            Some((own.find(|it| it.condition == condition.name())?.level, *word))
        })
    };
    let mut all = Vec::new();
    let mut add = |name: &str, is_known: bool, trouble: Option<(Level, &str)>| {
        let otherwise = (Level::Good, if is_known { "ok" } else { "unknown" });
        let (level, state) = trouble.unwrap_or(otherwise);
        all.push(HostPart { name: name.into(), level, state: state.into() });
    };
    let has_front = seen.front_error.is_none() || fitness.heard;
    if seen.has_edge() || seen.is_witness() || host.has_further_relay {
        for (name, down, fit, loss) in [
            ("public line", C::LineDown, fitness.line, fitness.line_loss_percent),
            ("private link", C::LinkDown, fitness.link, fitness.link_loss_percent),
        ] {
            let is_heard = matches!(fit, Grade::Fit | Grade::Suspect);
            let lost = format!("{loss} % lost");
            let lossy = (is_heard && loss >= LOSS_PERCENT).then_some((Level::Warning, &*lost));
            let doubt = (fit == Grade::Suspect).then_some((Level::Good, "in doubt"));
            let failure = found(&[(down, "down"), (C::HostDown, "silent")]);
            add(name, is_heard, failure.or(lossy).or(doubt));
        }
    }
    if seen.has_edge() {
        let holder = fitness.holds_address.then_some((Level::Good, "has address"));
        add("edge", has_front, found(&[(C::EdgeDown, "down")]).or(holder));
    }
    if seen.has_edge() || host.has_further_relay {
        add("relay", fitness.relay == Grade::Fit, found(&[(C::RelayUnfit, "down")]));
    }
    if !seen.is_witness() && !host.only_media {
        let is_its_death =
            |it: &Finding| it.site == host.site && it.condition == C::SiteDead.name();
        let has_dead_site = !seen.is_silent && findings.iter().any(is_its_death);
        let dead = has_dead_site.then_some((Level::Alarm, "down"));
        add("calls", !seen.is_silent, found(&[(C::SiteUnfit, "down")]).or(dead));
    }
    let of_disk = [(C::DiskShort, "short"), (C::DiskFails, "fails"), (C::DiskSlow, "slow")];
    add("disk", machine.is_some(), found(&of_disk));
    add("clock", machine.is_some(), found(&[(C::ClockWrong, "wrong")]));
    if let Some(left_s) = seen.certificate_ends_in_s {
        let level = found(&[(C::CertificateEnds, "")]).map_or(Level::Good, |(level, _)| level);
        add("certificate", true, Some((level, &format!("{} days", left_s / DAY_S))));
    }
    all
}
