//! Net-SNMP's own daemon, tools and receiver watch a balancer and two sites, in v2c and in v3.

use std::time::{Duration, Instant};

use admin_api::HealthState;
use serde_json::Value;

use crate::harness::config::{self, Intake};
use crate::harness::pair::{Pair, T1};
use crate::harness::process::Node;
use crate::harness::program::rehome;
use crate::harness::servers::snmp::{NetSnmp, V2C, V3, WRITER};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{Addresses, TwoSites};
use crate::harness::{let_pass, try_wait_for, wait_for};

/// The numbers that managers may have stored. Lines are added, and never changed.
const NUMBERS: &str = include_str!("snmp/numbers.txt");
const PATIENCE: Duration = Duration::from_secs(60);
/// After so long a silent site is dead, and one that answers again is healthy.
const JUDGED_AFTER: Duration = Duration::from_secs(4);
/// Each look starts a program, which must not keep a processor busy.
const LOOK_EVERY: Duration = Duration::from_millis(300);

fn start(stage: &Stage, callee: std::net::SocketAddr) -> TwoSites {
    let at = Addresses::new(stage, callee);
    let text = config::with_balancer_keys(&at.balancer(0), "down_after_ms = 3000\n");
    let text = at.judging(&text, false, [JUDGED_AFTER; 2]);
    let site =
        |id| at.start_site(stage, id, &config::patient_with_peers(&at.sites(id, "operator")));
    let balancer = Node::start(stage, "balancer", &text, at.balancer_admin);
    let mut sites = TwoSites { edge: at.edge, balancer, one: site(1), two: site(2) };
    sites.wait_ready();
    sites
}

/// Waits until a walk below `object` has a line with each of `parts`.
fn shown(snmp: &NetSnmp, login: &str, object: &str, parts: &[&str]) -> String {
    let mut last = String::new();
    let found = try_wait_for(PATIENCE, || {
        last = snmp.ask("snmpwalk", login, &[object]);
        let is_shown = last.lines().any(|line| parts.iter().all(|part| line.contains(part)));
        is_shown.then_some(()).or_else(|| {
            let_pass(LOOK_EVERY);
            None
        })
    });
    assert!(found.is_some(), "{object} has no {parts:?}:\n{last}");
    last
}

fn has_value(snmp: &NetSnmp, login: &str, object: &str, value: &str) {
    let text = shown(snmp, login, object, &[&format!("{object} = {value}")]);
    assert!(text.lines().any(|line| line == format!("{object} = {value}")), "{text}");
}

/// Waits for a notification with all `parts`, in both versions. Returns the last one of v3.
fn notified(snmp: &NetSnmp, parts: &[&str]) -> String {
    let [_, of_v3] = ["SNMP v2c, community CHANGE-ME", "SNMP v3, user notifier"].map(|version| {
        wait_for(&format!("{parts:?} in {version}"), PATIENCE, || {
            let all = snmp.notifications();
            let is_it = |line: &&str| parts.iter().chain([&version]).all(|it| line.contains(it));
            all.lines().rfind(is_it).map(str::to_owned)
        })
    });
    of_v3
}

fn the_mib_is_sound_and_keeps_its_numbers(snmp: &NetSnmp) {
    let (read, objections) = snmp.translate();
    assert_eq!(objections, "");
    let read = read.replace('"', "").replace("\t\t\t", " ");
    let read: Vec<_> = read.lines().filter(|line| line.starts_with("rehome")).collect();
    assert_eq!(read, NUMBERS.lines().collect::<Vec<_>>());
}

fn nobody_else_reads_and_nobody_writes(snmp: &NetSnmp) {
    let role = "rehomeProcessRole.\"site1\"";
    for (login, refusal) in [
        ("-v 2c -c public -t 0.5 -r 0".to_owned(), "Timeout"),
        (V3.replace("authPriv", "authNoPriv"), "authorizationError"),
        (V3.replace("CHANGE-ME-AUTH", "another-password"), "Authentication failure"),
    ] {
        let said = snmp.ask("snmpget", &login, &[role]);
        assert!(said.contains(refusal), "{login}: {said}");
    }
    let said = snmp.ask("snmpset", &format!("{WRITER} -Ir"), &[role, "s", "witness"]);
    assert!(said.contains("notWritable"), "{said}");
    let said = snmp.ask("snmpget", V3, &[role, "rehomeSiteState.\"site1\".9"]);
    assert!(
        said.contains(&format!("{role} = all\n")) && said.contains("No Such Instance"),
        "{said}"
    );
}

/// Each column of the two tables has what the field of its name has in `rehome statistics`.
fn the_statistics_are_those_of_the_admin_api(snmp: &NetSnmp, sites: &TwoSites) {
    let tables = [("Outbound", "site1", &sites.one, "2"), ("Inbound", "site2", &sites.two, "1")];
    for (table, name, node, peer) in tables {
        wait_for(&format!("equal numbers in rehome{table}Table"), PATIENCE, || {
            let_pass(LOOK_EVERY);
            let told: Value = node.admin().get("/v1/statistics").ok()?;
            let walked = snmp.ask("snmpwalk", V3, &[&format!("rehome{table}Table")]).to_lowercase();
            let table = table.to_lowercase();
            let mut fields = told[&table][peer].as_object()?.iter();
            let is_shown = |(field, value): (&String, &Value)| {
                let column = field.replace('_', "");
                walked.contains(&format!("rehome{table}{column}.\"{name}\".{peer} = {value}\n"))
            };
            fields.all(is_shown).then_some(())
        });
    }
}

/// Returns how many objects the three processes have.
fn a_whole_walk_has_every_metric(snmp: &NetSnmp, sites: &TwoSites) -> usize {
    let page = sites.one.admin().metrics().expect("it answers");
    let walked = snmp.ask("snmpbulkwalk", &format!("{V2C} -Cr50"), &["rehomeMIB"]);
    let is_odd = |line: &&str| !line.starts_with("rehome") || line.contains("Wrong Type");
    assert_eq!(walked.lines().find(is_odd), None);
    let events = page.lines().filter(|line| line.starts_with("rehome_events_total"));
    let names: Vec<_> = events.filter_map(|line| line.split('"').nth(1)).collect();
    assert!(names.len() > 50, "{page}");
    for name in names {
        let object = format!("rehomeCounterValue.\"site1\".'events_total.{name}' = ");
        assert!(walked.contains(&object), "{object}");
    }
    walked.lines().filter(|line| !line.contains("No more variables")).count()
}

/// An engine whose state process is missing, first under a name that is taken.
fn a_name_is_given_once_and_an_engine_has_its_own_alarms(stage: &Stage, snmp: &NetSnmp) {
    let [admin, listen, nobody] = stage.addresses();
    let text = |name: &str| {
        config::head("engine", 3, None, admin)
            + &config::sip(listen, &Intake::Listen(listen), nobody, 500)
            + &config::tier_connect(nobody, "e1")
            + &format!("[snmp]\nagentx = {:?}\nname = '{name}'\n", snmp.socket())
    };
    let twin = Node::start(stage, "twin", &text("site2"), admin);
    let line = "another process is called `site2` there: set `snmp.name`";
    stage.wait_logged("twin.log", line, PATIENCE);
    drop(twin);
    has_value(snmp, V2C, "rehomeGaugeValue.\"site2\".'serving'", "1");
    let _engine = Node::start(stage, "engine", &text("e1"), admin);
    let titles = shown(snmp, V2C, "rehomeAlarmTitle.\"e1\"", &["has an engine without state"]);
    assert_eq!(titles.lines().count(), 1, "{titles}");
}

#[test]
fn snmpwalk_and_snmptrapd_show_the_death_of_a_site_and_its_return() {
    let mut stage = Stage::new("snmp");
    let mut snmp = NetSnmp::new(stage.folder(), stage.address(), stage.address());
    for names in ["balancer", "site"] {
        stage.configure(names, format!("[snmp]\nagentx = {:?}\n", snmp.socket()));
    }
    the_mib_is_sound_and_keeps_its_numbers(&snmp);
    // The processes serve without the daemon, and find it when it comes.
    let callee = stage.address();
    let mut sites = start(&stage, callee);
    let mut pair = Pair::new(&stage, callee, sites.edge, T1);
    let _talks = [(); 3].map(|()| pair.call().expect("it is answered"));
    snmp.start_daemon();
    for name in ["balancer", "site1", "site2"] {
        notified(&snmp, &["rehomeStarted", &format!("rehomeProcessVersion.\"{name}\"")]);
    }
    let state = "rehomeSiteState.\"balancer\".1";
    has_value(&snmp, V3, state, "healthy");
    has_value(&snmp, V3, "rehomeSiteTalking.\"balancer\".1", "3");
    has_value(&snmp, V2C, "rehomeInboundDormant.\"site2\".1", "3");
    has_value(&snmp, V2C, "rehomeCounterValue.\"site1\".'call_answers_total.200'", "3");
    the_statistics_are_those_of_the_admin_api(&snmp, &sites);
    nobody_else_reads_and_nobody_writes(&snmp);
    let objects = a_whole_walk_has_every_metric(&snmp, &sites);
    a_name_is_given_once_and_an_engine_has_its_own_alarms(&stage, &snmp);

    snmp.forget_notifications();
    sites.one.kill();
    let killed_at = Instant::now();
    let raised = notified(&snmp, &["rehomeAlarmRaised", "= Site 1 is dead", "= alarm"]);
    let told_after = killed_at.elapsed();
    for login in [V2C, V3] {
        has_value(&snmp, login, state, "dead");
        has_value(&snmp, login, "rehomeProcessLevel.\"balancer\"", "alarm");
        has_value(&snmp, login, "rehomeGaugeValue.\"balancer\".'site_health.1.dead'", "1");
        shown(&snmp, login, "rehomeAlarmTable", &["Title.\"balancer\".", "= Site 1 is dead"]);
        let roles = snmp.ask("snmpwalk", login, &["rehomeProcessRole"]);
        assert!(roles.contains("\"site2\" = all") && !roles.contains("site1"), "{roles}");
    }
    shown(&snmp, V3, "rehomeAlarmTitle.\"site2\"", &["= Site 2 does not hear site 1"]);

    // The alarm ends while the daemon is away, and is cleared under its number afterwards.
    snmp.kill_daemon();
    sites.one.start_again();
    sites.balancer.wait_until("site 1 is healthy", PATIENCE, |status| {
        status.balancer.as_ref().is_some_and(|it| it.health[&1].state == HealthState::Healthy)
    });
    snmp.start_daemon();
    let title = raised.split('\t').find(|object| object.starts_with("rehomeAlarmTitle"));
    notified(&snmp, &["rehomeAlarmCleared", title.expect("it has a title")]);
    has_value(&snmp, V3, state, "healthy");
    has_value(&snmp, V3, "rehomeProcessRole.\"site1\"", "all");
    stage.say(&format!(
        "{objects} objects of three processes; site 1 killed, and told as dead in v2c and v3 after \
         {told_after:.1?}; cleared after a restart of snmpd"
    ));
}

#[test]
fn the_check_names_each_wrong_key_and_a_daemon_that_is_away() {
    let stage = Stage::new("snmp_check");
    let [admin, listen, next_hop] = stage.addresses();
    let check = |section: &str| {
        let text = config::open_to_callers(&config::lone(stage.folder(), admin, listen, next_hop));
        let file = stage.write("site.toml", &format!("{text}[snmp]\n{section}\n"));
        let output = rehome(&["check", "--reach", "--config", &file.to_string_lossy()]);
        assert!(!output.status.success(), "{section}");
        output.printed()
    };
    let said = check("agentx = 'master'\nname = 'a b'\noid = '1.3.six'");
    for part in ["neither an absolute path", "cannot be a name", "no object id", "3 mistakes"] {
        assert!(said.contains(part), "{said}");
    }
    let said = check(&format!("agentx = {:?}", stage.path("nobody")));
    assert!(said.contains("is not reached") && said.contains("`master agentx`"), "{said}");
    // This one is only read: nothing connects to the address.
    let text = config::lone(stage.folder(), admin, listen, next_hop)
        + "[snmp]\nagentx = '192.0.2.1:705'\n";
    let mistakes = node_config::parse("site.toml", &text, None).expect_err("it is refused");
    assert!(mistakes[0].what.contains("AgentX has no authentication"), "{mistakes:?}");
}
