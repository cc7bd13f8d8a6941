//! `rehome init`: makes the directory of a new deployment at its first host.

use std::collections::BTreeSet;
use std::path::Path;

use node_config::sections::applications::Compiled;
use node_stores::directory::{FILE, Settings, Store, USER};
use serde_json::json;

use super::office::{Office, copy_events, copy_recordings};
use super::{First, Report, join, next_steps, start};
use crate::archive::Places;
use crate::entries::{Kind as _, Secret, State};
use crate::home::{Home, RECORDINGS, WORKING_COPY};
use crate::layout::{Host, Layout};
use crate::nat::{self, is_local};
use crate::proposal::{Proposal, Trial};
use crate::{About as _, Outcome, emergency_users, gaps, identity, now_s};

pub(super) fn init(
    home: &Home,
    file: &Path,
    first: &First,
    compiled: &Compiled,
) -> Outcome<Report> {
    start::must_be_new(home)?;
    let office = Office::read(file, compiled)?;
    let proposal = Proposal::read(file, office.text.clone(), &Proposal::default())?;
    let hosts = Trial::new()?.check(&proposal, compiled)?;
    let catalog = crate::proposal::add_offices(&hosts, office.objects.offices());
    if let Some(mistake) = catalog.and_then(|it| it.unresolved().into_iter().next()) {
        return Err(node_config::Mistake { file: proposal.name, ..mistake }.to_string());
    }
    proposal.refuse_flaws(&hosts, &[])?;
    emergency_users::refuse(&office.users, &hosts)?;
    let warnings = proposal.warnings(&hosts);
    found(home, (&proposal, office), &warnings, first, compiled)
}

/// Makes the first host from a proposal that has passed its checks with these warnings.
pub(super) fn found(
    home: &Home,
    (proposal, office): (&Proposal, Office),
    warnings: &BTreeSet<String>,
    first: &First,
    compiled: &Compiled,
) -> Outcome<Report> {
    let layout = Layout::of(&proposal.settings)?;
    let own = own_host(home, &layout, first.host.as_deref())?;
    if (office.recordings.is_some() || office.saved.is_some()) && !layout.has_edge(own) {
        return Err(format!(
            "{} keeps no voicemail: run this at the first host of a site",
            own.name
        ));
    }
    let member =
        identity::make(home).map_err(|why| format!("{why}\n  remedy: run this with sudo"))?;
    let store = new_directory(home, &office, member.entry(&own.name))?;
    let users = office.users.len();
    store
        .publish(&Settings::default(), &proposal.settings, &proposal.contents)
        .about(&proposal.name)?;
    let copy = |from: &Path| copy_recordings(from, &home.path(RECORDINGS)).about(from.display());
    let mut recordings = office.recordings.as_deref().map_or(Ok(0), copy)?;
    if let Some(saved) = &office.saved {
        recordings = saved.unpack(&places_of(home, proposal, own, compiled)?)?.stored_files;
    }
    let events = take_events(home, (proposal, &office), &layout, own, compiled)?;
    if office.is_restored {
        let head = office.saved.as_ref().map(|saved| &saved.archive.head);
        gaps::note_restore(&store, head, &layout.edges().map(|host| host.site).collect())?;
        for other in layout.edges().filter(|other| other.site != own.site) {
            gaps::note_new_disk(&store, other.site)?;
        }
    }

    let (mut joins, mut lines) = (json!({}), String::new());
    for other in layout.hosts().filter(|other| other.name != own.name) {
        let command = join::invitation(home, &store, own, &other.name)?;
        lines += &format!("\n  at {}:  {command}", other.name);
        joins[&other.name] = command.into();
    }
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    // The next command may make an object, before the service has reported the release.
    State::of_this_release().put(&store, &own.name)?;
    let started = start::begin(home, store, &own.name, &first.start, compiled)?;
    let file = home.path(WORKING_COPY);
    // Users that the file itself names stay in it, and are not counted.
    let mut copied = String::new();
    if users + recordings > 0 || events > 0 {
        // A restore unpacks its events without counting them.
        let counted = if events > 0 { format!(", {events} events") } else { String::new() };
        copied =
            format!("Copied: {users} users into the directory, {recordings} recordings{counted}. ");
    }
    let next =
        next_steps::of(&layout, &toml::from_str(&proposal.settings.text).unwrap_or_default());
    let text = format!(
        "{started}\n{copied}From now on, edit {}.\nWithin a day, run as root:{lines}\n{next}",
        file.display()
    );
    let json = json!({
        "host": own.name, "file": file, "users": users, "recordings": recordings, "events": events,
        "join": joins,
    });
    Ok(Report { text, json, status: 0 })
}

/// Gives the first host the events of an office, so that its bills go on. Returns their number.
fn take_events(
    home: &Home,
    (proposal, office): (&Proposal, &Office),
    layout: &Layout,
    own: &Host,
    compiled: &Compiled,
) -> Outcome<u64> {
    let Some(folder) = &office.events else { return Ok(0) };
    if !layout.has_edge(own) {
        eprintln!(
            "warning: {} keeps no events, so the office's trunk legs stay in {}",
            own.name,
            folder.display()
        );
        return Ok(0);
    }
    copy_events(folder, &places_of(home, proposal, own, compiled)?)
}

/// Makes the directory with all but the settings. `member` is the entry of the first host.
fn new_directory(home: &Home, office: &Office, member: (String, Option<String>)) -> Outcome<Store> {
    // An earlier attempt may have left the users of another file.
    for end in ["", "-wal", "-shm"] {
        drop(std::fs::remove_file(home.path(format!("{FILE}{end}"))));
    }
    let store = Store::open(&home.0)?;
    let secret = Secret {
        lines: vec![identity::random()?],
        is_second_new: false,
        retired: 0,
        founded_s: now_s(),
    };
    let mut entries = vec![secret.entry(""), member];
    if let Some(saved) = &office.saved {
        saved.fill(&store)?;
    } else {
        office.objects.install(&store)?;
        for (user, row) in &office.users {
            entries.push((format!("{USER}{user}"), Some(row.clone())));
        }
    }
    if office.revokes_tokens {
        store.revoke_named_tokens()?;
    }
    store.write(entries)?;
    Ok(store)
}

/// Where a host will have its stores.
fn places_of(home: &Home, proposal: &Proposal, own: &Host, compiled: &Compiled) -> Outcome<Places> {
    let hosts = Trial::new()?.check(proposal, compiled)?;
    let engine = crate::proposal::engine(&hosts).ok_or("no host of this file works on calls")?;
    let places = Places::of_host(home, &engine.clone().with_directory_in(&home.0));
    Ok(Places { site: own.site, ..places })
}

fn own_host<'a>(home: &Home, layout: &'a Layout, named: Option<&str>) -> Outcome<&'a Host> {
    if let Some(host) = named.map(|name| layout.host(name)).transpose()?
        && !is_local(layout.ip(&host.address))
        && nat::learn(home, layout.ip(&host.address))?
    {
        return Ok(host);
    }
    let meant = layout.hosts().filter(|host| named.is_none_or(|name| host.name == name));
    match meant.filter(|host| is_local(layout.ip(&host.address))).collect::<Vec<_>>()[..] {
        [own] => Ok(own),
        [] => Err("this machine does not have the host's `address`: run this there, or name a \
                   host behind NAT with --host"
            .into()),
        _ => Err("this machine has the addresses of several hosts: name one with --host".into()),
    }
}
