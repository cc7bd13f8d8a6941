//! The password of a trunk and the addresses and realms of its hosts, which may change while a
//! process runs. The engine reads them from here, and the password never leaves this module.

use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, fs};

use admission::{Challenge, Network};
use call::trunk::{Proof, Realms};
use sip_message::Request;
use vocab::Instant;

/// An address that the DNS no longer gives counts for so long: many carriers give a few at a time.
const KEPT_FOR: Duration = Duration::from_secs(3_600);
/// Addresses of one trunk; the oldest is forgotten first.
const ADDRESSES_MAX: usize = 256;
/// Pairs of server and realm of one trunk; the oldest is forgotten first.
const REALMS_MAX: usize = 256;
const PASSWORD_BYTES_MAX: u64 = 1_024;

/// See the module.
#[derive(Default)]
pub struct Carrier {
    login: String,
    realm: Option<String>,
    networks: Vec<Network>,
    changing: Mutex<Changing>,
}

#[derive(Default)]
struct Changing {
    password: String,
    /// How many different passwords were read.
    passwords: u64,
    /// Each address with the moment at which it ceases to count, the oldest first.
    addresses: Vec<(IpAddr, Instant)>,
    /// Each server with a realm for which it has accepted the password, the oldest first.
    realms: Vec<(IpAddr, String)>,
}

impl Carrier {
    pub(crate) fn new(login: String, realm: Option<String>, networks: Vec<Network>) -> Self {
        Self { login, realm, networks, changing: Mutex::default() }
    }

    fn changing(&self) -> MutexGuard<'_, Changing> {
        self.changing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the password. If the file is of no use, the last password stays.
    pub fn read_password(&self, file: &Path) -> Result<(), String> {
        let (mut bytes, name) = (Vec::new(), file.display());
        let text = fs::File::open(file)
            .and_then(|file| file.take(PASSWORD_BYTES_MAX + 1).read_to_end(&mut bytes))
            .and_then(|_| connector::text_file::text(&bytes))
            .map_err(|error| format!("cannot read {name}: {error}"))?;
        let password = text.trim_end_matches(['\r', '\n']);
        let is_long = bytes.len() as u64 > PASSWORD_BYTES_MAX;
        if is_long || !self.set_password(password) {
            return Err(format!("{name} is not one line of 1 to {PASSWORD_BYTES_MAX} bytes"));
        }
        Ok(())
    }

    /// Takes a password, and says whether it is one.
    pub(super) fn set_password(&self, password: &str) -> bool {
        let is_long = password.len() as u64 > PASSWORD_BYTES_MAX;
        if password.is_empty() || is_long || password.contains(char::is_control) {
            return false;
        }
        let mut changing = self.changing();
        changing.passwords += u64::from(changing.password != password);
        changing.password = password.into();
        true
    }

    /// Grows when the password changes.
    pub fn passwords(&self) -> u64 {
        self.changing().passwords
    }

    /// A keyed digest of the password, by which engines are compared.
    pub fn password_digest(&self, secret: &vocab::TokenSecret) -> u64 {
        secret.authenticate(&[b"trunk password", self.changing().password.as_bytes()])
    }

    /// Takes the addresses that its hosts have now. Returns when an earlier one ceases to count,
    /// at which moment this has to be called again.
    pub(crate) fn note(&self, now: Instant, found: impl Iterator<Item = IpAddr>) -> Instant {
        let addresses = &mut self.changing().addresses;
        for (_, until) in addresses.iter_mut() {
            *until = (now + KEPT_FOR).min(*until);
        }
        for address in found.map(|address| address.to_canonical()) {
            addresses.retain(|(known, _)| *known != address);
            addresses.push((address, Instant::NEVER));
        }
        addresses.retain(|(_, until)| now < *until);
        addresses.drain(..addresses.len().saturating_sub(ADDRESSES_MAX));
        addresses.first().map_or(Instant::NEVER, |(_, until)| *until)
    }

    /// Knows the addresses that `before` has found for the same hosts.
    pub(crate) fn inherit_addresses(&self, before: &Self) {
        let addresses = before.changing().addresses.clone();
        self.changing().addresses = addresses;
    }

    /// Remembers that a server has accepted the password for this realm.
    pub fn learn_realm(&self, server: IpAddr, realm: &str) {
        let pair = (server.to_canonical(), realm.to_owned());
        let realms = &mut self.changing().realms;
        if !realms.contains(&pair) {
            realms.push(pair);
            realms.drain(..realms.len().saturating_sub(REALMS_MAX));
        }
    }

    /// The addresses that the DNS has given.
    pub fn addresses(&self) -> Vec<IpAddr> {
        self.changing().addresses.iter().map(|(address, _)| *address).collect()
    }
}

impl call::trunk::Carrier for Carrier {
    fn is_at(&self, address: SocketAddr) -> bool {
        let host = address.ip().to_canonical();
        self.changing().addresses.iter().any(|(known, _)| *known == host)
            || self.networks.iter().any(|it| it.has(address))
    }

    fn realms_of(&self, server: IpAddr) -> Realms {
        if let Some(realm) = &self.realm {
            return Realms::Configured(realm.clone());
        }
        let changing = self.changing();
        let of_server = changing.realms.iter().filter(|(known, _)| *known == server.to_canonical());
        Realms::Learned(of_server.map(|(_, realm)| realm.clone()).collect())
    }

    fn prove(&self, challenge: &[u8], request: &Request, count: u32, cnonce: u64) -> Option<Proof> {
        let challenge = Challenge::read(challenge)?;
        let (changing, cnonce) = (self.changing(), format!("{cnonce:016x}"));
        let account = (self.login.as_str(), changing.password.as_str());
        Some(Proof {
            realm: challenge.realm().into(),
            is_stale: challenge.is_stale(),
            credentials: challenge.answer(account, request, count, &cnonce),
        })
    }
}

impl fmt::Debug for Carrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Carrier").field("login", &self.login).finish_non_exhaustive()
    }
}
