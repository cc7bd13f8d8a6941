//! The arguments of the commands that keep users. None takes a password, since other users of the
//! machine can see arguments.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde::Serialize;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Adds a user, or changes one. Only hashes of the password are stored.
    #[command(after_help = "Examples:\n  rehome users add carol --config office.toml\n  \
        rehome users add dave@example.com -c office.toml --generate --dial +44,0044\n  \
        rehome users add erin -c office.toml --password-stdin < password.txt\n  \
        rehome users add carol -c office.toml --change --forward dave --unset ring_s")]
    Add(Box<Add>),
    /// Lists all users, registered or not, and what they may do.
    #[command(after_help = "Examples:\n  rehome users list --config office.toml\n  \
        rehome users list --config office.toml --json")]
    List(Common),
    /// Adds and changes the users of a CSV file: all of them, or none.
    #[command(after_help = "The first line names the columns, such as name,password,numbers.\n\n\
        Examples:\n  rehome users import staff.csv --config office.toml --dry-run\n  \
        rehome users import staff.csv --config office.toml")]
    Import {
        /// The file, as a spreadsheet has saved it.
        // At a host of a deployment, the command changes its working directory.
        #[arg(value_parser = |path: &str| std::path::absolute(path))]
        file: PathBuf,
        /// The sheet has the users of this tenant, and needs no domain.
        #[arg(long, value_name = "DOMAIN")]
        tenant: Option<String>,
        /// Says what would change, and changes nothing.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        common: Common,
        #[command(flatten)]
        wait: Wait,
    },
    /// Prints all users as CSV, without their passwords.
    #[command(after_help = "Examples:\n  rehome users export --config office.toml > staff.csv")]
    Export(Common),
    /// Removes a user. Calls that have begun go on.
    #[command(after_help = "Examples:\n  rehome users remove carol --config office.toml")]
    Remove {
        /// NAME or NAME@DOMAIN.
        user: String,
        #[command(flatten)]
        common: Common,
        #[command(flatten)]
        wait: Wait,
    },
    /// Locks a user whose password was stolen, and ends all calls that the user pays for.
    #[command(after_help = "Its phones are logged out, and can only make emergency calls.\n\n\
        Examples:\n  rehome users lock carol@example.com\n  \
        rehome users lock carol --config office.toml")]
    Lock {
        /// NAME or NAME@DOMAIN.
        user: String,
        #[command(flatten)]
        common: Common,
        #[command(flatten)]
        wait: Wait,
    },
    /// Lifts the lock of a user.
    #[command(after_help = "Examples:\n  rehome users unlock carol@example.com --generate")]
    Unlock {
        /// NAME or NAME@DOMAIN.
        user: String,
        /// Also replaces the password by a random one, and prints that once.
        #[arg(long)]
        generate: bool,
        #[command(flatten)]
        common: Common,
        #[command(flatten)]
        wait: Wait,
    },
    /// Reads all users as a server does and says what is wrong, or tries the password of one.
    #[command(after_help = "Examples:\n  rehome users check --config office.toml\n  \
        rehome users check carol --config office.toml")]
    Check {
        /// NAME or NAME@DOMAIN, whose password is asked for.
        user: Option<String>,
        /// Takes the password from the first line of the standard input.
        #[arg(long, requires = "user")]
        password_stdin: bool,
        #[command(flatten)]
        common: Common,
    },
}

impl Command {
    pub(super) fn common(&self) -> &Common {
        match self {
            Self::Add(add) => &add.common,
            Self::List(common)
            | Self::Export(common)
            | Self::Import { common, .. }
            | Self::Remove { common, .. }
            | Self::Lock { common, .. }
            | Self::Unlock { common, .. }
            | Self::Check { common, .. } => common,
        }
    }

    /// Whether the command changes users, and then waits until the servers have the change.
    pub(super) fn waits(&self) -> bool {
        match self {
            Self::Add(add) => !add.wait.no_wait,
            Self::Import { dry_run: true, .. }
            | Self::List(_)
            | Self::Export(_)
            | Self::Check { .. } => false,
            Self::Import { wait, .. }
            | Self::Remove { wait, .. }
            | Self::Lock { wait, .. }
            | Self::Unlock { wait, .. } => !wait.no_wait,
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Wait {
    /// Returns once the change is stored, without waiting up to 2 s for the servers to read it.
    #[arg(long)]
    no_wait: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Common {
    /// The configuration of an engine, which says where the users are kept. A host of a deployment
    /// needs none.
    #[arg(long, short)]
    pub(super) config: Option<PathBuf>,
    /// Prints one JSON object.
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Add {
    /// NAME, which is of the first domain of the registrar, or NAME@DOMAIN.
    pub(super) user: String,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    wait: Wait,
    /// Changes a user who exists. What no option names stays as it is, also the password.
    #[arg(long)]
    pub(super) change: bool,
    /// Asks for the password, as is done for a new user anyway.
    #[arg(long, group = "password")]
    pub(super) ask_password: bool,
    /// Takes the password from the first line of the standard input.
    #[arg(long, group = "password")]
    pub(super) password_stdin: bool,
    /// Makes a random password, and prints it once.
    #[arg(long, group = "password")]
    pub(super) generate: bool,
    /// No phone can log in as this user; calls to the user are forwarded.
    #[arg(long, group = "password")]
    pub(super) no_password: bool,
    #[command(flatten)]
    pub(super) fields: Fields,
    /// Takes keys out of the entry, so that their defaults count again.
    #[arg(long, requires = "change", value_name = "KEYS", value_delimiter = ',', value_parser =
        ["dial", "calls_max", "calls_per_minute", "forward", "ring", "ring_s", "relay", "numbers",
         "login", "outside_minutes_per_day", "email", "record"])]
    pub(super) unset: Vec<String>,
}

#[derive(Debug, Args, Serialize)]
pub(super) struct Fields {
    /// The user's extensions, and public numbers with +. Calls show the first public one.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',')]
    numbers: Option<Vec<String>>,
    /// What phones log in with, if that is not the name.
    #[arg(long, value_name = "NAME")]
    login: Option<String>,
    /// Beginnings of the numbers that the user may dial beside `home_prefixes`.
    #[arg(long, value_name = "PREFIXES", value_delimiter = ',')]
    dial: Option<Vec<String>>,
    /// Calls at once.
    #[arg(long, value_name = "N")]
    calls_max: Option<u32>,
    /// Calls a minute.
    #[arg(long, value_name = "N")]
    calls_per_minute: Option<u32>,
    /// Minutes a day of the calls through trunks that the user pays for.
    #[arg(long, value_name = "N")]
    outside_minutes_per_day: Option<u32>,
    /// The address that gets the user's voicemail.
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// Whether the user's calls are recorded.
    #[arg(long, value_name = "BOOL")]
    record: Option<bool>,
    /// Users, numbers or URIs that are tried in turn when no phone takes a call.
    #[arg(long, value_name = "TARGETS", value_delimiter = ',')]
    forward: Option<Vec<String>>,
    /// How several phones ring.
    #[arg(long, value_parser = ["all", "in_order"])]
    ring: Option<String>,
    /// For how long the phones ring.
    #[arg(long, value_name = "SECONDS")]
    ring_s: Option<u32>,
    /// When the media of the user's calls goes through a relay.
    #[arg(long, value_parser = ["never", "nat", "always"])]
    relay: Option<String>,
}
