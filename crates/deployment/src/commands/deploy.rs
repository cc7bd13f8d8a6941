//! `rehome deploy`: seals a folder as the next version of an application, and waits for the hosts.

use std::collections::BTreeMap;
use std::path::PathBuf;

use node_config::sections::applications::Compiled;
use node_config::source::applied::digest;
use node_stores::directory::Store;
use serde_json::json;
use supervision::hosted::Release;
use toml_edit::{Array, DocumentMut, Item, Table, value};

use super::{Report, apply};
use crate::home::Home;
use crate::hosting::bundle::Bundle;
use crate::hosting::overview::{self, Overview};
use crate::hosting::seal::{Key, Manifest};
use crate::hosting::{releases, unit};
use crate::layout::Layout;
use crate::link::Link;
use crate::proposal::Proposal;
use crate::{About as _, Outcome, now_s, within};

const MEMORY_MIB: u32 = 256;
const APPLY_WITHIN_S: u64 = 30;
/// Longer than a host waits for a version to answer.
pub(super) const WAIT_S: u64 = 90;

/// What `rehome deploy` takes.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The folder with the application's files. Hidden folders in it stay behind.
    folder: PathBuf,
    /// The name of the application. Default: that of the folder.
    #[arg(long)]
    name: Option<String>,
    /// A number that leads to it; may be repeated. Default: as before, and at first none.
    #[arg(long = "number", value_name = "NUMBER")]
    numbers: Vec<String>,
    /// The tenant whose application it is.
    #[arg(long, value_name = "DOMAIN")]
    tenant: Option<String>,
    /// The memory that it may use. Default: as before, and at first 256.
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u32).range(16..))]
    memory: Option<u32>,
    /// How long to wait for the hosts.
    #[arg(long, value_name = "SECONDS", default_value_t = WAIT_S)]
    wait_s: u64,
    /// Prints one JSON object.
    #[arg(long)]
    pub(super) json: bool,
    /// What runs in the folder. Default: as before, and at first its Python or JavaScript file.
    #[arg(last = true)]
    command: Vec<String>,
}

pub(super) fn deploy(home: &Home, arguments: &Arguments, compiled: &Compiled) -> Outcome<Report> {
    let store = home.store_of_member()?;
    let key = Key::read()?;
    let bundle = Bundle::read(&arguments.folder)?;
    let name = name_of(arguments)?;
    let earlier = releases::of(&store, &name)?;
    // Root must not seal a command that somebody else has written into the directory.
    let own = || earlier.iter().filter(|stored| key.open(&stored.sealed).is_ok());
    let before = own().find(|stored| !stored.is_rejected()).map(|stored| &stored.manifest);
    let command = match before {
        Some(before) if arguments.command.is_empty() => before.command.clone(),
        _ => bundle.command(&arguments.command)?,
    };
    let code = serde_json::to_string(&bundle).about(arguments.folder.display())?;
    let manifest = Manifest {
        application: name.clone(),
        number: earlier.first().map_or(1, |newest| newest.release.number.saturating_add(1)),
        command,
        memory_mib: arguments.memory.or(before.map(|it| it.memory_mib)).unwrap_or(MEMORY_MIB),
        code: digest(&code),
        deployed_at_s: now_s(),
    };
    let add = |file: &mut DocumentMut| add_section(file, &name, arguments);
    let add_all = |file: &mut DocumentMut| add(file).map(|()| add_numbers(file, &name, arguments));
    edit_file(home, None, compiled, &add_all)?;
    let release = releases::add(&store, &key.seal(&manifest), &code)?;
    edit_file(home, Some(APPLY_WITHIN_S), compiled, &add)?;
    eprintln!("starting version {}: {} ...", release.number, manifest.command.join(" "));
    let mut report = await_hosts(home, &store, (&name, release), arguments.wait_s)?;
    // A number keeps its old destination until the application answers.
    let hosts = Overview::of(&store, &Layout::of(&store.settings()?)?, &name)?.hosts;
    let is_served = hosts.values().flatten().any(|it| it.version == Some(release.number));
    if report.status != 1 && is_served {
        edit_file(home, Some(APPLY_WITHIN_S), compiled, &add_all)?;
    } else if !arguments.numbers.is_empty() || arguments.tenant.is_some() {
        report.text += "\nIts numbers are as they were.";
    }
    Ok(report)
}

fn name_of(arguments: &Arguments) -> Outcome<String> {
    let folder = arguments.folder.canonicalize().about(arguments.folder.display())?;
    let of_folder = folder.file_name().unwrap_or_default().display().to_string();
    let name = arguments.name.clone().unwrap_or(of_folder);
    if !unit::is_name(&name) {
        return Err(format!(
            "{name:?} cannot be the name of an application\n  remedy: give --name, with up to 64 \
             ASCII letters, digits, `-` and `_`"
        ));
    }
    Ok(name)
}

/// Applies an edit of the deployment's file, if it changes anything. Without `wait_s`, it is only
/// checked.
pub(super) fn edit_file(
    home: &Home,
    wait_s: Option<u64>,
    compiled: &Compiled,
    edit: &dyn Fn(&mut DocumentMut) -> Outcome,
) -> Outcome {
    let old = Proposal::in_force(&home.store()?)?;
    let mut file: DocumentMut = old.settings.text.parse().about(&old.name)?;
    edit(&mut file)?;
    let mut settings = old.settings.clone();
    settings.text = file.to_string();
    if settings.text.parse::<toml::Table>() == old.settings.text.parse() {
        return Ok(());
    }
    let new = Proposal {
        name: old.name.clone(),
        settings,
        contents: old.contents.clone(),
        ..Proposal::default()
    };
    apply::propose(home, &old, &new, wait_s, compiled).map(drop)
}

/// A new application gets no call until a number or a destination leads to it.
fn add_section(file: &mut DocumentMut, name: &str, arguments: &Arguments) -> Outcome {
    let mut without_heading = Table::new();
    without_heading.set_implicit(true);
    let all = file.entry("application").or_insert(Item::Table(without_heading));
    let is_new = all.get(name).is_none();
    if is_new {
        let mut section = Table::new();
        section["hosted"] = value(true);
        section["numbers"] = value(Array::new());
        let is_inline = all.is_inline_table();
        all[name] = if is_inline { value(section.into_inline_table()) } else { section.into() };
    }
    if all[name].get("hosted").and_then(Item::as_bool) != Some(true) {
        return Err(format!(
            "[application.{name}] is not a hosted one\n  remedy: give another --name, or write \
             `hosted = true` in place of its `url`"
        ));
    }
    if is_new && let Some(tenant) = &arguments.tenant {
        all[name]["tenant"] = value(tenant);
    }
    if is_new && let Some(order) = list_of(file, "applications", "order") {
        order.push(name);
    }
    Ok(())
}

/// The numbers are those of the tenant, so the two change together.
fn add_numbers(file: &mut DocumentMut, name: &str, arguments: &Arguments) {
    if let Some(tenant) = &arguments.tenant {
        file["application"][name]["tenant"] = value(tenant);
    }
    if !arguments.numbers.is_empty() {
        file["application"][name]["numbers"] = value(Array::from_iter(&arguments.numbers));
    }
}

pub(super) fn list_of<'a>(
    file: &'a mut DocumentMut,
    section: &str,
    key: &str,
) -> Option<&'a mut Array> {
    file.get_mut(section)?.as_table_like_mut()?.get_mut(key)?.as_array_mut()
}

/// Waits until each host in reach that allows applications runs a release, or it is rolled back.
pub(super) fn await_hosts(
    home: &Home,
    store: &Store,
    (name, release): (&str, Release),
    wait_s: u64,
) -> Outcome<Report> {
    let layout = Layout::of(&store.settings()?)?;
    let away = hosts_away(home, store, &layout);
    let version = release.number;
    let is_wanted = |it: &Overview| it.wanted().is_some_and(|wanted| wanted.release == release);
    // What stands when the time is over is reported below.
    drop(within(wait_s, || {
        let overview = Overview::of(store, &layout, name)?;
        let in_reach = overview.hosts.iter().filter(|(host, _)| !away.contains(host));
        let runs = in_reach.flat_map(|(_, it)| it).all(|it| it.version == Some(version));
        if runs || !is_wanted(&overview) { Ok(()) } else { Err(String::new()) }
    }));
    let overview = Overview::of(store, &layout, name)?;
    if !is_wanted(&overview) {
        return Ok(failure(&overview, release));
    }
    let mut text = String::new();
    let mut problems = BTreeMap::new();
    for (host, running) in &overview.hosts {
        let problem = match running {
            None => Some("it allows no applications, and sends their steps to another host"),
            Some(_) if away.contains(host) => Some("it is away, and follows when it returns"),
            Some(running) if running.version == Some(version) => None,
            Some(running) => Some(running.problem.as_deref().unwrap_or("it is still starting")),
        };
        text += &format!("{host}: {}\n", problem.unwrap_or("runs it"));
        problems.insert(host, problem);
    }
    let running = problems.values().filter(|problem| problem.is_none()).count();
    let is_whole = running > 0 && running == overview.hosts.values().flatten().count();
    text += &format!("Version {version} of {name} runs at {running} of {} hosts.", problems.len());
    let outcome = if is_whole { "running" } else { "partly" };
    let json = json!({ "outcome": outcome, "version": version, "problems": problems });
    Ok(Report { text, json, status: if is_whole { 0 } else { 3 } })
}

pub(super) fn hosts_away(home: &Home, store: &Store, layout: &Layout) -> Vec<String> {
    let names = layout.hosts().filter(|host| host.works_on_calls()).map(|host| host.name.clone());
    names.filter(|name| Link::to(home, store, name).is_err()).collect()
}

fn failure(overview: &Overview, release: Release) -> Report {
    let Overview { name, releases, .. } = overview;
    let version = release.number;
    let (outcome, why) = match releases.iter().find(|stored| stored.release == release) {
        Some(stored) if stored.is_rejected() => ("rolled_back", overview::rejection(stored)),
        _ => ("replaced", "replaced by another `rehome deploy`".into()),
    };
    let serving = overview.wanted().map(|stored| stored.release.number);
    let instead = serving.map_or("No version".into(), |number| format!("Version {number}"));
    Report {
        text: format!(
            "Version {version} was {why}.\n{instead} serves. `rehome hosting log {name}` has more."
        ),
        json: json!({ "outcome": outcome, "version": version, "why": why, "serving": serving }),
        status: 1,
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, FromArgMatches as _};

    use super::*;

    #[test]
    fn a_running_application_changes_its_tenant_only_with_its_numbers() {
        let command = Arguments::augment_args(clap::Command::new("deploy"));
        let words = command.get_matches_from(["deploy", "a", "--tenant", "new"]);
        let arguments = Arguments::from_arg_matches(&words).unwrap();
        let old = "[application.a]\nhosted = true\ntenant = 'old'\n";
        let mut file: DocumentMut = old.parse().unwrap();
        add_section(&mut file, "a", &arguments).unwrap();
        assert_eq!(file.to_string(), old);
        add_numbers(&mut file, "a", &arguments);
        assert_eq!(file["application"]["a"]["tenant"].as_str(), Some("new"));
    }

    #[test]
    fn the_section_is_added_to_a_file_of_any_style_and_replaces_no_server() {
        let command = Arguments::augment_args(clap::Command::new("deploy"));
        let words = command.get_matches_from(["deploy", "new", "--number", "600"]);
        let arguments = Arguments::from_arg_matches(&words).unwrap();
        for old in [
            "application.old.url = 'u'",
            "application = { old = { url = 'u' } }",
            "[application.old]\nurl = 'u'",
        ] {
            let mut file = format!("applications.order = ['old']\n{old}").parse().unwrap();
            assert!(add_section(&mut file, "old", &arguments).is_err());
            for _ in 0..2 {
                add_section(&mut file, "new", &arguments).unwrap();
            }
            add_numbers(&mut file, "new", &arguments);
            let read: serde_json::Value = toml::from_str(&file.to_string()).unwrap();
            assert_eq!(read["application"]["new"], json!({ "hosted": true, "numbers": ["600"] }));
            assert_eq!(read["applications"]["order"], json!(["old", "new"]));
        }
    }
}
