//! `rehome hosting`: the versions and logs of hosted applications, and the orders about them.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::time::Duration;

use admin_api::Level;
use node_config::sections::applications::Compiled;
use node_stores::directory::Store;
use serde_json::{Value, json};
use supervision::hosted::Standing;
use toml_edit::{DocumentMut, Item};

use super::{Report, allow, deploy};
use crate::entries::Kind as _;
use crate::home::Home;
use crate::hosting::overview::{self, Overview};
use crate::hosting::peers::Question;
use crate::hosting::releases::{self, Mark, Running};
use crate::hosting::unit::{LOG_LINES_MAX, LogLine};
use crate::hosting::{agent, launcher};
use crate::layout::Layout;
use crate::link::Link;
use crate::{About as _, Outcome};

const FOLLOW_EVERY: Duration = Duration::from_secs(1);

/// An order about hosted applications.
#[derive(Debug, clap::Subcommand)]
pub enum Order {
    /// Lets this host run applications, and prints the command for the other hosts.
    #[command(after_help = "Examples:\n  rehome hosting allow\n  rehome hosting allow KEY")]
    Allow {
        /// What the first host has printed; `-` reads it from standard input.
        key: Option<String>,
    },
    /// Stops all applications at this host, and deletes its key.
    #[command(after_help = "Examples:\n  rehome hosting forbid")]
    Forbid,
    /// What an application has printed at all hosts. Times are in UTC.
    #[command(after_help = "Examples:\n  rehome hosting log greeting\n  \
        rehome hosting log greeting --follow")]
    Log {
        /// The application.
        name: String,
        /// How many lines of each host; at most 2000.
        #[arg(long, short = 'n', default_value_t = 50)]
        lines: usize,
        /// Goes on printing new lines.
        #[arg(long, short, conflicts_with = "json")]
        follow: bool,
    },
    /// Goes back to the version before, also in mid-call.
    #[command(after_help = "Examples:\n  rehome hosting rollback greeting")]
    Rollback {
        /// The application.
        name: String,
    },
    /// Removes an application's section and all its versions. Let its calls end first.
    #[command(after_help = "Examples:\n  rehome hosting remove greeting")]
    Remove {
        /// The application.
        name: String,
    },
    /// Runs the part that starts applications, as the unit rehome-hosting does.
    #[command(hide = true, after_help = "Examples:\n  rehome hosting agent")]
    Agent,
    /// Becomes the application of the unit in which it runs.
    #[command(hide = true, after_help = "Examples:\n  rehome hosting launch")]
    Launch,
}

pub(super) fn run(home: &Home, order: Option<&Order>, compiled: &Compiled) -> Outcome<Report> {
    match order {
        None => show(home),
        Some(Order::Allow { key }) => allow::allow(home, key.as_deref()),
        Some(Order::Forbid) => allow::forbid(home),
        Some(Order::Log { name, lines, follow }) => log(home, name, *lines, *follow),
        Some(Order::Rollback { name }) => roll_back(home, name),
        Some(Order::Remove { name }) => remove(home, name, compiled),
        Some(Order::Agent) => match agent::serve()? {},
        Some(Order::Launch) => Err(launcher::run()),
    }
}

fn time(microseconds: i64) -> String {
    let moment = jiff::Timestamp::from_microsecond(microseconds).unwrap_or_default();
    moment.strftime("%Y-%m-%d %H:%M:%S").to_string()
}

fn show(home: &Home) -> Outcome<Report> {
    let store = home.store()?;
    let layout = Layout::of(&store.settings()?)?;
    let away = deploy::hosts_away(home, &store, &layout);
    let all = Overview::all(&store, &layout)?;
    let mut lines = Vec::new();
    let mut applications = BTreeMap::new();
    for overview in &all {
        lines.push(overview.name.clone());
        let hosts = show_hosts(overview, &away, &mut lines);
        let versions = show_versions(overview, &mut lines);
        applications.insert(&overview.name, json!({ "hosts": hosts, "versions": versions }));
    }
    if all.is_empty() {
        lines.push("No application is hosted. `rehome deploy FOLDER` adds one.".into());
    }
    let fails = all.iter().filter_map(Overview::finding).any(|it| it.level == Level::Alarm);
    let json = json!({ "applications": applications });
    Ok(Report { text: lines.join("\n"), json, status: fails.into() })
}

fn show_hosts(overview: &Overview, away: &[String], lines: &mut Vec<String>) -> Value {
    let mut all = json!({});
    for (host, running) in &overview.hosts {
        let without = |why: &str| Running { version: None, problem: Some(why.into()) };
        let running = match running {
            _ if away.contains(host) => without("the host is away"),
            None => without("the host allows no applications"),
            Some(running) => running.clone(),
        };
        let version = running.version.map_or("nothing".into(), |it| format!("version {it}"));
        let problem = running.problem.as_ref().map(|it| format!("; {it}")).unwrap_or_default();
        lines.push(format!("  {host} runs {version}{problem}"));
        all[host] = json!(running);
    }
    all
}

fn show_versions(overview: &Overview, lines: &mut Vec<String>) -> Vec<Value> {
    let wanted = overview.wanted().map(|stored| stored.release);
    let has_way_back = overview.releases.iter().filter(|it| !it.is_rejected()).count() > 1;
    let mut all = Vec::new();
    for stored in &overview.releases {
        let manifest = &stored.manifest;
        let state = if stored.is_rejected() {
            overview::rejection(stored)
        } else if wanted != Some(stored.release) {
            "earlier".into()
        } else if has_way_back && stored.standing != Standing::Proven {
            "current, on trial".into()
        } else {
            "current".into()
        };
        let when = time(manifest.deployed_at_s.saturating_mul(1_000_000).cast_signed());
        lines.push(format!(
            "  version {:<3} {when}  {:.8}  {state}",
            manifest.number, manifest.code
        ));
        all.push(json!({
            "version": manifest.number, "deployed_at_s": manifest.deployed_at_s,
            "digest": manifest.code, "command": manifest.command, "memory_mib": manifest.memory_mib,
            "standing": releases::word(stored.standing), "state": state,
        }));
    }
    all
}

fn find(store: &Store, name: &str) -> Outcome<Overview> {
    let overview = Overview::of(store, &Layout::of(&store.settings()?)?, name)?;
    if overview.releases.is_empty() {
        return Err(format!(
            "`{name}` has no versions\n  remedy: `rehome hosting` lists the names"
        ));
    }
    Ok(overview)
}

fn log(home: &Home, name: &str, mut lines: usize, follows: bool) -> Outcome<Report> {
    let store = home.store()?;
    let mut hosts = find(&store, name)?.hosts;
    hosts.retain(|_, running| running.is_some());
    let mut shown_until_us = BTreeMap::new();
    let mut silent = BTreeMap::new();
    loop {
        let question = Question::Log { application: name.into(), lines: lines.max(1) };
        let mut all = Vec::new();
        for host in hosts.keys() {
            let asked = Link::to(home, &store, host).and_then(|mut link| question.ask(&mut link));
            let mut its: Vec<LogLine> = asked.unwrap_or_else(|why| {
                if silent.insert(host, why.clone()).is_none() {
                    eprintln!("warning: the lines of {host} are missing: {why}");
                }
                Vec::new()
            });
            its.retain(|line| Some(&line.time_us) > shown_until_us.get(host));
            shown_until_us.extend(its.last().map(|line| (host, line.time_us)));
            all.extend(its.into_iter().map(|line| (host, line)));
        }
        all.sort_by_key(|(_, line)| line.time_us);
        let mut texts = Vec::new();
        let mut objects = Vec::new();
        for (host, LogLine { time_us, version, text, .. }) in all {
            texts.push(format!("{} {host} v{version} {text}", time(time_us)));
            let time_ms = time_us / 1_000;
            objects.push(
                json!({ "host": host, "time_ms": time_ms, "version": version, "text": text }),
            );
        }
        if !follows {
            let json = json!({ "lines": objects, "missing": silent });
            return Ok(Report { text: texts.join("\n"), json, status: 0 });
        }
        for text in texts {
            writeln!(std::io::stdout(), "{text}").about("standard output")?;
        }
        lines = LOG_LINES_MAX / 4;
        std::thread::sleep(FOLLOW_EVERY);
    }
}

fn roll_back(home: &Home, name: &str) -> Outcome<Report> {
    let store = home.store_of_member()?;
    let mut good = find(&store, name)?.releases;
    good.retain(|stored| !stored.is_rejected());
    let [current, before, ..] = &good[..] else {
        return Err(format!("{name} has no earlier version\n  remedy: deploy the earlier files"));
    };
    let mark = Mark::now(None, String::new());
    mark.put(&store, &Mark::name(name, current.release, Standing::Rejected))?;
    deploy::await_hosts(home, &store, (name, before.release), deploy::WAIT_S)
}

fn remove(home: &Home, name: &str, compiled: &Compiled) -> Outcome<Report> {
    let store = home.store_of_member()?;
    let edit = |file: &mut DocumentMut| {
        let hosted = file.get("application").and_then(|all| all.get(name)?.get("hosted"));
        if hosted.and_then(Item::as_bool) != Some(true) {
            return find(&store, name).map(drop);
        }
        if let Some(all) = file["application"].as_table_like_mut() {
            all.remove(name);
        }
        for (section, key) in [("applications", "order"), ("web", "applications")] {
            if let Some(list) = deploy::list_of(file, section, key) {
                list.retain(|entry| entry.as_str() != Some(name));
            }
        }
        Ok(())
    };
    deploy::edit_file(home, Some(deploy::WAIT_S), compiled, &edit)?;
    releases::remove_all(&store, name)?;
    Ok(Report { text: format!("{name} is removed."), json: json!({ "removed": name }), status: 0 })
}
