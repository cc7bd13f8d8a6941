//! What every end-to-end test stands on: a folder, free ports, child processes, user agents.
//!
//! Waiting is done by [`waiting`] and nowhere else.

pub(crate) mod admin;
pub(crate) mod agent;
pub(crate) mod answering;
pub(crate) mod application;
pub(crate) mod bulk;
pub(crate) mod charging;
pub(crate) mod child;
pub(crate) mod config;
pub(crate) mod deployment;
pub(crate) mod direct_site;
pub(crate) mod example;
pub(crate) mod figures;
pub(crate) mod ground;
pub(crate) mod held;
pub(crate) mod judged;
pub(crate) mod kamailio;
pub(crate) mod many;
pub(crate) mod many_sites;
pub(crate) mod mesh;
pub(crate) mod messages;
pub(crate) mod netns;
pub(crate) mod older;
pub(crate) mod packages;
pub(crate) mod page;
pub(crate) mod pair;
pub(crate) mod phones;
pub(crate) mod process;
pub(crate) mod program;
pub(crate) mod relay;
pub(crate) mod round_robin;
pub(crate) mod sipp;
pub(crate) mod stage;
pub(crate) mod stream;
pub(crate) mod system;
pub(crate) mod tap;
pub(crate) mod tier;
pub(crate) mod two_edges;
pub(crate) mod two_sites;
pub(crate) mod waiting;
pub(crate) mod wall_clock;

pub(crate) use test_support::{certificates, disk, servers};
pub(crate) use waiting::{let_pass, try_wait_for, wait_for, wait_until};

/// A time limit in milliseconds that the product keeps on a machine of its own. At the short size
/// other tests run beside this one, so the limit is four times as long.
pub(crate) fn within_ms(bound: f64) -> f64 {
    sized(4.0 * bound, bound)
}

/// `short` unless `REHOME_TEST_SIZE=full`.
pub(crate) fn sized<T>(short: T, full: T) -> T {
    match std::env::var("REHOME_TEST_SIZE").as_deref() {
        Ok("full") => full,
        Ok("short") | Err(_) => short,
        Ok(other) => panic!("REHOME_TEST_SIZE={other}: say `short` or `full`"),
    }
}
