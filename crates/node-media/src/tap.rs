//! The tap: a server beside one relay, which does the work on the sound of calls that needs lasting
//! state or an open connection.
//!
//! Engines keep nothing between two messages, and any of them may have the next step of a call. So
//! keys, recordings, copies and conference participants are kept here, where all engines can ask.
//!
//! ```text
//! engines ── orders ───────────► server ─► orders
//! relay ──── log of keys ──────► server ─► keys
//! relay ──── a party's sound ──► ear ─┬──► recording ─► storage
//!   ▲                                 ├──► stream ◄──► RTP or a WebSocket
//!   └─────── the others' sound ────── └──► participant ◄──► a mixer (janus)
//! ```
//!
//! Only recordings outlast a restart. Engines notice one, and their calls repeat the orders.

mod breaks;
pub mod counters;
mod dtmf;
mod dtmf_sender;
mod early_media;
mod janus;
mod mixers;
mod orders;
mod participant;
mod playout;
mod recording;
mod relay;
mod rtp;
mod rtp_receiver;
mod seating;
mod server;
mod shelf;
mod stream;
mod stream_format;
mod streams;
mod tape;
mod task;
mod watchdog;
mod websocket;

use std::io;

use node_config::Config;
use node_stores::objects::Storage;

pub use mixers::Mixers;

/// Threads that look up host names or write recordings.
const BLOCKING_THREADS_MAX: usize = 8;

/// Starts the tap of a configuration that has one. It has a thread of its own, so that sound and
/// signalling never wait for each other.
pub fn start(config: &Config) -> io::Result<()> {
    let Some(section) = &config.tap else { return Ok(()) };
    let socket = std::net::UdpSocket::bind(section.listen).map_err(|error| {
        io::Error::other(format!("UDP {} cannot be bound: {error}", section.listen))
    })?;
    socket.set_nonblocking(true)?;
    // Opened here, so that the work of a folder is not done on the thread of sound.
    let storage = Storage::of(config).map_err(io::Error::other)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .build()?;
    let make_server = || {
        let _within = runtime.enter();
        let orders = orders::Orders::new(config, section, storage).map_err(io::Error::other)?;
        Ok(server::Server::new(socket.try_into()?, config.keyring(), section, orders))
    };
    let server = match make_server() {
        Ok(server) => server,
        Err(error) => {
            // Dropping a runtime within the caller's would panic, and hide the error.
            runtime.shutdown_background();
            return Err(error);
        }
    };
    counters::show();
    std::thread::Builder::new().name("tap".into()).spawn(move || runtime.block_on(server.run()))?;
    Ok(())
}

#[cfg(test)]
mod tests;
