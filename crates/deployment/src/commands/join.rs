//! `rehome invite` and `rehome join`.

use std::net::{IpAddr, ToSocketAddrs as _};

use node_config::sections::applications::Compiled;
use node_config::source::applied::digest;
use node_stores::directory::Store;
use serde_json::json;

use super::{Report, Start, start};
use crate::entries::{Invitation, Kind as _, Retired, State};
use crate::home::{Home, TOKEN};
use crate::incarnation::Incarnation;
use crate::layout::{Host, Layout, port, without_brackets};
use crate::link::{self, Link, Request};
use crate::nat::{self, is_local};
use crate::{About as _, Outcome, gaps, identity, now_s};

const VALID_S: u64 = 86_400;

/// Returns the command for the machine that is to be `name`. An earlier token for it is void.
pub(super) fn invitation(home: &Home, store: &Store, own: &Host, name: &str) -> Outcome<String> {
    let token = format!("{}.{:.32}", link::pin(&home.read(identity::CA)?), identity::random()?);
    Invitation { token: digest(&token), until_s: now_s() + VALID_S, used_by: None }
        .put(store, name)?;
    Ok(format!("rehome join {} {token}", own.address))
}

pub(super) fn invite(home: &Home, name: &str) -> Outcome<Report> {
    let store = home.store()?;
    let layout = Layout::of(&store.settings()?)?;
    let own = layout.host(&home.name()?)?;
    if layout.host(name)?.name == own.name {
        return Err(format!("this host is {name}: run this at another one"));
    }
    let text = invitation(home, &store, own, name)?;
    Ok(Report { json: json!({ "host": name, "join": text }), text, status: 0 })
}

pub(super) fn join(
    home: &Home,
    (address, token): (&str, &str),
    how: &Start,
    compiled: &Compiled,
) -> Outcome<Report> {
    start::must_be_new(home)?;
    let pin = token.split_once('.').filter(|_| token.len() == 65);
    let (pin, _) =
        pin.ok_or("this is no token, which has 65 characters: copy the whole command")?;
    let found = (without_brackets(address), port::SERVICE).to_socket_addrs().about(address)?.min();
    let found = found.ok_or("the host has no address")?;
    let member =
        identity::make(home).map_err(|why| format!("{why}\n  remedy: run this with sudo"))?;
    let mut link = Link::open(None, found, pin, token.into()).map_err(|why| {
        format!("{why}\n  remedy: name the host that made the token, and see that its service runs")
    })?;
    // A token that is pasted at the wrong machine must not shut the right one out.
    let (name, ip): (String, IpAddr) = link.ask(&Request::Greet)?;
    if is_local(ip) {
        // The inviting host looks at the source, and this machine may have several addresses.
        if ip.is_ipv4() == found.is_ipv4() {
            link = Link::open(Some(ip), found, pin, token.into())?;
        }
    } else if link.ask(&Request::Source) != Ok(ip) || !nat::learn(home, ip)? {
        return Err(format!(
            "the token is for host {name} at {ip}, and this machine lacks that address\n  remedy: \
             run this there, or change that host's `address` and `rehome apply` the file"
        ));
    }
    link.ask::<()>(&Request::Join(member))?;
    link.token = home.read(TOKEN)?;
    let store = Store::open(&home.0)?;
    eprintln!("fetching users and settings ...");
    link.sync(home, &store)?;
    // The others take this host for an older one until it reports, and its service reports late.
    State::of_this_release().put(&store, &name)?;
    link.sync(home, &store)?;
    if Retired::all(&store)?.values().any(|Retired(earlier)| *earlier == name) {
        let layout = Layout::of(&store.settings()?)?;
        let site = layout.host(&name)?.site;
        Incarnation::new(home, &store, site).take_over()?;
        if layout.host(&name)?.works_on_calls() {
            gaps::note_new_disk(&store, site)?;
        }
    }
    let text = start::begin(home, store, &name, how, compiled)?;
    Ok(Report { text, json: json!({ "host": name }), status: 0 })
}
