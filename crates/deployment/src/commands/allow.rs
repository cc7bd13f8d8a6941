//! `rehome hosting allow` and `forbid`: whether this host runs applications. Only its root decides.

use std::path::Path;

use serde_json::json;

use super::Report;
use crate::entries::Kind as _;
use crate::home::Home;
use crate::hosting::agent;
use crate::hosting::releases::AtHost;
use crate::hosting::seal::{self, KEY_FILE, Key};
use crate::hosting::unit::{Unit, systemctl};
use crate::layout::Layout;
use crate::{About as _, Outcome, identity, within};

const REPORTED_WITHIN_S: u64 = 10;

pub(super) fn allow(home: &Home, given: Option<&str>) -> Outcome<Report> {
    let store = home.store_of_member()?;
    let own = home.name()?;
    must_have_systemd(home)?;
    let layout = Layout::of(&store.settings()?)?;
    let allows = |host: &str| matches!(AtHost::get(&store, host), Ok(Some(it)) if it.is_allowed);
    let others = || layout.hosts().filter(|host| host.name != own);
    let key = match given {
        Some("-") => Key::parse(&first_line().about("standard input")?)?,
        Some(text) => Key::parse(text)?,
        None if seal::is_allowed() => Key::read()?,
        None => match others().find(|host| allows(&host.name)) {
            Some(host) => {
                return Err(format!(
                    "all hosts need the same key, and {} has one\n  remedy: run this command \
                     there, and here what it prints",
                    host.name
                ));
            }
            None => Key(identity::random()?),
        },
    };
    if seal::is_allowed() && Key::read()? != key {
        return Err("this host has another key\n  remedy: `rehome hosting forbid` first".into());
    }
    systemctl(&["enable", "--now", agent::UNIT])?;
    node_base::files::atomic::write(Path::new(KEY_FILE), &key.0).about(KEY_FILE)?;
    let mut text = format!("Host {own} runs what is deployed with this key.");
    if within(REPORTED_WITHIN_S, || allows(&own).then_some(()).ok_or_else(String::new)).is_err() {
        text += "\nIts service has not noticed: restart rehome-host if the package was upgraded.";
    }
    if given.is_some() {
        return Ok(Report { text, json: json!({ "allowed": true }), status: 0 });
    }
    text += " Keep it as secret as a password of root.";
    for host in others().filter(|host| host.works_on_calls()) {
        text += &format!("\n  at {}: sudo rehome hosting allow {}", host.name, key.0);
    }
    Ok(Report { text, json: json!({ "allowed": true, "key": key.0 }), status: 0 })
}

fn first_line() -> std::io::Result<String> {
    std::io::stdin().lines().next().unwrap_or(Ok(String::new()))
}

pub(super) fn forbid(home: &Home) -> Outcome<Report> {
    must_have_systemd(home)?;
    systemctl(&["disable", "--now", agent::UNIT])?;
    if seal::is_allowed() {
        std::fs::remove_file(KEY_FILE).about(KEY_FILE)?;
    }
    Unit::all().iter().try_for_each(Unit::remove)?;
    let text = "This host runs no applications. Their steps go to a host that does.".into();
    Ok(Report { text, json: json!({ "allowed": false }), status: 0 })
}

/// Without systemd nothing would confine an application, so none is run.
fn must_have_systemd(home: &Home) -> Outcome {
    let has_units = home.is_default()
        && Path::new("/run/systemd/system").exists()
        && systemctl(&["cat", agent::UNIT]).is_ok();
    if has_units {
        return Ok(());
    }
    Err("this host cannot confine applications, because it does not run under systemd with the \
         units of the package\n  remedy: allow them at other hosts, to which this one then sends \
         their steps; or run the application yourself, and give its section a `url`"
        .into())
}
