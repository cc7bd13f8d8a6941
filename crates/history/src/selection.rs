//! Selects the messages that a trace or a search asks for.

use std::collections::{BTreeMap, BTreeSet};

use admin_api::SipLine;

pub(crate) fn is_challenge(line: &SipLine) -> bool {
    matches!(line.status, 401 | 407)
}

/// The IP address of the other end.
pub(crate) fn host(line: &SipLine) -> &str {
    line.address.rsplit_once(':').map_or("", |(host, _)| host)
}

/// For each message, a name that all legs of its call share: that of their record. A registrar's
/// 3xx names the record of a user, which many calls share.
fn groups(lines: &[SipLine]) -> Vec<&str> {
    let own = lines.iter().filter(|it| !is_challenge(it) && it.method != "ACK");
    let keys: BTreeMap<_, _> = own.filter_map(|it| Some((&it.call_id, it.key.as_ref()?))).collect();
    let calling =
        lines.iter().filter(|it| !it.is_inbound && it.status == 0 && it.method != "NOTIFY");
    let calling: BTreeSet<_> = calling.filter_map(|it| it.key.as_ref()).collect();
    let key_of = |line: &SipLine| keys.get(&line.call_id).filter(|key| calling.contains(*key));
    lines.iter().map(|line| key_of(line).map_or(line.call_id.as_str(), |key| key)).collect()
}

/// For each message, whether any leg of its call has this part of a user, `user@host`, Call-ID or
/// peer, or a party whose user `is_alias` of the sought one.
#[must_use]
pub fn concerning(lines: &[SipLine], sought: &str, is_alias: impl Fn(&str) -> bool) -> Vec<bool> {
    let is_party = |party: &str| {
        let user = party.split('@').next().unwrap_or_default();
        party == sought || user.contains(sought) || is_alias(user)
    };
    let has = |it: &SipLine| {
        is_party(&it.from)
            || is_party(&it.to)
            || it.status == 0 && is_party(&it.subject)
            || [&it.call_id, &it.peer, host(it)].contains(&sought)
    };
    let groups = groups(lines);
    let found: BTreeSet<_> =
        lines.iter().zip(&groups).filter(|it| has(it.0)).map(|it| it.1).collect();
    groups.iter().map(|group| found.contains(group)).collect()
}
