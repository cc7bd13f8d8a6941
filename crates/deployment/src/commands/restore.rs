//! `rehome restore`. An empty machine takes a backup as it is. A running deployment takes it as an
//! ordinary change, which is checked and enters the history (decision 76).

mod file_guards;
mod saved;
mod server;

use std::path::PathBuf;

use admin_api::UndoReply;
use clap::{Args, ValueEnum};
use cli::progress::Progress;
use node_config::sections::applications::Compiled;
use node_config::sections::users::account;
use node_stores::directory::Settings;
use node_stores::offices::{Backup, Offices, Restore};
use office::undo::{Part, Permits};
use serde_json::{Value, json};

use super::export::Export;
use super::office::Office;
use super::{First, Report, apply, init};
use crate::archive::Archive;
use crate::home::Home;
use crate::install::Installed;
use crate::layout::{Layout, names};
use crate::proposal::{self, Proposal, Trial};
use crate::{About as _, Outcome, emergency_users, link, users_in_force};
pub(super) use saved::Saved;

const WAIT_S: u64 = 20;

/// The arguments of `rehome restore`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// What `rehome save` or `rehome export` has written.
    file: PathBuf,
    /// A file whose `[deployment]` replaces that of the export, for machines at new addresses.
    #[arg(long, value_name = "FILE")]
    hosts: Option<PathBuf>,
    /// Restores only DOMAIN, DOMAIN/KIND or DOMAIN/KIND/NAME, and asks first.
    #[arg(long, value_name = "PATH", conflicts_with = "hosts", allow_hyphen_values = true)]
    only: Option<String>,
    /// Also takes back what stays otherwise.
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    also: Vec<Also>,
    /// Checks and shows the changes, and stores nothing.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// With --only, makes the changes without asking.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) first: First,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Also {
    /// Lifts the locks and suspensions that have come since.
    Locks,
    /// Revives the tokens that were removed or replaced since. On an empty machine, it keeps the
    /// named tokens, which are revoked otherwise.
    Tokens,
    /// Brings back the objects of tenants that were erased since.
    Erased,
}

impl Arguments {
    fn permits(&self) -> Permits {
        Permits {
            locks: self.also.contains(&Also::Locks),
            tokens: self.also.contains(&Also::Tokens),
            erased: self.also.contains(&Also::Erased),
        }
    }
}

/// An export whose file has passed its checks, or with `--only` the file in force.
struct Job<'a> {
    home: &'a Home,
    arguments: &'a Arguments,
    compiled: &'a Compiled,
    proposal: Proposal,
    trial: Trial,
    hosts: Vec<Installed>,
    objects: Backup,
    users: Vec<Value>,
    /// The archive that the export was taken from, if any.
    saved: Option<Saved>,
}

pub(super) fn restore(home: &Home, arguments: &Arguments, compiled: &Compiled) -> Outcome<Report> {
    let name = arguments.file.display().to_string();
    let is_empty_machine = home.name().is_err();
    let mut saved = None;
    if Archive::is_one(&arguments.file) {
        let mut progress = Progress::new();
        let archive = Archive::open(&arguments.file, &mut progress)?;
        if let Some(files) = &archive.head.server {
            if !is_empty_machine || arguments.only.is_some() || arguments.hosts.is_some() {
                return Err(format!(
                    "{name} is of a single server, and comes back only as a whole, onto an empty \
                     machine. `rehome init` then makes a deployment of it"
                ));
            }
            drop(progress);
            return server::restore(&archive, files, arguments);
        }
        saved = Some(Saved::open(archive, &progress)?);
    }
    let Export { settings, contents, users, objects, .. } = match &saved {
        Some(saved) => saved.export()?,
        None => Export::read(&arguments.file)?,
    };
    if !is_empty_machine {
        for doubt in link::catch_up(home, &home.store_of_member()?)? {
            eprintln!("warning: {doubt}");
        }
    }
    let proposal = if arguments.only.is_none() {
        let settings = with_present_hosts(home, arguments, settings)?;
        Proposal { name, settings, contents, ..Proposal::default() }
    } else if is_empty_machine {
        return Err(
            "this machine is no host yet, so it takes a whole export: leave out --only".into()
        );
    } else {
        Proposal::in_force(&home.store()?)?
    };
    let trial = Trial::new()?;
    let hosts = trial.check(&proposal, compiled)?;
    let job = Job { home, arguments, compiled, proposal, trial, hosts, objects, users, saved };
    match &arguments.only {
        _ if is_empty_machine => job.found_deployment(),
        Some(path) => job.restore_part(path),
        None => job.restore_all(),
    }
}

impl Job<'_> {
    fn found_deployment(self) -> Outcome<Report> {
        let Self { home, arguments, compiled, proposal, hosts, objects, users, saved, .. } = self;
        proposal::add_offices(&hosts, objects.offices());
        let Users { rows: users, unusable } = Users::read(&users, &hosts)?;
        // The deployment has held these users, so none of them may keep it from coming back.
        let mut warnings = proposal.warnings(&hosts);
        warnings.extend(unusable);
        warnings.extend(emergency_users::find(&users, &hosts));
        let revokes_tokens = !arguments.permits().tokens;
        if revokes_tokens {
            warnings.extend(revoked_tokens_warning(&objects.named_tokens()));
        }
        if arguments.dry_run {
            let lines: String = warnings.iter().map(|it| format!("warning: {it}\n")).collect();
            let count = users.len();
            let text =
                format!("{lines}It can be restored, with {count} users. Nothing was changed.");
            let json = json!({ "outcome": "dry_run", "users": count, "warnings": warnings });
            return Ok(Report { text, json, status: 0 });
        }
        let advice = saved.as_ref().map(Saved::advice).transpose()?;
        let office = Office {
            users,
            objects,
            saved,
            is_restored: true,
            revokes_tokens,
            ..Office::default()
        };
        let mut report =
            init::found(home, (&proposal, office), &warnings, &arguments.first, compiled)?;
        if let Some(advice) = advice {
            report.text = format!("{}\n{advice}", report.text.trim_end());
            report.json["advice"] = advice.into();
        }
        Ok(report)
    }

    fn plan(
        &self,
        offices: &Offices,
        users: &[(String, String)],
        part: Option<Part>,
    ) -> Outcome<Restore<'_>> {
        let permits = self.arguments.permits();
        if self.saved.as_ref().is_some_and(Saved::has_sounds) {
            offices.plan_restore_with_sounds((&self.objects, users), part, permits)
        } else {
            offices.plan_restore((&self.objects, users), part, permits)
        }
    }

    /// The present offices, with the file of the job.
    fn offices(&self) -> Outcome<Offices> {
        Offices::open(&self.trial.act_as_engine(&self.hosts, self.home)?)
    }

    fn restore_part(&self, path: &str) -> Outcome<Report> {
        let mut offices = self.offices()?;
        let part = offices.part(path).ok_or("write DOMAIN, DOMAIN/KIND or DOMAIN/KIND/NAME")?;
        let users = Users::read(&self.users, &self.hosts)?.rows;
        let restore = self.plan(&offices, &users, Some(part))?;
        let trial = offices.restore(&restore, true).map_err(|error| error.to_string())?;
        if self.arguments.dry_run || trial.changes.is_empty() {
            self.put_sounds(&offices)?;
            return Ok(report(cli::undo::outcome(&trial), &trial));
        }
        if self.arguments.yes {
            let done = self.store(&mut offices, &restore)?;
            return Ok(report(cli::undo::outcome(&done), &done));
        }
        if self.arguments.first.start.json {
            return Ok(Report { status: 1, ..report(String::new(), &trial) });
        }
        print!("{}", cli::undo::listed(&trial));
        cli::undo::ask()?;
        let done = self.store(&mut offices, &restore)?;
        Ok(report(cli::undo::ending(&done), &done))
    }

    /// Checks the objects and the file together, and then stores first the file and then them.
    fn restore_all(self) -> Outcome<Report> {
        let mut offices = self.offices()?;
        let old = Proposal::in_force(&self.home.store()?)?;
        let permits = self.arguments.permits();
        let texts = (old.settings.text.as_str(), self.proposal.settings.text.as_str());
        file_guards::check(texts, (&offices, &self.objects), permits)?;
        let users = Users::read(&self.users, &self.hosts)?.rows;
        let restore = self.plan(&offices, &users, None)?;
        let mut reply = offices.restore(&restore, true).map_err(|error| {
            format!("{error}\nNothing was changed. With --only, you can restore a part.")
        })?;
        let new = Proposal { restored: restore.plan.edits.clone(), ..self.proposal.clone() };
        let wait_s = (!self.arguments.dry_run).then_some(WAIT_S);
        let mut report = apply::propose(self.home, &old, &new, wait_s, self.compiled)?;
        if !self.arguments.dry_run {
            let stored = self.store(&mut offices, &restore);
            reply = stored.about("the file is restored, but no object or user is")?;
        }
        report.text = cli::undo::listed(&reply) + &report.text;
        if !self.arguments.dry_run {
            let count = reply.changes.len();
            report.text += &format!("\n{count} objects and users were restored. Newer ones stay.");
        }
        report.json["users"] = users.len().into();
        report.json["objects"] = json!(reply);
        Ok(report)
    }

    fn store(&self, offices: &mut Offices, restore: &Restore<'_>) -> Outcome<UndoReply> {
        let mut done = offices.restore(restore, false).map_err(|error| error.to_string())?;
        self.put_sounds(offices)?;
        if !done.changes.is_empty() {
            for (host, why) in users_in_force::await_users(&self.home.0)? {
                done.warnings.push(format!("host {host} may not have the change yet: {why}"));
            }
        }
        Ok(done)
    }

    fn put_sounds(&self, offices: &Offices) -> Outcome {
        if self.arguments.dry_run {
            return Ok(());
        }
        let Some(saved) = &self.saved else {
            return Ok(());
        };
        saved.put_sounds(self.home, offices, self.compiled).map_err(|why| {
            format!("the objects are restored, but not all sounds: {why}\n  remedy: run this again")
        })
    }
}

/// An empty machine cannot know which tokens of a backup were revoked since, or were made by an
/// intruder. So it revokes all of them, and says which.
fn revoked_tokens_warning(tokens: &[office::Address]) -> Option<String> {
    let paths: Vec<_> = tokens.iter().map(ToString::to_string).collect();
    (!paths.is_empty()).then(|| {
        format!(
            "this restore revokes the named tokens {}. Make new ones with `rehome tokens add`. If \
             none of them was stolen or revoked, you can instead restore with `--also tokens`",
            paths.join(", ")
        )
    })
}

fn report(text: String, reply: &UndoReply) -> Report {
    Report { text: text.trim_end().into(), json: json!(reply), status: 0 }
}

/// The exported settings with the hosts of `--hosts`, or else with those of a running deployment.
fn with_present_hosts(
    home: &Home,
    arguments: &Arguments,
    mut settings: Settings,
) -> Outcome<Settings> {
    let name = arguments.file.display().to_string();
    if let Ok(present) = home.store().and_then(|store| store.settings()) {
        settings.text = with_hosts_of(&present.text, &settings.text).about(&name)?;
        settings.addresses = present.addresses;
    }
    if let Some(file) = &arguments.hosts {
        let text = std::fs::read_to_string(file).about(file.display())?;
        Layout::resolve(&file.display().to_string(), &text, &settings)?;
        settings.text = with_hosts_of(&text, &settings.text).about(&name)?;
    }
    let layout = Layout::resolve(&name, &settings.text, &settings)?;
    names::refuse_loopback(&layout, &settings).about(&name)?;
    settings.addresses = layout.addresses().clone();
    Ok(settings)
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
    fn read(exported: &[Value], hosts: &[Installed]) -> Outcome<Self> {
        let domains = proposal::domains(proposal::engine(hosts).into_iter());
        let mut users = Self::default();
        for user in exported {
            let row = user.to_string();
            match node_stores::users::account_of(&row, &domains) {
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
