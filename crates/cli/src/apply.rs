//! `rehome apply`: sends a file to all its processes, and commits it only if all have prepared it.
//!
//! The caller reads the file, because this crate does not know the configuration.

mod print;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

pub use admin_api::ConfigNote;
use admin_api::{ConfigOrder, ConfigReply, ConfigTicket};
use serde::Serialize;

use crate::client::{Client, ClientError};

/// The arguments of `rehome apply`.
#[derive(Clone, Debug, clap::Args)]
pub struct Arguments {
    /// A site file, or the file of one process.
    pub file: PathBuf,
    /// Lets each process check the file, shows the differences, and changes nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Leaves out these processes, because they do not run.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub without: Vec<String>,
    /// Where a process is reached, if not at the `admin.listen` of the file. For the file of one
    /// process, give the URL alone.
    #[arg(long, value_name = "NAME=URL")]
    pub admin: Vec<String>,
    /// The processes' token; REHOME_TOKEN when absent, and then the one in the file.
    #[arg(long)]
    pub token: Option<String>,
    /// How long each answer is waited for.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub wait_s: u64,
    /// Prints one JSON object.
    #[arg(long)]
    pub json: bool,
}

/// A process as the file names it.
#[derive(Clone, Default)]
pub struct Named {
    /// Empty in the file of one process.
    pub name: String,
    /// The URL of its admin API.
    pub admin: Option<String>,
    /// Its token.
    pub token: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Outcome {
    /// Every process that was not left out has the file.
    Applied,
    /// Every process would take it.
    DryRun,
    /// No process has changed.
    Refused,
    /// All had prepared it, and some did not confirm the commit.
    Partly,
}

#[derive(Serialize)]
struct Report {
    outcome: Outcome,
    /// What was found before any process was asked.
    mistakes: Vec<ConfigNote>,
    processes: Vec<Process>,
    left_out: Vec<String>,
}

#[derive(Serialize)]
struct Process {
    name: String,
    admin: Option<String>,
    is_applied: bool,
    /// Why it has not answered, or has refused.
    error: Option<String>,
    #[serde(flatten)]
    reply: ConfigReply,
    #[serde(skip)]
    client: Option<Client>,
}

impl Process {
    fn new(named: Named, arguments: &Arguments) -> Self {
        let given = arguments.admin.iter().rev().map(|given| name_and_url(given));
        let given = given.filter(|(name, _)| *name == named.name).map(|(_, url)| url).next();
        let admin = given.map(str::to_owned).or(named.admin);
        let token = arguments.token.clone().or_else(|| std::env::var("REHOME_TOKEN").ok());
        let client = match &admin {
            Some(url) => Client::new(url, token.or(named.token)).map_err(|it| it.to_string()),
            None => Err("it has no [admin] section, and so cannot be asked".into()),
        };
        let error = client.as_ref().err().cloned();
        let client = client.ok().map(|it| it.waiting(Duration::from_secs(arguments.wait_s)));
        let reply = ConfigReply::default();
        Self { name: named.name, admin, is_applied: false, error, reply, client }
    }

    fn post(&self, step: &str, body: &impl Serialize) -> Option<Result<ConfigReply, String>> {
        let said = self.client.as_ref()?.post(&format!("/v1/config/{step}"), body);
        Some(said.map_err(|error| match error {
            ClientError::Refused { error, .. } => error,
            ClientError::Unreachable { host, error } => match crate::tls::remedy(&error) {
                Some(remedy) => format!("TLS with {host} fails: {error}; {remedy}"),
                None if error.kind() == std::io::ErrorKind::TimedOut => {
                    format!("no answer from {host} in time")
                }
                None => format!("no answer from {host}: {error}"),
            },
            other => other.to_string(),
        }))
    }

    fn prepare(&mut self, text: &str, dry_run: bool) {
        let process = Some(self.name.clone()).filter(|name| !name.is_empty());
        match self.post("prepare", &ConfigOrder { text: text.into(), process, dry_run }) {
            Some(Ok(reply)) => self.reply = reply,
            Some(Err(error)) => self.error = Some(error),
            None => {}
        }
    }

    fn finish(&mut self, commits: bool) {
        let Some(ticket) = self.reply.ticket.take() else { return };
        // A prepared file that is not aborted is never used, and keeps others out for a minute.
        let said = self.post(if commits { "commit" } else { "abort" }, &ConfigTicket { ticket });
        if commits {
            self.error = said.and_then(Result::err);
            self.is_applied = self.error.is_none();
        }
    }

    fn is_willing(&self) -> bool {
        self.error.is_none() && self.reply.mistakes.is_empty()
    }
}

fn name_and_url(given: &str) -> (&str, &str) {
    given.split_once('=').unwrap_or(("", given))
}

/// All at once, so that the processes change within moments of each other.
fn at_each(processes: &mut [Process], step: impl Fn(&mut Process) + Sync) {
    let step = &step;
    std::thread::scope(|scope| {
        for process in processes {
            scope.spawn(move || step(process));
        }
    });
}

/// The names on the command line that the file does not have.
fn strangers(arguments: &Arguments, all: &[Named]) -> Vec<ConfigNote> {
    let names: Vec<_> = all.iter().map(|it| it.name.as_str()).collect();
    let given = arguments.without.iter().map(String::as_str);
    let given = given.chain(arguments.admin.iter().map(|given| name_and_url(given).0));
    let note = |name: &str| ConfigNote {
        line: 0,
        what: match name {
            "" => "--admin needs the name of a process, as in `e1=http://10.0.0.5:8080`".into(),
            _ => format!("the file has no [process.{name}]"),
        },
        remedy: match names[..] {
            [""] => "name no process: this is the file of one".into(),
            _ => format!("use one of: {}", names.join(", ")),
        },
    };
    let mut notes: Vec<_> = given.filter(|name| !names.contains(name)).map(note).collect();
    if all.iter().all(|it| arguments.without.contains(&it.name)) {
        let (what, remedy) = ("all processes are left out".into(), "shorten --without".into());
        notes.push(ConfigNote { line: 0, what, remedy });
    }
    notes
}

fn apply(arguments: &Arguments, file: Result<(&str, Vec<Named>), Vec<ConfigNote>>) -> Report {
    let left_out = arguments.without.clone();
    let file = file.and_then(|(text, all)| match strangers(arguments, &all) {
        mistakes if mistakes.is_empty() => Ok((text, all)),
        mistakes => Err(mistakes),
    });
    let (text, all) = match file {
        Ok(file) => file,
        Err(mistakes) => {
            return Report { outcome: Outcome::Refused, mistakes, processes: Vec::new(), left_out };
        }
    };
    let asked = all.into_iter().filter(|named| !left_out.contains(&named.name));
    let mut processes: Vec<_> = asked.map(|named| Process::new(named, arguments)).collect();
    at_each(&mut processes, |process| process.prepare(text, arguments.dry_run));
    let are_willing = processes.iter().all(Process::is_willing);
    at_each(&mut processes, |process| process.finish(are_willing));
    let outcome = if !are_willing {
        Outcome::Refused
    } else if arguments.dry_run {
        Outcome::DryRun
    } else if processes.iter().all(|process| process.is_applied) {
        Outcome::Applied
    } else {
        Outcome::Partly
    };
    Report { outcome, mistakes: Vec::new(), processes, left_out }
}

/// Applies a file, given as its text and its processes, or tells its mistakes. The exit status is
/// 1 if nothing was changed, and 3 if some processes may have changed and others not.
#[must_use]
pub fn run(arguments: &Arguments, file: Result<(&str, Vec<Named>), Vec<ConfigNote>>) -> ExitCode {
    let report = apply(arguments, file);
    let text = print::report(&arguments.file.display().to_string(), &report);
    match report.outcome {
        _ if arguments.json => println!("{}", serde_json::json!(report)),
        Outcome::Applied | Outcome::DryRun => print!("{text}"),
        Outcome::Refused | Outcome::Partly => eprint!("{text}"),
    }
    match report.outcome {
        Outcome::Applied | Outcome::DryRun => ExitCode::SUCCESS,
        Outcome::Refused => ExitCode::FAILURE,
        Outcome::Partly => ExitCode::from(3),
    }
}
