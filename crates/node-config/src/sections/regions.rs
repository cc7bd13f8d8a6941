//! The sections `[[region]]` of a balancer: which subscribers begin their calls and registrations
//! at which site.

use balancer::Pattern;
use serde::Deserialize;
use telephone::Plan;
use vocab::SiteId;

use super::balancer::Balancer;
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;

/// Networks, domains and numbers of all regions. Each new request is compared with all of them.
const PATTERNS_MAX: usize = 1_024;
const NAME_BYTES_MAX: usize = 64;

/// `[[region]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Region {
    /// What commands and metrics call it: up to 64 bytes of letters, digits, `-`, `_` and `.`.
    pub name: String,
    /// The `id` of a `[[balancer.site]]`. Several regions may have one home. The backup is that
    /// site's `backup`.
    pub home: u16,
    /// Prefixes such as `"+4930"`, and ranges of numbers of one length such as `"1000-1999"`.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// Hosts of SIP addresses, in any case. A domain does not include those below it.
    #[serde(default)]
    pub domains: Vec<String>,
    /// Addresses and networks that requests come from, IPv4 or IPv6. Behind an SBC, that is the
    /// SBC.
    #[serde(default)]
    pub networks: Vec<String>,
}

/// One entry of the three lists.
struct Entry<'a> {
    key: &'static str,
    place: usize,
    text: &'a str,
    pattern: Option<Pattern>,
}

impl Region {
    fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let read = Pattern::numbers as fn(&str) -> Option<Pattern>;
        let lists = [
            ("numbers", &self.numbers, read),
            ("domains", &self.domains, Pattern::domain),
            ("networks", &self.networks, Pattern::network),
        ];
        lists.into_iter().flat_map(|(key, list, read)| {
            let numbered = list.iter().enumerate();
            numbered.map(move |(place, text)| Entry { key, place, text, pattern: read(text) })
        })
    }
}

/// What the balancer knows of the regions.
pub fn resolved(config: &Resolved) -> Vec<balancer::Region> {
    // A prefix like `212` begins both extensions and national numbers, so it keeps both forms.
    let forms = |written: Pattern| written.international(config.plan).into_iter().chain([written]);
    let resolve = |region: &Region| balancer::Region {
        name: region.name.clone(),
        home: SiteId(region.home),
        patterns: region.entries().filter_map(|entry| entry.pattern).flat_map(forms).collect(),
        plan: config.plan,
    };
    config.region.iter().map(resolve).collect()
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(balancer) = config.balancer.as_ref().filter(|_| config.role == Role::Balancer) else {
        if !config.region.is_empty() && config.balancer.is_none() {
            findings.warning(&["region"], "only a balancer reads [[region]]: move it to its file");
        }
        return;
    };
    for (index, region) in config.region.iter().enumerate() {
        let (name, number) = (&region.name, index.to_string());
        let path = |key| ["region", number.as_str(), key];
        let is_plain = |letter: char| letter.is_alphanumeric() || "-_.".contains(letter);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.chars().all(is_plain) {
            let remedy = format!("use up to {NAME_BYTES_MAX} letters, digits, `-`, `_` and `.`");
            findings.mistake(&path("name"), format!("{name:?} is no name of a region"), &remedy);
        } else if config.region[..index].iter().any(|other| other.name == *name) {
            let what = format!("another region is called `{name}`");
            findings.mistake(&path("name"), what, "rename it, or make one region of the two");
        }
        if region.entries().next().is_none() {
            let what = format!("nobody belongs to region `{name}`");
            findings.mistake(&path("name"), what, "add `numbers`, `domains` or `networks`");
        }
        check_home(balancer, region, &path("home"), findings);
        if !region.networks.is_empty() && balancer.site.len() > 2 {
            let what = "among more than two sites, a user whose phones are in the networks of two \
                        regions may be rung on only some of them: name such users by `numbers` or \
                        `domains`";
            findings.warning(&path("networks"), what);
        }
    }
    check_patterns(&config.region, config.plan, findings);
}

fn check_home(balancer: &Balancer, region: &Region, path: &[&str], findings: &mut Findings<'_>) {
    let Region { name, home, .. } = region;
    let lacks = match balancer.site.iter().find(|site| site.id == *home) {
        Some(site) if site.weight == 0 => "`weight = 0`",
        Some(site) if site.engines.is_empty() => "no `engines`",
        Some(_) => return,
        None => {
            let known: Vec<String> = balancer.site.iter().map(|it| it.id.to_string()).collect();
            let remedy = format!("name the `id` of a [[balancer.site]]: {}", known.join(", "));
            return findings.mistake(path, format!("site {home} is not listed"), &remedy);
        }
    };
    findings.warning(path, &format!("site {home} has {lacks}, so region `{name}` goes elsewhere"));
}

fn check_patterns(regions: &[Region], plan: Plan, findings: &mut Findings<'_>) {
    let count = regions.iter().flat_map(Region::entries).count();
    if count > PATTERNS_MAX {
        let what = format!("the regions have {count} numbers, domains and networks");
        let remedy = format!("{PATTERNS_MAX} are taken: join some into wider ones");
        return findings.mistake(&["region"], what, &remedy);
    }
    let mut earlier: Vec<(usize, &str, usize, Pattern)> = Vec::new();
    for (index, region) in regions.iter().enumerate() {
        for Entry { key, place, text, pattern } in region.entries() {
            let (number, at) = (index.to_string(), place.to_string());
            let path = ["region", number.as_str(), key, at.as_str()];
            let Some(pattern) = pattern else {
                let (what, remedy) = form_of(key);
                findings.mistake(&path, format!("{text:?} is no {what}"), remedy);
                continue;
            };
            let pattern = pattern.international(plan).unwrap_or(pattern);
            let rival = earlier.iter().find(|it| it.0 != index && it.3.rivals(&pattern));
            if let Some((other, key, place, theirs)) = rival {
                let line =
                    findings.lines().of(&["region", &other.to_string(), key, &place.to_string()]);
                let name = &regions[*other].name;
                let what =
                    format!("{text:?} overlaps \"{theirs}\" of region `{name}` in line {line}");
                let remedy =
                    "keep them apart, or let one lie within the other: the narrower counts";
                findings.mistake(&path, what, remedy);
            }
            earlier.push((index, key, place, pattern));
        }
    }
}

/// What an entry of this list is, and how it is written.
fn form_of(key: &str) -> (&'static str, &'static str) {
    match key {
        "numbers" => (
            "prefix or range of numbers",
            "write a prefix like \"+4930\", or a rising range of numbers of one length like \
             \"1000-1999\"; a hyphen always means a range",
        ),
        "domains" => ("domain", "write it like \"west.example.com\", without `sip:`, port or `*`"),
        _ => ("address or network", "write it like \"192.0.2.0/24\" or \"2001:db8::/32\""),
    }
}
