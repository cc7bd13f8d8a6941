//! `rehome check` and `rehome apply` for the file of a deployment.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use admin_api::ConfigDifference;
use node_config::live::values::Values;
use node_config::sections::applications::Compiled;
use node_config::sections::emergency::routes::Routes;
use node_config::source::Source;
use node_stores::directory::{Store, USER};
use node_stores::offices::judge_file;
use serde_json::json;

use super::office::Office;
use super::{Report, print};
use crate::entries::{Kind as _, Member, Retired, State};
use crate::home::{FILES, Home};
use crate::install::Installed;
use crate::layout::Layout;
use crate::link::{Link, not_joined};
use crate::proposal::{self, Proposal, Trial};
use crate::{About as _, Outcome, emergency_users, gate, within, working_copy};

/// Checks a file as each of its hosts would.
#[must_use]
pub fn check(file: &Path, as_json: bool, compiled: &Compiled) -> ExitCode {
    let report = Office::read(file, compiled).and_then(|office| {
        let known = Home::find().store().and_then(|it| Proposal::in_force(&it)).unwrap_or_default();
        let proposal = Proposal::read(file, office.text, &known)?;
        let trial = Trial::new()?;
        let hosts = trial.check(&proposal, compiled)?;
        let mut warnings = proposal.warnings(&hosts);
        proposal.refuse_flaws(&hosts, &[])?;
        emergency_users::refuse(&office.users, &hosts)?;
        let mut offices = office.objects.offices();
        let mut knows_objects = !offices.is_empty();
        if let Ok(store) = Home::find().store_of_member() {
            offices = store.offices()?;
            let in_force = trial.check(&known, compiled).unwrap_or_default();
            knows_objects = true;
            let judge = || judge_offices(&store, &proposal, &in_force, &hosts);
            warnings.extend(trial.among_files(judge)?);
            emergency_users::refuse(&store.list(USER)?, &hosts)?;
            gate::keep_edition(&store, &known.settings.text, &proposal.settings.text)?;
        }
        let mut routes = Routes::default();
        if let Some(catalog) = proposal::add_offices(&hosts, offices) {
            let open_names = &catalog.file().open_names;
            if knows_objects || open_names.is_empty() {
                routes = trial.among_files(|| Ok(Routes::of(&catalog)))?;
                warnings.extend(catalog.unresolved().into_iter().map(|mistake| mistake.what));
            } else {
                warnings.extend(open_names.iter().map(|name| name.unchecked()));
            }
        }
        let lines: String = warnings.iter().map(|it| format!("warning: {it}\n")).collect();
        Ok(Report {
            text: format!("{lines}{}{}: all hosts can start", routes.text(), file.display()),
            json: json!({ "can_start": true, "warnings": warnings, "emergency": routes }),
            status: routes.fail().into(),
        })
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
        let known = Proposal::in_force(&store)?;
        let text = working_copy::meant_by(&home, file, &text, &known.settings.text)?;
        let mut proposal = Proposal::read(file, text, &known)?;
        keep_newer_files(&home, file, &known, &mut proposal)?;
        proposal.refuse_flaws(&Trial::new()?.check(&proposal, compiled)?, &[])?;
        propose(&home, &known, &proposal, (!dry_run).then_some(*wait_s), compiled)
    });
    print(report, *json)
}

/// A file that was left beside `file` must not undo what has been applied since at another host.
fn keep_newer_files(home: &Home, file: &Path, known: &Proposal, new: &mut Proposal) -> Outcome {
    let time = |path: PathBuf| path.metadata().and_then(|it| it.modified()).ok();
    for (path, digest) in &mut new.settings.files {
        if let Some(in_force) = known.settings.files.get(path).filter(|it| *it != digest)
            && time(file.with_file_name(path)) < time(home.path(FILES).join(path))
            && home.store()?.has_had(digest)?
        {
            eprintln!(
                "warning: {path} here is an earlier one, and is left out unless you touch it"
            );
            digest.clone_from(in_force);
        }
    }
    Ok(())
}

/// Replaces `old`, unless another change comes between. Without `wait_s`,
/// it only says what would change.
pub(super) fn propose(
    home: &Home,
    old: &Proposal,
    new: &Proposal,
    wait_s: Option<u64>,
    compiled: &Compiled,
) -> Outcome<Report> {
    let (store, trial) = (home.store_of_member()?, Trial::new()?);
    let after = trial.check(new, compiled)?;
    let layout = Layout::of(&new.settings)?;
    layout.host(&home.name()?).map_err(|why| format!("{why}: remove it at another host"))?;
    refuse_harm_to_hosts(home, &store, &Layout::of(&old.settings)?, &layout)?;
    let before = trial.check(old, compiled).unwrap_or_default();
    let refuse_harm_to_offices = || {
        let warnings = trial.among_files(|| judge_offices(&store, new, &before, &after))?;
        refuse_early_successor(&store, old, new).map(|()| warnings)
    };
    let checked_until = store.end()?;
    for warning in refuse_harm_to_offices()? {
        eprintln!("warning: {warning}");
    }
    warn_of_tenants(&store, old, new, &after)?;
    // What an earlier release has let pass must not stand in the way of a command's own change.
    new.refuse_flaws(&after, &before)?;
    gate::keep_edition(&store, &old.settings.text, &new.settings.text)?;
    let users = store.list(USER)?;
    if emergency_users::find(&users, &after) != emergency_users::find(&users, &before) {
        emergency_users::refuse(&users, &after)?;
    }
    let differences = differences((old, &before), (new, &after));
    let known = old.warnings(&before);
    new.warnings(&after).difference(&known).for_each(|warning| eprintln!("warning: {warning}"));
    let mut text: String = differences.iter().map(line_of).collect();
    text += &super::next_steps::new_relays(&Layout::of(&old.settings)?, &layout);
    let Some(wait_s) = wait_s else {
        let json = json!({ "outcome": "dry_run", "differences": differences });
        return Ok(Report { text: text + "Nothing was changed.", json, status: 0 });
    };
    // The check can take seconds, so it holds other writers up only if one has come between.
    let check_again =
        || if store.end()? == checked_until { Ok(()) } else { refuse_harm_to_offices().map(drop) };
    home.store()?
        .publish_if(&old.settings, &new.settings, &new.contents, check_again)
        .about(&new.name)?;
    for (name, gone) in Member::all(&store)?.iter().filter(|(it, _)| layout.host(it).is_err()) {
        store.write(vec![Retired(name.clone()).entry(&gone.token), Member::removal(name)])?;
    }
    let (mut hosts, mut wait_s) = (BTreeMap::new(), wait_s);
    for name in layout.hosts().map(|host| &host.name) {
        let began = std::time::Instant::now();
        eprintln!("waiting for {name} ...");
        let problem = await_host(home, &store, name, &new.settings.edition(), wait_s).err();
        text += &format!("{name}: {}\n", problem.as_deref().unwrap_or("serves with it"));
        // Those behind a host that has run out of time wait for that one.
        wait_s = if began.elapsed().as_secs() >= wait_s { 1 } else { wait_s };
        hosts.insert(name, problem);
    }
    // A host can only be invited once the file names it, and it gets the file when it joins.
    let is_applied = hosts
        .iter()
        .all(|(name, problem)| problem.as_ref().is_none_or(|why| *why == not_joined(name)));
    let (outcome, status, last) = match is_applied {
        true => ("applied", 0, "The file is applied."),
        false => ("partly", 3, "The file is stored. Each host takes it when its obstacle is gone."),
    };
    let json = json!({ "outcome": outcome, "differences": differences, "problems": hosts });
    Ok(Report { text: text + last, json, status })
}

fn line_of(difference: &ConfigDifference) -> String {
    let ConfigDifference { key, before, after, needs_restart, .. } = difference;
    let [before, after] = [before, after].map(|it| it.as_deref().unwrap_or("(none)"));
    let how = if *needs_restart { " (restarts one host after the other)" } else { "" };
    format!("{key}: {before} -> {after}{how}\n")
}

fn await_host(home: &Home, store: &Store, name: &str, edition: &str, wait_s: u64) -> Outcome {
    Link::to(home, store, name)?;
    within(wait_s, || match State::get(store, name)?.unwrap_or_default() {
        state if state.runs == edition => Ok(()),
        state if !state.problems.is_empty() => Err(state.problems.join("; ")),
        state => Err(state.waits.unwrap_or_else(|| "it does not serve with it yet".into())),
    })
}

fn refuse_harm_to_hosts(home: &Home, store: &Store, old: &Layout, new: &Layout) -> Outcome {
    for name in Member::all(store)?.keys() {
        let Ok(was) = old.host(name) else { continue };
        let what = match new.host(name) {
            Ok(is) if is.site != was.site => {
                let remedy = "stop it, give it another name, wipe it, and let it join again";
                return Err(format!("{name} cannot change its site\n  remedy: {remedy}"));
            }
            // A service that is stopped moves the calls off its relay while all still know that.
            Ok(is) if old.has_further_relay(was) && !new.has_relay(is) => "takes its relay away",
            Ok(is) if was.works_on_calls() && !is.works_on_calls() => "takes its calls away",
            Ok(is) if new.ip(&is.address) == old.ip(&was.address) => continue,
            Ok(_) => "gives it another address",
            Err(_) => "would shut it out for good",
        };
        if Link::to(home, store, name).is_ok() {
            let remedy = "if you mean that, stop its service first";
            return Err(format!("host {name} runs, and this file {what}\n  remedy: {remedy}"));
        }
    }
    Ok(())
}

/// Checks a file together with the objects, and returns the warnings that the file alone does not
/// give. It also makes the tenants that are objects known to the check of the users.
fn judge_offices(
    store: &Store,
    proposal: &Proposal,
    old: &[Installed],
    new: &[Installed],
) -> Outcome<Vec<String>> {
    let offices = proposal.offices(store)?;
    // A file in force that fails the check may be repaired by any other.
    let present = proposal::add_offices(if old.is_empty() { new } else { old }, offices);
    let Some((present, file)) = present.zip(proposal::engine(new)) else { return Ok(Vec::new()) };
    let verdict = judge_file(&present, &present.with_file(file), store);
    let mut warnings = verdict.about(&proposal.name)?;
    let of_file = proposal.warnings(new);
    warnings.retain(|warning| !of_file.iter().any(|told| warning.ends_with(told)));
    Ok(warnings)
}

fn refuse_early_successor(store: &Store, old: &Proposal, new: &Proposal) -> Outcome {
    match store.objection(&old.settings, &new.settings)? {
        Some(office::Mistake { object, what, remedy, .. }) => {
            Err(format!("{object}: {what}\n  remedy: {remedy}"))
        }
        None => Ok(()),
    }
}

fn warn_of_tenants(store: &Store, old: &Proposal, new: &Proposal, hosts: &[Installed]) -> Outcome {
    for tenant in old.settings.tenants_missing_in(&new.settings) {
        if proposal::engine(hosts).is_some_and(|config| config.roster.tenant(&tenant).is_none()) {
            eprintln!(
                "warning: {tenant} leaves. Its voicemail, recordings and CDRs stay until \
                 `rehome objects purge {tenant}`"
            );
        }
    }
    for warning in store.surprises(&old.settings, &new.settings)? {
        eprintln!("warning: {warning}");
    }
    Ok(())
}

/// `[deployment]` in one line, without the sections of the sites, which may have secrets.
fn hosts_of(text: &str) -> Option<String> {
    let mut section = text.parse::<toml::Table>().ok()?.remove("deployment")?;
    section.as_table_mut()?.remove("site");
    Some(section.to_string())
}

/// Each key once, whichever processes it concerns.
fn differences(
    (old, before): (&Proposal, &[Installed]),
    (new, after): (&Proposal, &[Installed]),
) -> Vec<ConfigDifference> {
    let mut all: BTreeMap<String, ConfigDifference> = BTreeMap::new();
    for host in after {
        let earlier = before.iter().find(|it| it.host.name == host.host.name);
        // A host gets another address only while it is stopped, so none of its keys restarts it.
        let address = |it: &Installed| it.layout.ip(&it.host.address);
        if earlier.is_some_and(|earlier| address(earlier) != address(host)) {
            continue;
        }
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
    let are_relays_derived = before.iter().chain(after).all(|it| it.layout.runs_relays);
    let [before, after] = [old, new].map(|it| hosts_of(&it.settings.text));
    let mut needs_restart = false;
    if are_relays_derived && before != after {
        // The operator has not written these keys, so the line of the hosts stands for them.
        let is_of_relay = |key: &str| key.starts_with("media.relays.");
        needs_restart = all.values().any(|it| it.needs_restart && is_of_relay(&it.key));
        all.retain(|key, _| !is_of_relay(key));
    }
    let key = "deployment".into();
    let hosts = (before != after).then(|| ConfigDifference {
        key,
        before,
        after,
        needs_restart,
        ..ConfigDifference::default()
    });
    hosts.into_iter().chain(all.into_values()).chain(files).collect()
}
