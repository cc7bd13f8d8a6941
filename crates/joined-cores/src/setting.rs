//! The configuration that most test sites share: one replica, and a back-to-back user agent that
//! sends every call to Bob.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use applications::b2bua::{self, B2bua};
use call::{Edge, Setting};
use servlet::{Application, NextHop};
use sip_message::Host;
use tier_protocol::PartitionView;
use vocab::{EngineId, PartitionId, SiteId, TokenSecret};

/// Who calls.
pub const ALICE: SocketAddr = addr(1);
/// Who is called.
pub const BOB: SocketAddr = addr(2);
/// The only partition of the site.
pub const PARTITION: PartitionId = PartitionId(1);

const fn addr(last: u8) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, last)), 5060)
}

/// The application that sends every call to Bob.
#[must_use]
pub fn b2bua() -> Arc<dyn Application> {
    let default_next_hop = Some(NextHop::Addr(BOB));
    Arc::new(B2bua::new(b2bua::Config { default_next_hop, ..b2bua::Config::default() }))
}

/// What the tokens of the site are made with.
#[must_use]
pub fn secret() -> TokenSecret {
    TokenSecret::new([3; 32])
}

/// How the site speaks SIP.
#[must_use]
pub fn setting(here: SiteId, applications: Vec<Arc<dyn Application>>) -> Setting {
    let edge = Edge { host: Host::Ip([198, 51, 100, 1].into()), port: 5060 };
    Setting::new(here, secret(), edge, applications)
}

/// An engine of a site that never started before.
#[must_use]
pub fn engine_config(engine: EngineId, view: PartitionView, setting: Setting) -> engine::Config {
    engine::Config {
        here: setting.here,
        engine,
        start: 1,
        backup: None,
        views: vec![view],
        setting,
        next_hops: Vec::new(),
        admission: None,
        redirects: BTreeMap::new(),
        limits: engine::Limits::default(),
    }
}

/// The replica that serves a view alone.
///
/// # Panics
/// When nobody serves the view.
#[must_use]
pub fn replica_config(here: SiteId, view: PartitionView) -> replica::Config {
    replica::Config {
        here,
        partition: view.partition,
        replica: view.primary().expect("the view has a member"),
        view,
        shared: None,
        backup_to: None,
        limits: replica::Limits::default(),
        pace: replica::Pace::default(),
        spill: None,
        saves: replica::Saves::Nothing,
    }
}
