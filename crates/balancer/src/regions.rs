//! Regions: the site at which a request without a token should begin.
//!
//! A subscriber belongs to a region by its number, else by its domain. A request belongs to the
//! region of the subscriber that it is for, else of the one that it is from, else of the network
//! that it came from. All of that is repeated in a retransmission and in a CANCEL, so every
//! balancer with the same regions chooses the same one, and remembers nothing.
//!
//! Deliberately absent: any trust. A region only chooses a site, where admission judges the
//! request. A call also finds a registration that lives at another site.

mod pattern;

use std::collections::BTreeMap;
use std::net::IpAddr;

use edge::scan::{Kind, Scan};
use sip_message::{Bytes, NameAddr, Uri};
use telephone::Plan;
use vocab::SiteId;

use crate::Policy;
pub use pattern::Pattern;
use pattern::{Numbers, Shape};

/// Subscribers and networks whose new calls and registrations begin at one site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    /// What the operator calls it.
    pub name: String,
    /// That site.
    pub home: SiteId,
    /// Who belongs to it. Where patterns of several regions fit, the narrowest counts.
    pub patterns: Vec<Pattern>,
    /// How numbers are dialled. It is the same in all regions.
    pub plan: Plan,
}

/// The region of a request from `source`.
pub(crate) fn of_request<'a>(
    regions: &'a [Region],
    source: IpAddr,
    scan: &Scan<'_>,
) -> Option<&'a Region> {
    let (false, Kind::Request { method, uri }) = (regions.is_empty(), scan.kind) else {
        return None;
    };
    let plan = regions.first()?.plan;
    let find = |pattern: Option<&Pattern>| narrowest(regions, pattern?);
    let by_number = |party: &Party| find(party.number.as_ref());
    let by_domain = |party: &Party| find(party.domain.as_ref());
    let to = Party::of_header(scan.to, plan);
    let by_name = if method == b"REGISTER" {
        // RFC 3261 §10.2: To is the address of record, whoever sends the request.
        by_number(&to).or_else(|| by_domain(&to))
    } else {
        let target = Uri::parse(&Bytes::copy_from_slice(uri)).ok();
        let target = target.as_ref().map(|uri| Party::of(uri, plan)).unwrap_or_default();
        let from = Party::of_header(scan.from, plan);
        // Some carriers name the account in the Request-URI, and the number only in To.
        let callee = [&target, &to];
        // A phone writes its own domain behind whatever it dials, which says nothing of the callee.
        let mut foreign = callee.into_iter().filter(|party| party.domain != from.domain);
        (callee.into_iter().find_map(by_number))
            .or_else(|| foreign.find_map(by_domain))
            .or_else(|| by_number(&from))
            .or_else(|| by_domain(&from))
    };
    by_name.or_else(|| narrowest(regions, &Pattern(Shape::Network(source.to_canonical().into()))))
}

/// The region with the narrowest pattern that covers `wanted`.
fn narrowest<'a>(regions: &'a [Region], wanted: &Pattern) -> Option<&'a Region> {
    let all = regions.iter().flat_map(|region| region.patterns.iter().map(move |it| (region, it)));
    let fitting = all.filter(|(_, pattern)| pattern.covers(wanted));
    let best = fitting.reduce(|best, next| if best.1.covers(next.1) { next } else { best });
    best.map(|(region, _)| region)
}

/// What an address says of a subscriber, each part as the pattern that fits nothing else.
#[derive(Default)]
struct Party {
    number: Option<Pattern>,
    domain: Option<Pattern>,
}

impl Party {
    fn of_header(value: Option<&[u8]>, plan: Plan) -> Self {
        let address = value.and_then(|value| NameAddr::parse(&Bytes::copy_from_slice(value)).ok());
        address.map(|address| Self::of(&address.uri, plan)).unwrap_or_default()
    }

    fn of(uri: &Uri, plan: Plan) -> Self {
        let number = Numbers::dialled(uri, plan);
        Self {
            number: number.map(|number| Pattern(Shape::Numbers(number))),
            domain: uri.host().map(Pattern::of_host),
        }
    }
}

/// The sites for the region of `home`, the best one first. Sites that have a share follow them.
///
/// A site without a share takes no new calls, so that one order drains it of regions, too. The
/// backup of a site that should serve stands in whatever its share is, as it does after a failover:
/// it has the copies of the registrations.
pub(crate) fn sites_of(
    home: SiteId,
    policy: &Policy,
    backups: &BTreeMap<SiteId, SiteId>,
) -> Vec<SiteId> {
    let serving = policy.serves(home);
    let backup = backups.get(&serving).map(|&backup| policy.serves(backup));
    match policy.has_share(serving) {
        true => [serving].into_iter().chain(backup).collect(),
        false => backup.into_iter().filter(|&backup| policy.has_share(backup)).collect(),
    }
}

#[cfg(test)]
mod tests;
