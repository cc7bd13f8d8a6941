//! `list`, `add`, `set` and `remove` of tenants, numbers, trunks, routes and tokens. Each change
//! is one batch, which edits an entry where it is kept.

mod change;
mod follow;
mod help;
mod list;
mod routes;
mod unbilled;

use admin_api::{ObjectEdit, ObjectVerb, OfficeObject, TokenHolder};
use clap::{Args, Subcommand};
use serde_json::Value;

use super::Target;
use super::objects::{self, fields, kinds};
use crate::entries::Fields;
use crate::{Client, ClientError};
pub(super) use change::{How, adopt, headline};

/// The operator's own office in a path.
const OWN: &str = "-";
const NEEDS_ROLE: &str = "a token needs a role: add role=look to let it read, role=operate to let \
                          it also end calls and fail over, or role=administer for everything";

/// What a command is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Noun {
    Tenant,
    Number,
    Trunk,
    Route,
    Token,
}

/// What a command does. `Noun::describe` gives each verb its help.
#[derive(Clone, Debug, Subcommand)]
pub enum Verb {
    List {
        /// Lists only this tenant's; `-` is your own office.
        #[arg(long, value_name = "DOMAIN")]
        tenant: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    Add {
        #[command(flatten)]
        entry: Entry,
        #[arg(value_name = "FIELD=VALUE", help = fields::HELP)]
        fields: Vec<String>,
    },
    Set {
        #[command(flatten)]
        entry: Entry,
        #[arg(value_name = "FIELD=VALUE", help = fields::HELP, required = true)]
        fields: Vec<String>,
    },
    Remove {
        #[command(flatten)]
        entry: Entry,
        /// Erases the tenant without asking.
        #[arg(long)]
        yes: bool,
    },
}

/// The verbs of `rehome routes`.
#[derive(Clone, Debug, Subcommand)]
pub enum RouteVerb {
    #[command(flatten)]
    Usual(Verb),
    /// Lets tenants follow your routes in place of their own. It shows the change, and asks first.
    #[command(after_help = "Examples:\n  rehome routes follow --tenant acme.example\n  \
                            rehome routes follow --all --dry-run")]
    Follow(follow::Follow),
}

#[derive(Clone, Debug, Args)]
pub struct Entry {
    name: String,
    /// The tenant that it belongs to; your own office when absent.
    #[arg(long, value_name = "DOMAIN")]
    tenant: Option<String>,
    #[command(flatten)]
    how: How,
}

impl Noun {
    fn singular(self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::Number => "number",
            Self::Trunk => "trunk",
            Self::Route => "route",
            Self::Token => "token",
        }
    }

    /// The name of the command, and of the kind in a path.
    fn plural(self) -> String {
        format!("{}s", self.singular())
    }

    pub(super) fn run(self, verb: &Verb) -> Result<String, ClientError> {
        let (entry, text) = match verb {
            Verb::List { tenant, target } => return list::run(self, tenant.as_deref(), target),
            Verb::Add { entry, fields } => (entry, self.add(entry, fields)?),
            Verb::Set { entry, fields } => {
                (entry, entry.how.send(self.edit(entry, ObjectVerb::Patch, fields)?, false)?)
            }
            Verb::Remove { entry, yes } => (entry, self.remove(entry, *yes)?),
        };
        let is_own = entry.tenant.as_deref().is_none_or(|tenant| tenant == OWN);
        if self == Self::Route && is_own && !entry.how.target.json {
            return Ok(text + &routes::note_on_tenants(&entry.how.target.client()?));
        }
        Ok(text)
    }

    fn add(self, entry: &Entry, words: &[String]) -> Result<String, ClientError> {
        let client = entry.how.target.client()?;
        let path = self.path(&client, entry)?;
        if self.find(&client, &path)?.is_some() {
            let remedy = format!("`rehome {} set` changes it", self.plural());
            return Err(ClientError::Declined(format!(
                "{} exists already: {remedy}",
                title(&path)
            )));
        }
        let mut fields = fields::read(&kinds::schema_of(&client, &path)?, words)?;
        if self == Self::Token && fields.get("role").is_none_or(Value::is_null) {
            return Err(ClientError::Declined(NEEDS_ROLE.into()));
        }
        if self == Self::Route {
            routes::add_condition(&entry.name, &mut fields)?;
        }
        if self == Self::Tenant && !fields.contains_key("token_sha256") {
            let login = creation(format!("{path}/tokens/login"), Fields::new());
            return entry.how.add_with_login(creation(path, fields), login);
        }
        let generates = self == Self::Token && !fields.contains_key("sha256");
        entry.how.send(creation(path, fields), generates)
    }

    /// Every other removal can be undone, but that of a tenant erases its data for good.
    fn remove(self, entry: &Entry, is_confirmed: bool) -> Result<String, ClientError> {
        let edit = self.edit(entry, ObjectVerb::Delete, &[])?;
        if self != Self::Tenant || is_confirmed {
            return entry.how.send(edit, false);
        }
        let client = entry.how.target.client()?;
        let tenant = edit.path.clone();
        entry.how.send_after_asking(edit, || unbilled::describe(&client, &tenant))
    }

    /// The edit of an entry that exists.
    fn edit(
        self,
        entry: &Entry,
        verb: ObjectVerb,
        words: &[String],
    ) -> Result<ObjectEdit, ClientError> {
        let client = entry.how.target.client()?;
        let wanted = self.path(&client, entry)?;
        let Some(OfficeObject { path, .. }) = self.find(&client, &wanted)? else {
            return Err(self.missing(&wanted));
        };
        let mut edit = ObjectEdit { verb, path, if_match: Some("*".into()), ..Default::default() };
        if verb == ObjectVerb::Patch {
            edit.fields = Some(fields::read(&kinds::schema_of(&client, &edit.path)?, words)?);
        }
        Ok(edit)
    }

    fn missing(self, path: &str) -> ClientError {
        let mut text = format!("there is no {}: see `rehome {} list`", title(path), self.plural());
        if office_of(path) == OWN {
            text += ", and add --tenant for a tenant's";
        }
        if self == Self::Number {
            text += "\nA user's number is changed by `rehome users set USER numbers=...`.";
            text += "\nThat of a menu or a group is changed by `rehome objects patch`.";
        }
        ClientError::Declined(text)
    }

    fn path(self, client: &Client, entry: &Entry) -> Result<String, ClientError> {
        if entry.name.contains('/') {
            return Err(ClientError::Declined("give a name, and no path".into()));
        }
        if self == Self::Tenant {
            if entry.tenant.is_some() {
                return Err(ClientError::Declined("a tenant takes no --tenant".into()));
            }
            return Ok(entry.name.clone());
        }
        let office = tenant_meant(client, entry.tenant.as_deref())?.unwrap_or(OWN.into());
        Ok(format!("{office}/{}/{}", self.plural(), entry.name))
    }

    fn find(self, client: &Client, path: &str) -> Result<Option<OfficeObject>, ClientError> {
        if self == Self::Route {
            return routes::find(routes::of(client, office_of(path))?, name_of(path));
        }
        client.get_if_found(&objects::route(path))
    }
}

fn creation(path: String, fields: Fields) -> ObjectEdit {
    ObjectEdit { path, fields: Some(fields), if_absent: true, ..ObjectEdit::default() }
}

/// The tenant that `--tenant` names, or else the tenant whose token the command has.
fn tenant_meant(client: &Client, named: Option<&str>) -> Result<Option<String>, ClientError> {
    match named {
        Some(tenant) => Ok(Some(tenant.to_ascii_lowercase())),
        None => Ok(client.get::<TokenHolder>("/v1/token")?.tenant),
    }
}

fn office_of(path: &str) -> &str {
    path.split('/').next().unwrap_or(path)
}

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// A path in words, such as `trunk pbx of acme.example`.
fn title(path: &str) -> String {
    let Some(kinds) = path.split('/').nth(1) else { return format!("tenant {path}") };
    let kind = if kinds == "switches" { "switch" } else { kinds.trim_end_matches('s') };
    match office_of(path) {
        OWN => format!("{kind} {}", name_of(path)),
        tenant => format!("{kind} {} of {tenant}", name_of(path)),
    }
}
