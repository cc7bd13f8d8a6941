//! The page of a process that has everything, against `promtool`, the manual, the alert rules and
//! the dashboard.

mod reference;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use test_support::scratch::Scratch;

use super::*;

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

fn text_of(path: &str) -> String {
    fs::read_to_string(in_repository(path)).unwrap()
}

/// What a page is printed from.
struct Figures {
    status: StatusReply,
    statistics: Option<StatisticsReply>,
}

impl Figures {
    fn page(&self) -> String {
        let finding = admin_api::Finding { title: "a \"b\" \\\n".into(), ..Default::default() };
        let total = admin_api::TrunkFigures {
            answer_percent: Some(1.0),
            duration_s: Some(1.0),
            post_dial_delay_s: Some(1.0),
            mos: Some(1.0),
            loss_percent: Some(1.0),
            silent_percent: Some(1.0),
            ..Default::default()
        };
        let trunk = admin_api::TrunkSeries { total, ..Default::default() };
        conditions::print(&[finding])
            + &trunk_figures::print(&[trunk])
            + &print(&self.status, self.statistics.as_ref())
    }
}

/// These give each family a sample.
fn all_figures() -> Figures {
    let ranges = vec![admin_api::LagRange { up_to_ms: Some(5), calls: 1 }, Default::default()];
    let health = admin_api::SiteHealth { observers: one(), ..Default::default() };
    let probed =
        admin_api::ProbedSite { answers: Some(true), took_ms: Some(1), ..Default::default() };
    let status = StatusReply {
        role: "all".into(),
        site: 1,
        process: one().pop(),
        spending: Some(admin_api::SpendingStatus {
            outside_calls: [("a.test".into(), by())].into(),
            bounds_reached: by(),
            ..Default::default()
        }),
        census: one().pop(),
        answers: Some(admin_api::Answers { set_up: ranges.clone(), ..Default::default() }),
        takeovers: vec![admin_api::Takeover { by: 1, needs: one(), ..Default::default() }],
        calls_dormant: by(),
        calls_moved_here: by(),
        quarantined_by_cause: by(),
        hints: by(),
        subscriptions: admin_api::SubscriptionStatus { dormant: by(), ..Default::default() },
        at_risk: by(),
        protection: Some(admin_api::ProtectionStatus { link: one().pop(), ..Default::default() }),
        peers: by(),
        crossing_lag: [(2, CrossingLag { ranges, sum_ms: 3 })].into(),
        view: one().pop(),
        database: one().pop(),
        queue: one().pop(),
        storage: one().pop(),
        certificate_ends_in_s: Some(1),
        connections: Some(admin_api::ConnectionsStatus {
            open: by(),
            closed: by(),
            listeners: vec![admin_api::ListenerStatus {
                certificate_ends_in_s: Some(1),
                certificate_life_s: Some(1),
                ..Default::default()
            }],
            ..Default::default()
        }),
        ports: vec![admin_api::PortStatus {
            addresses: one(),
            questions: by(),
            ..Default::default()
        }],
        next_hops: vec![NextHop { state: HopState::Alive, ..Default::default() }],
        trunks: one(),
        directory: one(),
        relays: vec![relay()],
        applications: vec![admin_api::Application {
            errors: by(),
            told: by(),
            ..Default::default()
        }],
        balancer: Some(BalancerStatus {
            engines: one(),
            health: [(1, health)].into(),
            regions: one(),
            ..Default::default()
        }),
        witness: Some(WitnessStatus { sites: vec![probed], ..Default::default() }),
        refusals: [("INVITE".into(), by())].into(),
        counters: by(),
        ..StatusReply::default()
    };
    let statistics = StatisticsReply { outbound: by(), inbound: by(), ..Default::default() };
    Figures { status, statistics: Some(statistics) }
}

fn one<T: Default>() -> Vec<T> {
    vec![T::default()]
}

fn by<K: Default + Ord, T: Default>() -> BTreeMap<K, T> {
    [Default::default()].into()
}

/// The names of metrics in a text.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("rehome_") || word.starts_with("process_")).collect()
}

/// Whether `promtool` was content, and what it said.
fn promtool(arguments: &[&str], input: impl Into<Stdio>) -> (bool, String) {
    let mut command = Command::new("promtool");
    command.args(arguments).current_dir(in_repository("deploy/monitoring")).stdin(input);
    let output = command.output().expect("`cargo xtask test` installs it");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.success(), said)
}

#[test]
fn promtool_objects_to_nothing() {
    let scratch = Scratch::new("metrics-promtool");
    let file = scratch.write("page", forms::reform(&all_figures().page(), true));
    assert_eq!(promtool(&["check", "metrics"], File::open(file).unwrap()), (true, String::new()));
}

#[test]
fn rules_and_dashboard_are_sound_and_name_only_what_is_exported() {
    let page = forms::reform(&all_figures().page(), true);
    let samples: Vec<&str> = page.lines().filter(|line| !line.starts_with('#')).collect();
    let samples = samples.join("\n");
    let (rules, dashboard) = ("deploy/monitoring/alerts.yml", "deploy/monitoring/dashboard.json");
    let (rules, dashboard) = (text_of(rules), text_of(dashboard));
    let used = rules.clone() + &dashboard;
    let (used, exported) = (names(&used), names(&samples));
    let unknown: Vec<_> = used.difference(&exported).collect();
    assert!(used.len() > 40 && unknown.is_empty(), "{unknown:?} of {}", used.len());
    let manual = text_of("docs/operating/metrics.md");
    for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: Rehome")) {
        assert!(manual.contains(&format!("`{alert}`")), "metrics.md lacks the rule {alert}");
    }

    // To promtool, each query of the dashboard is a rule.
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let queries = panels.filter_map(|panel| panel["targets"].as_array()).flatten().enumerate();
    let queries = queries.map(|(number, target)| {
        let expr = target["expr"].as_str().unwrap().replace("$__rate_interval", "1m");
        json!({ "record": format!("query_{number}"), "expr": expr })
    });
    let scratch = Scratch::new("metrics-dashboard");
    let file = scratch.path().join("queries.yml");
    let groups = json!({ "groups": [{ "name": "all", "rules": queries.collect::<Vec<_>>() }] });
    fs::write(&file, groups.to_string()).unwrap();
    for arguments in [
        ["check", "rules", file.to_str().unwrap()],
        ["check", "config", "prometheus.yml"],
        ["test", "rules", "alerts.test.yml"],
    ] {
        let (is_sound, said) = promtool(&arguments, Stdio::null());
        assert!(is_sound, "{arguments:?}: {said}");
    }
}

fn relay() -> admin_api::RelayStatus {
    let usage = Some(admin_api::RelayUsage::default());
    admin_api::RelayStatus { state: HopState::Alive, usage, ..Default::default() }
}
