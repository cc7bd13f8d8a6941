//! The test call of a drill: it begins at one site, moves to the other and back, and goes on.

use std::net::SocketAddr;

use admin_api::{CallStory, CallsReply, OrderReply, UserLine};
use node_stores::directory::{LOOK_EVERY, Store};
use sip_message::Method;
use user_agent::Dialog;

use super::phone::Phones;
use crate::home::Home;
use crate::layout::Layout;
use crate::link::DrillCall;
use crate::{About as _, Outcome, nat, within};

const PATIENCE_S: u64 = 6;

/// The removal of the users ends whatever a failure leaves behind.
pub(crate) fn make(home: &Home, store: &Store, order: &DrillCall) -> Outcome<String> {
    let layout = Layout::here(home, &store.settings()?)?;
    let own = Some(layout.ip_here(layout.host(&home.name()?)?.public()));
    let own = own.filter(|ip| ip.is_ipv4() == order.edge.is_ipv4());
    let Some(own) = own.or_else(|| nat::source_for(order.edge.ip())) else {
        return Ok("not tried, because that host lacks this address family".into());
    };
    if order.listener.as_ref().is_some_and(|it| it.is_only_dialled) {
        return super::wire::dial(own, order.edge)
            .map(|_| "the port is open; no call was tried".into());
    }
    let processes = || layout.processes_of_site(order.site);
    for engine in processes().filter(|it| it.role.has_engine()) {
        let knows = || home.get::<UserLine>(engine.admin, &format!("/v1/users/{}", order.users[1]));
        within(PATIENCE_S, knows).about("a new user does not arrive")?;
    }
    let mut phones = Phones::new(home, own, order)?;
    let mut log_in = || {
        let mut registration = phones.dialog(1, 1);
        phones.ask(1, &mut registration, &Method::Register)
    };
    // The engine reads the directory a moment later, and repeated refusals would lock the user out.
    std::thread::sleep(3 * LOOK_EVERY);
    log_in().or_else(|_| log_in())?;
    let mut call = phones.dialog(0, 1);
    phones.ask(0, &mut call, &Method::Invite)?;
    let keepers: Vec<_> = processes().filter(|it| it.role.has_tier()).map(|it| it.admin).collect();
    let talked = talk(home, &keepers, &mut phones, &mut call);
    let ended = phones.ask(0, &mut call, &Method::Bye);
    talked.and_then(|said| ended.map(|()| said))
}

fn talk(
    home: &Home,
    keepers: &[SocketAddr],
    phones: &mut Phones<'_>,
    call: &mut Dialog,
) -> Outcome<String> {
    if !phones.has_rung {
        return Err("the call is answered, but the test phone has not rung".into());
    }
    let path = format!("/v1/calls/{}", find(home, keepers[0], call)?);
    let epoch = |story: &CallStory| story.stamp.split(", lock").next().map(str::to_owned);
    let before = epoch(&home.get(keepers[0], &path)?);
    // A replica keeps one such order, so that of another drill may replace this one.
    let order = |keeper: &SocketAddr| {
        home.client(*keeper)?
            .post::<OrderReply>(&format!("{path}/round-trip"), &())
            .about(keeper)
            .map(drop)
    };
    within(PATIENCE_S, || {
        phones.turn();
        match home.get(keepers[0], &path)? {
            story if epoch(&story) == before => keepers
                .iter()
                .try_for_each(order)
                .and(Err("the other site does not take the call".into())),
            story if story.call.dormant => Err("the other site does not give the call back".into()),
            _ => Ok(()),
        }
    })?;
    phones.ask(0, call, &Method::Invite).about("after its move")?;
    let sound = if phones.hear_each_other()? { "RTP both ways" } else { "not relayed" };
    Ok(format!("logged in, answered, moved and came back; {sound}"))
}

fn find(home: &Home, keeper: SocketAddr, call: &Dialog) -> Outcome<String> {
    let mut cursor = String::new();
    loop {
        let path = format!("/v1/calls?limit=1&number={}{cursor}", call.call_id.escape_ascii());
        let CallsReply { mut calls, next, .. } = home.get(keeper, &path)?;
        match (calls.pop(), next) {
            (Some(found), _) => return Ok(found.key),
            (None, Some(next)) => cursor = format!("&cursor={next}"),
            (None, None) => return Err("the call has begun at the other site".into()),
        }
    }
}
