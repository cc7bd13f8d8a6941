//! Writes `docs/reference/metrics.md` from a page of metrics, and fails when it is out of date.

use super::*;

const FILE: &str = "docs/reference/metrics.md";
const BLESS: &str = "REHOME_BLESS=1 cargo test -p rehome-node --lib reference";
const ABOUT: &str = "These are the families of `GET /metrics`. \
    [Metrics and alarms](../operating/metrics.md) says how to read them, which to watch, and what \
    each [event](../operating/metrics.md#events) means.";

/// A title, who reports it, and what takes its figures away. A section has the families that go
/// with them, unless a later section has these.
type Section = (&'static str, &'static str, fn(&mut Figures));

const SECTIONS: &[Section] = &[
    ("Every process of a site", "The roles `all`, `state` and `engine` report these.", |it| {
        (it.status.site, it.status.protection) = (0, None)
    }),
    (
        "State tier",
        "The roles `all` and `state` report these. See [calls at \
         risk](../operating/replication.md#calls-at-risk), \
         [resources](../operating/resources.md) and [lasting \
         records](../operating/blackout.md).",
        |it| it.status.role.clear(),
    ),
    (
        "Who talks",
        "The roles `all` and `state` report [these](../guide/monitoring.md#who-talks). They are \
         0 unless the process is a primary.",
        |it| it.status.census = None,
    ),
    (
        "Views",
        "Each replica reports the view of its [partition](../operating/state-tier.md).",
        |it| it.status.view = None,
    ),
    (
        "Replication",
        "Primaries report [what is replicated](../operating/replication.md), and the \
         gatekeeper reports incoming batches.",
        |it| it.statistics = None,
    ),
    (
        "Protection",
        "Primaries at the level `acknowledged` report [whether it \
         holds](../operating/metrics.md#protection).",
        |it| it.status.protection.as_mut().unwrap().link = None,
    ),
    (
        "Takeover",
        "The gatekeeper reports \
         [these](../guide/large-sites.md#could-the-other-site-carry-the-load) while both sites \
         tell their load.",
        |it| it.status.takeovers.clear(),
    ),
    (
        "Replication queue",
        "The roles `all` and `state` report their [queue](../operating/queue.md) if there are \
         other sites.",
        |it| it.status.queue = None,
    ),
    ("Database", "The roles `all` and `state` report these with `[database]`.", |it| {
        it.status.database = None
    }),
    ("New calls", "Engines report these, also in the role `all`.", |it| it.status.answers = None),
    (
        "Applications",
        "Engines report their applications, with [errors](../operating/applications.md#errors) \
         and [stuck callbacks](../operating/poison.md).",
        |it| it.status.applications.clear(),
    ),
    (
        "Services",
        "Engines report their questions by `kind`: to a `service`, to the server of an \
         `application`, and to relays (`media`).",
        |it| it.status.ports.clear(),
    ),
    (
        "Users",
        "Engines report each file or database of users. `rehome users check` says why a row is \
         left out.",
        |it| it.status.directory.clear(),
    ),
    ("Media relays", "Engines with `[media]` report each relay as they see it.", |it| {
        it.status.relays.clear()
    }),
    ("Trunks", "Engines with `[[trunk]]` report these. Each counts its own challenges.", |it| {
        it.status.trunks.clear()
    }),
    ("Outside calls", "Engines report these. See [bounds](../operating/bounds.md).", |it| {
        it.status.spending = None
    }),
    ("Next hops", "Engines with several next hops report each as they see it.", |it| {
        it.status.next_hops.clear()
    }),
    ("Recordings", "A process with `storage.folder` reports these.", |it| it.status.storage = None),
    (
        "Connections",
        "An edge reports these if it has a listener or has opened a connection. See their \
         [limits](../operating/limits.md#connections).",
        |it| it.status.connections = None,
    ),
    (
        "Balancer",
        "The role `balancer` reports these. See \
         [fences](../operating/failover.md#a-site-that-only-seemed-dead) and \
         [regions](../operating/regions.md).",
        |it| it.status.balancer = None,
    ),
    ("Witness", "The role `witness` reports these.", |it| it.status.witness = None),
];

/// The row of each family, by its name.
fn rows(figures: &Figures) -> BTreeMap<String, String> {
    let page = forms::reform(&figures.page(), true);
    let rows = forms::families(&page).map(|(name, kind, lines)| {
        let (help, samples) = lines.split_once('\n').unwrap();
        let help = help.strip_prefix(&format!("# HELP {name} ")).unwrap();
        // The last sample of a histogram is its sum, which lacks the label of the buckets.
        let sample = samples.lines().last();
        let sample = sample.unwrap_or_else(|| panic!("give {name} a sample in `all_figures`"));
        let labels = sample.split(['{', ',']).filter_map(|it| Some(it.split_once("=\"")?.0));
        let labels = format!("{{{}}}", labels.collect::<Vec<_>>().join(",")).replace("{}", "");
        (name.to_owned(), format!("| `{name}{labels}` | {kind} | {help} |\n"))
    });
    rows.collect()
}

fn table(rows: BTreeMap<String, String>) -> String {
    format!("| name | kind | meaning |\n|---|---|---|\n{}", String::from_iter(rows.into_values()))
}

fn reference() -> String {
    let mut figures = all_figures();
    let mut parts = Vec::new();
    for (title, about, take_away) in SECTIONS.iter().rev() {
        let mut own = rows(&figures);
        take_away(&mut figures);
        let others = rows(&figures);
        own.retain(|name, _| !others.contains_key(name));
        assert!(!own.is_empty(), "the section {title} has no family");
        parts.push(format!("## {title}\n\n{about}\n\n{}", table(own)));
    }
    parts.push(format!("## Every process\n\n{}", table(rows(&figures))));
    parts.push(format!("# Metrics\n\n<!-- Written by `{BLESS}`; do not edit. -->\n\n{ABOUT}\n"));
    parts.reverse();
    parts.join("\n")
}

#[test]
fn the_reference_has_the_families_that_are_exported() {
    let text = reference();
    if std::env::var_os("REHOME_BLESS").is_some() {
        fs::write(in_repository(FILE), &text).unwrap();
    }
    assert!(text_of(FILE) == text, "{FILE} is out of date; write it with\n  {BLESS}");
}

#[test]
fn the_advice_names_only_what_is_exported() {
    let (page, advice) = (all_figures().page(), text_of("docs/operating/metrics.md"));
    let exported = names(&page);
    for name in names(&advice) {
        assert!(name.ends_with('_') || exported.contains(name), "{name} is not exported");
    }
}
