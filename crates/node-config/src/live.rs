//! Which keys change in a running process, and the configuration that results.
//!
//! `is_live` and [`merged`] must agree on which keys these are. Changing any other key needs a
//! restart.

mod agreement;
mod applications;
mod other_hosts;
#[cfg(test)]
mod tests;
pub mod values;

use std::net::SocketAddr;
use std::sync::Arc;

use crate::sections::limits::Limits;
use crate::sections::{stir_shaken, voicemail};
use crate::{Config, Resolved, Role};

/// Sections that only an engine reads.
const OF_ENGINES: [&str; 20] = [
    "accounting",
    "admission",
    "b2bua",
    "call_queue",
    "capture",
    "conference",
    "events",
    "menu",
    "next_hops",
    "parking",
    "peer",
    "ring",
    "ring_group",
    "service",
    "session_timer",
    "stir_shaken",
    "trunk",
    "user",
    "users",
    "voicemail",
];
/// Further sections that a balancer, a witness and a tap do not read.
const OF_SITES: [&str; 12] = [
    "application",
    "applications",
    "coordination",
    "crossing",
    "database",
    "limits",
    "notifier",
    "queue",
    "registrar",
    "sites",
    "spill",
    "tier",
];
/// The keys of `[limits]` that change in a running replica, and in a running engine.
const REPLICA_LIMITS: [&str; 3] = ["calls_max", "record_bytes_max", "waiters_per_call_max"];
const ENGINE_LIMITS: [&str; 8] = [
    "backlog_ms",
    "backlog_retry_after",
    "headers_max",
    "message_bytes_max",
    "registrations_max",
    "registrations_per_s",
    "subscriptions_per_s",
    "turns_max",
];

/// Whether the key matters to a process that goes from `running` to `new`.
pub(crate) fn concerns(running: &Config, new: &Config, key: &[&str]) -> bool {
    let role = running.role;
    match key {
        // Replicas keep registrations in memory where there are users.
        ["user" | "users", ..] if role == Role::State => {
            running.users.is_some() != new.users.is_some()
        }
        ["deployment" | "edition", ..] => false,
        ["web", ..] => role.has_engine(),
        ["limits", "history_mib"] => role.has_engine(),
        ["limits", "threads"] => role == Role::All,
        ["limits", "engines_max"] => role == Role::State,
        ["timers", "t1_ms"] | ["limits", "gather_ms"] => {
            role.has_engine() || role == Role::Balancer
        }
        // The tap of an edge reads these, and no other key of `[media]`.
        ["media", "mixers" | "sounds" | "speech", ..] => true,
        ["timers" | "media", ..] | ["storage", "keep_days"] => role.has_engine(),
        ["storage"] | ["storage", "bytes_max" | "objects_max"] => role.is_of_site(),
        ["limits", name] if REPLICA_LIMITS.contains(name) => role.has_tier(),
        ["limits", name] if ENGINE_LIMITS.contains(name) => role.has_engine(),
        ["route_table", ..] => role.has_engine(),
        ["feature_codes" | "mail", ..] => role.has_engine(),
        ["region", ..] => role == Role::Balancer,
        [section, ..] if OF_ENGINES.contains(section) => role.has_engine(),
        [section, ..] if OF_SITES.contains(section) => role.is_of_site(),
        _ => true,
    }
}

/// Whether phones begin or cease to log in, or do so in other domains. That needs a restart, and
/// the rest of the file may rely on it: a new trunk must not be open to all until then.
/// The same holds for another country, on which the bars rely.
fn changes_login(running: &Config, new: &Config) -> bool {
    let domains = |config: &Config| {
        config.users.as_ref().and(config.registrar.as_ref()).map(|it| it.domains.clone())
    };
    let country = |config: &Config| config.country.as_deref().and_then(telephone::Plan::of);
    country(running) != country(new)
        || running.role.has_engine() && domains(running) != domains(new)
}

/// A new site needs a restart of the balancer, and so do regions that are at home there.
fn has_every_home(running: &Config, new: &Config) -> bool {
    let sites = || running.balancer.iter().flat_map(|balancer| &balancer.site);
    new.region.iter().all(|region| sites().any(|site| site.id == region.home))
}

/// Voicemail relies on a storage and on relays, which come only with a restart.
fn takes_voicemail(running: &Config, new: &Config) -> bool {
    new.voicemail.is_none() || running.storage.is_some() && voicemail::is_heard(running)
}

/// Menus, queues and rooms rely on voicemail, and on relays and mixers, which need a restart.
fn takes_destinations(running: &Config, new: &Config) -> bool {
    let lacks_relays = running.media.is_none() && new.media.is_some();
    let lacks_mixers = running.mixers().is_empty() && !new.mixers().is_empty();
    !lacks_relays && !lacks_mixers && takes_voicemail(running, new)
}

/// Calls in progress need the B2BUA even if it has no routes. Beside a registrar it always runs.
fn takes_routes(running: &Config, new: &Config) -> bool {
    new.b2bua.is_some() || running.registrar.is_some()
}

/// Whether the secret of `new` finds the records that the running one has named.
pub fn keeps_names(running: &Config, new: &Config) -> bool {
    running.site_secret().zip(new.site_secret()).is_some_and(|(old, new)| old.names_like(&new))
}

/// Whether a change of the key counts without a restart. An entry of a list stands in `key` by its
/// name, or a listener by its address.
pub(crate) fn is_live(running: &Config, new: &Config, key: &[&str]) -> bool {
    let both_have = |part: fn(&stir_shaken::Section) -> bool| {
        [running, new].iter().all(|config| config.stir_shaken.as_ref().is_some_and(part))
    };
    let is_live = match key {
        ["b2bua", ..] => takes_routes(running, new),
        ["voicemail", ..] => takes_voicemail(running, new),
        ["capture", ..] | ["storage", "keep_days"] => true,
        ["web", "applications", ..] => running.web.is_some() && new.web.is_some(),
        ["application", name, ..] => applications::is_live(running, new, name),
        ["application"] | ["applications", ..] => applications::can_change(running, new),
        ["call_queue" | "conference" | "menu" | "parking" | "ring_group", ..] => {
            takes_destinations(running, new)
        }
        ["admission", "nonce_s" | "wrong_passwords_max" | "wait_s"] => false,
        ["admission" | "next_hops" | "peer" | "ring" | "tenant" | "trunk", ..] | ["limits"] => true,
        ["user", ..]
        | ["users"]
        | ["users", "allow_weak_passwords" | "outside_minutes_per_day"]
        | ["users", "home_prefixes" | "calls_max" | "calls_per_minute"] => {
            running.role.has_engine()
        }
        ["site", "secret" | "secret_file"] => keeps_names(running, new),
        ["route_table", ..] => true,
        ["feature_codes" | "mail", ..] => true,
        ["region", ..] => has_every_home(running, new),
        // These name peers and trunks, and so change with them.
        ["stir_shaken", "sign", "to" | "customers", ..] => both_have(|it| it.sign.is_some()),
        ["stir_shaken", "verify", "from"] => both_have(|it| it.verify.is_some()),
        ["limits", name] => REPLICA_LIMITS.contains(name) || ENGINE_LIMITS.contains(name),
        [
            "listener",
            listen,
            "certificate" | "key" | "client_ca" | "client_names" | "more_certificates",
            ..,
        ] => [running, new].iter().all(|config| {
            let mut secure = config.listener.iter().filter(|it| it.transport.is_secure());
            secure.any(|it| listen.parse::<SocketAddr>() == Ok(it.listen))
        }),
        _ => other_hosts::is_live(running, new, key),
    };
    is_live && !changes_login(running, new)
}

/// `running` with the live keys of `new`.
pub fn merged(running: &Config, new: &Config) -> Config {
    let mut next = Resolved { source: new.source.clone(), ..running.0.clone() };
    if changes_login(running, new) {
        return Config(next);
    }
    if keeps_names(running, new) {
        next.site.secret.clone_from(&new.site.secret);
        next.site.secret_file.clone_from(&new.site.secret_file);
    }
    take_applications(&mut next, running, new);
    next.capture.clone_from(&new.capture);
    if let Some(storage) = &mut next.storage {
        storage.keep_days = new.storage.as_ref().and_then(|it| it.keep_days);
    }
    next.next_hops.clone_from(&new.next_hops);
    next.route_table.clone_from(&new.route_table);
    next.peer.clone_from(&new.peer);
    if has_every_home(running, new) {
        next.region.clone_from(&new.region);
    }
    next.ring.clone_from(&new.ring);
    next.mail.clone_from(&new.mail);
    next.feature_codes.clone_from(&new.feature_codes);
    next.tenant.clone_from(&new.tenant);
    next.open_names.clone_from(&new.open_names);
    next.flaws.clone_from(&new.flaws);
    next.user.clone_from(&new.user);
    next.trunk.clone_from(&new.trunk);
    for trunk in &mut next.trunk {
        let Some(old) = running.trunk.iter().find(|old| old.name == trunk.name) else { continue };
        if format!("{old:?}") == format!("{trunk:?}") {
            trunk.carrier = Arc::clone(&old.carrier);
        } else if format!("{:?}", (&old.domain, &old.to))
            == format!("{:?}", (&trunk.domain, &trunk.to))
        {
            trunk.carrier.inherit_addresses(&old.carrier);
        }
    }
    let old = running.admission.clone().unwrap_or_default();
    next.admission = new.admission.clone().map(|new| crate::sections::admission::Admission {
        nonce_s: old.nonce_s,
        wrong_passwords_max: old.wrong_passwords_max,
        wait_s: old.wait_s,
        ..new
    });
    if let Some((users, new)) = next.users.as_mut().zip(new.users.as_ref()) {
        users.home_prefixes.clone_from(&new.home_prefixes);
        users.configuration.clone_from(&new.configuration);
        users.allow_weak_passwords = new.allow_weak_passwords;
        users.outside_minutes_per_day = new.outside_minutes_per_day;
        (users.calls_max, users.calls_per_minute) = (new.calls_max, new.calls_per_minute);
    }
    if let Some((section, new)) = next.stir_shaken.as_mut().zip(new.stir_shaken.as_ref()) {
        take_names_of_peers(section, new);
    }
    next.limits = limits(&running.limits, &new.limits);
    other_hosts::take(&mut next, running, new);
    for listener in next.listener.iter_mut().filter(|it| it.transport.is_secure()) {
        let mut secure = new.listener.iter().filter(|it| it.transport.is_secure());
        let Some(new) = secure.find(|it| it.listen == listener.listen) else { continue };
        listener.certificate.clone_from(&new.certificate);
        listener.key.clone_from(&new.key);
        listener.more_certificates.clone_from(&new.more_certificates);
        listener.client_ca.clone_from(&new.client_ca);
        listener.client_names.clone_from(&new.client_names);
    }
    Config(next)
}

/// Takes the built-in applications and the operator's, as far as they can change.
fn take_applications(next: &mut Resolved, running: &Config, new: &Config) {
    if takes_routes(running, new) {
        next.b2bua.clone_from(&new.b2bua);
    }
    if takes_voicemail(running, new) {
        next.voicemail.clone_from(&new.voicemail);
    }
    if takes_destinations(running, new) {
        next.conference.clone_from(&new.conference);
        next.menu.clone_from(&new.menu);
        next.menus.clone_from(&new.menus);
        next.ring_group.clone_from(&new.ring_group);
        next.parking.clone_from(&new.parking);
        next.call_queue.clone_from(&new.call_queue);
    }
    applications::take(next, running, new);
    if let Some((web, new)) = next.web.as_mut().zip(new.web.as_ref()) {
        web.applications.clone_from(&new.applications);
    }
}

fn take_names_of_peers(section: &mut stir_shaken::Section, new: &stir_shaken::Section) {
    if let Some((sign, new)) = section.sign.as_mut().zip(new.sign.as_ref()) {
        sign.to.clone_from(&new.to);
        sign.customers.clone_from(&new.customers);
    }
    if let Some((verify, new)) = section.verify.as_mut().zip(new.verify.as_ref()) {
        verify.from.clone_from(&new.from);
    }
}

fn limits(running: &Limits, new: &Limits) -> Limits {
    Limits {
        calls_max: new.calls_max,
        record_bytes_max: new.record_bytes_max,
        waiters_per_call_max: new.waiters_per_call_max,
        headers_max: new.headers_max,
        message_bytes_max: new.message_bytes_max,
        registrations_max: new.registrations_max,
        registrations_per_s: new.registrations_per_s,
        subscriptions_per_s: new.subscriptions_per_s,
        turns_max: new.turns_max,
        backlog_ms: new.backlog_ms,
        backlog_retry_after: new.backlog_retry_after,
        ..running.clone()
    }
}
