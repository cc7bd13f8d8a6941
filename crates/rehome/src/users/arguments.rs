//! The arguments of the commands that keep users. None takes a password, since other users of the
//! machine can see arguments.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Lists all users, registered or not, and what they may do.
    #[command(after_help = "Examples:\n  rehome users list --tenant acme.example\n  \
        rehome users list --config office.toml --json")]
    List(Common),
    /// Adds a user. Only hashes of the password are stored.
    #[command(mut_arg("unset", |unset| unset.requires("change")))]
    #[command(
        after_help = "A tenant's phone logs in at the tenant's domain, with your own domain \
        as its outbound proxy.\n\n\
        Examples:\n  rehome users add 11@acme.example numbers=+493055501 --generate\n  \
        rehome users add erin -c office.toml --password-stdin < password.txt"
    )]
    Add(Box<Edit>),
    /// Changes the fields that you name, and keeps the others, also the password.
    #[command(mut_arg("change", |change| change.hide(true)))]
    #[command(after_help = "Examples:\n  rehome users set carol forward=dave ring_s:=null\n  \
        rehome users set 11@acme.example --generate")]
    Set(Box<Edit>),
    /// Adds and changes the users of a CSV file: all of them, or none.
    #[command(after_help = "The first line names the columns, such as name,password,numbers.\n\n\
        Examples:\n  rehome users import staff.csv --config office.toml --dry-run\n  \
        rehome users import staff.csv --config office.toml")]
    Import {
        /// The file, as a spreadsheet has saved it.
        // At a host of a deployment, the command changes its working directory.
        #[arg(value_parser = |path: &str| std::path::absolute(path))]
        file: PathBuf,
        /// With `locks`, a row may also unlock a user.
        #[arg(long, value_name = "WHAT", value_parser = ["locks"])]
        also: Option<String>,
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
    /// Removes a user, after listing the numbers, menus, groups and forwards that lead to it.
    #[command(after_help = "Examples:\n  rehome users remove 11@acme.example")]
    Remove {
        /// NAME or NAME@DOMAIN.
        user: String,
        /// Does not ask at a terminal, even if something leads to the user.
        #[arg(long)]
        yes: bool,
        /// Checks and shows the change, and stores nothing.
        #[arg(long)]
        dry_run: bool,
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
    #[command(mut_arg("tenant", |tenant| tenant.requires("user")))]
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
            Self::Add(edit) | Self::Set(edit) => &edit.common,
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
            Self::Add(edit) | Self::Set(edit) => !edit.wait.no_wait && !edit.dry_run,
            Self::Import { dry_run: true, .. }
            | Self::Remove { dry_run: true, .. }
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
    /// The tenant whose users are meant, so that their names need no domain.
    #[arg(long, value_name = "DOMAIN")]
    pub(super) tenant: Option<String>,
    /// Works on the users of this configuration, so that no server has to run. A host of a
    /// deployment needs none.
    #[arg(long, short)]
    pub(super) config: Option<PathBuf>,
    /// Asks the server at this admin address. Outside a deployment: REHOME_ADMIN, or this machine.
    #[arg(long, value_name = "URL", conflicts_with = "config")]
    pub(super) admin: Option<String>,
    /// Asks the server with this token. With --admin, or outside a deployment: REHOME_TOKEN.
    #[arg(long, conflicts_with = "config")]
    pub(super) token: Option<String>,
    /// Prints one JSON object.
    #[arg(long)]
    pub(super) json: bool,
}

impl Common {
    /// Adds the domain of `--tenant` to a name.
    pub(super) fn address(&self, user: &str) -> Result<String, String> {
        let Some(tenant) = &self.tenant else { return Ok(user.into()) };
        match user.split_once('@') {
            None => Ok(format!("{user}@{tenant}")),
            Some((_, domain)) if domain.eq_ignore_ascii_case(tenant) => Ok(user.into()),
            Some(_) => Err(format!("{user} is no user of {tenant}")),
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Edit {
    /// NAME, which is of the first domain of the registrar, or NAME@DOMAIN.
    pub(super) user: String,
    #[arg(value_name = "FIELD=VALUE", help = cli::fields::HELP)]
    words: Vec<String>,
    /// Checks and shows the change, and stores nothing.
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    wait: Wait,
    /// Does what `rehome users set` does.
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
    /// Takes keys out of the entry, so that their defaults count again.
    #[arg(long, value_name = "KEYS", value_delimiter = ',', hide_possible_values = true)]
    #[arg(value_parser = TYPES.map(|(field, _)| field))]
    unset: Vec<String>,
    #[command(flatten)]
    options: Fields,
}

impl Edit {
    /// The fields that the options and the words name. A null removes its field.
    pub(super) fn fields(&self) -> Result<cli::entries::Fields, String> {
        let mut fields = json!(self.options).as_object().cloned().unwrap_or_default();
        fields.retain(|key, value| !value.is_null() || self.unset.contains(key));
        let mut schema = json!({});
        for (field, kind) in TYPES {
            schema["properties"][field]["type"] = kind.into();
        }
        for (field, value) in cli::fields::read(&schema, &self.words).map_err(super::told)? {
            if field == "password" {
                return Err("use --generate, --ask-password or --password-stdin".into());
            }
            if schema["properties"][&field].is_null() {
                let known = TYPES.map(|(field, _)| field).join(", ");
                return Err(format!("`{field}` is no field of a user: use {known}"));
            }
            if fields.insert(field.clone(), value).is_some() {
                return Err(format!("give `{field}` once"));
            }
        }
        Ok(fields)
    }
}

/// The JSON type of each of [`Fields`]. No server may be running that could be asked for them.
const TYPES: [(&str, &str); 13] = [
    ("display_name", "string"),
    ("numbers", "array"),
    ("login", "string"),
    ("dial", "array"),
    ("calls_max", "integer"),
    ("calls_per_minute", "integer"),
    ("outside_minutes_per_day", "integer"),
    ("email", "string"),
    ("record", "boolean"),
    ("forward", "array"),
    ("ring", "string"),
    ("ring_s", "integer"),
    ("relay", "string"),
];

#[derive(Debug, Args, Serialize)]
#[command(next_help_heading = "Fields (--ring-s 20 is the same as ring_s=20)")]
struct Fields {
    /// The person's name.
    #[arg(long, value_name = "NAME")]
    display_name: Option<String>,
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
