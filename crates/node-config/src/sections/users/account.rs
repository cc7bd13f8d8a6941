//! A user as an engine keeps it: checked, and with digest hashes in the place of the password
//! (RFC 7616 §3.4.2). The realm of a user is the domain, in lower case.

use std::collections::{HashMap, HashSet};

use interface::Relay;
use md5::Md5;
use office::destination::Destination;
use serde::Serialize;
use sha2::{Digest, Sha256};
use sip_message::Uri;
use telephone::{Number, Plan};

use super::domains::Domains;
use super::{Ringing, User};
use crate::secrets::Secret;
use crate::sections::country::{tidy_target, why_no_number};

const NAME_BYTES_MAX: usize = 64;
const DIAL_MAX: usize = 256;
const PREFIX_BYTES_MAX: usize = 100;
const NUMBERS_MAX: usize = 1_000;
/// A longer number without `+` is taken for a public one that has lost it.
const EXTENSION_KEYS_MAX: usize = 6;
const FORWARD_MAX: usize = 8;
const TARGET_BYTES_MAX: usize = 256;
const RING_S_MAX: u32 = 3_600;

/// Users by `name@domain`.
pub type Accounts = HashMap<String, Account>;

/// One user. Without a hash, the user can be called and cannot log in.
#[derive(Clone, PartialEq, Eq, Serialize)]
pub struct Account {
    /// HA1 by MD5 (RFC 7616 §3.4.2).
    #[serde(skip)]
    pub md5: Option<[u8; 16]>,
    /// HA1 by SHA-256.
    #[serde(skip)]
    pub sha256: Option<[u8; 32]>,
    /// HA1 by MD5 for the login name `name@domain`, where the password is given in plain text.
    #[serde(skip)]
    pub md5_with_domain: Option<[u8; 16]>,
    /// What phones log in with, if that is not the name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<String>,
    /// The numbers that the user owns.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub numbers: Vec<String>,
    /// The destinations that the user may call.
    pub dial: Vec<String>,
    /// Calls at a time, if not as in `[users]`.
    pub calls_max: Option<u32>,
    /// Calls a minute, if not as in `[users]`.
    pub calls_per_minute: Option<u32>,
    /// Minutes a day through trunks, if not as in `[users]`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside_minutes_per_day: Option<u32>,
    /// Whether the user may only make emergency calls.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub locked: bool,
    /// The address that gets the user's voicemail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// Whether the user's calls are recorded.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub record: bool,
    /// Where the user's calls are forwarded to.
    pub forward: Vec<String>,
    /// How the user's phones ring.
    pub ring: Ringing,
    /// For how long they ring, if not as in `[ring]`.
    pub ring_s: Option<u32>,
    /// When the user's media passes a relay.
    pub relay: Option<Relay>,
}

impl Account {
    /// The keys besides its address by which this user is found. No two users may share one.
    pub fn aliases<'a>(&'a self, own: &'a str) -> impl Iterator<Item = String> + 'a {
        let domain = own.rsplit('@').next().unwrap_or_default();
        let login = self.login.iter().map(|login| address(login, domain));
        let numbers = self.numbers.iter().map(|number| number_key(number, domain));
        numbers.chain(login).filter(move |key| key != own)
    }
}

/// A public number has one owner among all domains, and an extension one in each.
pub fn number_key(number: &str, domain: &str) -> String {
    if number.starts_with('+') { number.into() } else { address(number, domain) }
}

/// The users that claim what belongs to an earlier one, each by its position, with the reason.
pub fn conflicts<'a>(
    all: impl Iterator<Item = (&'a str, &'a Account)> + Clone,
) -> Vec<(usize, Unfit)> {
    let names: HashSet<&str> = all.clone().map(|(address, _)| address).collect();
    let (mut owners, mut found) = (HashMap::new(), Vec::new());
    for (index, (address, account)) in all.enumerate() {
        for alias in account.aliases(address) {
            let named = names.get(alias.as_str()).copied();
            let owner = *owners.entry(alias.clone()).or_insert(named.unwrap_or(address));
            if owner != address {
                let what = format!("{alias} belongs to both {owner} and {address}");
                found.push((
                    index,
                    Unfit { key: "name", what, remedy: "leave it to one of them".into() },
                ));
            }
        }
    }
    found
}

/// Why an entry cannot be used.
pub struct Unfit {
    /// The key that is wrong.
    pub key: &'static str,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

fn unfit<T>(key: &'static str, what: impl Into<String>, remedy: &str) -> Result<T, Unfit> {
    Err(Unfit { key, what: what.into(), remedy: remedy.into() })
}

/// The key of a user in [`Accounts`].
pub fn address(name: &str, domain: &str) -> String {
    let mut address = [name, "@", domain].concat();
    address[name.len()..].make_ascii_lowercase();
    address
}

/// The hashes of a password: MD5 and SHA-256.
pub fn hashes(name: &str, domain: &str, password: &str) -> ([u8; 16], [u8; 32]) {
    let text = format!("{name}:{}:{password}", domain.to_ascii_lowercase());
    (Md5::digest(&text).into(), Sha256::digest(&text).into())
}

/// A hash as it is written: hexadecimal, in lower case.
pub fn digits<const N: usize>(hash: [u8; N]) -> String {
    let halves = hash.into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    halves.map(|half| char::from(b"0123456789abcdef"[usize::from(half)])).collect()
}

impl User {
    /// Checks the entry, and gives its address and what is kept of it.
    pub fn account(mut self, domains: &Domains) -> Result<(String, Account), Unfit> {
        self.tidy_numbers();
        let domain = self.domain.as_ref().or(domains.first()).map_or("", String::as_str);
        if !domains.has(domain) {
            let remedy = format!(
                "use a tenant's, or one of `registrar.domains`: {}",
                domains.own.join(", ")
            );
            return unfit("domain", format!("the domain {domain:?} is not served here"), &remedy);
        }
        if !is_name(&self.name) {
            return unfit(
                "name",
                format!("{:?} is no name for a user", self.name),
                "use 1 to 64 letters, digits and + - _ . ! ~ * ' ( ); the domain has its own key",
            );
        }
        self.check_calls()?;
        self.check_aliases()?;
        let shown = || self.numbers.iter().map(|it| ("numbers", it)).chain([("name", &self.name)]);
        if let Some((key, number)) = shown().find(|(_, it)| domains.is_foreign(it, domain)) {
            let remedy = "`numbers` of each [[tenant]] says which ones its users have";
            return unfit(key, format!("{number} is no number of {domain}"), remedy);
        }
        let (password, login) = (self.plain_password()?, self.login.as_ref().unwrap_or(&self.name));
        let (md5, sha256) = match &password {
            Some(password) => Some(hashes(login, domain, password)).unzip(),
            None => (hash("md5", self.md5.as_ref())?, hash("sha256", self.sha256.as_ref())?),
        };
        let address = address(&self.name, domain);
        let password = password.filter(|_| self.login.is_none());
        let md5_with_domain = password.map(|password| hashes(&address, domain, &password).0);
        let Self { dial, calls_max, calls_per_minute, forward, ring, ring_s, relay, .. } = self;
        let ring = ring.unwrap_or_default();
        let account = Account {
            md5,
            sha256,
            md5_with_domain,
            login: self.login,
            numbers: self.numbers,
            dial,
            calls_max,
            calls_per_minute,
            outside_minutes_per_day: self.outside_minutes_per_day,
            locked: self.locked,
            email: self.email,
            record: self.record,
            forward,
            ring,
            ring_s,
            relay,
        };
        Ok((address, account))
    }

    /// Removes what people write between the digits. What cannot be read is left for the check.
    pub(crate) fn tidy_numbers(&mut self) {
        self.forward.iter_mut().for_each(tidy_target);
        for text in &mut self.numbers {
            if let Ok(number) = Number::typed(text, Plan::default()) {
                let is_extension = number.keys().len() <= EXTENSION_KEYS_MAX;
                *text = if is_extension { number.keys().into() } else { number.canonical().into() };
            }
        }
        for text in &mut self.dial {
            if let Ok(plain) = admission::read_destination(text) {
                *text = plain;
            }
        }
    }

    pub(super) fn plain_password(&self) -> Result<Option<String>, Unfit> {
        let has_hash = self.md5.is_some() || self.sha256.is_some();
        let key = if self.password.is_some() { "password" } else { "password_file" };
        let password = match (&self.password, &self.password_file, has_hash) {
            (None, None, _) => return Ok(None),
            (Some(password), None, false) => password.0.clone(),
            (None, Some(file), false) => match connector::text_file::read(file) {
                Ok(text) => text.trim_end_matches(['\r', '\n']).into(),
                Err(error) => {
                    let what = format!("cannot read {}: {error}", file.display());
                    return unfit(key, what, "make the file readable for this user");
                }
            },
            _ => {
                let remedy = "keep either `password`, or `password_file`, or `md5` and `sha256`";
                return unfit(key, "the password is given in two ways", remedy);
            }
        };
        if password.is_empty() {
            let remedy = "give one, or remove the key if no phone logs in as this user";
            return unfit(key, "the password is empty", remedy);
        }
        Ok(Some(password))
    }

    fn check_aliases(&self) -> Result<(), Unfit> {
        if let Some(email) = self.email.as_ref().filter(|it| !is_email(it)) {
            let remedy = "write one address, like \"ann@example.com\"";
            return unfit("email", format!("{email:?} is no e-mail address"), remedy);
        }
        if let Some(login) = self.login.as_ref().filter(|it| !it.splitn(2, '@').all(is_name)) {
            let remedy = "use letters, digits and + - _ . ! ~ * ' ( ), and at most one @";
            return unfit("login", format!("{login:?} is no login name"), remedy);
        }
        for number in &self.numbers {
            let cause = match (Number::typed(number, Plan::default()), number.strip_prefix('+')) {
                (Err(cause), _) => cause.to_string(),
                (_, Some(digits)) if !(1..=20).contains(&digits.len()) => {
                    "its length is wrong".into()
                }
                (_, None) if number.len() > EXTENSION_KEYS_MAX => "it has no country code".into(),
                _ => continue,
            };
            let remedy = "write it like \"+4930123456\", or an extension of up to 6 digits";
            return unfit("numbers", format!("{number:?} is no number of a user: {cause}"), remedy);
        }
        Ok(())
    }

    fn check_calls(&self) -> Result<(), Unfit> {
        for (key, list, max) in [
            ("dial", &self.dial, DIAL_MAX),
            ("forward", &self.forward, FORWARD_MAX),
            ("numbers", &self.numbers, NUMBERS_MAX),
        ] {
            if list.len() > max {
                return unfit(key, format!("`{key}` has more than {max} entries"), "remove some");
            }
        }
        if let Some((prefix, cause)) =
            self.dial.iter().find_map(|it| Some((it, why_no_prefix(it)?)))
        {
            let what = format!("{prefix:?} is no destination: {cause}");
            return unfit("dial", what, "write for example \"+44\", \"!0900\" or \"@example.org\"");
        }
        if let Some(target) = self.forward.iter().find(|target| !is_target(target)) {
            let remedy = office::destination::FORMS;
            let cause = why_no_number(target).map(|it| format!(": {it}")).unwrap_or_default();
            return unfit(
                "forward",
                format!("no call can be forwarded to {target:?}{cause}"),
                remedy,
            );
        }
        if let Some(ring_s) = self.ring_s.filter(|ring_s| !(1..=RING_S_MAX).contains(ring_s)) {
            let what = format!("ring_s = {ring_s} is not from 1 to {RING_S_MAX}");
            return unfit("ring_s", what, "write the seconds for which the phones ring");
        }
        Ok(())
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || "+-_.!~*'()".contains(c);
    (1..=NAME_BYTES_MAX).contains(&text.len()) && text.chars().all(is_plain)
}

/// Whether a text is one address without a display name or quotes (RFC 5321 §4.1.2).
pub fn is_email(text: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || "!#$%&'*+-/=?^_`{|}~".contains(c);
    let is_atom = |atom: &str| !atom.is_empty() && atom.chars().all(is_plain);
    let Some((name, domain)) = text.split_once('@') else { return false };
    text.len() <= 254 && name.split('.').chain(domain.split('.')).all(is_atom)
}

fn why_no_prefix(text: &str) -> Option<String> {
    match text.len() > PREFIX_BYTES_MAX {
        true => Some(format!("it has more than {PREFIX_BYTES_MAX} bytes")),
        false => admission::read_destination(text).err(),
    }
}

fn is_target(text: &str) -> bool {
    if Destination::parse(text).is_some_and(Destination::names_kind) {
        return text.len() <= TARGET_BYTES_MAX;
    }
    let uri = match (text.starts_with("sip:") || text.starts_with("tel:"), text.contains('@')) {
        (true, _) => text.to_owned(),
        (false, true) => format!("sip:{text}"),
        (false, false) => return is_name(&text.replace('#', "*")),
    };
    text.len() <= TARGET_BYTES_MAX && uri.parse::<Uri>().is_ok()
}

fn hash<const N: usize>(
    key: &'static str,
    digits: Option<&Secret>,
) -> Result<Option<[u8; N]>, Unfit> {
    let Some(Secret(digits)) = digits else { return Ok(None) };
    if digits.len() != 2 * N || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        let what = format!("`{key}` is not {} hexadecimal digits", 2 * N);
        return unfit(key, what, "give the hash of `name:domain:password`");
    }
    let byte = |at: usize| u8::from_str_radix(&digits[2 * at..][..2], 16).unwrap_or_default();
    Ok(Some(std::array::from_fn(byte)))
}
