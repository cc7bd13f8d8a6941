//! `site.failover_after_ms`: derives each timer of failure detection that the file does not set.

use std::ops::RangeInclusive;
use std::time::Duration;

use balancer::Timers;

use crate::Resolved;
use crate::check::Findings;
use crate::site_file::Table;

/// Below it, a witness would probe more than ten times a second.
const RANGE_MS: RangeInclusive<u64> = 750..=600_000;

/// A derived timer gives way to one that is written, so that an override alone is never a mistake.
pub(crate) fn derive(config: &mut Resolved, table: &Table<'_>) {
    let Some(ms) = config.site.failover_after_ms.filter(|ms| RANGE_MS.contains(ms)) else { return };
    let timers = Timers::of(Duration::from_millis(ms));
    let ms = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
    let written = |section: &str, key: &str, value: u64| {
        let section = table.get_ref().get(section).and_then(|it| it.get_ref().as_table());
        section.is_some_and(|section| section.contains_key(key)).then_some(value)
    };
    if let Some(it) = &mut config.balancer {
        let dead = written("balancer", "dead_after_ms", it.dead_after_ms);
        let down = written("balancer", "down_after_ms", it.down_after_ms);
        let ping = ms(timers.ping_every).min(down.map_or(u64::MAX, |down| down.div_ceil(3)));
        it.ping_ms = written("balancer", "ping_ms", it.ping_ms).unwrap_or(ping);
        it.down_after_ms = down.unwrap_or(ms(timers.down_after).max(it.ping_ms.saturating_mul(3)));
        let least = it.down_after_ms.saturating_add(it.ping_ms);
        it.dead_after_ms = dead.unwrap_or(ms(timers.dead_after).max(least));
        it.healthy_after_ms = written("balancer", "healthy_after_ms", it.healthy_after_ms)
            .unwrap_or(ms(timers.healthy_after).max(it.dead_after_ms));
    }
    if let Some(it) = &mut config.sites {
        let silent = written("sites", "silent_after_ms", it.silent_after_ms);
        let heartbeat = ms(timers.heartbeat_every).min(silent.map_or(u64::MAX, |ms| ms / 2));
        it.heartbeat_ms = written("sites", "heartbeat_ms", it.heartbeat_ms).unwrap_or(heartbeat);
        it.silent_after_ms =
            silent.unwrap_or(ms(timers.silent_after).max(it.heartbeat_ms.saturating_mul(2)));
    }
    if let Some(it) = &mut config.witness {
        it.interval_ms =
            written("witness", "interval_ms", it.interval_ms).unwrap_or(ms(timers.probe_every));
        it.timeout_ms =
            written("witness", "timeout_ms", it.timeout_ms).unwrap_or(ms(timers.probe_timeout));
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(ms) = config.site.failover_after_ms.filter(|ms| !RANGE_MS.contains(ms)) {
        findings.mistake(
            &["site", "failover_after_ms"],
            format!("`failover_after_ms = {ms}` is not from 750 to 600000"),
            "write 1500, or more than your machines ever stand still; the same in every file",
        );
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;

    fn balancer(site: &str, own: &str) -> Result<[u64; 4], String> {
        let text = format!(
            "role = 'balancer'\n[site]\nsecret = '{}'\n{site}\n[balancer]\n\
             listen = '10.0.9.1:5060'\ninner = '10.0.9.1:6060'\n{own}\n\
             [[balancer.site]]\nid = 1\nengines = ['10.0.1.1:6060']\n",
            "5a".repeat(32)
        );
        let (config, _) = parse("b.toml", &text, None).map_err(|error| format!("{error:?}"))?;
        let it = config.balancer.clone().unwrap();
        Ok([it.ping_ms, it.down_after_ms, it.dead_after_ms, it.healthy_after_ms])
    }

    #[test]
    fn one_key_derives_the_timers_and_a_written_one_prevails() {
        let fast = "failover_after_ms = 1500";
        assert_eq!(balancer("", ""), Ok([100, 350, 5_000, 30_000]));
        assert_eq!(balancer(fast, ""), Ok([100, 350, 800, 30_000]));
        assert_eq!(balancer(fast, "dead_after_ms = 5000"), Ok([100, 350, 5_000, 30_000]));
        assert_eq!(balancer(fast, "down_after_ms = 40000"), Ok([100, 40_000, 40_100, 40_100]));
        let refusal = balancer("failover_after_ms = 2", "").unwrap_err();
        assert!(refusal.contains("is not from 750 to 600000"), "{refusal}");
    }
}
