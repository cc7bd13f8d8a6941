//! Runs the fitness core of an edge or a witness: its two sockets, and its part of the admin API.
//!
//! The sockets are read at each tick of the core, so that neither beacons nor a stranger's
//! datagrams wake the process.

mod mover;
pub(crate) mod responder;

use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

use admin_api::{BgpOrder, BgpReply, BgpSession, HostFitness, StatusReply};
use balancer::Balancer;
use balancer::fitness::{
    Announce, Fitness, Grade, Input, Output, Path, Row, Shortfall, Stopping, Verdict,
};
use bytes::Bytes;
use node_config::Config;
use node_media::relays::beside::{self, Beside};
use tokio::sync::watch;
use vocab::Instant;

/// Datagrams that one tick takes from a socket.
const READS_MAX: usize = 1_024;
/// No beacon is longer.
const BEACON_BYTES_MAX: usize = 2_048;
/// A drill that ends without a word leaves no edge standing back for longer.
const STAND_BACK_S_MAX: u64 = 600;

pub(crate) struct FitnessShell {
    pub(crate) core: Fitness,
    public: Port,
    private: Port,
    beside: watch::Receiver<Beside>,
    mover: Option<mover::Mover>,
    wake_at: Instant,
    /// What the log has last said of this edge.
    told: Option<Shortfall>,
    told_verdict: Verdict,
}

/// A socket for beacons. A process serves without it, and binds it as soon as it can.
struct Port {
    address: SocketAddr,
    socket: Option<UdpSocket>,
    has_warned: bool,
}

impl FitnessShell {
    /// `None` outside a deployment.
    pub(crate) fn open(now: Instant, config: &Config) -> Option<Self> {
        let setting = node_config::cores::fitness(config, node_base::clock::wall_time().0)?;
        let port = |address| Port { address, socket: None, has_warned: false };
        Some(Self {
            public: port(setting.own().public),
            private: port(setting.own().private),
            core: Fitness::new(now, setting),
            beside: beside::watch(config),
            mover: config.member.as_ref()?.mover.clone().map(mover::Mover::new),
            wake_at: now,
            told: None,
            told_verdict: Verdict::Together,
        })
    }

    /// Takes the secret, and the addresses of the other hosts.
    pub(crate) fn change(&mut self, config: &Config) {
        if let Some(setting) = node_config::cores::fitness(config, 0) {
            self.core.set_secret(setting.secret);
            self.core.set_dns_ttl(setting.dns_ttl);
            self.core.readdress(setting.members);
            self.core.readdress_further(setting.further);
        }
        let section = config.member.as_ref().and_then(|member| member.mover.clone());
        if let Some((mover, section)) = self.mover.as_mut().zip(section) {
            mover.section = section;
        }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// Has the core judge, if that is due. An edge passes its balancer.
    pub(crate) fn turn(&mut self, now: Instant, balancer: Option<&mut Balancer>) {
        if now < self.wake_at {
            return;
        }
        self.receive(now, Path::Public);
        self.receive(now, Path::Private);
        let Beside { relay, tap } = *self.beside.borrow();
        for input in relay.map(Input::Relay).into_iter().chain(tap.map(Input::Tap)) {
            self.core.handle_input(now, input);
        }
        match balancer {
            Some(balancer) => balancer.consult(now, &mut self.core),
            None => self.core.handle_input(now, Input::Wake),
        }
        self.wake_at = loop {
            match self.core.poll_output() {
                Output::Send { path, to, bytes } => {
                    // The receiver counts a beacon that cannot be sent as lost.
                    drop(self.socket(path).map(|socket| socket.send_to(&bytes, to)));
                }
                Output::WakeAt(at) => break at,
            }
        };
        if let Some(mover) = &mut self.mover
            && let Some(has_succeeded) = mover.follow(self.core.wanted_move())
        {
            self.core.handle_input(now, Input::Moved(has_succeeded));
        }
        self.log();
    }

    fn receive(&mut self, now: Instant, path: Path) {
        let mut area = [0; BEACON_BYTES_MAX];
        for _ in 0..READS_MAX {
            let Some(socket) = self.socket(path) else { return };
            let Ok((length, from)) = socket.recv_from(&mut area) else { return };
            let bytes = Bytes::copy_from_slice(&area[..length]);
            self.core.handle_input(now, Input::Beacon { path, from, bytes });
        }
    }

    fn socket(&mut self, path: Path) -> Option<&UdpSocket> {
        match path {
            Path::Public => self.public.bound(),
            Path::Private => self.private.bound(),
        }
    }

    fn log(&mut self) {
        let verdict = self.core.verdict();
        if std::mem::replace(&mut self.told_verdict, verdict) != verdict {
            let words = match verdict {
                Verdict::Together => "the other edge is heard",
                Verdict::CutOff => "the other edge is silent, and this host may be cut off",
                Verdict::Survivor => "the other edge is silent, and this host serves alone",
            };
            tracing::info!("{words}");
        }
        let shortfall = self.core.yields();
        if std::mem::replace(&mut self.told, shortfall) == shortfall {
            return;
        }
        match self.why_unready() {
            Some(why) => tracing::warn!("{why}"),
            None => tracing::info!("no other edge is fitter any more"),
        }
    }

    /// Why SIP should rather go to the other edge.
    pub(crate) fn why_unready(&self) -> Option<String> {
        if self.core.is_giving_up() {
            return Some(
                "this host has lost both other hosts, which may serve in its place".into(),
            );
        }
        let why = match self.core.yields()? {
            Shortfall::StandsBack => "stands back for a drill or a planned stop",
            Shortfall::Loss => "loses packets on its public line",
            Shortfall::NoCpu => "stands still again and again: its host lacks CPU time",
            Shortfall::NoCarrier => "does not reach a carrier: `rehome watch` names it",
            Shortfall::NoSip => {
                "gets no SIP from its phones or carriers: check its firewall and route"
            }
            Shortfall::NoBgp => "has no BGP session",
            Shortfall::NoSite => "reaches no site that can serve",
            Shortfall::NoLine => "has lost its public line",
        };
        Some(format!("the other edge is fitter, because this one {why}"))
    }

    pub(crate) fn note_bgp(&mut self, now: Instant, order: &BgpOrder) -> BgpReply {
        let stands = match order.session {
            BgpSession::Up => Some(true),
            BgpSession::Down => Some(false),
            BgpSession::Unknown => None,
        };
        let input = match order.stand_back_s {
            Some(seconds) => Input::StandBack(Duration::from_secs(seconds.min(STAND_BACK_S_MAX))),
            None if order.drain => Input::Drain,
            None if order.edge_stops || order.site_stops => {
                Input::HandOver(Stopping { edge: order.edge_stops, site: order.site_stops })
            }
            None => Input::Bgp(stands),
        };
        self.core.handle_input(now, input);
        let announce = match self.core.announcement() {
            Announce::First | Announce::Usual => admin_api::Announce::Usual,
            Announce::Last => admin_api::Announce::Last,
            Announce::Nothing => admin_api::Announce::Nothing,
        };
        let outbids = self.core.announcement() == Announce::First;
        let hands_over = self.core.is_handing_over();
        BgpReply { announce, outbids, can_drain: self.core.can_drain(), hands_over }
    }

    pub(crate) fn report(&self, status: &mut StatusReply) {
        for (name, count) in self.core.counters() {
            status.counters.insert(name.into(), count);
        }
        if let Some(balancer) = &mut status.balancer {
            balancer.fitness = self.core.table().into_iter().map(host_fitness).collect();
            balancer.move_failure = self.mover.as_ref().and_then(mover::Mover::failure);
        }
    }
}

impl Port {
    fn bound(&mut self) -> Option<&UdpSocket> {
        if self.socket.is_none() {
            let bound = UdpSocket::bind(self.address);
            match bound.and_then(|socket| socket.set_nonblocking(true).map(|()| socket)) {
                Ok(socket) => self.socket = Some(socket),
                Err(_) if self.has_warned => {}
                Err(error) => {
                    self.has_warned = true;
                    let address = self.address;
                    tracing::warn!(%address, %error, "no beacons pass until this port is bound");
                }
            }
        }
        self.socket.as_ref()
    }
}

fn host_fitness(row: Row) -> HostFitness {
    let grade = |grade| match grade {
        Grade::Unknown => admin_api::Grade::Unknown,
        Grade::Fit => admin_api::Grade::Fit,
        Grade::Suspect => admin_api::Grade::Suspect,
        Grade::Unfit => admin_api::Grade::Unfit,
    };
    HostFitness {
        name: row.name,
        site: row.site.0,
        heard: row.is_heard,
        holds_address: row.holds_address,
        out_of_dns: row.out_of_dns,
        misses_sip: row.misses_sip,
        starves: row.starves,
        unprobed_trunks: row.unprobed_trunks.iter().map(ToString::to_string).collect(),
        cut_trunks: row.cut_trunks.iter().map(ToString::to_string).collect(),
        line: grade(row.line),
        link: grade(row.link),
        calls: grade(row.calls),
        relay: grade(row.relay),
        tap: grade(row.tap),
        line_loss_percent: row.line_loss_percent,
        link_loss_percent: row.link_loss_percent,
    }
}
