//! `rehome check` of a site file: all its parts, with what several have in common said once.

use std::collections::BTreeMap;
use std::process::ExitCode;

use node::probe::{self, Probed};
use node_config::site_file::{Process, told_once};
use node_config::source::Source;
use serde_json::json;

use super::{Options, Summary, complain, list};

/// With `--json`: `{"can_start", "processes": [{"name", "role", "host", "applications"}],
/// "protection", "warnings", "reached", "mistakes", "obstacles", "emergency"}`.
pub(super) fn run(file: &str, source: &Source, options: &Options) -> ExitCode {
    let (parts, mistakes) = match source.examine_site(source.process()) {
        Ok(parts) => (parts, Vec::new()),
        Err(mistakes) if options.json => (Vec::new(), mistakes),
        Err(mistakes) => return complain(&mistakes),
    };
    let mut warned = BTreeMap::<_, Vec<&str>>::new();
    let (mut obstacles, mut reached) = (Vec::new(), Vec::<String>::new());
    for (Process { name, host, config }, warnings) in &parts {
        // The ports and folders of another machine cannot be tried from here.
        let is_here = host.is_none() || source.process().is_some();
        let probed = if is_here { probe::probe(config, options.reach) } else { Probed::default() };
        for warning in warnings.iter().chain(&probed.warnings) {
            warned.entry((warning.line, warning.to_string())).or_default().push(name);
        }
        obstacles.extend(probed.obstacles.into_iter().map(|it| (name.clone(), it)));
        reached.extend(probed.reached.into_iter().map(|server| format!("{server} ({name})")));
    }
    let obstacles = told_once(obstacles);
    let warnings = warned.iter().map(|((_, what), names)| format!("{what} ({})", names.join(", ")));
    let warnings: Vec<_> = warnings.collect();
    let processes = parts.iter().map(|(process, _)| process);
    // All parts have the same level, and engines also know the applications.
    let configs = processes.clone().map(|it| &it.config).filter(|it| it.role.is_of_site());
    let protection = configs.max_by_key(|it| it.role.has_engine()).and_then(Summary::of);
    let engine = processes.clone().find(|process| process.config.role.has_engine());
    let routes = engine.map(|it| super::emergency::routes(&it.config)).unwrap_or_default();
    if options.json {
        let one = |Process { name, host, config }: &Process<node_config::Config>| {
            let (role, applications) = (config.role.as_str(), config.installed.taking_calls());
            json!({ "name": name, "role": role, "host": host, "applications": applications })
        };
        let said = json!({
            "can_start": mistakes.is_empty(),
            "processes": processes.map(one).collect::<Vec<_>>(),
            "protection": protection,
            "warnings": warnings,
            "mistakes": list(&mistakes),
            "obstacles": list(&obstacles),
            "emergency": routes,
            "reached": reached,
        });
        println!("{said}");
    } else {
        warnings.iter().for_each(|warning| println!("warning: {warning}"));
        obstacles.iter().for_each(|obstacle| println!("warning: {obstacle}"));
        reached.iter().for_each(|server| println!("reached: {server}"));
        print!("{}", routes.text());
        protection.iter().for_each(Summary::print);
        for Process { name, host, config } in processes {
            let host = host.as_ref().map(|host| format!(" on {host}")).unwrap_or_default();
            println!("{file}: {name}, role `{}`, can start{host}", config.role.as_str());
        }
        if !obstacles.is_empty() {
            println!("{file}: apply the remedies above first");
        }
    }
    let passes = mistakes.is_empty() && !routes.fail() && (obstacles.is_empty() || !options.reach);
    if passes { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
