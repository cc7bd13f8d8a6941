//! `rehome check` and `rehome apply` for the file of a deployment.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use admin_api::ConfigDifference;
use node_config::live::values::Values;
use node_config::sections::applications::Compiled;
use node_config::source::Source;
use node_stores::directory::{Store, USER};
use serde_json::json;

use super::office::Office;
use super::{Report, print};
use crate::entries::{Kind as _, Member, Retired, State};
use crate::home::Home;
use crate::install::Installed;
use crate::layout::Layout;
use crate::link::Link;
use crate::proposal::{self, Proposal, Trial};
use crate::{Outcome, within};

/// Checks a file as each of its hosts would.
#[must_use]
pub fn check(file: &Path, as_json: bool, compiled: &Compiled) -> ExitCode {
    let report = Office::read(file, compiled).and_then(|office| {
        let known = Home::find().store().and_then(|it| Proposal::in_force(&it)).unwrap_or_default();
        let proposal = Proposal::read(file, office.text, &known)?;
        let warnings = proposal.warnings(&Trial::new()?.check(&proposal, compiled)?);
        let lines: String = warnings.iter().map(|it| format!("warning: {it}\n")).collect();
        let text = format!("{lines}{}: all hosts can start", file.display());
        Ok(Report { text, json: json!({ "can_start": true, "warnings": warnings }), status: 0 })
    });
    print(report, as_json)
}

/// Puts a file into the directory, and waits until the hosts in reach serve with it.
#[must_use]
pub fn apply(arguments: &cli::apply::Arguments, compiled: &Compiled) -> ExitCode {
    let cli::apply::Arguments { file, dry_run, wait_s, json, .. } = arguments;
    let home = Home::find();
    let report = home.store().and_then(|store| {
        if !arguments.without.is_empty() || !arguments.admin.is_empty() {
            return Err("this file reaches every host: leave out --without and --admin".into());
        }
        let text = Source::read(file).map_err(|mistake| mistake.to_string())?.text.0;
        let proposal = Proposal::read(file, text, &Proposal::in_force(&store)?)?;
        propose(&home, &proposal, (!dry_run).then_some(*wait_s), compiled)
    });
    print(report, *json)
}

/// Without `wait_s`, it only says what would change.
pub(super) fn propose(
    home: &Home,
    new: &Proposal,
    wait_s: Option<u64>,
    compiled: &Compiled,
) -> Outcome<Report> {
    let (store, trial) = (home.store()?, Trial::new()?);
    let (old, after) = (Proposal::in_force(&store)?, trial.check(new, compiled)?);
    let layout = Layout::of(&new.settings)?;
    layout.host(&home.name()?).map_err(|why| format!("{why}: remove it at another host"))?;
    refuse_harm(&store, &Layout::of(&old.settings)?, &after)?;
    let before = trial.check(&old, compiled).unwrap_or_default();
    let differences = differences((&old, &before), (new, &after));
    let (known, mut text) = (old.warnings(&before), String::new());
    new.warnings(&after).difference(&known).for_each(|warning| eprintln!("warning: {warning}"));
    for ConfigDifference { key, before, after, needs_restart, .. } in &differences {
        let [before, after] = [before, after].map(|it| it.as_deref().unwrap_or("(none)"));
        let how = if *needs_restart { " (restarts one host after the other)" } else { "" };
        text += &format!("{key}: {before} -> {after}{how}\n");
    }
    let Some(wait_s) = wait_s else {
        let json = json!({ "outcome": "dry_run", "differences": differences });
        return Ok(Report { text: text + "Nothing was changed.", json, status: 0 });
    };
    store.publish(&new.settings, &new.contents)?;
    for (name, gone) in Member::all(&store)?.iter().filter(|(it, _)| layout.host(it).is_err()) {
        store.write(vec![Retired(name.clone()).entry(&gone.token), Member::removal(name)])?;
    }
    let mut hosts = BTreeMap::new();
    for name in layout.hosts().map(|host| &host.name) {
        eprintln!("waiting for {name} ...");
        let problem = await_host(home, &store, name, &new.settings.edition(), wait_s).err();
        text += &format!("{name}: {}\n", problem.as_deref().unwrap_or("serves with it"));
        hosts.insert(name, problem);
    }
    let (outcome, status, last) = match hosts.values().all(Option::is_none) {
        true => ("applied", 0, "The file is applied."),
        false => ("partly", 3, "The file is stored, and each host takes it when it can."),
    };
    let json = json!({ "outcome": outcome, "differences": differences, "problems": hosts });
    Ok(Report { text: text + last, json, status })
}

fn await_host(home: &Home, store: &Store, name: &str, edition: &str, wait_s: u64) -> Outcome {
    Link::to(home, store, name)?;
    within(wait_s, || match State::get(store, name)?.unwrap_or_default() {
        state if state.runs == edition => Ok(()),
        state if !state.problems.is_empty() => Err(state.problems.join("; ")),
        state => Err(state.waits.unwrap_or_else(|| "it does not serve with it yet".into())),
    })
}

fn refuse_harm(store: &Store, old: &Layout, new: &[Installed]) -> Outcome {
    for Installed { host, .. } in new {
        let moves = old.host(&host.name).is_ok_and(|old| old.site != host.site);
        if moves && Member::get(store, &host.name)?.is_some() {
            let remedy = "give it another name, wipe it, and let it join again";
            return Err(format!("{} cannot change its site\n  remedy: {remedy}", host.name));
        }
    }
    let domains = proposal::domains(new.iter().flat_map(|it| it.configs.values()));
    let is_served =
        |user: &str| domains.iter().any(|it| user.ends_with(&format!("@{}", it.to_lowercase())));
    match store.list(USER)?.into_iter().find(|(user, _)| !is_served(user)) {
        Some((user, _)) => Err(format!(
            "{user} could no longer log in\n  remedy: keep [users] and that domain in \
             `registrar.domains`, or remove its users first"
        )),
        None => Ok(()),
    }
}

/// Each key once, whichever processes it concerns.
fn differences(
    (old, before): (&Proposal, &[Installed]),
    (new, after): (&Proposal, &[Installed]),
) -> Vec<ConfigDifference> {
    let mut all: BTreeMap<String, ConfigDifference> = BTreeMap::new();
    for host in after {
        let earlier = before.iter().find(|it| it.host.name == host.host.name);
        for (name, new) in &host.configs {
            let Some(old) = earlier.and_then(|it| it.configs.get(name)) else { continue };
            for it in Values::of(old).compare(old, new).0 {
                all.entry(it.key.clone()).or_insert(it.clone()).needs_restart |= it.needs_restart;
            }
        }
    }
    all.retain(|key, _| !key.starts_with("member."));
    let files =
        new.settings.files.iter().filter(|(path, it)| old.settings.files.get(*path) != Some(it));
    let files = files.map(|(path, _)| ConfigDifference {
        key: path.clone(),
        before: old.settings.files.get(path).map(|_| "its content".into()),
        after: Some("a new content".into()),
        ..ConfigDifference::default()
    });
    all.into_values().chain(files).collect()
}
