//! `rehome check`: what it prints of a configuration, and its exit status.

mod emergency;
mod protection;
mod site;
#[cfg(test)]
mod strangers;

use std::path::Path;
use std::process::ExitCode;

use node::probe::{self, Probed};
use node_config::sections::applications::Compiled;
use node_config::sections::emergency::routes::Routes;
use node_config::source::Source;
use node_config::{Checked, Mistake, Role, Warning};
use serde_json::json;

use protection::Summary;

/// What to do beyond reading the file.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Also connects to other sites, databases, the queue and HTTP servers, and fails if one of
    /// them, a port or a folder cannot be used.
    #[arg(long)]
    reach: bool,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

pub(crate) fn complain(mistakes: &[Mistake]) -> ExitCode {
    for mistake in mistakes {
        eprintln!("{mistake}");
    }
    let plural = if mistakes.len() == 1 { "" } else { "s" };
    eprintln!("{} mistake{plural}; nothing was started", mistakes.len());
    ExitCode::FAILURE
}

pub(crate) fn run(
    file: &Path,
    (name, role): (Option<&str>, Option<Role>),
    options: &Options,
    compiled: &Compiled,
) -> ExitCode {
    if deployment::is_deployment(file) {
        if options.reach {
            eprintln!("--reach tries nothing here: `rehome drill` tries a deployment");
        }
        return deployment::commands::check(file, options.json, compiled);
    }
    let mut checked = match Source::open(file, name, role, compiled) {
        Ok(source) if !source.names().is_empty() && role.is_none() => {
            return site::run(&file.display().to_string(), &source, options);
        }
        Ok(source) => node_config::examine_source(source),
        Err(mistake) => Err(vec![mistake]),
    };
    if let Ok((config, warnings)) = &mut checked
        && let Err(mistakes) = resolve_open_names(config, warnings)
    {
        checked = Err(mistakes);
    }
    let mut probed = Probed::default();
    let mut routes = Routes::default();
    if let Ok((config, warnings)) = &mut checked {
        routes = emergency::routes(config);
        probed = probe::probe(config, options.reach);
        warnings.append(&mut probed.warnings);
        warnings.extend(legs_in_memory(config));
    }
    // A file is often checked on another machine, or by another user, than it is meant for.
    let passes =
        checked.is_ok() && !routes.fail() && (probed.obstacles.is_empty() || !options.reach);
    match &checked {
        _ if options.json => println!("{}", json_of(&checked, &probed, &routes)),
        Ok((config, warnings)) => print(file, config, warnings, &probed, &routes),
        Err(mistakes) => return complain(mistakes),
    }
    if passes { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Warns of a server of release 0.5 whose restart would lose its trunk legs.
fn legs_in_memory(config: &node_config::Config) -> Option<Warning> {
    let is_old = node_stores::migrate::is_pending(config.site.data_dir.as_deref()?);
    let has_no_store = config.folder_of_events().is_some_and(|folder| !folder.exists());
    let what = "the earlier release keeps this server's trunk legs only in memory: save them with \
                its `rehome legs --csv` before you restart the server";
    (is_old && has_no_store && config.role.has_engine() && config.has_events()).then(|| Warning {
        line: 0,
        what: what.into(),
        remedy: None,
    })
}

/// Looks the names that a file leaves open up among the objects, or says that it cannot.
fn resolve_open_names(
    config: &node_config::Config,
    warnings: &mut Vec<Warning>,
) -> Result<(), Vec<Mistake>> {
    if config.open_names.is_empty() {
        return Ok(());
    }
    // A single server whose data folder has no directory yet will start without any object.
    let has_own_data = config.member.is_none()
        && config.site.data_dir.as_ref().is_some_and(|folder| folder.read_dir().is_ok());
    if let Ok(offices) = node_stores::offices::Offices::open(config)
        && (offices.has_directory() || has_own_data)
    {
        let mistakes = offices.catalog.unresolved();
        return if mistakes.is_empty() { Ok(()) } else { Err(mistakes) };
    }
    for name in &config.open_names {
        warnings.push(Warning { line: name.line, what: name.unchecked(), remedy: None });
    }
    Ok(())
}

fn print(
    file: &Path,
    config: &node_config::Config,
    warnings: &[Warning],
    probed: &Probed,
    routes: &Routes,
) {
    warnings.iter().for_each(|warning| println!("warning: {warning}"));
    probed.obstacles.iter().for_each(|obstacle| println!("warning: {obstacle}"));
    probed.reached.iter().for_each(|server| println!("reached: {server}"));
    let names = config.installed.taking_calls();
    if !names.is_empty() {
        println!("applications, in their order: {}", names.join(", "));
    }
    for table in config.route_table.iter().filter(|table| !table.summary.is_empty()) {
        println!("{}: {}", table.prefixes_file.display(), table.summary);
    }
    print!("{}", routes.text());
    Summary::of(config).iter().for_each(Summary::print);
    let (file, role) = (file.display(), config.role.as_str());
    if probed.obstacles.is_empty() {
        println!("{file}: role `{role}` can start");
    } else {
        println!("{file}: role `{role}` can start, but only once the remedies above are applied");
    }
}

/// `{"can_start", "role", "protection", "applications": [..], "warnings": [..], "reached": [..],
/// "mistakes": [{"file", "line", "what", "remedy"}], "obstacles": [the same], "emergency": [..]}`.
fn json_of(checked: &Checked, probed: &Probed, routes: &Routes) -> serde_json::Value {
    let (role, warnings, mistakes) = match checked {
        Ok((config, warnings)) => (Some(config.role.as_str()), warnings.as_slice(), &[][..]),
        Err(mistakes) => (None, &[][..], mistakes.as_slice()),
    };
    let applications = checked.iter().flat_map(|(config, _)| config.installed.taking_calls());
    json!({
        "can_start": checked.is_ok(),
        "role": role,
        "protection": checked.as_ref().ok().and_then(|(config, _)| Summary::of(config)),
        "applications": applications.collect::<Vec<_>>(),
        "warnings": warnings.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "mistakes": list(mistakes),
        "obstacles": list(&probed.obstacles),
        "emergency": routes,
        "reached": probed.reached,
    })
}

fn list(mistakes: &[Mistake]) -> Vec<serde_json::Value> {
    let one = |mistake: &Mistake| {
        let Mistake { file, line, what, remedy } = mistake;
        json!({ "file": file, "line": line, "what": what, "remedy": remedy })
    };
    mistakes.iter().map(one).collect()
}
