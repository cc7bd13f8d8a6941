//! Translates the numbers of the cores into the types of the admin API.

mod applications;
pub(crate) mod health;
mod hint;
mod legs;
mod next_hops;
mod numbers;
pub(crate) mod quarantine;
pub(crate) mod regions;
mod statistics;
mod subscriptions;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use admin_api::route::Health;
use admin_api::{
    AtRisk, BalancerStatus, CallLine, CallStory, CrossedMark, Crossing, CrossingLag,
    DatabaseStatus, EdgeEngine, EngineStatus, HintLine, LagRange, Peer, QueueStatus, StatusReply,
};
use call::Call;
use host::{Edges, Tier};
use node_config::Config;
use replica::lag::{LAG_BOUNDS_MS, Lags};
use tier_protocol::{Hint, Record, SiteState};
use vocab::{Instant, Stamp};

use crate::roles::site::engine_runner::EngineCore;
use crate::roles::site::{EngineShell, Site, Stores};
pub(crate) use health::of_witness;
pub(crate) use statistics::of as statistics;

fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn state_word(is_serving: bool) -> String {
    if is_serving { "serving" } else { "returning" }.into()
}

/// A node of role `all`, `state` or `engine`.
pub(crate) fn of_site(site: &Site, now: Instant) -> StatusReply {
    let mut status = StatusReply {
        role: site.config.role.as_str().into(),
        version: env!("CARGO_PKG_VERSION").into(),
        site: site.config.site.id,
        start: site.start.saturating_sub(site.skipped_starts),
        counters: node_media::tap::counters::all(),
        uptime_ms: ms(site.clock.uptime()),
        process: node_base::usage::status(),
        storage: node_stores::objects::status(&site.config),
        protection: site.protection(now),
        ..StatusReply::default()
    };
    if let Some((shell, core)) = site.engine.as_ref().zip(site.core()) {
        status.state = state_word(site.host.is_serving());
        status.engine = Some(engine(shell, core, site.host.is_tier_up()));
        let bad_frames = site.host.edges().map_or(0, Edges::bad_frames);
        status.counters.insert("edge_bad_frames".into(), bad_frames);
        let counters = site.host.pause_counters().into_iter().chain(site.host.detour_counters());
        status.counters.extend(counters.map(|(name, count)| (name.into(), count)));
        status.spending = Some(site.notices.spending.status(now));
        status.applications = applications::of(site, shell);
        status.counters.extend(site.notices.counters_of_phones());
        status.directory = shell.responders.directory.status();
        status.unsafe_settings = site.config.unsafe_settings(10);
        status.broken_objects = site.config.roster.mistakes(10);
        status.short_shares = site.config.roster.short_shares(10);
        status.events = shell.events.as_ref().and_then(|store| store.status());
        status.emergency_routes = Some(site.config.roster.emergency_routes(10));
        status.emergency_numbers_taken = shell.responders.directory.emergency_numbers_taken();
        shell.responders.directory.count(&mut status.counters);
        shell.responders.services.stir_shaken.count(&mut status.counters);
        next_hops::report(site, shell, now, &mut status);
        status.ports = shell.responders.services.status();
        status.ports.extend(shell.responders.mailer.as_ref().and_then(|it| it.status()));
        status.ports.extend(shell.responders.of_objects.as_ref().and_then(|it| it.status()));
        if let Some(call_backs) = &shell.responders.call_backs {
            call_backs.report(&shell.responders.directory, &mut status);
        }
        shell.responders.services.diameter().for_each(|port| port.count(&mut status.counters));
        if let Some(media) = &shell.responders.media {
            media.report(&mut status);
        }
        status.counters.insert("ports_unknown".into(), shell.responders.services.unknown());
        if let Some(edge) = shell.transport.own_edge() {
            edge.report(&mut status);
        }
        engine_counters(shell, core, &mut status.counters);
        next_hops::counters(core, &shell.names, &mut status.counters);
        status.refusals = by_method(&core.refusals());
        status.answers = Some(numbers::answers(&core.stats().answers));
        shell.capture.iter().for_each(|capture| capture.count(&mut status.counters));
        status.counters.insert("history_evicted".into(), shell.history.evicted);
    }
    let busiest = node_base::usage::busiest_thread_time();
    status.counters.extend(busiest.map(|time| ("busiest_thread_ms".into(), ms(time))));
    status.counters.insert("logins_withheld".into(), node_clients::lockout::withheld());
    let keep_file = site.host.engine().and_then(|engine| engine.keep_file.as_ref());
    status.counters.extend(keep_file.iter().flat_map(|file| file.counters()));
    let mut links = &site.links.of_tier;
    if let Some((shell, stores)) = site.host.tier().zip(site.stores.as_ref()) {
        tier(site, (shell, stores), now, &mut status);
        links = &site.links.of_sites;
    }
    status.counters.extend(links.failures.counters().map(|(name, count)| (name.to_owned(), count)));
    site.report_secret(&mut status);
    crate::admin::report(&mut status);
    status
}

/// Refusals by method, then status.
pub(crate) fn by_method(refusals: &engine::Refusals) -> BTreeMap<String, BTreeMap<u16, u64>> {
    let mut all: BTreeMap<String, BTreeMap<u16, u64>> = BTreeMap::new();
    for (method, status, count) in refusals.iter() {
        all.entry(method.to_owned()).or_default().insert(status, count);
    }
    all
}

fn engine(shell: &EngineShell, core: &EngineCore, tier_up: bool) -> EngineStatus {
    let stats = core.stats();
    EngineStatus {
        id: shell.id.0,
        tier_up,
        datagrams_in: stats.datagrams,
        datagrams_out: shell.transmitted,
        turns: stats.stored + stats.unchanged,
        turns_open: stats.turns,
        dropped: stats.dropped_overload
            + stats.dropped_tier
            + stats.dropped_late
            + stats.dropped_homeless,
        refused: stats.refused_overload + stats.refused_closed,
        forwarded: stats.forwarded_out,
        panics: stats.panics,
    }
}

fn tier(site: &Site, (shell, stores): (&Tier, &Stores), now: Instant, status: &mut StatusReply) {
    let stats = shell.replica.stats(now);
    let gate = shell.gate.stats(now);
    let counts = &stats.counts;
    status.state = state_word(gate.is_serving);
    status.calls_active = stats.active;
    status.calls_dormant = stats.dormant.iter().map(|(site, calls)| (site.0, *calls)).collect();
    subscriptions::set_apart(&stats, status);
    numbers::of_tier(shell, &stats, status);
    status.calls_moved_away = stats.stubs;
    status.calls_held = stats.active + stats.dormant.values().sum::<u64>() + stats.stubs;
    status.held_bytes = stats.bytes;
    status.locks = stats.locks;
    status.waiters = stats.waiters;
    status.inbox_batches = gate.inbox_waiting + gate.inbox_offered;
    status.inbox_bytes = gate.inbox_bytes;
    status.engines_alive = stats.engines;
    status.activated = counts.activated;
    status.handed_back = counts.handed_back;
    status.evacuated = counts.evacuated;
    status.calls_moved_here =
        host::by_number(&shell.replica.progress().moved.into_iter().collect());
    status.quarantined = stats.quarantined;
    status.cdrs_to_copy = stats.cdrs;
    status.quarantined_by_cause = quarantine::by_cause(counts);
    status.refill_pending = stats.refills_left;
    status.unsaved = stats.unsaved;
    status.timers_handed = counts.due;
    status.resumes = counts.resumed;
    status.tombstones = stats.tombstones;
    status.view = Some(shell.view_status(now, stores.is_store_away()));
    status.database = database(&stats.spill);
    status.queue = queue(&site.config, stores);
    let mut crossing = Crossing {
        batches_in: gate.batches_stored,
        calls_in: counts.in_stored,
        stale_in: counts.in_stale,
        superseded: counts.yielded,
        hints_followed: counts.hints.followed,
        hints_delayed: counts.hints.delayed(),
        ..Crossing::default()
    };
    for (site, out) in &stats.outbound {
        let (calls, in_set_up) = (out.at_risk, out.in_set_up);
        let (oldest_ms, stopped) = (ms(out.oldest), out.is_stopped);
        let risk = AtRisk { calls, in_set_up, oldest_ms, stopped, to_refill: out.behind };
        status.at_risk.insert(site.0, risk);
        status.crossing_lag.insert(site.0, crossing_lag(&out.lags));
        crossing.batches_out += out.batches;
        crossing.calls_out += out.entries;
        crossing.bytes_out += out.bytes;
        crossing.raw_bytes_out += out.raw_bytes;
        crossing.batches_acknowledged += out.stored;
        crossing.batches_refused += out.refused;
    }
    status.crossing = crossing;
    let reasons = counts.hints.by_reason().into_iter();
    status.hints = reasons.map(|(reason, count)| (reason.to_owned(), count)).collect();
    if shell.keeps_gate() {
        status.evacuating_to = gate.steering.evacuate_to.map(|site| site.0);
        status.return_state = host::state_of(gate.steering.returning).into();
        status.peers = peers(site, shell, &gate);
    }
    let tls = site.links.of_sites.tls.as_ref();
    status.certificate_ends_in_s = tls.and_then(|tls| tls.ends_in()).map(|left| left.as_secs());
    tier_counters(&stats, &gate, &mut status.counters);
    let of_links = shell.link_counters().into_iter();
    status.counters.extend(of_links.map(|(name, count)| (name.to_owned(), count)));
}

fn queue(config: &Config, stores: &Stores) -> Option<QueueStatus> {
    let damage = &stores.queue_damage;
    (config.queue.is_some() || config.sites.is_some()).then(|| QueueStatus {
        away: stores.queue_away.is_some(),
        why: stores.queue_away.clone(),
        damaged: damage.times,
        lost_batches: damage.lost,
        damage: damage.last.clone(),
    })
}

fn crossing_lag(lags: &Lags) -> CrossingLag {
    let ends = LAG_BOUNDS_MS.into_iter().map(Some).chain([None]);
    let ranges = ends.zip(lags.counts).map(|(up_to_ms, calls)| LagRange { up_to_ms, calls });
    CrossingLag { ranges: ranges.collect(), sum_ms: ms(lags.sum) }
}

fn database(spill: &replica::stats::SpillStats) -> Option<DatabaseStatus> {
    spill.is_on.then(|| DatabaseStatus {
        away: spill.is_away,
        calls: spill.calls,
        ram_bytes: spill.ram_bytes,
        ripe: spill.ripe,
        storing: spill.storing,
        fetching: spill.fetching,
        fetches_waiting: spill.fetches_waiting,
        removes_waiting: spill.removes_waiting,
        lost_last: spill.lost_last.map(|key| key.to_string()),
    })
}

/// One address, or several with a comma between them.
fn addresses(addresses: &[std::net::SocketAddr]) -> String {
    let all: Vec<String> = addresses.iter().map(ToString::to_string).collect();
    all.join(", ")
}

fn peers(here: &Site, shell: &Tier, gate: &site_gate::GateStats) -> BTreeMap<u16, Peer> {
    let configured = here.config.sites.iter().flat_map(|sites| &sites.peer);
    configured
        .map(|peer| {
            let site = vocab::SiteId(peer.id);
            let state = shell.state_of(site).map(|state| state == SiteState::Serving);
            let seen = Peer {
                alive: gate.alive.contains_key(&site),
                state: state.map_or_else(String::new, state_word),
                address: addresses(&peer.address.0),
                activation: peer.activation.as_str().into(),
                evacuating: gate.evacuating.contains(&site),
                encrypted: shell.link_to(site).and_then(|link| here.links.is_encrypted(link)),
            };
            (peer.id, seen)
        })
        .collect()
}

/// Puts fields into a map under `prefix_field`.
macro_rules! counters {
    ($map:expr, $prefix:literal, $from:expr, $($field:ident),+ $(,)?) => {
        $($map.insert(concat!($prefix, "_", stringify!($field)).to_owned(), $from.$field);)+
    };
}

fn admission_counters(shell: &EngineShell, core: &EngineCore, map: &mut BTreeMap<String, u64>) {
    if !shell.has_admission {
        return;
    }
    let stats = core.stats().admission;
    counters!(map, "admission", stats, challenged, stale, replayed, proven_sha256, proven_md5);
    counters!(map, "admission", stats, without_qop);
    counters!(map, "admission", stats, wrong_passwords, unknown_users, no_hash, told_to_wait);
    counters!(map, "admission", stats, locked);
    counters!(map, "admission", stats, wrong_from, barred, not_peers, no_directory, not_read);
    counters!(map, "admission", stats, emergencies, emergencies_of_strangers, emergencies_refused);
}

fn engine_counters(shell: &EngineShell, core: &EngineCore, map: &mut BTreeMap<String, u64>) {
    let stats = core.stats();
    counters!(
        map,
        "engine",
        stats,
        overtook,
        nudged,
        bound_user,
        bound_peer,
        bound_source,
        bound_emergency,
        bound_uncounted,
        refused_overload,
        refused_registrations,
        refused_subscriptions,
        resources_unread,
        refused_closed,
        dropped_overload,
        dropped_tier,
        dropped_late,
        dropped_homeless,
        no_such_call,
        begun,
        ended,
        stored,
        refused_puts,
        unchanged,
        released,
        accounts,
        due,
        resumed,
        activated,
        early_put_off,
        early_in_doubt,
        handed_back,
        hand_back_later,
        forwarded_out,
        forwarded_in,
        forwarded_responses,
        redirected,
        read,
        read_nothing,
        dropped_unread,
        false_starts,
        pulls,
        pulled,
        ghosts,
        bounced,
        orphan_grants,
    );
    counters!(map, "engine", stats, panics, undecodable, needs_newer);
    counters!(map, "engine", stats, torn_down, not_torn_down, refused_poison);
    counters!(map, "engine", stats, backlogs, refused_backlog, urgent_in_backlog);
    counters!(map, "engine", stats, put_off_in_takeover);
    counters!(map, "engine", stats, batches_done, batches_deferred, batches_yielded);
    counters!(map, "engine", stats, batches_poison, entries_poison);
    counters!(map, "engine", stats, batches_unwritten, cdr_copies_ignored, byes_undated);
    counters!(map, "engine", stats, entries_stored, entries_stale, entries_superseded);
    counters!(map, "engine", stats, datagrams, malformed, strays, repeated);
    counters!(map, "engine", stats, other_view, confirmed, cache_hits);
    admission_counters(shell, core, map);
    counters!(map, "engine", stats, revoked, revocations_lost);
    counters!(map, "engine", stats, told, told_refused, dropped_replies, lookups, lookups_unread);
    map.insert("udp_send_dropped".into(), shell.transport.dropped());
    map.insert("udp_floods".into(), shell.flood.count);
    map.insert("refusal_lines_left_out".into(), shell.refusals.all_left_out());
    shell.cdrs.iter().for_each(|cdrs| cdrs.count(map));
    shell.events.iter().for_each(|store| store.count(map));
}

fn tier_counters(
    stats: &replica::Stats,
    gate: &site_gate::GateStats,
    map: &mut BTreeMap<String, u64>,
) {
    let counts = &stats.counts;
    counters!(
        map,
        "replica",
        counts,
        grants,
        unchanged,
        busy,
        stale_view,
        unknown_engine,
        puts,
        refused,
        deletes,
        begun_below_tombstone,
        locks_broken,
        leases_over,
        due,
        resumed,
        activate_handed,
        watchers_handed,
        versions_uncrossed,
        activated,
        hand_back_handed,
        handed_back,
        evacuated,
        copies_voided,
        shipped,
        in_stored,
        in_stale,
        in_superseded,
        in_full,
        in_removed,
        yielded,
        ended_by_old_home,
        expired_in_doubt,
        pulls,
        refilled,
        refill_missed,
        old_keeper,
        unconfirmed,
        tombstones_lost,
        cdrs_crossed,
        cdrs_dropped,
        strikes,
        quarantine_lost,
        quarantine_lifted,
        quarantine_dropped,
        condemned_removed,
        begins_refused,
        views,
        views_proposed,
        promoted,
        shed,
        muted_lost,
        peer_stale,
        copied_out,
        copied_in,
        copies_restarted,
        compared,
        runs_differing,
        repaired,
    );
    spill_counters(counts, map);
    gate_counters(gate, map);
}

fn gate_counters(gate: &site_gate::GateStats, map: &mut BTreeMap<String, u64>) {
    counters!(
        map,
        "gate",
        gate,
        batches_stored,
        batches_from_memory,
        batches_refused,
        batches_damaged,
        batches_done,
        batches_again,
        batches_poison,
        forwarded_out,
        forwarded_in,
        forwards_dropped,
        pulls,
        merges,
        merges_unanswered,
        pulls_timed_out,
        pulls_put_off,
        keyset_fetched,
        keyset_pages_given,
        unconfirmed,
        sweeps_wanted,
        sweep_words_dropped,
        words_dropped,
    );
}

fn spill_counters(counts: &replica::stats::Counts, map: &mut BTreeMap<String, u64>) {
    counters!(
        map,
        "replica",
        counts,
        spilled,
        fetched,
        rows_stored,
        rows_removed,
        rows_refused,
        rows_lost,
        removes_lost,
        fetch_busy,
    );
    counters!(
        map,
        "replica",
        counts,
        disk_saved,
        disk_restored,
        disk_unchecked,
        disk_lost_calls,
        disk_failed,
        disk_dropped
    );
}

/// A node of role `balancer`.
pub(crate) fn of_balancer(
    stats: &balancer::Stats,
    picture: &[balancer::SiteHealth],
    uptime: Duration,
) -> StatusReply {
    let engines = stats.sites.iter().flat_map(|site| {
        site.engines.iter().map(|engine| EdgeEngine {
            site: site.site.0,
            address: engine.addr.to_string(),
            health: match engine.health {
                balancer::Health::Up => Health::Up,
                balancer::Health::NotServing => Health::NotServing,
                balancer::Health::Down => Health::Down,
            },
            datagrams_to: engine.to_engine,
            datagrams_from: engine.from_engine,
        })
    });
    let mut status = StatusReply {
        role: "balancer".into(),
        version: env!("CARGO_PKG_VERSION").into(),
        state: state_word(true),
        uptime_ms: ms(uptime),
        process: node_base::usage::status(),
        balancer: Some(BalancerStatus {
            policy_version: stats.policy_version,
            engines: engines.collect(),
            dropped: stats.drops.no_engine,
            health: health::by_site(picture),
            auto_failover: stats.fails_over,
            regions: Vec::new(),
            fitness: Vec::new(),
            move_failure: None,
        }),
        ..StatusReply::default()
    };
    let map = &mut status.counters;
    counters!(map, "balancer", stats, outside_in, repeated, outside_out);
    counters!(map, "balancer", stats, offered, bounced, refused, probes, rerouted, byes_undated);
    counters!(map, "balancer", stats, resent, not_resent, detoured, pinned, takeovers);
    counters!(
        map,
        "balancer",
        stats.drops,
        keep_alives,
        strange_responses,
        no_engine,
        not_sip,
        too_long,
        bad_frames,
        old_reports,
        fenced,
        stale,
    );
    map.insert("balancer_probes_dropped".into(), stats.drops.probes);
    status
}

/// One line of the list of calls.
pub(crate) fn call_line(story: &replica::CallStory) -> CallLine {
    let (summary, header) = (&story.summary, story.header.as_ref());
    CallLine {
        key: summary.key.to_string(),
        home: summary.stamp.map_or(0, |stamp| stamp.epoch.site.0),
        origin: summary.origin.map_or(0, |site| site.0),
        dormant: summary.is_dormant,
        locked: summary.locked_by.is_some(),
        version: summary.stamp.map_or(0, |stamp| stamp.version.0),
        age_ms: header.map_or(0, |header| ms(header.age)),
        record_bytes: summary.bytes,
        at_risk: story.marks.iter().any(|mark| mark.is_at_risk),
        in_set_up: story.marks.iter().any(|mark| mark.is_in_set_up),
        in_database: summary.is_spilled,
        phase: summary.phase.map(numbers::phase_word),
        from: None,
        to: None,
        id: None,
    }
}

fn stamp_words(stamp: &Stamp) -> String {
    format!(
        "epoch {:?}, lock {}.{}, version {}",
        stamp.epoch, stamp.token.view.0, stamp.token.counter, stamp.version.0
    )
}

/// All that is known of one call; with what is inside when `decodes`.
pub(crate) fn call_story(
    now: Instant,
    story: &replica::CallStory,
    record: Option<&Record>,
    decodes: bool,
) -> CallStory {
    let header = story.header.as_ref();
    let held = story.summary.stamp;
    let marks = story
        .marks
        .iter()
        .map(|mark| format!("to site {}: {:?} for {} ms", mark.site.0, mark.stage, ms(mark.age)));
    CallStory {
        call: call_line(story),
        stamp: held.as_ref().map_or_else(String::new, stamp_words),
        schema: header.map_or(0, |header| header.schema),
        crossing_bytes: record.map_or(0, |record| record.crossing.len() as u64),
        local_bytes: record.map_or(0, |record| record.local.len() as u64),
        deadline_ms: story.due_in.map(ms),
        hints: header.iter().flat_map(|header| &header.hints).map(hint_line).collect(),
        crossed: header
            .iter()
            .flat_map(|header| &header.crossed)
            .map(|(site, stamp)| CrossedMark {
                site: site.0,
                stamp: stamp_words(stamp),
                // Puts that need not cross leave the stamp behind.
                newest: held.is_some_and(|held| held.epoch == stamp.epoch)
                    && !story.marks.iter().any(|mark| mark.site == *site),
            })
            .collect(),
        mark: marks.collect::<Vec<_>>().join("; "),
        decisions: story.hints.iter().map(hint::decision).collect(),
        locked_by: story.lock.as_ref().map(|lock| lock.engine.0),
        waiters: story.waiters.len() as u64,
        summary: record.filter(|_| decodes).map_or_else(Vec::new, |record| decoded(now, record)),
        notes: notes(story),
        legs: record.filter(|_| decodes).map_or_else(Vec::new, |record| legs::of(now, record)),
    }
}

fn hint_line((application, hint): &(u16, Hint)) -> HintLine {
    let hint = match hint {
        Hint::Steady => "steady",
        Hint::Busy => "busy",
    };
    HintLine { application: *application, name: None, hint: hint.into() }
}

fn notes(story: &replica::CallStory) -> Vec<String> {
    let mut notes = Vec::new();
    if story.summary.is_spilled {
        notes
            .push("its record is in the database; its next message or timer brings it back".into());
    }
    if story.summary.is_stub {
        notes.push("only its place is known here".into());
    }
    if story.at_boundary {
        notes.push("the last put was at a transaction boundary".into());
    }
    if story.unreleased {
        notes.push("it was put and not unlocked: its effects may not have left".into());
    }
    if story.broken_locks > 0 {
        notes.push(format!("{} locks in a row broke without a put", story.broken_locks));
    }
    if story.strikes > 0 {
        notes.push(format!("{} turns in a row broke", story.strikes));
    }
    if story.is_set_aside {
        notes.push("it is in quarantine: its end alone is worked here".into());
    }
    if let Some(lock) = &story.lock {
        let lease = ms(lock.lease_left);
        notes.push(format!("lock granted for {:?}, {lease} ms of its lease left", lock.cause));
    }
    if let Some(epoch) = story.activated_from {
        notes.push(format!("activated from site {}", epoch.site.0));
    }
    notes
}

/// What is inside; a state that cannot be read says so.
fn decoded(now: Instant, record: &Record) -> Vec<String> {
    let header = &record.header;
    let read = catch_unwind(AssertUnwindSafe(|| {
        Call::decode(header.key, header.schema, &record.crossing, &record.local, header.age, now)
            .map(|(call, _)| call.summary(now))
    }));
    let summary = match read {
        Ok(Ok(summary)) => summary,
        Ok(Err(error)) => return vec![format!("the state cannot be decoded: {error:?}")],
        Err(_) => return vec!["the state cannot be decoded: decoding it panicked".into()],
    };
    let mut lines: Vec<String> = summary
        .legs
        .iter()
        .map(|leg| {
            format!(
                "{} leg: {}, {} <-> {}, target {}, CSeq {}/{}, {} s old{}{}",
                leg.side,
                leg.state,
                leg.local,
                leg.remote,
                leg.remote_target,
                leg.local_cseq,
                leg.remote_cseq,
                leg.age_s,
                if leg.session_timer.is_empty() { "" } else { ", session timer " },
                leg.session_timer,
            )
        })
        .collect();
    lines.extend(summary.transactions.into_iter().map(|line| format!("transaction: {line}")));
    lines.extend(summary.deadlines.into_iter().map(|line| format!("deadline: {line}")));
    lines.extend(summary.applications.into_iter().map(|line| format!("application: {line}")));
    lines.extend(summary.sound.iter().map(|line| format!("sound: {line}")));
    lines
}

#[cfg(test)]
mod tests;
