//! Keeps the numbers and addresses of phones out of log lines at `info` and above.
//!
//! A host that the configuration names is a server, and may be logged. In a text that may quote a
//! peer, an application or a database, whatever looks like a number or an address is masked. The
//! caller logs the whole at `debug`.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::{PoisonError, RwLock, RwLockReadGuard};

const HIDDEN: &str = "***";
/// Fewer digits are more likely a status code or a count than a phone number.
const DIGITS_MIN: usize = 4;
/// Our own words before a result code of Diameter, which has four digits.
const BEFORE_A_CODE: [&str; 2] = ["it answers ", "it answers the experimental "];

/// What follows the numbers in our own advice, and the examples in it.
const UNITS: [&str; 3] = ["ms", "bytes", "Hz"];
const EXAMPLES: [&str; 2] = ["sip:bob@example.com", "tel:+15550100"];

static CONFIGURED: RwLock<Hosts> = RwLock::new(Hosts(BTreeSet::new()));

/// The words of a configuration, among which are its hosts.
#[derive(Default)]
struct Hosts(BTreeSet<String>);

/// Learns the hosts of the configuration that the process runs with from now on.
pub fn learn(configuration: &str) {
    let hosts = Hosts::of(configuration);
    *CONFIGURED.write().unwrap_or_else(PoisonError::into_inner) = hosts;
}

fn configured() -> RwLockReadGuard<'static, Hosts> {
    CONFIGURED.read().unwrap_or_else(PoisonError::into_inner)
}

/// A host name or an IP address, if the configuration names it.
pub fn host(name: &str) -> &str {
    if configured().has(name) { name } else { HIDDEN }
}

/// The same of an address with a port.
pub fn address(address: SocketAddr) -> String {
    let is_named = host(&address.ip().to_string()) != HIDDEN;
    if is_named { address.to_string() } else { HIDDEN.into() }
}

/// `text` without URIs of SIP, numbers, and addresses that the configuration does not name.
pub fn text(text: &str) -> String {
    let masked = configured().mask(text);
    if masked != text {
        tracing::debug!(whole = ?text, "the next line of the log masks parts of this");
    }
    masked
}

impl Hosts {
    fn of(configuration: &str) -> Self {
        let words = |within: &'static str| {
            configuration.split(move |c: char| !c.is_ascii_alphanumeric() && !within.contains(c))
        };
        let addresses = words(":.").filter_map(|word| word.parse::<IpAddr>().ok());
        let names = words(".-_").map(|word| word.trim_end_matches('.').to_ascii_lowercase());
        Self(addresses.map(|ip| ip.to_string()).chain(names).collect())
    }

    fn has(&self, host: &str) -> bool {
        self.0.contains(&host.trim_end_matches('.').to_ascii_lowercase())
    }

    fn mask(&self, text: &str) -> String {
        let is_gap = |c: char| c.is_whitespace() || "\"'`<>(){},=\\".contains(c);
        let mut masked = String::with_capacity(text.len());
        let mut pieces = text.split_inclusive(is_gap).peekable();
        while let Some(piece) = pieces.next() {
            let is_measure = pieces.peek().is_some_and(|next| {
                UNITS.contains(&next.trim_end_matches(|c: char| !c.is_alphabetic()))
            });
            let word = piece.trim_end_matches(is_gap).trim_end_matches([':', ';', '.']);
            let is_code = word.len() == 4 && BEFORE_A_CODE.iter().any(|it| masked.ends_with(it));
            let is_count = word.len() < 7
                && word.bytes().all(|it| it.is_ascii_digit())
                && (is_measure || masked.ends_with("the limit is "));
            let is_ours = is_code || is_count || EXAMPLES.contains(&word);
            masked.push_str(if self.is_private(word) && !is_ours { HIDDEN } else { word });
            masked.push_str(&piece[word.len()..]);
        }
        masked
    }

    fn is_private(&self, word: &str) -> bool {
        let lower = word.to_ascii_lowercase();
        if word.contains('@') || ["sip:", "sips:", "tel:"].iter().any(|it| lower.contains(it)) {
            return true;
        }
        // An address may stand alone, in brackets, before a port, or inside a URL.
        let with_port = word.parse::<SocketAddr>().map(|address| address.ip());
        if let Ok(ip) = with_port.or_else(|_| word.trim_matches(['[', ']']).parse::<IpAddr>()) {
            return !self.has(&ip.to_string());
        }
        word.split(['/', ':', '[', ']', '?', '&', ';']).any(|part| {
            let digits = part.bytes().filter(u8::is_ascii_digit).count();
            let is_number = part.bytes().all(|it| it.is_ascii_digit() || b"+-.*#".contains(&it));
            let is_server = part.parse::<IpAddr>().is_ok() && self.has(part);
            is_number && !is_server && (digits >= DIGITS_MIN || digits > 0 && part.starts_with('+'))
        })
    }
}

#[cfg(test)]
mod tests;
