//! `rehome drill`: shows on the live deployment that either half would work alone. It touches no
//! call but its own, and dials no outside number.

pub(crate) mod call;
mod dns;
mod emergency;
mod moving;
mod outsiders;
mod phone;
mod plan;
pub(crate) mod relay;
mod wire;

use std::sync::mpsc;
use std::time::{Duration, Instant};

use admin_api::{Finding, HopState, HostFitness, Overview, StatusReply, TrunkState};
use node_config::sections::users::account;
use node_stores::directory::{Store, USER};
use serde::Serialize;
use serde_json::{Value, json};

use crate::entries::{Drilled, Kind as _, State};
use crate::home::Home;
use crate::layout::{Host, Layout, SITES, port};
use crate::link::{DrillCall, Link, Request};
use crate::{About as _, Outcome, identity, now_s, within};

/// The names of the test users begin so, and by the same word balancers know their Call-IDs.
pub(crate) const NAME: &str = "rehome-drill";
/// What has just started gets so long to be found in order.
const PATIENCE_S: u64 = 8;
/// A balancer finds a site healthy when all have heard it for 30 s. Each late ping starts that time
/// again, and a drill allows for two of them.
const RECOVERY_S: u64 = 3 * 30 + PATIENCE_S;
const UNREACHED: &str = "it is not reached";
/// The check of a host waits so long for the exchange of the directories. That is longer than the
/// timeouts of a [`Link`], so a silent host is still reported as not reached.
const EXCHANGE_WITHIN: Duration = Duration::from_secs(10);
const ASK_EVERY: Duration = Duration::from_millis(500);
/// With one of these conditions, an edge could not be relied on when a site dies.
const EDGE_FAULTS: [&str; 5] =
    ["WitnessAway", "BalancerAway", "EngineDown", "SiteDead", "TakeoverWouldNotFit"];
/// These conditions end by themselves, unless they become one of the faults above.
const PASSING: [&str; 2] = ["SiteRecovering", "SiteSuspected"];
/// Each further host of the file waits so much longer for a scheduled drill of those before it.
const STAND_IN_AFTER_S: u64 = 180;

#[derive(Serialize)]
pub(crate) struct Check {
    pub(crate) what: String,
    pub(crate) passed: bool,
    /// What was seen, or the cause.
    pub(crate) detail: String,
}

/// Runs the drills that `drill_every_s` asks for.
pub(crate) fn schedule(home: Home) {
    let started_s = now_s();
    let is_due = move |home: &Home| -> Outcome<bool> {
        let (name, store) = (home.name()?, home.store()?);
        let layout = Layout::of(&store.settings()?)?;
        let rank = layout.hosts().take_while(|host| host.name != name).count() as u64;
        let last_s = Drilled::get(&store, "")?.map_or(started_s, |last| last.at_s);
        let waited_s = now_s().abs_diff(last_s).saturating_sub(rank * STAND_IN_AFTER_S);
        Ok(layout.drill_every_s.is_some_and(|every| waited_s >= every.get()))
    };
    std::thread::spawn(move || {
        loop {
            std::thread::sleep(Duration::from_secs(10));
            if is_due(&home) == Ok(true)
                && let Err(why) = run(&home, false, &|_| {})
            {
                tracing::error!(why, "the drill cannot be run");
            }
        }
    });
}

/// Tells `progress` each check when it is done, and leaves the failures in the directory.
pub(crate) fn run(home: &Home, moves: bool, progress: &dyn Fn(&Check)) -> Outcome<Vec<Check>> {
    let store = home.store()?;
    let _turn = crate::own_token::lock(home)?;
    let settings = store.settings()?;
    let file: &Value = &toml::from_str(&settings.text).unwrap_or_default();
    let layout = &Layout::here(home, &settings)?;
    let mut checks = Checks { done: Vec::new(), progress };
    let hosts = layout.hosts().map(|it| patiently(format!("host {}", it.name), || host(home, it)));
    checks.run_at_once(hosts.collect());
    let away = layout
        .hosts()
        .zip(&checks.done)
        .find(|(host, check)| layout.has_edge(host) && check.detail.starts_with(UNREACHED));
    if let Some((away, _)) = away {
        // Each other check would fail too, and blame a port or a record.
        let why =
            format!("they need host {}; `rehome watch` shows what works without it", away.name);
        checks.note("all other checks".into(), Err(format!("not tried, because {why}")));
    } else {
        try_both_halves(home, layout, file, moves, &mut checks)?;
    }
    let failed = checks.done.iter().filter(|it| !it.passed);
    let failures = failed.map(|it| format!("{}: {}", it.what, it.detail)).collect();
    Drilled { at_s: now_s(), failures }.put(&store, "")?;
    Ok(checks.done)
}

struct Checks<'a> {
    done: Vec<Check>,
    progress: &'a dyn Fn(&Check),
}

impl Checks<'_> {
    fn run_at_once(&mut self, jobs: Vec<(String, Job<'_>)>) {
        std::thread::scope(|scope| {
            let all: Vec<_> =
                jobs.into_iter().map(|(what, job)| (what, scope.spawn(job))).collect();
            for (what, thread) in all {
                let result = thread.join().unwrap_or_else(|_| Err("the drill has a defect".into()));
                self.note(what, result);
            }
        });
    }

    fn note(&mut self, what: String, result: Outcome<String>) {
        let check =
            Check { what, passed: result.is_ok(), detail: result.unwrap_or_else(|why| why) };
        (self.progress)(&check);
        self.done.push(check);
    }
}

fn try_both_halves(
    home: &Home,
    layout: &Layout,
    file: &Value,
    moves: bool,
    checks: &mut Checks<'_>,
) -> Outcome {
    let mut jobs = Vec::new();
    jobs.extend(SITES.map(|it| patiently(format!("site {it}"), move || site(home, layout, it))));
    for it in layout.edges() {
        jobs.push(patiently(format!("edge {}", it.name), move || edge(home, layout, it)));
    }
    for it in relay::hosts_to_try(home, layout) {
        jobs.push(patiently(format!("relay {}", it.name), move || relay::check(home, layout, it)));
    }
    jobs.push(("emergency routes".into(), Box::new(|| emergency::check(home, layout))));
    if dns::has_names(layout) {
        jobs.push(("DNS".into(), Box::new(|| dns::check(layout, file))));
    }
    if layout.runs_relays
        && let Some(edge) = layout.private_edge()
    {
        jobs.push(("private address".into(), Box::new(|| outsiders::check(home, layout, edge))));
    }
    checks.run_at_once(jobs);
    let domain =
        file.get("users").or(file.get("user")).and(file["registrar"]["domains"][0].as_str());
    for batch in plan::batches(layout, file, &home.store()?)? {
        let calls = batch.into_iter().map(|trial| -> (String, Job<'_>) {
            (trial.what.clone(), Box::new(move || order_call(home, trial, domain)))
        });
        checks.run_at_once(calls.collect());
    }
    if !moves {
        return Ok(());
    }
    // Real phones must not be led to a host that has just failed a check.
    if checks.done.iter().any(|check| !check.passed) {
        checks.note("move".into(), Err("not tried, because a check has failed".into()));
        return Ok(());
    }
    for (what, is_way_back) in [("move to the other host", false), ("move back", true)] {
        checks.note(what.into(), moving::play(home, layout, file, domain, is_way_back));
    }
    Ok(())
}

type Job<'a> = Box<dyn FnOnce() -> Outcome<String> + Send + 'a>;

fn patiently<'a>(
    what: String,
    check: impl Fn() -> Outcome<String> + Send + 'a,
) -> (String, Job<'a>) {
    (what, Box::new(move || within(PATIENCE_S, check)))
}

fn verdict(faults: Vec<String>, otherwise: String) -> Outcome<String> {
    if faults.is_empty() { Ok(otherwise) } else { Err(faults.join("; ")) }
}

/// Whether a host has all changes, and runs with them.
pub(crate) fn host(home: &Home, host: &Host) -> Outcome<String> {
    let store = home.store()?;
    let link = Link::to(home, &store, &host.name).about(UNREACHED)?;
    if host.name != home.name()? {
        exchange_in_time(home, link)?;
    }
    let State { runs, waits, mut problems, .. } =
        State::get(&store, &host.name)?.unwrap_or_default();
    if runs != store.settings()?.edition() {
        problems.push(waits.unwrap_or_else(|| "it does not serve with the newest file yet".into()));
    }
    verdict(problems, "has the newest users and settings".into())
}

fn exchange_in_time(home: &Home, mut link: Link) -> Outcome {
    let store = home.store()?;
    let home = home.clone();
    let (sender, outcome) = mpsc::channel();
    // The thread is not joined, because a sound can take minutes on a slow link.
    std::thread::spawn(move || drop(sender.send(link.sync(&home, &store))));
    match outcome.recv_timeout(EXCHANGE_WITHIN) {
        Ok(exchanged) => exchanged.about(UNREACHED),
        Err(_) => Err("changes are still on their way between it and this host".into()),
    }
}

fn site(home: &Home, layout: &Layout, site: u16) -> Outcome<String> {
    let (mut faults, mut seen) = (Vec::new(), String::new());
    for process in layout.processes_of_site(site) {
        let it: StatusReply = home.get(process.admin, "/v1/status")?;
        let is_bad = |state| !matches!(state, HopState::Alive | HopState::Unwatched);
        let hops = it.next_hops.iter().filter(|hop| is_bad(hop.state));
        faults.extend(hops.map(|it| format!("{} of `{}` does not answer", it.hop, it.group)));
        let relays = it.relays.iter().filter(|relay| is_bad(relay.state));
        faults.extend(relays.map(|relay| format!("the relay `{}` does not answer", relay.name)));
        let trunks = it
            .trunks
            .iter()
            .filter(|it| !matches!(it.state, TrunkState::Registered | TrunkState::Static));
        faults.extend(trunks.map(|it| {
            let why = it.why_unregistered();
            format!("the trunk `{}` is not registered: {why}", it.name)
        }));
        let silent = it.peers.iter().filter(|(_, peer)| !peer.alive && !it.return_state.is_empty());
        faults.extend(
            silent.map(|(site, it)| format!("it has no link to site {site} at {}", it.address)),
        );
        let unmirrored = it.storage.as_ref().and_then(|it| it.mirror_trouble.as_ref());
        faults.extend(unmirrored.map(|why| format!("its recordings are not mirrored: {why}")));
        let unprotected = it.protection.as_ref().and_then(|it| it.unprotected());
        faults.extend(unprotected.map(|it| format!("its calls are unprotected: {}", it.why)));
        if !["", "runs"].contains(&it.return_state.as_str()) {
            faults.push("it gives no call back until `rehome return start`".into());
        }
        if process.role.has_engine() {
            let hops = it.next_hops.iter().filter(|hop| hop.state == HopState::Alive).count();
            seen =
                format!("reaches the other site; next hops: {hops}, relays: {}", it.relays.len());
        }
    }
    verdict(faults, seen)
}

/// Whether an edge would act on the death of a site, and could then serve all trunks.
fn edge(home: &Home, layout: &Layout, host: &Host) -> Outcome<String> {
    let admin = layout.processes_of(host)[0].admin;
    let client = home.client(admin)?.waiting(Duration::from_secs(5));
    // No site reports a trunk that only this host misses: both reach it through the other edge.
    let cut_trunks = fitness(home, layout, host, host).unwrap_or_default().cut_trunks;
    if !cut_trunks.is_empty() {
        return Err(format!("only the other host gets answers from {}", cut_trunks.join(", ")));
    }
    hearing(RECOVERY_S, || {
        let overview = client.get::<Overview>("/v1/overview");
        Ok(overview.map_err(|_| format!("no answer from {admin}"))?.findings)
    })
}

/// What an edge knows of the fitness of a host.
fn fitness(home: &Home, layout: &Layout, edge: &Host, host: &Host) -> Outcome<HostFitness> {
    let status: StatusReply = home.get(layout.at(edge, port::ADMIN), "/v1/status")?;
    let mut rows = status.balancer.iter().flat_map(|balancer| &balancer.fitness);
    Ok(rows.find(|row| row.name == host.name).cloned().unwrap_or_default())
}

/// Judges the findings of an edge. A site that has just joined or returned is recovering, and one
/// late ping makes it suspected. Both are waited out while nothing else is wrong.
fn hearing(wait_s: u64, mut findings: impl FnMut() -> Outcome<Vec<Finding>>) -> Outcome<String> {
    let until = Instant::now() + Duration::from_secs(wait_s);
    loop {
        let (passing, others): (Vec<_>, Vec<_>) =
            findings()?.into_iter().partition(|it| PASSING.contains(&it.condition.as_str()));
        let faults = others.into_iter().filter(|it| EDGE_FAULTS.contains(&it.condition.as_str()));
        let mut faults: Vec<_> = faults.map(|it| it.title).collect();
        if passing.is_empty() || !faults.is_empty() || Instant::now() >= until {
            faults.extend(passing.into_iter().map(|it| match it.condition.as_str() {
                "SiteRecovering" => format!("Site {} is still recovering", it.site),
                _ => it.title,
            }));
            return verdict(faults, "hears both sites and a witness".into());
        }
        std::thread::sleep(ASK_EVERY);
    }
}

/// Makes two users, and has a host call from one to the other.
fn order_call(home: &Home, trial: plan::Trial<'_>, domain: Option<&str>) -> Outcome<String> {
    let domain = domain.ok_or("no test phone can log in: add [users] and [registrar]")?;
    let (store, own, password) = (home.store()?, home.name()?, identity::random()?);
    let plan::Trial { caller, to, site, listener, number, .. } = trial;
    let users = [1, 2].map(|phone| format!("{NAME}-{site}-{number}{phone}-{own}"));
    let call = DrillCall { edge: to, site, users, domain: domain.into(), password, listener };
    let removals = add_users(&store, &call)?;
    let caller = &caller.name;
    let link = Link::to(home, &store, caller).about(format!("host {caller} is not reached"));
    let result = link.and_then(|mut link| link.ask(&Request::Drill(call)));
    store.write(removals).and(result)
}

/// Removes the users of a drill that ended with this host. A full disk must not stop a start.
pub(crate) fn remove_users(store: &Store, host: &str) {
    let prefix = format!("{USER}{NAME}-");
    let left = store.list(&prefix).unwrap_or_default().into_iter();
    let own = left.filter(|(user, _)| user.contains(&format!("-{host}@")));
    drop(store.write(own.map(|(user, _)| (format!("{prefix}{user}"), None)).collect()));
}

fn add_users(
    store: &Store,
    DrillCall { users, domain, password, .. }: &DrillCall,
) -> Outcome<Vec<(String, Option<String>)>> {
    let entries = users.each_ref().map(|name| {
        let (md5, sha256) = account::hashes(name, domain, password);
        let (md5, sha256) = (account::digits(md5), account::digits(sha256));
        let row = json!({ "name": name, "domain": domain, "md5": md5, "sha256": sha256 });
        (format!("{USER}{}", account::address(name, domain)), Some(row.to_string()))
    });
    store.write(entries.to_vec())?;
    Ok(entries.into_iter().map(|(key, _)| (key, None)).collect())
}

#[cfg(test)]
mod tests;
