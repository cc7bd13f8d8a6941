//! The command line: a process of any role, the check of its configuration, and the commands
//! for operators.

mod help;

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use deployment::Home;
use node_base::log::output::Stderr;
use node_config::Role;
use node_config::sections::applications::Compiled;
use node_config::source::Source;
use tracing_subscriber::EnvFilter;

use crate::{apply, check, dev, explain, test_application, users};

/// The version, and the commit that `build.rs` has found.
const VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("REHOME_BUILT_FROM"), ")");

/// A SIP application server that keeps calls alive when a whole site dies.
#[derive(Debug, Parser)]
#[command(name = "rehome", version = VERSION, max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// The CA of an admin address that begins with https://; REHOME_CA when absent.
    #[arg(long, global = true, value_name = "FILE", overrides_with = "ca")]
    ca: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs a server in the foreground.
    ///
    /// After SIGTERM a lone node refuses new calls, and waits up to `limits.drain_s` for the
    /// others; a second signal ends it at once. SIGHUP reads the configuration again. Without
    /// --config it runs the service of this host of a deployment.
    #[command(after_help = "Examples:\n  rehome serve --config site1.toml\n  \
        rehome serve --config site1.toml --role engine\n  \
        rehome serve --config site.toml --name e1")]
    Serve(ConfigArguments),
    /// Checks a configuration and starts nothing.
    #[command(after_help = "Examples:\n  rehome check --config site1.toml\n  \
        rehome check --config site1.toml --reach\n  \
        rehome check --config site1.toml --role engine --json\n  \
        rehome check site.toml\n  rehome check site.toml --name e1 --reach")]
    Check(CheckArguments),
    /// Puts an edited configuration file in force, everywhere or nowhere.
    ///
    /// Routes, users, trunks, most limits and the certificates of listeners change at once. What
    /// needs a restart is named. The exit status is 1 if nothing was changed, and 3 if a process
    /// was lost in the middle: run the command again then.
    ///
    /// The file of a deployment reaches all its hosts, which restart in turn where that is needed.
    /// The status 3 then says that a host takes it later.
    #[command(after_help = apply::EXAMPLES)]
    Apply(cli::apply::Arguments),
    /// Where a dialled number would go, and why, without making a call.
    #[command(after_help = explain::EXAMPLES)]
    Explain(explain::Arguments),
    /// Runs your application with a node, a relay and phones in the browser.
    ///
    /// It starts the application again when a source file changes, also in mid-call, and prints
    /// each event, action and state. Configuration, logs and recordings are in .rehome-dev.
    #[command(after_help = dev::EXAMPLES)]
    Dev(dev::Arguments),
    /// Tests whether your application keeps its calls through crashes and failovers.
    #[command(after_help = test_application::EXAMPLES)]
    TestApplication(Box<test_application::Arguments>),
    /// SIP accounts, and locking stolen ones; by itself: who is registered.
    #[command(args_conflicts_with_subcommands = true)]
    #[command(after_help = "Examples:\n  rehome users\n  rehome users --user alice --json\n  \
        rehome users --admin http://10.0.0.5:8080,http://10.0.0.6:8080\n  \
        rehome users list")]
    Users {
        #[command(subcommand)]
        command: Option<users::Command>,
        #[command(flatten)]
        registered: cli::RegisteredArguments,
    },
    #[command(flatten)]
    Deployment(deployment::commands::Command),
    /// Becomes a program that ends with its parent.
    #[command(hide = true, after_help = "Examples:\n  rehome child -- rtpengine --foreground")]
    Child {
        /// The program and its arguments.
        words: Vec<std::ffi::OsString>,
    },
    #[command(flatten)]
    Operator(cli::Command),
    /// Lists all commands.
    #[command(name = "commands", after_help = "Examples:\n  rehome commands")]
    LongHelp,
    /// Prints the script with which a shell completes commands and options.
    #[command(after_help = "Examples:\n  source <(rehome completions bash)\n  \
        rehome completions fish > ~/.config/fish/completions/rehome.fish")]
    Completions {
        /// Which shell.
        shell: clap_complete::Shell,
    },
    /// Writes a manual page for each command.
    #[command(hide = true, after_help = "Examples:\n  rehome manual /usr/local/share/man/man1")]
    Manual {
        /// Where to; it must exist.
        folder: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct ConfigArguments {
    /// The configuration file (TOML).
    #[arg(long, short)]
    config: Option<PathBuf>,
    #[command(flatten)]
    part: PartArguments,
}

#[derive(Debug, clap::Args)]
struct PartArguments {
    /// Which process of a site file.
    #[arg(long)]
    name: Option<String>,
    /// Overrides the role in the file.
    #[arg(long, conflicts_with = "name")]
    role: Option<RoleArgument>,
}

#[derive(Debug, clap::Args)]
struct CheckArguments {
    /// The configuration file (TOML).
    #[arg(required_unless_present = "config", conflicts_with = "config")]
    file: Option<PathBuf>,
    /// The same as FILE.
    #[arg(long, short)]
    config: Option<PathBuf>,
    #[command(flatten)]
    part: PartArguments,
    #[command(flatten)]
    options: check::Options,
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
    Home::find().set_defaults_of_commands();
    let matches = help::short(Arguments::command()).get_matches();
    let Arguments { command, ca } =
        Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    ca.into_iter().for_each(cli::trust);
    match command {
        Command::Serve(arguments) => serve(&arguments, compiled),
        Command::Check(CheckArguments { file, config, part, options }) => check::run(
            &file.or(config).unwrap_or_default(),
            (part.name.as_deref(), part.role.map(Role::from)),
            &options,
            compiled,
        ),
        Command::Apply(arguments) => apply::run(&arguments, compiled),
        Command::Deployment(command) => deployment::commands::run(&command, compiled),
        Command::Child { words } => exit(deployment::service::become_child(&words)),
        Command::LongHelp => generate(|command| help::long(command).print_help()),
        Command::Completions { shell } => generate(|mut command| {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command, "rehome", &mut script);
            std::io::stdout().write_all(&script)
        }),
        Command::Manual { folder } => generate(|command| clap_mangen::generate_to(command, folder)),
        Command::Explain(arguments) => exit(explain::run(&arguments, compiled)),
        Command::Dev(arguments) => exit(dev::run(&arguments)),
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

/// Writes what clap derives from the commands.
fn generate(write: impl FnOnce(clap::Command) -> std::io::Result<()>) -> ExitCode {
    match write(Arguments::command()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: it cannot be written: {error}");
            ExitCode::FAILURE
        }
    }
}

fn exit(outcome: Result<(), String>) -> ExitCode {
    u8::from(outcome.inspect_err(|why| eprintln!("{why}")).is_err()).into()
}

fn serve(arguments: &ConfigArguments, compiled: &Compiled) -> ExitCode {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| Stderr);
    // An author who has set a subscriber keeps it. A line that cannot be written, because the
    // terminal is gone, is dropped: to report that on the same stream would panic.
    drop(log.log_internal_errors(false).try_init());
    let status = serve_with_log(arguments, compiled);
    Stderr::finish();
    status
}

fn serve_with_log(arguments: &ConfigArguments, compiled: &Compiled) -> ExitCode {
    // If this fails, so does `node::serve`, which then says why.
    drop(node::serve::survive_signals());
    let PartArguments { name, role } = &arguments.part;
    let path = match &arguments.config {
        Some(path) => path,
        None if name.is_some() || role.is_some() => return exit(Err("add --config FILE".into())),
        None => return exit(deployment::service::run(&Home::find(), compiled)),
    };
    let file = std::path::absolute(path).unwrap_or_else(|_| path.clone());
    tracing::info!(version = VERSION, file = %file.display(), pid = std::process::id(), "starting");
    let source = Source::open(path, name.as_deref(), role.map(Role::from), compiled);
    let (config, warnings) = match source
        .map_err(|mistake| vec![mistake])
        .and_then(node_config::load_source)
    {
        Ok(loaded) => loaded,
        Err(_) if deployment::is_deployment(path) => {
            return exit(Err("this is the file of a deployment: give it to `rehome init`".into()));
        }
        Err(mistakes) => {
            Stderr::finish();
            return check::complain(&mistakes);
        }
    };
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    if let Some(member) = &config.member
        && config.role.has_engine()
    {
        deployment::service::start_tunnels(&member.home);
    }
    match node::serve(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("ended, because it cannot start: {error}");
            ExitCode::FAILURE
        }
    }
}
