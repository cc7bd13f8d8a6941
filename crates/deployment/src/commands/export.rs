//! `rehome export` and `rehome restore`: all that an operator would have to type again.

use std::io::{self, Read as _};
use std::path::Path;

use node_config::sections::applications::Compiled;
use node_config::sections::users::account;
use node_config::sections::users::domains::Domains;
use node_stores::directory::{Contents, Settings, USER};
use node_stores::offices::Backup;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::office::Office;
use super::{First, Report, apply, init};
use crate::home::Home;
use crate::layout::{Layout, names};
use crate::proposal::{self, Proposal, Trial};
use crate::{About as _, Outcome, drill, edition};

const FORMAT: u32 = 1;
const WAIT_S: u64 = 20;
const EXPORT_BYTES_MAX: u64 = 4 << 30;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Export {
    rehome_export: u32,
    settings: Settings,
    contents: Contents,
    users: Vec<Value>,
    /// Release 0.3 reads an export that has none.
    #[serde(default, skip_serializing_if = "Backup::is_empty")]
    objects: Backup,
}

pub(super) fn export(home: &Home, file: &Path) -> Outcome<Report> {
    let store = home.store()?;
    let Proposal { settings, contents, .. } = Proposal::in_force(&store)?;
    let users = store.list(USER)?.into_iter().filter(|(user, _)| !user.starts_with(drill::NAME));
    let users: Vec<_> =
        users.map(|(user, row)| serde_json::from_str(&row).about(user)).collect::<Outcome<_>>()?;
    let (count, files, name) = (users.len(), settings.files.len(), file.display());
    if file.symlink_metadata().is_ok_and(|it| !it.is_file()) {
        return Err(format!("{name} is no plain file: name one"));
    }
    let objects = Backup::of(store.offices()?).with_notes(&store)?;
    let all = serde_json::to_vec_pretty(&Export {
        rehome_export: FORMAT,
        settings,
        contents,
        users,
        objects,
    });
    node_base::files::atomic::write(file, all.about(&name)?).about(&name)?;
    let text = format!("{name} has the deployment's file, {files} other files and {count} users.");
    Ok(Report { text, json: json!({ "file": file, "files": files, "users": count }), status: 0 })
}

/// The bound keeps a disk image or a device that was named by mistake out of the host's memory.
fn read_export(path: &Path) -> io::Result<String> {
    let too_large = || io::Error::other("it has more than 4 GiB: name a file of `rehome export`");
    let file = std::fs::File::open(path)?;
    if file.metadata()?.len() > EXPORT_BYTES_MAX {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    if file.take(EXPORT_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > EXPORT_BYTES_MAX {
        return Err(too_large());
    }
    connector::text_file::text(&bytes)
}

pub(super) fn restore(
    home: &Home,
    file: &Path,
    new_hosts: Option<&Path>,
    first: &First,
    compiled: &Compiled,
) -> Outcome<Report> {
    let name = file.display().to_string();
    let text = read_export(file).about(&name)?;
    let read = serde_json::from_str(&text).about(format!("{name} is no export of Rehome"))?;
    let Export { rehome_export: FORMAT, mut settings, contents, users, objects } = read else {
        return Err(format!("{name} is of a newer release of Rehome"));
    };
    if let Ok(present) = home.store().and_then(|store| store.settings()) {
        settings.text = with_hosts_of(&present.text, &settings.text).about(&name)?;
        settings.addresses = present.addresses;
    }
    if let Some(file) = new_hosts {
        let text = std::fs::read_to_string(file).about(file.display())?;
        Layout::resolve(&file.display().to_string(), &text, &settings)?;
        settings.text = with_hosts_of(&text, &settings.text).about(&name)?;
    }
    let layout = Layout::resolve(&name, &settings.text, &settings)?;
    names::refuse_loopback(&layout, &settings).about(&name)?;
    settings.addresses = layout.addresses().clone();
    let proposal = Proposal { name, settings, contents, restored: Backup::of(objects.offices()) };
    let hosts = Trial::new()?.check(&proposal, compiled)?;
    proposal::add_offices(&hosts, objects.offices());
    let domains = proposal::domains(proposal::engine(&hosts).into_iter());
    let Users { rows: users, unusable } = Users::read(&users, &domains)?;
    if home.name().is_err() {
        // The deployment has held these users, so none of them may keep it from coming back.
        let mut warnings = proposal.warnings(&hosts);
        warnings.extend(unusable);
        warnings.extend(edition::hidden_emergency_numbers(&users, &hosts));
        let office = Office { users, objects, ..Office::default() };
        return init::found(home, (&proposal, office), &warnings, first, compiled);
    }
    // In a running deployment, such a row would replace a user who may have been mended since.
    if !unusable.is_empty() {
        return Err(unusable.join("\n"));
    }
    if !objects.is_empty()
        && let Some(host) = home.store()?.hosts_without_objects()?.first()
    {
        return Err(format!(
            "host {host} cannot read the objects of this export: upgrade it first"
        ));
    }
    let old = Proposal::in_force(&home.store()?)?;
    let mut report = apply::propose(home, &old, &proposal, Some(WAIT_S), compiled)?;
    let count = users.len();
    for tenant in objects.restore(&home.store()?, &users)? {
        report.text += &format!("\n{tenant} was erased or replaced since, and is left out.");
    }
    report.text +=
        &format!("\n{count} users are as in the export. Those who were added since stay.");
    report.json["users"] = count.into();
    Ok(report)
}

/// The users of an export.
#[derive(Default)]
struct Users {
    /// The address and the row of each user, usable or not.
    rows: Vec<(String, String)>,
    /// A sentence for each user whom engines leave out. Changes at two hosts can leave such a user.
    unusable: Vec<String>,
}

impl Users {
    fn read(exported: &[Value], domains: &Domains) -> Outcome<Self> {
        let mut users = Self::default();
        for user in exported {
            let row = user.to_string();
            match node_stores::users::account_of(&row, domains) {
                Ok((address, _)) => users.rows.push((address, row)),
                Err(why) => {
                    let Some(address) = address_in(user) else {
                        return Err(format!("the user {}: {why}", user["name"]));
                    };
                    users.unusable.push(format!("{address} cannot log in or be called: {why}"));
                    users.rows.push((address, row));
                }
            }
        }
        Ok(users)
    }
}

/// The address in a user's row. Only a row that was edited by hand can lack it.
fn address_in(user: &Value) -> Option<String> {
    Some(account::address(user["name"].as_str()?, user["domain"].as_str()?))
}

/// The exported text with the present `[deployment]`, since hosts may have been replaced meanwhile.
fn with_hosts_of(present: &str, exported: &str) -> Result<String, toml_edit::TomlError> {
    let section = |text: &str| text.parse::<toml::Table>().ok()?.remove("deployment");
    let Some(hosts) = section(present).filter(|it| Some(it) != section(exported).as_ref()) else {
        return Ok(exported.into());
    };
    let mut rest: toml_edit::DocumentMut = exported.parse()?;
    rest.remove("deployment");
    Ok(format!("{rest}\n{}", toml::Table::from_iter([("deployment".into(), hosts)])))
}
