//! A deployment: two sites and a witness that come from one file, and share one directory.
//!
//! ```text
//! init, apply ─► proposal ─► directory ◄─ link ─► the directories of the other hosts
//!                                │
//!                             service ─► install ─► site, edge, rtpengine, BIRD
//! ```
//!
//! The *service* of a host writes the files of that host's processes, and runs them. No SIP message
//! passes it, so it blocks on plain threads. Every error is a text for the operator.

mod archive;
mod attachments;
pub mod commands;
mod drill;
mod emergency_users;
mod entries;
mod expand;
mod gaps;
mod gate;
mod home;
mod hosting;
mod identity;
mod inbox;
mod incarnation;
mod install;
mod layout;
mod link;
mod merging;
mod nat;
mod ng;
mod own_token;
mod preview;
mod proposal;
mod records;
pub mod service;
mod users_in_force;
mod working_copy;

pub use home::Home;
pub use layout::is_deployment;
pub use preview::{HostPreview, preview, with_engine_of};
pub use users_in_force::await_users;

/// A result whose error is for the operator.
pub type Outcome<T = ()> = Result<T, String>;

/// Says what an error is about.
trait About<T> {
    fn about(self, what: impl std::fmt::Display) -> Outcome<T>;
}

impl<T, E: std::fmt::Display> About<T> for Result<T, E> {
    fn about(self, what: impl std::fmt::Display) -> Outcome<T> {
        self.map_err(|error| format!("{what}: {error}"))
    }
}

fn told(mistakes: Vec<node_config::Mistake>) -> String {
    mistakes.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

fn now_s() -> u64 {
    node_base::clock::wall_time().0 / 1_000
}

/// Tries again and again for so many seconds, and returns the last result.
fn within<T>(seconds: u64, mut attempt: impl FnMut() -> Outcome<T>) -> Outcome<T> {
    let began = std::time::Instant::now();
    loop {
        match attempt() {
            Err(_) if began.elapsed().as_secs() < seconds => {
                std::thread::sleep(node_stores::directory::LOOK_EVERY);
            }
            result => return result,
        }
    }
}
