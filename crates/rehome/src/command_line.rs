//! The command line: a process of any role, the check of its configuration, and the commands
//! for operators.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use node::config::applications::Compiled;
use node::config::{self, Role};
use tracing_subscriber::EnvFilter;

use crate::{test_application, users};

/// A SIP application server that keeps calls alive when a whole site dies.
#[derive(Debug, Parser)]
#[command(name = "rehome", version, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs a node until it is told to end (SIGTERM) or dies.
    #[command(after_help = "Examples:\n  rehome serve --config site1.toml\n  \
        rehome serve --config site1.toml --role engine")]
    Serve(ConfigArguments),
    /// Checks a configuration and starts nothing.
    #[command(after_help = "Examples:\n  rehome check --config site1.toml\n  \
        rehome check --config site1.toml --role engine --json")]
    Check(CheckArguments),
    /// Plays calls against an application's server, kills what can die, and says what it misses.
    #[command(after_help = test_application::EXAMPLES)]
    TestApplication(Box<test_application::Arguments>),
    /// Shows who is registered: where, since when, with which phone. Subcommands keep the users.
    #[command(args_conflicts_with_subcommands = true)]
    #[command(after_help = "Examples:\n  rehome users\n  rehome users --user alice --json\n  \
        rehome users --admin http://10.0.0.5:8080,http://10.0.0.6:8080\n  \
        rehome users list --config office.toml")]
    Users {
        #[command(subcommand)]
        command: Option<users::Command>,
        #[command(flatten)]
        registered: cli::RegisteredArguments,
    },
    #[command(flatten)]
    Operator(cli::Command),
}

#[derive(Debug, clap::Args)]
struct ConfigArguments {
    /// The configuration file (TOML).
    #[arg(long, short)]
    config: PathBuf,
    /// Overrides the role in the file.
    #[arg(long)]
    role: Option<RoleArgument>,
}

#[derive(Debug, clap::Args)]
struct CheckArguments {
    #[command(flatten)]
    configuration: ConfigArguments,
    /// Prints one JSON object.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum RoleArgument {
    All,
    State,
    Engine,
    Balancer,
    Witness,
    Tap,
}

impl From<RoleArgument> for Role {
    fn from(role: RoleArgument) -> Self {
        match role {
            RoleArgument::All => Self::All,
            RoleArgument::State => Self::State,
            RoleArgument::Engine => Self::Engine,
            RoleArgument::Balancer => Self::Balancer,
            RoleArgument::Witness => Self::Witness,
            RoleArgument::Tap => Self::Tap,
        }
    }
}

pub(crate) fn run(compiled: &Compiled) -> ExitCode {
    match Arguments::parse().command {
        Command::Serve(arguments) => serve(&arguments, compiled),
        Command::Check(arguments) => check(&arguments, compiled),
        Command::TestApplication(arguments) => test_application::run(&arguments),
        Command::Users { command: Some(command), .. } => users::run(&command, compiled),
        Command::Users { command: None, registered } => cli::run(cli::Command::Users(registered)),
        Command::Operator(command) => {
            if matches!(command, cli::Command::Demo(_)) && compiled.names().next().is_some() {
                eprintln!("The demo makes plain calls, which pass no application of this program.");
            }
            cli::run(command)
        }
    }
}

fn complain(mistakes: &[config::Mistake]) -> ExitCode {
    for mistake in mistakes {
        eprintln!("{mistake}");
    }
    eprintln!("{} of the configuration to mend; nothing was started", mistakes.len());
    ExitCode::FAILURE
}

fn check(arguments: &CheckArguments, compiled: &Compiled) -> ExitCode {
    let ConfigArguments { config, role } = &arguments.configuration;
    let loaded = config::examine(config, role.map(Role::from), compiled);
    if arguments.json {
        println!("{}", json_of(&loaded));
        return if loaded.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    match loaded {
        Err(mistakes) => complain(&mistakes),
        Ok((config, warnings)) => {
            for warning in &warnings {
                println!("warning: {warning}");
            }
            let names = config.installed.taking_calls();
            if !names.is_empty() {
                println!("applications, in their order: {}", names.join(", "));
            }
            let file = arguments.configuration.config.display();
            println!("{file}: role `{}` can start", config.role.as_str());
            ExitCode::SUCCESS
        }
    }
}

/// `{"can_start", "role", "applications": [..], "warnings": [..],
/// "mistakes": [{"file", "line", "what", "remedy"}]}`.
fn json_of(loaded: &config::Checked) -> serde_json::Value {
    let mistake = |mistake: &config::Mistake| {
        serde_json::json!({
            "file": mistake.file,
            "line": mistake.line,
            "what": mistake.what,
            "remedy": mistake.remedy,
        })
    };
    let (role, warnings, mistakes) = match loaded {
        Ok((config, warnings)) => (Some(config.role.as_str()), warnings.as_slice(), &[][..]),
        Err(mistakes) => (None, &[][..], mistakes.as_slice()),
    };
    let applications = loaded.iter().flat_map(|(config, _)| config.installed.taking_calls());
    serde_json::json!({
        "can_start": loaded.is_ok(),
        "role": role,
        "applications": applications.collect::<Vec<_>>(),
        "warnings": warnings.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "mistakes": mistakes.iter().map(mistake).collect::<Vec<_>>(),
    })
}

fn serve(arguments: &ConfigArguments, compiled: &Compiled) -> ExitCode {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    // An author who has set a subscriber keeps it.
    drop(tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).try_init());
    let (config, warnings) =
        match config::load(&arguments.config, arguments.role.map(Role::from), compiled) {
            Ok(loaded) => loaded,
            Err(mistakes) => return complain(&mistakes),
        };
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    match node::serve(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}
