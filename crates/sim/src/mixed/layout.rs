//! The deployment of one run: which processes there are, and at which addresses.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use vocab::SiteId;

use crate::rng::Rng;

/// The address that phones know. It outlives every site.
pub(super) const EDGE: SocketAddr = address([192, 0, 2, 1], 5060);
pub(super) const WITNESS: SocketAddr = address([203, 0, 113, 5], 5070);
/// The domain of the users.
pub(super) const DOMAIN: &str = "example.com";
/// How many values [`Place::index`] has.
pub(super) const PLACES: usize = 7;

/// One end of a link. All but the outside can be killed and paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// A site, counted from 0.
    Site(usize),
    /// One of our balancers, or the foreign one.
    Balancer(usize),
    Witness,
    /// Phones, carriers and services.
    Outside,
}

impl Place {
    pub(super) fn index(self) -> usize {
        match self {
            Self::Site(site) => site,
            Self::Balancer(balancer) => 3 + balancer,
            Self::Witness => 5,
            Self::Outside => 6,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Site(site) => write!(f, "site {}", site + 1),
            Self::Balancer(balancer) => write!(f, "balancer {}", balancer + 1),
            Self::Witness => f.write_str("witness"),
            Self::Outside => f.write_str("outside"),
        }
    }
}

/// What stands between the phones and the sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Front {
    /// One balancer, outside the data centres.
    One,
    /// A balancer beside each of the first two sites. Both announce [`EDGE`], and are peers.
    Two,
    /// Another maker's load balancer: plain SIP, no pings and no orders.
    Foreign,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) front: Front,
    pub(super) has_witness: bool,
    /// Two, or three in a ring.
    pub(super) sites: usize,
    /// All sites take new calls; otherwise only the first one does.
    pub(super) is_all_active: bool,
    /// One way between two data centres.
    pub(super) distance: Duration,
    /// Datagrams in 1,000 that are lost between the edge and the phones.
    pub(super) loss: u64,
    /// Datagrams that the sockets of a paused process keep.
    pub(super) buffer: usize,
    /// Only processes die, so their machines reset connections and refuse datagrams.
    pub(super) machines_live: bool,
    /// `sites.protection` is `acknowledged`, as in the example files.
    pub(super) is_acknowledged: bool,
}

impl Layout {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let front = rng.pick(&[Front::One, Front::One, Front::Two, Front::Two, Front::Foreign]);
        Self {
            front,
            has_witness: rng.chance(500) && front != Front::Foreign,
            sites: if rng.chance(150) { 3 } else { 2 },
            is_all_active: rng.chance(500),
            distance: rng.between_us(1_000, 20_000),
            loss: rng.pick(&[0, 0, 10]),
            buffer: rng.pick(&[256, 4_096]),
            machines_live: rng.chance(400),
            is_acknowledged: true,
        }
    }

    /// What it is, in the words of the report.
    pub(super) fn names(&self) -> [&'static str; 3] {
        let front = match (self.front, self.has_witness) {
            (Front::One, true) => "one balancer and a witness",
            (Front::One, false) => "one balancer",
            (Front::Two, true) => "two balancers and a witness",
            (Front::Two, false) => "two balancers",
            (Front::Foreign, _) => "a foreign load balancer",
        };
        let sites = if self.sites == 2 { "two sites" } else { "three sites" };
        [front, sites, if self.is_all_active { "all active" } else { "one active" }]
    }

    pub(super) fn balancers(&self) -> usize {
        if self.front == Front::Two { 2 } else { 1 }
    }

    pub(super) fn processes(&self) -> Vec<Place> {
        let sites = (0..self.sites).map(Place::Site);
        let balancers = (0..self.balancers()).map(Place::Balancer);
        sites.chain(balancers).chain(self.has_witness.then_some(Place::Witness)).collect()
    }

    /// The processes that share the data centre of a site.
    pub(super) fn data_centre(&self, site: usize) -> Vec<Place> {
        let has_balancer = self.front == Front::Two && site < 2;
        [Place::Site(site)]
            .into_iter()
            .chain(has_balancer.then_some(Place::Balancer(site)))
            .collect()
    }

    pub(super) fn backup_of(&self, site: usize) -> usize {
        (site + 1) % self.sites
    }

    pub(super) fn weight(&self, site: usize) -> u32 {
        u32::from(site == 0 || self.is_all_active)
    }

    /// How long bytes take from one place to another.
    pub(super) fn delay(&self, from: Place, to: Place) -> Duration {
        match (from, to) {
            (Place::Site(a), Place::Balancer(b)) | (Place::Balancer(b), Place::Site(a))
                if a == b && self.front == Front::Two =>
            {
                Duration::from_micros(200)
            }
            (Place::Outside, _) | (_, Place::Outside) => Duration::from_millis(5),
            _ => self.distance,
        }
    }
}

pub(super) const fn address([a, b, c, d]: [u8; 4], port: u16) -> SocketAddr {
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::new(a, b, c, d)), port)
}

pub(super) fn site_id(site: usize) -> SiteId {
    SiteId(site as u16 + 1)
}

pub(super) fn site_of(id: SiteId) -> usize {
    usize::from(id.0) - 1
}

/// Where a site takes frames, or plain SIP.
pub(super) fn engine_address(site: usize) -> SocketAddr {
    address([10, 0, 1, site as u8 + 1], 6060)
}

pub(super) fn inner_address(balancer: usize) -> SocketAddr {
    address([10, 0, 9, balancer as u8 + 1], 6060)
}

/// The outer address that one balancer has to itself, which the witness probes.
pub(super) fn outer_address(balancer: usize) -> SocketAddr {
    address([192, 0, 2, balancer as u8 + 11], 5060)
}

/// The address of a phone of an actor.
pub(super) fn phone_address(actor: usize, phone: usize) -> SocketAddr {
    address([198, 18, (actor >> 8) as u8, actor as u8], 5060 + phone as u16)
}

/// The actor and its phone that have this address.
pub(super) fn phone_at(address: SocketAddr) -> Option<(usize, usize)> {
    match octets(address)? {
        [198, 18, high, low] => Some((
            usize::from(high) << 8 | usize::from(low),
            usize::from(address.port().checked_sub(5060)?),
        )),
        _ => None,
    }
}

/// The place that has this address to itself.
pub(super) fn place_at(address: SocketAddr) -> Option<Place> {
    match octets(address)? {
        [10, 0, 1, site] => Some(Place::Site(usize::from(site) - 1)),
        [10, 0, 9, balancer] => Some(Place::Balancer(usize::from(balancer) - 1)),
        [192, 0, 2, balancer @ 11..=12] => Some(Place::Balancer(usize::from(balancer) - 11)),
        [203, 0, 113, 5] => Some(Place::Witness),
        [198, 18, ..] => Some(Place::Outside),
        _ => None,
    }
}

fn octets(address: SocketAddr) -> Option<[u8; 4]> {
    match address {
        SocketAddr::V4(address) => Some(address.ip().octets()),
        SocketAddr::V6(_) => None,
    }
}
