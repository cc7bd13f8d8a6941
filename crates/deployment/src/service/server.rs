//! Answers the other hosts, and admits a machine that has an invitation.

use std::collections::VecDeque;
use std::net::{IpAddr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use node_base::log::limiter::LogLimiter;
use node_config::source::applied::digest;
use node_stores::directory::unstored::Outbox;
use node_stores::directory::{MESSAGE_BYTES_MAX, Store};
use serde_json::{Value, json};

use super::tunnel;
use crate::entries::{Invitation, Kind as _, Member, Retired, State};
use crate::home::Home;
use crate::hosting::gateway::Gateway;
use crate::inbox::Inbox;
use crate::install::Installed;
use crate::layout::{Layout, port};
use crate::link::{self, Request};
use crate::{About as _, Outcome, drill, identity, now_s};

/// Connections that have proven nothing. The oldest makes room, so they keep no host out.
const STRANGERS_MAX: usize = 64;

pub(super) fn start(
    home: &Home,
    installed: &Installed,
    unstored: Arc<Outbox>,
    gateway: Arc<Gateway>,
) -> Outcome {
    let address = installed.layout.at(&installed.host, port::SERVICE);
    let listener = TcpListener::bind(address).about(format!("TCP {address} cannot be bound"))?;
    node_base::mtu::clamp(&listener, address);
    let (home, log) = (home.clone(), LogLimiter::default());
    let mut strangers: VecDeque<Weak<TcpStream>> = VecDeque::new();
    std::thread::spawn(move || {
        loop {
            let Ok((handle, stream)) =
                listener.accept().and_then(|(it, _)| Ok((it.try_clone()?, it)))
            else {
                std::thread::sleep(Duration::from_secs(1));
                continue;
            };
            strangers.retain(|it| it.strong_count() > 0);
            if strangers.len() >= STRANGERS_MAX
                && let Some(oldest) = strangers.pop_front()
            {
                drop(oldest.upgrade().map(|it| it.shutdown(Shutdown::Both)));
                if let Some(left_out) = log.admit() {
                    tracing::warn!(left_out, "strangers crowd the port of the service");
                }
            }
            let (handle, home) = (Arc::new(handle), home.clone());
            let unstored = unstored.clone();
            let gateway = gateway.clone();
            strangers.push_back(Arc::downgrade(&handle));
            // The other end reports a failure, and tries again.
            drop(
                std::thread::Builder::new().spawn(move || {
                    drop(converse(&home, &unstored, &gateway, stream, Some(handle)))
                }),
            );
        }
    });
    Ok(())
}

fn converse(
    home: &Home,
    unstored: &Outbox,
    gateway: &Arc<Gateway>,
    stream: TcpStream,
    mut as_stranger: Option<Arc<TcpStream>>,
) -> Result<(), Box<dyn std::error::Error>> {
    let source = stream.peer_addr()?.ip().to_canonical();
    let (mut stream, store) = (link::accept(home, stream)?, home.store()?);
    let mut inbox = Inbox::default();
    loop {
        let bytes_max =
            as_stranger.as_ref().map_or(MESSAGE_BYTES_MAX, |_| link::STRANGER_BYTES_MAX);
        let (token, request): (String, Request) = link::receive(&mut stream, bytes_max)?;
        let mut reply = answer(home, &store, unstored, &mut inbox, (&token, source), &request);
        if let Request::Hosting(question) = &request {
            reply = reply.and_then(|_| gateway.answer(question));
        }
        link::send(&mut stream, &reply)?;
        reply?;
        as_stranger = None;
        if let Request::Tunnel { is_http } = request {
            let layout = Layout::of(&store.settings()?)?;
            let own = layout.host(&home.name()?)?;
            let counts = || {
                answer(home, &store, unstored, &mut Inbox::default(), (&token, source), &request)
                    .is_ok()
            };
            return Ok(tunnel::far_end(&mut stream, layout.own_relay(own), is_http, &counts)?);
        }
    }
}

fn answer(
    home: &Home,
    store: &Store,
    unstored: &Outbox,
    inbox: &mut Inbox,
    (token, source): (&str, IpAddr),
    request: &Request,
) -> Outcome<Value> {
    match request {
        Request::Greet => {
            let (name, layout) =
                (invitation(home, store, token)?.0, Layout::of(&store.settings()?)?);
            Ok(json!((&name, layout.ip(&layout.host(&name)?.address))))
        }
        Request::Source => invitation(home, store, token).map(|_| json!(source)),
        Request::Join(member) => admit(home, store, token, source, member).map(|()| Value::Null),
        _ if Retired::get(store, &digest(token))?.is_some() => Err(link::RETIRED.into()),
        _ if !Member::all(store)?.values().any(|member| member.has_token(token)) => {
            Err(link::UNKNOWN.into())
        }
        Request::Sync(page) => {
            crate::gate::admit(page)?;
            let heard = inbox.take(home, page, |whole| {
                store.merge(whole).inspect_err(|_| unstored.send(&whole.entries))
            })?;
            Ok(json!(store.offer(Some(&heard))?))
        }
        Request::Tunnel { .. } | Request::Hosting(_) => Ok(Value::Null),
        Request::DrillSession => Ok(json!(drill::relay::open(home, store)?)),
        Request::DrillRelay(host) => drill::relay::send_through(home, store, host).map(Into::into),
        Request::Drill(call) => drill::call::make(home, store, call).map(Into::into),
    }
}

/// Only the host that has made an invitation takes it, so it cannot be used at two hosts at once.
fn invitation(home: &Home, store: &Store, token: &str) -> Outcome<(String, Invitation)> {
    let is_ours = token.starts_with(&link::pin(&home.read(identity::CA)?));
    let is_valid = |it: &Invitation| is_ours && it.token == digest(token) && now_s() < it.until_s;
    let found = Invitation::all(store)?.into_iter().find(|(_, it)| is_valid(it));
    found.ok_or_else(|| "the token is wrong or has expired: `rehome invite` makes another".into())
}

fn admit(home: &Home, store: &Store, token: &str, source: IpAddr, new: &Member) -> Outcome {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let (name, mut invitation) = invitation(home, store, token)?;
    let layout = Layout::of(&store.settings()?)?;
    let host = layout.host(&name)?;
    let is_its = [layout.ip(&host.address), layout.ip(host.public())].contains(&source);
    if !is_its && !source.is_loopback() {
        return Err(format!("the token is for host {name} at {}, not for {source}", host.address));
    }
    match invitation.used_by.replace(new.token.clone()) {
        Some(user) if user == new.token => return Ok(()),
        Some(_) => return Err(format!("the token is used: `rehome invite {name}` makes another")),
        None => {}
    }
    let mut changes = vec![invitation.entry(&name), new.entry(&name), State::removal(&name)];
    let old = Member::get(store, &name)?.filter(|old| old != new);
    changes.extend(old.map(|old| Retired(name.clone()).entry(&old.token)));
    tracing::info!(host = name, "a host joins");
    store.write(changes)
}

#[cfg(test)]
mod tests {
    use node_stores::directory::{Contents, Settings};

    use super::*;

    #[test]
    fn an_invitation_admits_only_a_machine_at_an_address_of_its_host() {
        let folder = test_support::scratch::Scratch::new("invited");
        let home = Home(folder.path().into());
        let token = format!("{}.secret", link::pin(&identity::make(&home).unwrap().ca));
        let text = "deployment.hosts = [{ name = 'a', site = 1, address = '10.1.0.1' },\n\
                    { name = 'b', site = 2, address = '10.2.0.1', public = '192.0.2.2' }]";
        let addresses =
            Layout::resolve("", text, &Settings::default()).unwrap().addresses().clone();
        let settings = Settings { text: text.into(), addresses, ..Settings::default() };
        let store = Store::open(folder.path()).unwrap();
        store.publish(&Settings::default(), &settings, &Contents::new()).about("").unwrap();
        let invitation = Invitation { token: digest(&token), until_s: u64::MAX, used_by: None };
        invitation.put(&store, "b").unwrap();
        let new = Member { token: "new".into(), ..Member::default() };
        let join = |source: &str| admit(&home, &store, &token, source.parse().unwrap(), &new);

        assert!(join("10.3.0.1").unwrap_err().contains("not for 10.3.0.1"));
        assert!(Member::get(&store, "b").unwrap().is_none());
        join("192.0.2.2").unwrap();
        assert!(Member::get(&store, "b").unwrap().is_some());
    }
}
