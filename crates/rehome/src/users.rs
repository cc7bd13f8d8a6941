//! The commands of `rehome users`: asks for passwords and prints what was done.

mod arguments;
mod in_force;
mod sheets;

use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::process::ExitCode;

use console::Term;
use node_config::Config;
use node_config::sections::applications::Compiled;
use node_stores::users::{ForwardOfAll, Manager, Password, Written, random_password};
use serde_json::{Map, Value, json};

use arguments::Add;
pub(crate) use arguments::Command;

const PASSWORD_BYTES_MAX: usize = 256;

/// What a command has to say, to people and to programs.
struct Report {
    text: String,
    json: Value,
    is_good: bool,
}

pub(crate) fn run(command: &Command, compiled: &Compiled) -> ExitCode {
    let common = command.common();
    let report = load(common.config.as_deref(), compiled)
        .and_then(|config| carry_out(command, &config))
        .unwrap_or_else(|text| Report { json: json!({ "error": text }), text, is_good: false });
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
        None => deployment::Home::find().config(compiled),
    }
}

fn carry_out(command: &Command, config: &Config) -> Result<Report, String> {
    // This makes the tenants that are objects known to the configuration.
    let catalog = node_stores::offices::Offices::open(config)?.catalog;
    let mut users = Manager::of(config)?;
    users.objection =
        Box::new(move |user, old, new| node_stores::users::objection(&catalog, user, old, new));
    let mut report = carry_out_on(command, config, &mut users)?;
    let file = config.users.as_ref().and_then(|users| users.configuration.as_ref());
    let file = file.map(|file| file.display().to_string()).unwrap_or_default();
    if config.source.process().is_some() && report.json["source"] == file {
        report.text += &format!("\nThe processes learn of it by `rehome apply {file}`.");
    } else if report.is_good && command.waits() {
        let warnings = in_force::wait(config);
        if !command.common().json {
            warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        }
        if !warnings.is_empty() {
            report.json["warnings"] = warnings.into();
        }
    }
    Ok(report)
}

fn carry_out_on(command: &Command, config: &Config, users: &mut Manager) -> Result<Report, String> {
    match command {
        Command::Add(arguments) => add(arguments, users),
        Command::Remove { user, .. } => Ok(written(&users.remove(user)?, "removed from")),
        Command::Lock { user, .. } => lock(user, users),
        Command::Unlock { user, generate, .. } => unlock(user, *generate, users),
        Command::Import { file, dry_run, tenant, .. } => {
            tenant.iter().try_for_each(|tenant| users.confine_to(tenant))?;
            sheets::import(file, *dry_run, config, users)
        }
        Command::Export(_) => Ok(sheets::export(users.list()?.users().collect())),
        Command::List(_) => list(users),
        Command::Check { user: None, .. } => {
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
            let password = if *password_stdin { from_stdin()? } else { ask("Password: ")? };
            let is_good = users.has_password(user, &password)?;
            let text =
                format!("this is {}the password of {user}", if is_good { "" } else { "not " });
            Ok(Report { text, json: json!({ "user": user, "password_fits": is_good }), is_good })
        }
    }
}

fn list(users: &mut Manager) -> Result<Report, String> {
    let listing = users.list()?;
    listing.mistakes.iter().for_each(|mistake| eprintln!("warning: {mistake}"));
    let mut all: Vec<Value> = listing.users().collect();
    for user in &mut all {
        let address = user["user"].as_str().unwrap_or_default();
        if let Some(forward) = users.forward_of_all(address)? {
            user["forward_all"] = forward.to.into();
        }
    }
    Ok(Report { text: table(&all), json: json!({ "users": all }), is_good: true })
}

fn add(add: &Add, users: &mut Manager) -> Result<Report, String> {
    let mut fields = json!(add.fields).as_object().cloned().unwrap_or_default();
    fields.retain(|key, value| !value.is_null() || add.unset.contains(key));
    let generated = add.generate.then(random_password).transpose()?;
    let password = || match &generated {
        Some(password) => Ok(Password::Set(password.clone())),
        None if add.password_stdin => from_stdin().map(Password::Set),
        None if add.no_password => Ok(Password::Remove),
        None if add.change && !add.ask_password => Ok(Password::Keep),
        None => match (ask("Password: ")?, ask("The same again: ")?) {
            (first, second) if first == second => Ok(Password::Set(first)),
            _ => Err("the two passwords differ; nothing was changed".into()),
        },
    };
    let done = users.put(&add.user, add.change, fields, password)?;
    let mut report = written(&done, if add.change { "changed in" } else { "added to" });
    name_forward(&mut report, &done.user, users);
    Ok(with_password(report, generated))
}

fn lock(user: &str, users: &mut Manager) -> Result<Report, String> {
    let fields = Map::from_iter([("locked".into(), true.into())]);
    let done = users.put(user, true, fields, || Ok(Password::Keep))?;
    let mut report = written(&done, "locked in");
    report.text += "\nIts registrations and the calls that it pays for end within seconds.";
    name_forward(&mut report, &done.user, users);
    Ok(report)
}

fn unlock(user: &str, generates: bool, users: &mut Manager) -> Result<Report, String> {
    let fields = Map::from_iter([("locked".into(), Value::Null)]);
    let generated = generates.then(random_password).transpose()?;
    let password = || Ok(generated.clone().map_or(Password::Keep, Password::Set));
    let done = users.put(user, true, fields, password)?;
    let mut report = written(&done, "unlocked in");
    name_forward(&mut report, &done.user, users);
    Ok(with_password(report, generated))
}

/// Tells of a forward of all calls, because a thief may have set it with the old password.
fn name_forward(report: &mut Report, user: &str, users: &Manager) {
    match users.forward_of_all(user) {
        Ok(Some(ForwardOfAll { to, switch })) => {
            report.text += &format!("\nA forward of all its calls to {to} is on. To end it:");
            report.text += &format!("\n  rehome objects patch {switch} on:=false");
            report.json["forward_all"] = to.into();
        }
        Ok(None) => {}
        // The change is made, and a generated password must still be shown.
        Err(why) => eprintln!("warning: the forward of {user} cannot be read: {why}"),
    }
}

fn with_password(mut report: Report, generated: Option<String>) -> Report {
    if let Some(password) = generated {
        report.text += &format!("\npassword, shown only now: {password}");
        report.json["password"] = password.into();
    }
    report
}

fn written(Written { user, source, was_public, warning }: &Written, how: &str) -> Report {
    if let Some(warning) = warning {
        eprintln!("warning: {warning}");
    }
    if *was_public {
        eprintln!(
            "note: only its owner can read {source} now; if the server runs as another user, give \
             the file to that user"
        );
    }
    let json = json!({ "user": user, "source": source });
    Report { text: format!("{user} was {how} {source}"), json, is_good: true }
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
    const KEYS: &str = "user algorithms dial calls_max calls_per_minute ring ring_s forward relay";
    if users.is_empty() {
        return "there is no user yet: `rehome users add` makes one".into();
    }
    let mut lines = vec![String::new(); 1 + users.len()];
    let used =
        ["numbers", "login", "outside_minutes_per_day", "locked", "email", "record", "forward_all"]
            .into_iter()
            .filter(|key| users.iter().any(|it| !it[key].is_null()));
    for key in KEYS.split(' ').chain(used) {
        let cells = std::iter::once(key.to_owned()).chain(users.iter().map(|it| cell(&it[key])));
        let cells: Vec<String> = cells.collect();
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        for (line, cell) in lines.iter_mut().zip(cells) {
            *line += &format!("{cell:<width$}  ");
        }
    }
    lines.iter().map(|line| line.trim_end()).collect::<Vec<_>>().join("\n")
}

fn cell(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        Value::Bool(true) => "yes".into(),
        Value::Array(all) if !all.is_empty() => all.iter().map(cell).collect::<Vec<_>>().join(","),
        _ => "-".into(),
    }
}
