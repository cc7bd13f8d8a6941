//! What a call remembers while it looks for somebody to answer it, and why it has found nobody.

use interface::identity::KIND;
use interface::{Relay, Reply, Request};
use office::Kind;
use serde::{Deserialize, Serialize};
use sip_message::{NameAddr, Uri};

use crate::lamp::Lamp;

/// Targets of one call: the user who was called, and those of all who forward it. `last` follows.
pub(super) const TARGETS_MAX: usize = 16;

/// Stands for the domain of whoever is rung.
pub(super) const DOMAIN: &str = "domain.invalid";

/// What the directory says of a name.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    pub(super) known: bool,
    /// The URI of the user, if the name is one of its numbers.
    pub(super) owner: Option<String>,
    pub(super) number: Option<String>,
    pub(super) forward: Vec<String>,
    pub(super) ring: Option<String>,
    pub(super) ring_s: Option<u32>,
    pub(super) relay: Option<Relay>,
    pub(super) dial: Vec<String>,
    pub(super) record: bool,
    pub(super) locked: bool,
}

/// The state of a call until it is answered.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Hunt {
    pub(super) is_message: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_sips: bool,
    /// The call is for a user, and must not go to the routes if there is none.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_for_user: bool,
    /// The caller, such as a queue, wants a person to answer (RFC 3841).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) wants_person: bool,
    /// The first user is not rung while in another call.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) needs_idle: bool,
    /// No forward leaves the office, because nobody there would be asked to press 1.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) stays_inside: bool,
    /// The call is only for the phone with which its user has made an emergency call.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_call_back: bool,
    /// The caller's address and Contact, by [`mark`].
    pub(super) caller: Option<u32>,
    pub(super) contact: Option<u32>,
    /// The address of the user who has transferred the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) referrer: Option<u32>,
    pub(super) relay: Option<Relay>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_recorded: bool,
    /// The call is for no user, and whatever becomes of it is passed to the caller as it is.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) only_records: bool,
    /// The user whose call this one replaces, until it is known whether that user is recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) replaces_at: Option<String>,
    /// The targets that were reached, in their order. The last one is `at`.
    pub(super) behind: Vec<Stop>,
    pub(super) at: Stop,
    pub(super) ahead: Vec<Stop>,
    /// The directory did not say whether `at` is a user.
    pub(super) is_unsure: bool,
    /// This host has lost the other hosts, at which the phones may be registered by now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_cut_off: bool,
    pub(super) is_in_order: bool,
    /// The phones of `at` that were rung. Their whole addresses would not fit into the state.
    pub(super) rung: Vec<u32>,
    /// How many of them have not failed.
    pub(super) ringing: usize,
    pub(super) miss: Miss,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) lamp: Option<Lamp>,
    /// The From that phones are shown, with [`DOMAIN`] as its host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) from: Option<String>,
    /// The URI that the caller has asked for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) called: String,
    /// Where a phone of `at` has sent the call, while the rights of its user are looked up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) redirect: Option<String>,
}

/// One target of a call.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Stop {
    pub(super) to: String,
    /// It is what the caller asked for.
    pub(super) is_dialled: bool,
    /// The user who forwards to it, by its place in [`Hunt::behind`].
    pub(super) by: Option<usize>,
    /// That user may not call it, unless it is a user.
    pub(super) is_barred: bool,
    /// The public number of its user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) number: Option<String>,
    /// The number that was called, if its user is the PBX that owns that number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) at_pbx: Option<String>,
    pub(super) ring_s: Option<u32>,
}

impl Hunt {
    pub(super) fn of(request: &Request) -> Self {
        let contact = request.header("Contact").unwrap_or_default().to_owned();
        let is_referred = request.header("Referred-By").is_some();
        // A destination may bring a call back to the user who has transferred it there.
        let is_brought_back = is_referred && !request.caller.proven;
        // An outside caller could name anybody.
        let is_from_office = request.caller.proven || request.caller.peer.is_none();
        let referrer = if is_from_office { crate::referrer_of(request) } else { None };
        Self {
            referrer: referrer.as_deref().and_then(mark),
            is_message: request.method == "MESSAGE",
            is_sips: request.uri.get(..5).is_some_and(|it| it.eq_ignore_ascii_case("sips:")),
            needs_idle: request.through.as_ref().is_some_and(|it| it.needs_idle),
            stays_inside: request.through.as_ref().is_some_and(|it| it.stays_inside),
            wants_person: crate::wants_person(request),
            caller: if is_brought_back { None } else { mark(&request.caller.uri) },
            contact: NameAddr::parse(&contact.into()).ok().and_then(|it| mark(&it.uri.to_string())),
            ..Self::default()
        }
    }

    /// Goes on to the next target that has not been tried; `false` if there is none.
    pub(super) fn next_stop(&mut self) -> bool {
        while !self.ahead.is_empty() {
            let stop = self.ahead.remove(0);
            if !self.has_tried(&stop.to) {
                self.behind.push(stop.clone());
                (self.at, self.rung, self.ringing) = (stop, Vec::new(), 0);
                return true;
            }
            let forwarders = |stop: &&Stop| self.forwarder(stop);
            let mut chain = std::iter::successors(self.forwarder(&stop), forwarders);
            if chain.any(|earlier| without_kind(&earlier.to) == without_kind(&stop.to)) {
                self.miss = self.miss.max(Miss::Loop);
            }
        }
        false
    }

    pub(super) fn has_tried(&self, uri: &str) -> bool {
        self.behind.iter().any(|tried| without_kind(&tried.to) == without_kind(uri))
    }

    /// Notes whose number the present target is; `false` if that user has been tried.
    pub(super) fn reach(&mut self, entry: &Entry) -> bool {
        if let Some(owner) = &entry.owner {
            if self.has_tried(owner) {
                return false;
            }
            (self.at.to, self.at.is_dialled) = (owner.clone(), false);
        } else if entry.known {
            // Headers and bills name the user by this URI.
            self.at.to = without_kind(&self.at.to).into();
        }
        self.at.number = self.at.at_pbx.clone().or_else(|| entry.number.clone());
        if let Some(last) = self.behind.last_mut() {
            last.clone_from(&self.at);
        }
        true
    }

    pub(super) fn forwarder(&self, stop: &Stop) -> Option<&Stop> {
        self.behind.get(stop.by?)
    }
}

/// The URI of the destination `bob`, given that of `user:bob`. Any other URI stays as it is.
fn without_kind(uri: &str) -> &str {
    match uri.rsplit_once(';') {
        Some((plain, parameter))
            if parameter.split_once('=') == Some((KIND, Kind::User.word())) =>
        {
            plain
        }
        Some(_) | None => uri,
    }
}

/// Equal for two URIs with the same user, host and port.
pub(super) fn mark(uri: &str) -> Option<u32> {
    let uri: Uri = uri.parse().ok()?;
    let place = format!("@{}:{}", uri.host()?, uri.port().unwrap_or(5060)).to_ascii_lowercase();
    Some(hash(&[&uri.decoded_user().unwrap_or_default(), place.as_bytes()].concat()))
}

/// FNV-1a, which is the same in every build.
pub(super) fn hash(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

/// Why a target did not take a call. Of several reasons, the caller hears the last in this list.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Miss {
    #[default]
    NoSuchUser,
    NotRegistered,
    /// Release 0.5 stores `redirected` while it holds a 302 for the caller.
    #[serde(alias = "redirected")]
    Unreachable,
    WithoutTls,
    Barred,
    Itself,
    Loop,
    Unreadable,
    NoCommonSound,
    NoAnswer,
    Busy,
    Declined,
}

impl Miss {
    /// Why another destination of the office has not taken a call.
    pub(crate) fn of_destination(status: u16) -> Self {
        if status == 482 { Self::Loop } else { Self::of(status) }
    }

    pub(crate) fn of(status: u16) -> Self {
        match status {
            486 | 600 => Self::Busy,
            603 => Self::Declined,
            408 | 487 => Self::NoAnswer,
            415 | 488 | 606 => Self::NoCommonSound,
            // Any other status would be taken as said of the user, or of Rehome.
            _ => Self::Unreachable,
        }
    }

    pub(crate) fn reply(self) -> Reply {
        let (status, reason) = match self {
            Self::NoSuchUser => (404, "No Such User"),
            Self::NotRegistered => (480, "No Phone Registered"),
            Self::Unreachable => (480, "Not Reachable"),
            Self::WithoutTls => (480, "SIPS Needs TLS On Every Hop"),
            Self::Barred => (403, "Forwarding Not Allowed"),
            Self::Itself => (482, "Phone Calls Itself"),
            Self::Loop => (482, "Forwarding Loop"),
            Self::Unreadable => (500, "User Cannot Be Looked Up Now"),
            Self::NoCommonSound => (488, "Not Acceptable Here"),
            Self::NoAnswer => (480, "No Answer"),
            Self::Busy => (486, "Busy Here"),
            Self::Declined => (603, "Decline"),
        };
        Reply::new(status).reason(reason)
    }
}
