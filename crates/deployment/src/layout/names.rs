//! Looks up the names of `[deployment]`.
//!
//! Many rented machines have their own name in `/etc/hosts` with an address of loopback. Such an
//! answer holds for that machine alone, and must not become the address that all hosts are told.

use std::net::{IpAddr, ToSocketAddrs as _};

use node_stores::directory::Settings;

use super::{Host, Layout};
use crate::Outcome;

const V6_KEY: &str = " over IPv6";

/// The key under which the settings have the IPv6 address of a name that also has IPv4.
pub(crate) fn key_of_v6(name: &str) -> String {
    format!("{name}{V6_KEY}")
}

/// What this machine's resolver says. The list is empty if it says nothing.
pub(crate) fn look_up(name: &str) -> Vec<IpAddr> {
    (name, 0).to_socket_addrs().into_iter().flatten().map(|it| it.ip()).collect()
}

/// Whether an answer only hides the address that the name has for other machines.
pub(crate) fn hides(found: &[IpAddr], known: IpAddr) -> bool {
    !known.is_loopback() && !found.is_empty() && found.iter().all(IpAddr::is_loopback)
}

/// The address under a key of the settings. A name without a useful answer keeps the known one.
pub(super) fn address(
    key: &str,
    known: &Settings,
    look_up: impl Fn(&str) -> Vec<IpAddr>,
) -> Option<IpAddr> {
    let name = key.strip_suffix(V6_KEY).unwrap_or(key);
    let found = look_up(name);
    if found.is_empty() || known.addresses.get(name).is_some_and(|ip| hides(&found, *ip)) {
        return known.addresses.get(key).copied();
    }
    found.into_iter().filter(|ip| name == key || ip.is_ipv6()).min()
}

/// Refuses a new `public` that leads to loopback, unless all hosts are on one machine.
pub(crate) fn refuse_loopback(layout: &Layout, known: &Settings) -> Outcome {
    let is_loopback = |name: &str| layout.ip(name).is_loopback();
    if layout.hosts().all(|host| is_loopback(&host.address)) {
        return Ok(());
    }
    let mut new = layout.hosts().map(Host::public).filter(|it| !known.addresses.contains_key(*it));
    match new.find(|name| is_loopback(name)) {
        Some(name) => Err(format!(
            "`{name}` is an address of loopback here\n  remedy: take the name out of /etc/hosts"
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "deployment.hosts = [\n\
        { name = 'a', site = 1, address = '10.1.0.1', public = 'edge1.test' },\n\
        { name = 'b', site = 2, address = '10.2.0.1' }]";

    /// The layout at a machine whose resolver gives `answer` for the name of the edge.
    fn resolved(answer: &str, known: &Settings) -> Layout {
        let look_up = |name: &str| Vec::from_iter(name.parse().or(answer.parse()));
        Layout::read("d.toml", TEXT, |key| address(key, known, look_up)).unwrap()
    }

    #[test]
    fn a_machine_that_calls_itself_by_its_public_name_changes_no_address() {
        let addresses =
            [("edge1.test".into(), "192.0.2.1"), (key_of_v6("edge1.test"), "2001:db8::1")];
        let addresses = addresses.map(|(key, ip)| (key, ip.parse().unwrap())).into();
        let known = Settings { addresses, ..Settings::default() };
        for answer in ["127.0.1.1", "none"] {
            let layout = resolved(answer, &known);
            assert_eq!(layout.ip("edge1.test").to_string(), "192.0.2.1");
            assert!(layout.ip_v6("edge1.test").is_some());
        }
        let moved = resolved("192.0.2.7", &known);
        assert_eq!(moved.ip("edge1.test").to_string(), "192.0.2.7");
        assert_eq!(moved.ip_v6("edge1.test"), None);
    }

    #[test]
    fn a_public_name_of_loopback_is_refused_unless_it_was_accepted_before() {
        let layout = resolved("127.0.1.1", &Settings::default());
        let refusal = refuse_loopback(&layout, &Settings::default()).unwrap_err();
        assert!(refusal.contains("`edge1.test` is an address of loopback"), "{refusal}");
        let known = Settings { addresses: layout.addresses().clone(), ..Settings::default() };
        refuse_loopback(&layout, &known).unwrap();
    }
}
