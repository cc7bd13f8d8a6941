//! The commands of `rehome users`: asks for passwords and prints what was done.

mod arguments;
mod change;
mod in_force;
mod sheets;
mod store;

use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::process::ExitCode;

use cli::{ClientError, UsersAtServer};
use console::Term;
use deployment::Home;
use node_config::Config;
use node_config::sections::applications::Compiled;
use node_stores::users::Manager;
use serde_json::{Value, json};

pub(crate) use arguments::Command;
use change::Change;
use store::Store;

const PASSWORD_BYTES_MAX: usize = 256;

/// What a command has to say, to people and to programs.
struct Report {
    text: String,
    json: Value,
    is_good: bool,
}

impl Report {
    fn warn(&mut self, command: &Command, warnings: Vec<String>) {
        if !command.common().json {
            for warning in &warnings {
                eprintln!("warning: {warning}");
            }
        }
        if !warnings.is_empty() {
            self.json["warnings"] = warnings.into();
        }
    }
}

pub(crate) fn run(command: &Command, compiled: &Compiled) -> ExitCode {
    let common = command.common();
    let report = carry_out(command, compiled).unwrap_or_else(|text| Report {
        json: json!({ "error": text }),
        text,
        is_good: false,
    });
    let printed = match (common.json, report.is_good) {
        (true, _) => writeln!(io::stdout(), "{}", report.json),
        (false, true) => writeln!(io::stdout(), "{}", report.text),
        (false, false) => writeln!(io::stderr(), "{}", report.text),
    };
    if report.is_good && printed.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The configuration of an engine: from its file, or that of this host of a deployment.
pub(crate) fn load(file: Option<&std::path::Path>, compiled: &Compiled) -> Result<Config, String> {
    match file.filter(|file| !deployment::is_deployment(file)) {
        Some(file) => {
            node_config::load(file, None, compiled).map(|(config, _)| config).map_err(|mistakes| {
                mistakes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
            })
        }
        None => Home::find().config(compiled),
    }
}

fn carry_out(command: &Command, compiled: &Compiled) -> Result<Report, String> {
    let common = command.common();
    let names_server = common.admin.is_some() || common.token.is_some();
    if common.config.is_some() || !names_server && Home::find().has_joined() {
        return carry_out_directly(command, &load(common.config.as_deref(), compiled)?);
    }
    let server = UsersAtServer::new(common.admin.as_deref(), common.token.clone()).map_err(told)?;
    let mut report = carry_out_on(command, Store::Server(&server))?;
    if report.is_good && command.waits() {
        report.warn(command, in_force::wait_at(&server));
    }
    Ok(report)
}

fn told(error: ClientError) -> String {
    match error {
        ClientError::Declined(why) => why,
        ClientError::Unreachable { .. } | ClientError::Refused { status: 401, .. } => {
            format!("{error}, or name its file with --config")
        }
        other => other.to_string(),
    }
}

fn carry_out_directly(command: &Command, config: &Config) -> Result<Report, String> {
    // This makes the tenants that are objects known to the configuration.
    let catalog = node_stores::offices::Offices::open(config)?.catalog;
    let mut users = Manager::of(config)?;
    users.offices = Some(catalog.into());
    let mut report = carry_out_on(command, Store::Direct(&mut users, config))?;
    let file = config.users.as_ref().and_then(|users| users.configuration.as_ref());
    let file = file.map(|file| file.display().to_string()).unwrap_or_default();
    if config.source.process().is_some() && report.json["source"] == file {
        report.text += &format!("\nThe processes learn of it by `rehome apply {file}`.");
    } else if report.is_good && command.waits() {
        report.warn(command, in_force::wait(config));
    }
    Ok(report)
}

fn carry_out_on(command: &Command, mut store: Store<'_>) -> Result<Report, String> {
    let common = command.common();
    let tenant = common.tenant.as_deref();
    let change = |store, user: &str, exists| Change::of(store, common.address(user)?, exists);
    match command {
        Command::Add(edit) => change(store, &edit.user, edit.change)?.edit(edit),
        Command::Set(edit) => change(store, &edit.user, true)?.edit(edit),
        Command::Remove { user, dry_run, yes, .. } => {
            change(store, user, true)?.remove(*dry_run, *yes)
        }
        Command::Lock { user, .. } => change(store, user, true)?.lock(),
        Command::Unlock { user, generate, .. } => change(store, user, true)?.unlock(*generate),
        Command::Import { file, also, dry_run, .. } => {
            let (users, config) = store.direct()?;
            tenant.iter().try_for_each(|tenant| users.confine_to(tenant))?;
            let options = node_stores::users::ImportOptions {
                is_dry_run: *dry_run,
                lifts_locks: also.is_some(),
            };
            sheets::import(file, options, config, users)
        }
        Command::Export(_) => Ok(sheets::export(store.list(tenant)?)),
        Command::List(_) => list(store, tenant),
        Command::Check { user: None, .. } => {
            let (users, config) = store.direct()?;
            let listing = users.list()?;
            let (count, mistakes) = (listing.users().len(), &listing.mistakes);
            let warnings = listing.warnings(config);
            let mut lines: String = mistakes.iter().map(|mistake| format!("{mistake}\n")).collect();
            lines.extend(warnings.iter().map(|warning| format!("warning: {warning}\n")));
            Ok(Report {
                text: format!("{lines}users that can be used: {count}"),
                json: json!({ "users": count, "mistakes": mistakes, "warnings": warnings }),
                is_good: mistakes.is_empty(),
            })
        }
        Command::Check { user: Some(user), password_stdin, .. } => {
            let (users, _) = store.direct()?;
            let password = if *password_stdin { from_stdin()? } else { ask("Password: ")? };
            let is_good = users.has_password(&common.address(user)?, &password)?;
            let text =
                format!("this is {}the password of {user}", if is_good { "" } else { "not " });
            Ok(Report { text, json: json!({ "user": user, "password_fits": is_good }), is_good })
        }
    }
}

fn list(mut store: Store<'_>, tenant: Option<&str>) -> Result<Report, String> {
    let mut all = store.list(tenant)?;
    if let Store::Direct(users, _) = store {
        for user in &mut all {
            store::complete(user, users)?;
        }
    }
    Ok(Report { text: table(&all), json: json!({ "users": all }), is_good: true })
}

fn ask(prompt: &str) -> Result<String, String> {
    let terminal = Term::stderr();
    if !terminal.is_term() || !io::stdin().is_terminal() {
        return Err("there is no terminal to ask for the password: add --password-stdin".into());
    }
    checked(terminal.write_str(prompt).and_then(|()| terminal.read_secure_line()))
}

fn from_stdin() -> Result<String, String> {
    let mut lines = io::stdin().lock().take(2 * PASSWORD_BYTES_MAX as u64).lines();
    checked(lines.next().transpose().map(Option::unwrap_or_default))
}

fn checked(line: io::Result<String>) -> Result<String, String> {
    let line = line.map_err(|error| format!("the password cannot be read: {error}"))?;
    let password = line.trim_start_matches('\u{feff}');
    match password.len() {
        1..=PASSWORD_BYTES_MAX => Ok(password.into()),
        _ => Err(format!("give a password of 1 to {PASSWORD_BYTES_MAX} bytes")),
    }
}

/// The columns are called as the keys of the JSON.
fn table(users: &[Value]) -> String {
    const ALWAYS: &str = "dial calls_max calls_per_minute ring ring_s forward relay";
    const IF_USED: &str =
        "numbers login outside_minutes_per_day locked email record forward_all display_name";
    let Some(first) = users.first() else {
        return "there is no user yet: `rehome users add` makes one".into();
    };
    // A server does not tell which hashes it has.
    let of_password = if first["algorithms"].is_null() { "has_password" } else { "algorithms" };
    let always: Vec<_> = ["user", of_password].into_iter().chain(ALWAYS.split(' ')).collect();
    let if_used: Vec<_> = IF_USED.split(' ').collect();
    cli::entries::table(users, &always, &if_used).trim_end().into()
}
