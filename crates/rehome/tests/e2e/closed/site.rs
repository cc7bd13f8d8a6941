//! One site whose processes, etcd and PostgreSQL all want certificates of one CA.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use admin_api::{Health, Overview, StatusReply};
use cli::Client;
use rcgen::SanType;

use super::SOON;
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::config::{self, Intake};
use crate::harness::process::Node;
use crate::harness::servers::etcd::Etcd;
use crate::harness::servers::postgres::Postgres;
use crate::harness::stage::Stage;
use crate::harness::wait_for;

pub(super) const NAME: &str = "site1.rehome";
pub(super) const ADMINISTER: &str = "token-3";
/// Each role with its token, the lowest first.
pub(super) const ROLES: [(&str, &str); 3] =
    [("look", "token-1"), ("operate", "token-2"), ("administer", ADMINISTER)];
const MUTUAL: &str = "admin_mutual = true\n";

pub(super) struct Site {
    pub(super) states: [Node; 2],
    pub(super) engines: [Node; 2],
    /// Calls pass the first one, which takes its policy from the second.
    pub(super) balancers: [Node; 2],
    pub(super) tiers: [SocketAddr; 2],
    pub(super) edge: SocketAddr,
    pub(super) files: CertificateFiles,
    pub(super) postgres: Postgres,
    _etcd: Etcd,
}

/// A certificate for `name` and 127.0.0.1. Its serial number is the days for which it is valid.
pub(super) fn issue(ca: &Authority, folder: &Path, name: &str, days: u64) -> CertificateFiles {
    ca.issue_with(folder, name, |params| {
        params.subject_alt_names.push(SanType::IpAddress(Ipv4Addr::LOCALHOST.into()));
        params.not_after = (SystemTime::now() + Duration::from_secs(days * 86_400)).into();
        params.serial_number = Some(days.into());
    })
}

/// `[tls]`, to which keys may be added.
pub(super) fn table(files: &CertificateFiles) -> String {
    config::sites_tls(files).replace("[sites.tls]", "[tls]")
}

pub(super) fn client(node: &Node, token: &str) -> Client {
    let client = Client::new(&format!("https://{}", node.admin().address), Some(token.into()));
    client.expect("the CA can be read").waiting(SOON)
}

pub(super) fn status(node: &Node) -> Option<StatusReply> {
    client(node, ADMINISTER).get("/v1/status").ok()
}

/// Its second, plain port is for the harness, which asks whether it is up.
fn etcd(stage: &Stage, files: &CertificateFiles) -> (Etcd, String) {
    let secure = format!("https://{}", stage.address());
    let mut etcd = Etcd::start(stage.folder());
    let words = format!(
        "--listen-client-urls={},{secure} --client-cert-auth --cert-file={} --key-file={} \
         --trusted-ca-file={}",
        etcd.endpoint(),
        files.cert_file.display(),
        files.key_file.display(),
        files.ca_file.display()
    );
    etcd.restart_with(&words.split(' ').collect::<Vec<_>>());
    (etcd, secure)
}

/// Over TCP it lets in only who shows a certificate.
fn postgres(stage: &Stage, files: &CertificateFiles) -> Postgres {
    let postgres = Postgres::start(stage.folder());
    let data = stage.path("postgres/data");
    for (from, to) in [
        (&files.cert_file, "server.crt"),
        (&files.key_file, "server.key"),
        (&files.ca_file, "ca.crt"),
    ] {
        // A copy over a file of the server keeps that file's owner and mode.
        let copied =
            Command::new("cp").arg("-p").arg(data.join("PG_VERSION")).arg(data.join(to)).status();
        assert!(copied.expect("a system has cp").success());
        std::fs::write(data.join(to), std::fs::read(from).expect("it exists")).expect("it is ours");
    }
    let rules = "local all all trust\nhostssl all all 127.0.0.1/32 trust clientcert=verify-ca\n";
    std::fs::write(data.join("pg_hba.conf"), rules).expect("it is ours");
    for statement in [
        "ALTER SYSTEM SET ssl = on",
        "ALTER SYSTEM SET ssl_ca_file = 'ca.crt'",
        "SELECT pg_reload_conf()",
    ] {
        postgres.query(statement).expect(statement);
    }
    wait_for("TLS at PostgreSQL", SOON, || postgres.query("SHOW ssl").filter(|it| it == "on"));
    postgres
}

impl Site {
    pub(super) fn start(stage: &Stage, ca: &Authority, callee: SocketAddr) -> Self {
        let [files, of_servers] = [NAME, "servers"].map(|name| issue(ca, stage.folder(), name, 30));
        cli::trust(files.ca_file.clone());
        let ((etcd, endpoint), postgres) = (etcd(stage, &of_servers), postgres(stage, &of_servers));
        let [look, operate, all] =
            ROLES.map(|(role, token)| stage.write(role, &format!("{token}\n")));
        let tokens = format!(
            "[admin]\ntoken_file = {all:?}\noperate_token_file = {operate:?}\n\
             look_token_file = {look:?}\n"
        );
        let start = |name: &str, text: String, admin, keys: &str| {
            let text = text.replace("[admin]\n", &tokens) + &table(&files) + keys;
            Node::start(stage, name, &text, admin)
        };
        let [tiers, intakes, edges, inner, of_states, of_engines, of_balancers] =
            [(); 7].map(|()| [stage.address(), stage.address()]);
        let states = [(0, "s1"), (1, "s2")].map(|(at, name)| {
            let text = config::head("state", 1, Some(&stage.path(name)), of_states[at])
                + &config::tier_shared(tiers[at], tiers[at], name, (0, 1, 2))
                + &config::coordination(std::slice::from_ref(&endpoint))
                + "timeout_ms = 10000\n[spill]\nafter_s = 1\n[database]\ntimeout_ms = 20000\n"
                + &format!("url = \"{}?sslmode=verify-full\"\n", postgres.url());
            start(name, text, of_states[at], "")
        });
        let engines = [(0, "e1", ""), (1, "e2", MUTUAL)].map(|(at, name, keys)| {
            let intake = Intake::Edge { listen: intakes[at], balancer: inner[0] };
            let text = config::head("engine", 1, None, of_engines[at])
                + &config::sip(edges[0], &intake, callee, 500)
                + &config::tier_connect_all(&tiers, name);
            start(name, text, of_engines[at], keys)
        });
        let balancer = |at: usize| {
            config::balancer(of_balancers[at], edges[at], inner[at], &[(1, &intakes, 1)])
        };
        let admins = [of_states, of_engines].concat();
        let keys = format!(
            "[balancer]\ndown_after_ms = 10000\npeers = '{}'\npeer_token_file = {look:?}\n",
            of_balancers[1]
        );
        let first = config::judging(&balancer(0), false, [SOON; 2], &[(1, &admins)])
            .replace("[balancer]\n", &keys)
            .replace("\nadmin = ", &format!("\nadmin_token_file = {all:?}\nadmin = "));
        let balancers = [
            start("b1", first, of_balancers[0], ""),
            start("b2", balancer(1), of_balancers[1], MUTUAL),
        ];
        wait_for("a whole site, as the balancer sees it", SOON, || {
            let seen: Overview = client(&balancers[0], ADMINISTER).get("/v1/overview").ok()?;
            let site = seen.sites.first()?;
            let serves =
                |it: &StatusReply| it.state == "serving" && it.engine.is_none_or(|it| it.tier_up);
            (site.processes.iter().all(|it| it.status.as_ref().is_some_and(serves))
                && site.engines.iter().all(|engine| engine.health == Health::Up)
                && site.partitions.as_ref()?.partitions.first()?.members.len() == 2)
                .then_some(())
        });
        Self { states, engines, balancers, tiers, edge: edges[0], files, postgres, _etcd: etcd }
    }
}
