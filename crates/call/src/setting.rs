//! What a step may know besides the call itself: the configuration, which all calls of an engine
//! share. Nothing here changes with a call.

pub(crate) mod applications;
pub(crate) mod edges;
pub(crate) mod extensions;
pub(crate) mod media;
pub(crate) mod meter;
mod packages;
pub(crate) mod phones;
pub(crate) mod reach;
pub(crate) mod rel100;
pub(crate) mod tenants;
pub(crate) mod trunk;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use interface::host::Deployed;
use interface::identity::Identity;
use servlet::Application;
use sip_message::Headers;
use vocab::{CallKey, Instant, SiteId, TokenSecret, WallTime};

use crate::io::outside::Watch;
use crate::message::contact::Edge;
use crate::transaction::SipTimers;
use phones::{Nat, PhoneSetting};

/// The number of the registrar.
pub(crate) const REGISTRAR: u16 = 1;
/// Numbers from here on are made of names.
pub(crate) const FIRST_NAMED: u16 = 256;
/// How many [`Setting::bye_challengers`] are remembered.
const BYE_CHALLENGERS_MAX: usize = 64;

/// The schema that this version writes, and the highest one that it reads.
pub const SCHEMA: u32 = 5;
/// The schema number of a plain call or registration, whose dormant copy needs no alarm.
pub(crate) const SCHEMA_PLAIN: u32 = 1;

/// In place of the number of a servlet: no servlet hears of this leg or request.
pub(crate) const NO_SERVLET: u16 = u16::MAX;

/// In place of the number of a servlet: the request is proxied.
pub(crate) const PROXY: u16 = u16::MAX - 1;

/// Configuration of an engine, as far as calls see it.
#[derive(Clone)]
pub struct Setting {
    /// The site that this engine belongs to.
    pub here: SiteId,
    /// What tokens are minted and read with.
    pub secret: TokenSecret,
    /// What minted Via and Contact headers name.
    pub edge: Edge,
    /// The edges, where each replaces that name by its own.
    pub edges: edges::Edges,
    /// The names of the relays that this engine has given up. Their calls leave without asking.
    pub lost_relays: Vec<String>,
    /// Timer values of RFC 3261.
    pub timers: SipTimers,
    /// Timer values of RFC 4028.
    pub session: SessionTimers,
    /// What activation adds to each local CSeq and to each SDP version: the dead site may have
    /// used the next ones.
    pub cseq_gap: u32,
    /// The built-in applications, which records know by their place: the B2BUA, the registrar.
    pub applications: Vec<Arc<dyn Application>>,
    /// Other applications on `servlet`, which records know by name. A request that passes the
    /// chain goes to the servlet that names its call, else to the first of these, else to the
    /// B2BUA.
    pub servlets: Vec<Arc<dyn Application>>,
    /// The applications that a new request passes, in their order.
    pub chain: Vec<Deployed>,
    /// Which requests each of them gets. One that is not named gets all.
    pub reaches: BTreeMap<String, reach::Reach>,
    /// The language of `say:`, where a tenant has its own.
    pub language: Option<String>,
    /// The names of those that emergency calls pass by.
    pub skipped_in_emergency: BTreeSet<String>,
    /// What each application may dial outside besides the home prefixes. One that is not named
    /// may dial anything. The built-in ones are named [`interface::identity::OFFICE`].
    pub dial_of_applications: BTreeMap<String, Vec<String>>,
    /// Applications that no new request passes. They go on with the calls that they have, and take
    /// those that a destination leads to them.
    pub retired: Vec<Deployed>,
    /// The event packages that can be subscribed to.
    pub packages: Vec<Arc<dyn interface::Package>>,
    /// Sees each callback of `servlets`, `chain` and `retired`.
    pub watch: Option<Arc<dyn Watch>>,
    /// One moment by both clocks, from which applications are told the time.
    pub wall: (Instant, WallTime),
    /// Another site may have woken its copy of the call that is stepped. A timeout then ends no
    /// answered call (`doubt`). The engine sets this for each step.
    pub may_be_replaced: bool,
    /// Since when this site may have been replaced. A timeout then ends no answered call that is
    /// older, or has woken here: another site may have a copy that it has never acknowledged.
    pub site_in_doubt_since: Option<Instant>,
    /// Since when this site has lacked the lease that it had. Its phones may have gone over to the
    /// other site meanwhile.
    pub lease_lost_since: Option<Instant>,
    /// The site that stored the record which is stepped. The engine sets this for each step.
    pub stored_by: SiteId,
    /// The hosts that have challenged a BYE but not its INVITE. The engine learns them.
    pub bye_challengers: Vec<String>,
    /// The applications, by [`number_of`] their names, whose calls cross while they ring.
    pub early: BTreeSet<u16>,
    /// Which calls wait for the backup site.
    pub protection: Protection,
    /// Calls that end are written down.
    pub accounts: bool,
    /// Steps tell what has happened in them, as [`Events`](crate::Events).
    pub emits_events: bool,
    /// Events cross to the backup site even where no CDRs are written.
    pub copies_events: bool,
    /// When peers are taken to be behind NAT.
    pub nat: Nat,
    /// What the policy stage goes by: the engine's rules of admission, if they bar anything.
    pub rules: Option<Arc<admission::Config>>,
    /// A planted bug, by which a test proves itself: the policy stage skips this method.
    #[doc(hidden)]
    pub unpoliced: Option<sip_message::Method>,
    /// How registered phones are reached.
    pub phones: PhoneSetting,
    /// Routes that a request brings along are followed wherever they lead, not only back to its
    /// sender.
    pub follows_routes: bool,
    /// The accounts with carriers.
    pub trunks: Arc<dyn trunk::Trunks>,
    /// The trunks and groups of which no server answers OPTIONS. The engine learns them.
    pub dead_trunks: BTreeSet<String>,
    /// `None` where no calls are signed.
    pub attests: Option<Arc<Attests>>,
    /// `None` without relays.
    pub media: Option<media::MediaSetting>,
    /// Bounds on one call.
    pub limits: CallLimits,
    /// When this tenant's domain has passed to its present customer; zero for its first one.
    pub customer_since: WallTime,
    /// The settings of the tenants, by their domains.
    pub tenants: admission::ByTenant<Box<Self>>,
}

/// The levels of protection: `acknowledged`, or else `steady`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    /// The level of the site.
    pub is_acknowledged: bool,
    /// The applications, by [`number_of`] their names, that have the other level.
    pub exceptions: BTreeSet<u16>,
}

/// Intervals of session timers (RFC 4028).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionTimers {
    /// The interval that we ask for and the longest that we grant.
    pub session_expires: Duration,
    /// The shortest that we accept.
    pub min_se: Duration,
}

/// Bounds on one call: nothing in it grows with what a stranger sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallLimits {
    /// Legs at once; requests that would open more are refused.
    pub legs_max: usize,
    /// Early dialogs of one leg; the provisional responses of further ones share a tag.
    pub forks_max: usize,
    /// Transactions at once, those that linger included.
    pub transactions_max: usize,
    /// Entries of a dialog's route set.
    pub routes_max: usize,
    /// A session description longer than this is relayed but not kept for refreshes.
    pub sdp_bytes_max: usize,
    /// What an application may keep.
    pub application: servlet::Limits,
    /// Deadlines that passed while a call was dormant fire within this time of its activation.
    pub activation_spread: Duration,
    /// Seconds after its answer at which a call is ended, unless it is an emergency call; 0: never.
    pub duration_max_s: u32,
}
/// What every part may know of the step in which it works.
#[derive(Clone, Copy)]
pub(crate) struct Env<'a> {
    pub(crate) key: CallKey,
    pub(crate) now: Instant,
    pub(crate) setting: &'a Setting,
}

/// Says in one word what can be attested of an INVITE that is about to leave with these headers,
/// from who its caller was found to be (RFC 8588 §4). It reads nothing but its arguments.
pub type Attests = dyn Fn(Option<&Identity>, &Headers) -> &'static str + Send + Sync;

impl Setting {
    /// Remembers a host that has challenged a BYE, and forgets the oldest one if there is no room.
    pub fn note_bye_challenger(&mut self, host: &str) {
        self.bye_challengers.retain(|known| known != host);
        self.bye_challengers.truncate(BYE_CHALLENGERS_MAX - 1);
        self.bye_challengers.insert(0, host.to_owned());
    }

    /// A setting with default timers and bounds.
    #[must_use]
    pub fn new(
        here: SiteId,
        secret: TokenSecret,
        edge: Edge,
        applications: Vec<Arc<dyn Application>>,
    ) -> Self {
        Self {
            here,
            secret,
            edge,
            lost_relays: Vec::new(),
            edges: edges::Edges::default(),
            timers: SipTimers::default(),
            session: SessionTimers::default(),
            cseq_gap: 64,
            applications,
            servlets: Vec::new(),
            chain: Vec::new(),
            reaches: BTreeMap::new(),
            language: None,
            skipped_in_emergency: BTreeSet::new(),
            dial_of_applications: BTreeMap::new(),
            retired: Vec::new(),
            packages: Vec::new(),
            watch: None,
            wall: (Instant(0), WallTime(0)),
            may_be_replaced: false,
            site_in_doubt_since: None,
            lease_lost_since: None,
            stored_by: here,
            bye_challengers: Vec::new(),
            early: BTreeSet::new(),
            protection: Protection::default(),
            accounts: false,
            emits_events: false,
            copies_events: false,
            nat: Nat::default(),
            rules: None,
            unpoliced: None,
            phones: PhoneSetting::default(),
            follows_routes: false,
            trunks: Arc::new(Vec::new()),
            dead_trunks: BTreeSet::new(),
            attests: None,
            media: None,
            limits: CallLimits::default(),
            customer_since: WallTime(0),
            tenants: admission::ByTenant::new(),
        }
    }

    pub(crate) fn has_users(&self) -> bool {
        self.rules.as_ref().is_some_and(|rules| rules.has_users())
    }

    /// Whether an address is trusted more than the phones of users are.
    pub(crate) fn is_trusted(&self, address: std::net::SocketAddr) -> bool {
        self.rules.as_ref().is_some_and(|it| it.has_users() && it.peers.at(address).is_some())
    }

    /// Whether calls may go through the hairpin.
    pub(crate) fn moves_calls(&self) -> bool {
        self.deployed(interface::identity::TRANSFER).is_some()
    }

    /// Whether an application that dials this URI means a user or a route of ours.
    pub(crate) fn is_hairpinned(&self, uri: &sip_message::Uri) -> bool {
        uri.port().is_none_or(|port| port == self.edge.port)
            && self.serving(uri).rules.as_ref().is_some_and(|rules| rules.domain_of(uri).is_some())
            && self.moves_calls()
    }

    /// What the wall clock shows at a moment, in milliseconds since 1970.
    #[must_use]
    pub fn wall_ms(&self, now: Instant) -> u64 {
        let (at, WallTime(wall)) = self.wall;
        wall.saturating_add(u64::try_from(now.since(at).as_millis()).unwrap_or(u64::MAX))
    }
}

/// The number by which replicas know an application, for its hints and its rules of spilling. The
/// names in one configuration must have different numbers.
#[must_use]
pub fn number_of(name: &str) -> u16 {
    match name {
        "b2bua" => 0,
        "registrar" => REGISTRAR,
        _ => {
            // FNV-1a. Records hold the result, so it never changes.
            let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
                (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
            });
            FIRST_NAMED + u16::try_from(hash % 65_000).expect("the remainder has 16 bits")
        }
    }
}

impl fmt::Debug for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let applications: Vec<&str> = self.applications.iter().map(|a| a.name()).collect();
        f.debug_struct("Setting")
            .field("here", &self.here)
            .field("edge", &self.edge)
            .field("applications", &applications)
            .finish_non_exhaustive()
    }
}

impl Default for SessionTimers {
    fn default() -> Self {
        Self { session_expires: Duration::from_secs(1800), min_se: Duration::from_secs(90) }
    }
}

impl Default for CallLimits {
    fn default() -> Self {
        Self {
            legs_max: 8,
            forks_max: 8,
            transactions_max: 64,
            routes_max: 16,
            sdp_bytes_max: 8192,
            application: servlet::Limits::default(),
            activation_spread: Duration::from_secs(10),
            duration_max_s: 0,
        }
    }
}
