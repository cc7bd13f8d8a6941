//! The BGP sessions of the two edges' hosts. The shortest announced path gets the moving address.

use std::time::Duration;

use supervision::Route;

use super::net::Net;
use super::plan::{HOSTS, Part};
use super::scenario::Harm;

/// BFD ends a silent session after five intervals of 200 ms.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// BIRD's `connect delay time`, and the exchange that follows.
const CONNECTS_AFTER: Duration = Duration::from_millis(1_200);

#[derive(Clone, Copy)]
enum Session {
    Down { connects_at: Duration },
    Up { heard_at: Duration, route: Route },
}

pub(super) struct Routers {
    sessions: [Session; 2],
    /// What each BIRD has been told to announce.
    routes: [Route; 2],
}

impl Routers {
    pub(super) fn new() -> Self {
        Self {
            sessions: [Session::Down { connects_at: CONNECTS_AFTER }; 2],
            routes: [Route::Last; 2],
        }
    }

    /// Tells a BIRD what to announce. Returns whether it has its session.
    pub(super) fn announce(&mut self, host: usize, route: Route) -> bool {
        self.routes[host] = route;
        matches!(self.sessions[host], Session::Up { .. })
    }

    /// A BIRD has ended. Its kernel closes the session, if the router can hear that.
    pub(super) fn bury(&mut self, net: &Net, host: usize) {
        self.routes[host] = Route::Last;
        if reaches_router(net, host) {
            self.sessions[host] = Session::Down { connects_at: net.now + CONNECTS_AFTER };
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        let now = net.now;
        for (host, session) in self.sessions.iter_mut().enumerate() {
            let is_heard = net.runs(Part::Bird.at(host)) && reaches_router(net, host);
            *session = match *session {
                Session::Down { connects_at } if is_heard && now < connects_at => *session,
                _ if is_heard => Session::Up { heard_at: now, route: self.routes[host] },
                Session::Up { heard_at, .. } if now < heard_at + SILENCE_MAX => *session,
                _ => Session::Down { connects_at: now + CONNECTS_AFTER },
            };
        }
        let path = |host: usize| match self.sessions[host] {
            Session::Up { route, .. } => Some((route, host)),
            Session::Down { .. } => None,
        };
        let holder = (0..self.sessions.len()).filter_map(path).min().map(|(_, host)| host);
        if holder != net.holder {
            net.holder = holder;
            net.report.count("changes of the address's holder");
            net.note(format_args!("ADDRESS at {}", holder.map_or("nobody", |host| HOSTS[host])));
        }
    }
}

fn reaches_router(net: &Net, host: usize) -> bool {
    net.damage.is_sound(Part::Host.at(host)) && !net.damage.has(Part::Line.at(host), Harm::Cut)
}
