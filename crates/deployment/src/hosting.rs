//! Applications whose code the hosts run.
//!
//! ```text
//! root: deploy ── sealed release ──► directory ──► runner ──► agent (root) ──► unit of systemd
//!                                                    │                              ▲
//!                                 engine ── step ─► gateway ────────────────────────┘
//!                                                    └─► the gateway of another host
//! ```
//!
//! Runner and gateway are parts of the host's service, which has no privilege. The agent runs only
//! what is sealed with a key that root alone can read. `supervision::hosted` decides.

pub(crate) mod agent;
mod bounded;
pub(crate) mod bundle;
mod cause;
pub(crate) mod gateway;
pub(crate) mod launcher;
pub(crate) mod overview;
pub(crate) mod peers;
mod process;
pub(crate) mod releases;
pub(crate) mod runner;
pub(crate) mod seal;
mod step;
pub(crate) mod unit;
mod way_in;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Where applications post events. Steps come from this address too, which is the only one of the
/// host that an application can exchange packets with.
const WAY_IN: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 75), 7402);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Text of an application, without what could steer the operator's terminal.
fn printable(text: &str, characters_max: usize) -> String {
    text.chars().take(characters_max).map(|it| if it.is_control() { ' ' } else { it }).collect()
}
