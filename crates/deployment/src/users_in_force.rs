//! Carries a change of users to the hosts at once, and waits until their engines have read it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::mpsc;
use std::time::Instant;

use cli::users_in_force::{WAIT_MAX, await_engine};

use crate::Outcome;
use crate::entries::{Kind as _, Member};
use crate::home::Home;
use crate::layout::Layout;
use crate::link::Link;

/// Returns the hosts that may still serve without the change, each with the reason. A host that
/// has not joined is not awaited.
pub fn await_users(folder: &Path) -> Outcome<BTreeMap<String, String>> {
    let home = Home(folder.into());
    let store = home.store()?;
    let layout = Layout::here(&home, &store.settings()?)?;
    let members = Member::all(&store)?;
    let joined = layout.hosts().filter(|host| members.contains_key(&host.name));
    let processes = joined.flat_map(|host| layout.processes_of(host));
    let mut behind = BTreeMap::new();
    let (sender, outcomes) = mpsc::channel();
    for engine in processes.filter(|process| process.role.has_engine()) {
        let name = engine.host.name.clone();
        let admin = engine.admin;
        let home = home.clone();
        let sender = sender.clone();
        behind.insert(name.clone(), "it has not confirmed the change in time".to_owned());
        // The thread is not joined, because a host that hangs must not hold the command up.
        std::thread::spawn(move || {
            let outcome = await_host(&home, &name, admin);
            drop(sender.send((name, outcome)));
        });
    }
    drop(sender);
    let began = Instant::now();
    while let Ok((name, outcome)) = outcomes.recv_timeout(WAIT_MAX.saturating_sub(began.elapsed()))
    {
        match outcome {
            Ok(()) => behind.remove(&name),
            Err(why) => behind.insert(name, why),
        };
    }
    Ok(behind)
}

fn await_host(home: &Home, name: &str, engine: SocketAddr) -> Outcome {
    if name != home.name()? {
        let store = home.store()?;
        Link::to(home, &store, name)?.sync(home, &store)?;
    }
    await_engine(home.client(engine)?)
}
