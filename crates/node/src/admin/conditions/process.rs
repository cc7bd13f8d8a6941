//! The conditions that one status of a process shows.

use std::collections::BTreeMap;

use admin_api::{HopState, NextHop, StatusReply, TrunkState};
use node_stores::objects::RECORDINGS_PERCENT_MAX;
use node_stores::offices::retention::SHORT_PERCENT;

use super::{Condition as C, Found, alarm_if};

const DAY_S: u64 = 86_400;
const USERS_AGE_MS: u64 = 60_000;
/// A short storage is an alarm when this much of it is used.
const STORAGE_ALARM_PERCENT: u64 = 90;
/// A month's bill is fetched some days after its end, and needs trunk legs of so many days.
const BILLED_WITHIN_DAYS: u64 = 40;

pub(super) fn look(found: &mut Found, status: &StatusReply) {
    stores(found, status);
    room_in_storage(found, status);
    room_for_events(found, status);
    carriers(found, status);
    relays(found, status);
    silent_calls(found, status);
    bounds(found, status);
    certificates(found, status);
    if !status.unsafe_settings.is_empty() {
        let settings = status.unsafe_settings.join(". ");
        let detail = format!("{settings}. When the file is corrected, run `rehome apply`.");
        found.alarm(C::UnsafeSettings, "has a file that `rehome check` refuses", detail);
    }
    if let Some(why) = status.balancer.as_ref().and_then(|it| it.move_failure.as_ref()) {
        let detail = format!("The reason: {why}. The host's log has what the program printed.");
        found.alarm(C::MoveFails, "has failed to run its `move` program", detail);
    }
    if status.quarantined > 0 {
        let detail = "They broke their engines and were ended. See `rehome quarantine`.";
        found.warn(C::Quarantine, "has calls in quarantine", detail);
    }
    for port in &status.ports {
        if port.kind == node_services::mail::KIND {
            mail(found, port);
            continue;
        }
        let troubles = port.addresses.iter();
        let troubles =
            troubles.filter_map(|it| Some(format!("{}: {}.", it.url, it.trouble.as_ref()?)));
        if let Some(detail) = troubles.reduce(|first, next| format!("{first} {next}")) {
            let what = format!("gets no reply from the {} {}", port.kind, port.name);
            found.warn(C::ServiceSilent, &what, detail);
        }
    }
    if let Some(it) = status.process.filter(|it| it.open_files > it.files_max / 5 * 4) {
        let detail =
            format!("{} of {} are open. Raise `LimitNOFILE=`.", it.open_files, it.files_max);
        found.warn(C::FilesShort, "is short of open files", detail);
    }
}

fn mail(found: &mut Found, port: &admin_api::PortStatus) {
    for address in &port.addresses {
        let Some(why) = &address.trouble else { continue };
        if address.url == node_services::mail::RECIPIENTS {
            let detail = format!("The server refuses {why}. Check the `email` of that user.");
            found.warn(C::MailFails, "has voicemail that the mail server refuses", detail);
        } else {
            let detail = format!(
                "{}: {why}. Mails that wait: {}. Try `rehome test-mail`.",
                address.url, port.in_flight
            );
            found.alarm(C::MailFails, "cannot send voicemail by e-mail", detail);
        }
    }
}

fn bounds(found: &mut Found, status: &StatusReply) {
    for (who, keys) in status.spending.iter().flat_map(|it| &it.reached_lately) {
        let reached = format!("It has reached `{}` within half an hour.", keys.join("` and `"));
        if who.starts_with("trunk ") {
            let detail = format!("{reached} Calls have tried the next trunk, or have failed.");
            found.warn(C::TrunkFull, &format!("has found the {who} full"), detail);
        } else {
            let detail = format!(
                "{reached} Look at `rehome legs`. If the calls are a thief's, lock the user; \
                 otherwise raise the bound."
            );
            found.alarm(C::BoundReached, &format!("has stopped calls of the {who}"), detail);
        }
    }
}

fn stores(found: &mut Found, status: &StatusReply) {
    if let Some(queue) = status.queue.as_ref().filter(|queue| queue.away) {
        let why = queue.why.as_deref().unwrap_or("no reason is known");
        let detail = format!(
            "Copies of other sites are kept in memory only, \
             and refused if it has failed since the start: {why}."
        );
        found.alarm(C::QueueAway, "cannot use its queue", detail);
    }
    if status.database.as_ref().is_some_and(|database| database.away) {
        let detail = "Messages of the calls that are kept there wait, and then fail.";
        found.alarm(C::DatabaseAway, "cannot use its database", detail);
    }
    if status.engine.is_some_and(|engine| !engine.tier_up) {
        let detail = "It reaches no state process.";
        found.alarm(C::EngineWithoutState, "has an engine without state", detail);
    }
    if let Some(view) = &status.view {
        if view.store_away {
            let detail = "No replica can take over from another until etcd is back.";
            found.alarm(C::CoordinationAway, "cannot use etcd", detail);
        }
        if view.short_for_ms > 0 {
            let what = format!("lacks a replica of partition {}", view.partition);
            found.warn(C::ReplicasShort, &what, "Start a state process for that partition.");
        }
        if let Some(conflict) = view.conflicts.first() {
            found.warn(C::TierConflict, "has state processes that do not fit together", conflict);
        }
    }
    if let Some(why) = status.storage.as_ref().and_then(|it| it.mirror_trouble.as_ref()) {
        found.warn(C::RecordingsAtRisk, "does not mirror its recordings", why);
    }
    for source in &status.directory {
        let age = || format!("{} was last read {} s ago.", source.source, source.age_ms / 1_000);
        // An LDAP directory is read as seldom as its operator likes.
        let stale =
            || (source.age_ms > USERS_AGE_MS && !source.source.starts_with("ldap")).then(age);
        if let Some(why) = source.trouble.clone().or_else(stale) {
            found.warn(C::UsersStale, "cannot read its users", why);
        }
    }
}

fn room_in_storage(found: &mut Found, status: &StatusReply) {
    if !status.short_shares.is_empty() {
        let detail = format!(
            "{}. At 100 %, a tenant gets no new voicemail, recordings or prompts. Raise its \
             `storage_bytes_max`, or set its `keep_days`.",
            status.short_shares.join("; ")
        );
        found.warn(C::ShareShort, "has a tenant whose share of the storage is short", detail);
    }
    let Some(storage) = &status.storage else { return };
    for (key, used, bound) in [
        ("bytes_max", storage.bytes, storage.bytes_max),
        ("objects_max", storage.objects, storage.objects_max),
    ] {
        let percent = used.saturating_mul(100) / bound.max(1);
        if percent < SHORT_PERCENT {
            continue;
        }
        let detail = format!(
            "{percent} % of `storage.{key}` is used. New recordings are refused from \
             {RECORDINGS_PERCENT_MAX} %, and voicemail at 100 %. Raise that bound, set \
             `storage.keep_days`, or delete recordings."
        );
        let level = alarm_if(percent >= STORAGE_ALARM_PERCENT);
        found.say(
            C::StorageShort,
            level,
            "is short of storage for voicemail and recordings",
            detail,
        );
    }
}

/// Tells of a store that fills before its events expire.
fn room_for_events(found: &mut Found, status: &StatusReply) {
    let Some(events) = status.events else { return };
    let percent = events.bytes.saturating_mul(100) / events.bytes_max.max(1);
    if percent < SHORT_PERCENT {
        return;
    }
    let days_that_fit = events.held_ms.saturating_mul(100) / percent / (DAY_S * 1_000);
    if days_that_fit >= events.keep_days {
        return;
    }
    let detail = format!(
        "{percent} % of `events.bytes_max` is used, which holds about {days_that_fit} of the {} \
         days to keep. At 100 %, the oldest events are deleted, and trunk legs last. Raise that \
         bound, or lower `events.keep_days` and export the legs in time.",
        events.keep_days
    );
    let level = alarm_if(percent >= STORAGE_ALARM_PERCENT && days_that_fit < BILLED_WITHIN_DAYS);
    found.say(C::EventsShort, level, "is short of room for events and trunk legs", detail);
}

fn emergency_calls(found: &mut Found, status: &StatusReply) {
    if !status.emergency_numbers_taken.is_empty() {
        let taken = status.emergency_numbers_taken.join("; ");
        let detail = format!("{taken}: {}.", node_config::sections::emergency::REMEDY);
        found.alarm(C::EmergencyNumberTaken, "has an extension with an emergency number", detail);
    }
    if let Some(routes) = status.emergency_routes.as_ref().filter(|routes| routes.lost > 0) {
        let named = &routes.missing[..routes.missing.len().min(routes.lost as usize)];
        let detail = format!("The {}.", named.join(". The "));
        found.alarm(C::NoEmergencyRoute, "has an office that cannot make emergency calls", detail);
    }
    if !status.locked_users_called_back.is_empty() {
        let detail = format!(
            "After an emergency call of {}, calls to the number that it showed ring that phone \
             first. If a thief has it, give the user a new password, or turn the office's switch \
             `emergency` off.",
            status.locked_users_called_back.join(", ")
        );
        found.alarm(C::LockedUserRings, "rings the phone of a locked user", detail);
    }
}

fn carriers(found: &mut Found, status: &StatusReply) {
    if !status.broken_objects.is_empty() {
        let detail = format!("{}.", status.broken_objects.join(". "));
        found.alarm(C::ObjectBroken, "has an object whose calls fail", detail);
    }
    emergency_calls(found, status);
    for trunk in status.trunks.iter().filter(|it| it.state == TrunkState::Unregistered) {
        let what = format!("is not registered at trunk {}", trunk.name);
        let why = trunk.why_unregistered();
        found.say(C::TrunkNotRegistered, alarm_if(trunk.failures > 0), &what, why);
    }
    let mut groups: BTreeMap<&str, Vec<&NextHop>> = BTreeMap::new();
    status.next_hops.iter().for_each(|hop| groups.entry(&hop.group).or_default().push(hop));
    for (group, hops) in groups {
        let down: Vec<String> = hops.iter().copied().filter_map(trouble).collect();
        if down.len() == hops.len() {
            found.alarm(C::NoNextHop, &format!("reaches no next hop of {group}"), down.join(" "));
        } else if !down.is_empty() {
            let detail = format!("{} Calls go to the others.", down.join(" "));
            found.warn(C::NextHopDown, &format!("misses a next hop of {group}"), detail);
        }
    }
}

fn trouble(hop: &NextHop) -> Option<String> {
    let what = match hop.state {
        HopState::Unwilling => "answers OPTIONS with 503",
        HopState::Silent => "does not answer OPTIONS",
        HopState::NotFound => "is not found in the DNS",
        HopState::Unknown | HopState::Alive | HopState::Unwatched => return None,
    };
    Some(format!("{} {what}.", hop.address.as_ref().unwrap_or(&hop.hop)))
}

fn relays(found: &mut Found, status: &StatusReply) {
    let down = status.relays.iter();
    let down: Vec<_> =
        down.filter(|it| !matches!(it.state, HopState::Unknown | HopState::Alive)).collect();
    if !down.is_empty() && down.len() == status.relays.len() {
        let all: Vec<_> = down.iter().map(|it| format!("{} at {}", it.name, it.control)).collect();
        let detail =
            format!("Down: {}. Voicemail and calls that need a relay fail.", all.join(", "));
        return found.alarm(C::NoRelay, "has no working relay", detail);
    }
    for relay in down {
        let detail = format!("It is at {}. Calls use the others.", relay.control);
        let what = format!("cannot use the relay {}", relay.name);
        about_relay(found, &relay.name, |found| found.warn(C::RelayDown, &what, detail));
    }
}

fn silent_calls(found: &mut Found, status: &StatusReply) {
    for relay in status.relays.iter().filter(|relay| relay.silent_calls > 0) {
        let what = format!("has calls without sound at the relay {}", relay.name);
        let detail = format!(
            "Silent since their move to it: {}. Check that its RTP ports are open from outside. \
             The log names each call.",
            relay.silent_calls
        );
        about_relay(found, &relay.name, |found| found.alarm(C::SilentCalls, &what, detail));
    }
}

/// In a deployment, a relay has the name of its host.
fn about_relay(found: &mut Found, name: &str, say: impl FnOnce(&mut Found)) {
    let own = found.host.take();
    if own.is_some() {
        found.host = Some(name.into());
    }
    say(found);
    found.host = own;
}

fn certificates(found: &mut Found, status: &StatusReply) {
    let listeners = status.connections.iter().flat_map(|it| &it.listeners);
    let listeners = listeners
        .map(|it| (format!(" for {}", it.listen), it.certificate_ends_in_s, it.certificate_life_s));
    for (whose, left_s, life_s) in
        listeners.chain([(String::new(), status.certificate_ends_in_s, None)])
    {
        let overdue_s = node_tls::overdue_s(life_s);
        let Some(left_s) = left_s.filter(|it| *it < overdue_s) else { continue };
        let is_urgent = left_s < 2 * DAY_S;
        let detail = match left_s {
            0 => "It has expired.".into(),
            _ if is_urgent => format!("It expires within {} h.", left_s.div_ceil(3_600)),
            _ => format!("It is valid for {} more days.", left_s / DAY_S),
        };
        let what = format!("needs a new certificate{whose}");
        found.say(C::CertificateEnds, alarm_if(is_urgent), &what, detail);
    }
}
