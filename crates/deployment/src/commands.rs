//! The commands that make and keep a deployment.

mod allow;
mod apply;
mod deploy;
mod export;
mod hosted;
mod init;
mod join;
mod next_steps;
mod office;
mod renew;
mod restore;
mod rotate_token;
mod save;
mod start;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use node_config::sections::applications::Compiled;
use serde_json::{Value, json};

use crate::entries::{Crash, Kind as _, Secret, State};
use crate::home::{Home, WORKING_COPY};
use crate::layout::Layout;
use crate::{Outcome, drill};
pub use apply::{apply, check};

/// A command for a host of a deployment. Its folder is `REHOME_HOME`, or `/var/lib/rehome/host`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Sets up the first host of a deployment, and says how others join.
    ///
    /// The file may be that of an office, whose users and voicemail are taken over. All is kept in
    /// REHOME_HOME, or else in /var/lib/rehome/host.
    #[command(after_help = "Examples:\n  rehome init office.toml\n\nThe file names the hosts:\n  \
        [deployment]\n  hosts = [\n    { name = \"a\", site = 1, address = \"10.1.0.1\" },\n    \
        { name = \"b\", site = 2, address = \"10.2.0.1\" },\n    \
        { name = \"w\", address = \"10.3.0.1\" },\n  ]")]
    Init {
        /// The file with `[deployment]`.
        file: PathBuf,
        /// How this host begins.
        #[command(flatten)]
        first: First,
    },
    /// Adds this machine to a deployment, replacing any earlier host of its name.
    #[command(after_help = "Examples:\n  rehome join a.example.net TOKEN")]
    Join {
        /// The host that has made the token.
        address: String,
        /// What `rehome init` or `rehome invite` has printed.
        token: String,
        /// How this host begins.
        #[command(flatten)]
        start: Start,
    },
    /// Prints the `join` command for a new or wiped machine; valid once, for a day.
    #[command(after_help = "Examples:\n  rehome invite b")]
    Invite {
        /// Its name in the deployment's file.
        host: String,
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Whether each host has the newest users and settings; exits with 1 if not.
    #[command(after_help = "Examples:\n  rehome hosts\n  rehome hosts --json")]
    Hosts {
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Proves with test calls that a failover would work. A failure is an alarm.
    #[command(after_help = "Examples:\n  rehome drill\n  rehome drill --json")]
    Drill {
        /// Also moves the address or the DNS records to the other host and back. A moved address
        /// breaks connections, and takes no SIP while a provider moves it.
        #[arg(long = "move")]
        moves: bool,
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Uploads a folder to all hosts as the next version of an application.
    ///
    /// The version takes over once it answers, also in mid-call. The exit status is 1 if it was
    /// rolled back, and 3 if a host takes it later. `rehome hosting allow` comes first.
    #[command(after_help = "Examples:\n  rehome deploy greeting --number 600\n  \
        rehome deploy . --name shop --memory 512 -- node dist/main.js")]
    Deploy(deploy::Arguments),
    /// Shows and manages the versions of the applications that the hosts run.
    #[command(after_help = "Examples:\n  rehome hosting\n  rehome hosting log greeting")]
    Hosting {
        /// What to do instead.
        #[command(subcommand)]
        order: Option<hosted::Order>,
        /// Prints one JSON object.
        #[arg(long, global = true)]
        json: bool,
    },
    /// Installs a renewed TLS certificate at all hosts, wherever its names are served.
    #[command(after_help = "Examples:\n  certbot renew --deploy-hook 'rehome renew'\n  \
        rehome renew /etc/letsencrypt/live/example.net")]
    Renew {
        /// The folder with fullchain.pem and privkey.pem. Default: RENEWED_LINEAGE of certbot.
        folder: Option<PathBuf>,
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Gives this host a new admin.token and look.token, and revokes the old ones at all hosts.
    ///
    /// All hosts must run. Nothing is restarted, and named tokens stay as they are.
    #[command(after_help = "Examples:\n  rehome rotate-token")]
    RotateToken {
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Makes a backup of everything, as one tar archive, while calls go on.
    ///
    /// It has the settings, users, objects and their history, hosted applications, prompts,
    /// voicemail, recordings, events and CDRs. Only its owner can read it. The exit status is 3 if
    /// another host may have had something that it lacks.
    #[command(after_help = "Examples:\n  rehome save /var/backups/rehome.tar\n  \
        rehome save rehome.tar --config /etc/rehome/rehome.toml")]
    Save(save::Arguments),
    /// Writes only the configuration, its files, the users and all objects, as JSON.
    #[command(after_help = "Examples:\n  rehome export office.json")]
    Export {
        /// Where to. It has passwords and keys, so only its owner can read it.
        file: PathBuf,
        /// Prints one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Restores a backup onto an empty machine, or into the running deployment.
    ///
    /// A running deployment gets settings, users, objects and prompts back. It keeps its newer
    /// objects, its locks and its tokens.
    #[command(after_help = "Examples:\n  rehome restore rehome.tar --dry-run\n  \
        rehome restore rehome.tar\n  rehome restore rehome.tar --only acme.example/menus/main")]
    Restore(restore::Arguments),
}

/// The options of a first host.
#[derive(Debug, Args)]
pub struct First {
    /// Which host this is, if the machine has the addresses of several, or is behind NAT.
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    #[command(flatten)]
    start: Start,
}

/// The options of a new host.
#[derive(Debug, Args)]
pub struct Start {
    /// Does not start the service: run `rehome serve` yourself.
    #[arg(long)]
    no_start: bool,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

/// What a command has to say, to people and to programs.
struct Report {
    text: String,
    json: Value,
    status: u8,
}

fn print(report: Outcome<Report>, as_json: bool) -> ExitCode {
    match &report {
        Ok(report) if as_json => println!("{}", report.json),
        Ok(report) => println!("{}", report.text),
        Err(error) if as_json => println!("{}", json!({ "error": error })),
        Err(error) => eprintln!("{error}"),
    }
    report.map_or(1, |report| report.status).into()
}

/// Runs a command, and prints its outcome.
#[must_use]
pub fn run(command: &Command, compiled: &Compiled) -> ExitCode {
    let home = &Home::find();
    match command {
        Command::Init { file, first } => {
            print(init::init(home, file, first, compiled), first.start.json)
        }
        Command::Join { address, token, start } => {
            print(join::join(home, (address, token), start, compiled), start.json)
        }
        Command::Invite { host, json } => print(join::invite(home, host), *json),
        Command::Hosts { json } => print(hosts(home), *json),
        Command::Drill { moves, json } => print(run_drill(home, *moves, *json), *json),
        Command::Deploy(arguments) => {
            print(deploy::deploy(home, arguments, compiled), arguments.json)
        }
        Command::Hosting { order, json } => {
            print(hosted::run(home, order.as_ref(), compiled), *json)
        }
        Command::Renew { folder, json } => {
            print(renew::renew(home, folder.clone(), compiled), *json)
        }
        Command::RotateToken { json } => print(rotate_token::rotate(home), *json),
        Command::Save(arguments) => print(save::save(home, arguments, compiled), arguments.json),
        Command::Export { file, json } => print(export::export(home, file), *json),
        Command::Restore(arguments) => {
            print(restore::restore(home, arguments, compiled), arguments.first.start.json)
        }
    }
}

fn hosts(home: &Home) -> Outcome<Report> {
    let store = home.store()?;
    let (layout, mut text, mut all) = (Layout::of(&store.settings()?)?, String::new(), Vec::new());
    for host in layout.hosts() {
        let (result, name, address) = (drill::host(home, host), &host.name, &host.address);
        let role = if host.site == 0 { "witness".into() } else { format!("site {}", host.site) };
        let site = Some(host.site).filter(|site| *site != 0);
        let problem = result.as_ref().err();
        let crashes = State::get(&store, name)?.unwrap_or_default().crashes;
        all.push(json!({
            "name": name, "site": site, "address": address, "problem": problem, "crashes": crashes,
        }));
        text +=
            &format!("{name:<8} {role:<8} {address:<20} {}\n", result.unwrap_or_else(|why| why));
        for Crash { program, count, cause } in crashes {
            text += &format!("{:<9}lately, `{program}` {cause} (failures: {count})\n", "");
        }
    }
    let (rotates, file) =
        (Secret::of(&store)?.is_known_to_retired(&store)?, home.path(WORKING_COPY));
    if rotates {
        text += "The secret is being rotated. That needs all hosts, and waits for older calls.\n";
    }
    text += &format!("To change the deployment, edit {} and `rehome apply` it.", file.display());
    let status = all.iter().any(|host| !host["problem"].is_null()).into();
    Ok(Report {
        text,
        json: json!({ "hosts": all, "file": file, "rotates_secret": rotates }),
        status,
    })
}

fn run_drill(home: &Home, moves: bool, is_quiet: bool) -> Outcome<Report> {
    let checks = drill::run(home, moves, &|drill::Check { what, passed, detail }| {
        if !is_quiet {
            println!("{:<7}{what}: {detail}", if *passed { "ok" } else { "FAILED" });
        }
    })?;
    let failed = checks.iter().filter(|check| !check.passed).count();
    let layout = Layout::of(&home.store()?.settings()?)?;
    let mut notes = Vec::from_iter(next_steps::private_edges(&layout));
    notes.extend(next_steps::nothing_follows(&layout));
    if !moves && layout.address.is_some() {
        let who = if layout.has_bgp() { "the routers" } else { "the provider" };
        notes.push(format!("Not tried: whether {who} would move the address. `--move` tries it."));
    }
    let verdict = match failed {
        0 => "The drill has passed.".into(),
        _ => format!("{failed} of {} checks have failed.", checks.len()),
    };
    Ok(Report {
        text: notes.iter().map(|note| format!("{note}\n")).chain([verdict]).collect(),
        json: json!({ "passed": failed == 0, "checks": checks, "notes": notes }),
        status: (failed > 0).into(),
    })
}
