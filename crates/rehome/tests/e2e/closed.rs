//! A deployment that is closed: TLS on every link of a site, tokens with roles, and a log without
//! numbers.

mod changing;
mod log;
mod site;

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use admin_api::{Overview, RouteReply, StatusReply};
use cli::ClientError;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};

use crate::harness::certificates::Authority;
use crate::harness::config::{self, Intake};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::{program, sized, wait_for, wait_until};
use site::{ADMINISTER, NAME, ROLES, Site, client, issue, status, table};

const SOON: Duration = Duration::from_secs(60);

/// The certificate that a server shows to a client which has none.
fn shown(address: SocketAddr, ca_file: &Path) -> Option<CertificateDer<'static>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca_file).expect("it is PEM")).expect("it is a CA");
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.expect("it has them").with_root_certificates(roots).with_no_client_auth();
    let name = ServerName::try_from(NAME).expect("it is a name");
    let mut connection = ClientConnection::new(Arc::new(config), name).expect("it is sound");
    let mut stream = TcpStream::connect(address).ok()?;
    stream.set_read_timeout(Some(SOON)).expect("it is a socket");
    let _refused = connection.complete_io(&mut stream);
    connection.peer_certificates()?.first().cloned()
}

/// Runs a command as an operator does; the error is what it has printed.
fn rehome(words: &str, environment: &[(&str, &Path)]) -> Result<String, String> {
    let mut command = Command::new(PROGRAM);
    command.args(words.split(' ')).env("REHOME_TOKEN", ADMINISTER);
    let ran = program::run(command.envs(environment.iter().copied()));
    if ran.status.success() { Ok(ran.printed()) } else { Err(ran.printed()) }
}

fn each_token_opens_the_routes_of_its_role(site: &Site) {
    let (balancer, state) = (&site.balancers[0], &site.states[0]);
    let routes = [
        (state, "GET", "/v1/status", 0),
        (state, "GET", "/metrics", 0),
        (balancer, "GET", "/v1/sites/1/0/v1/calls", 0),
        (balancer, "POST", "/v1/route", 1),
        (state, "POST", "/v1/backup/activate", 1),
        (state, "DELETE", "/v1/quarantine", 1),
        (&site.engines[0], "POST", "/v1/applications/click/1", 1),
        (balancer, "POST", "/v1/sites/1/0/v1/evacuate", 1),
        (state, "PUT", "/v1/users/ann", 2),
        (balancer, "PUT", "/v1/sites/1/0/v1/users/ann", 2),
        (state, "GET", "/v1/voicemail/ann", 2),
        (state, "GET", "/v1/not-classified", 2),
    ];
    for (node, method, path, needed) in routes {
        // The body is no order, so a request that is admitted changes nothing.
        let refusal = |token: &str| match client(node, token).text(method, path, "7") {
            Err(ClientError::Refused { status: status @ (401 | 403), error }) => {
                Some((status, error))
            }
            Ok(_) | Err(ClientError::Refused { .. }) => None,
            Err(other) => panic!("{method} {path}: {other}"),
        };
        assert_eq!(refusal("wrong").map(|(status, _)| status), Some(401), "{method} {path}");
        for (rank, (role, token)) in ROLES.into_iter().enumerate() {
            let words =
                format!("this needs the role `{}`, and the token has `{role}`", ROLES[needed].0);
            assert_eq!(refusal(token), (rank < needed).then_some((403, words)), "{method} {path}");
        }
    }
    let counters = wait_for("a status", SOON, || status(state)).counters;
    assert_eq!((counters["admin_refused_role"], counters["admin_refused_token"]), (8, 7));
    let seen: Overview =
        wait_for("an overview", SOON, || client(balancer, ROLES[0].1).get("/v1/overview").ok());
    assert_eq!(
        (seen.token_role.as_deref(), seen.ca_file.as_deref()),
        (Some("look"), site.files.ca_file.to_str())
    );
}

/// The second balancer and the second engine want a certificate of their clients.
fn admin_clients_verify_and_are_verified(stage: &Stage, site: &Site) {
    let (ca, at) = (site.files.ca_file.as_path(), site.balancers[1].admin().address);
    // The start of the site has waited for the first balancer only.
    wait_for("the second balancer to listen", SOON, || TcpStream::connect(at).ok());
    let read = |path| std::fs::read_to_string(path).expect("it was written");
    let own =
        stage.write("operator.pem", &(read(&site.files.cert_file) + &read(&site.files.key_file)));
    let order = format!("route set 1=1 --weights 1=7 --admin https://{at}");
    let with_ca = format!("{order} --ca {}", ca.display());
    for (words, environment, said) in [
        (order.clone(), vec![], "name the node's CA with --ca"),
        (with_ca.clone(), vec![], at.to_string().as_str()),
        (order.replace("https", "http"), vec![("REHOME_CA", ca)], "speaks only TLS"),
    ] {
        let error = rehome(&words, &environment).expect_err(&words);
        assert!(error.contains(said), "{words}: {error}");
    }
    rehome(&with_ca, &[("REHOME_CERT", &own)]).expect("the order is taken");
    wait_for("three refusals", SOON, || {
        let words = format!("status --json --admin https://{at}");
        let said = rehome(&words, &[("REHOME_CA", ca), ("REHOME_CERT", &own)]).ok()?;
        let status: StatusReply = serde_json::from_str(&said).expect("it is a status");
        (status.counters["admin_refused_tls"] >= 3).then_some(())
    });
    wait_for("the first balancer to follow the second", SOON, || {
        let route: RouteReply = client(&site.balancers[0], ADMINISTER).get("/v1/route").ok()?;
        (route.weights[&1] == 7).then_some(())
    });
}

fn strangers_are_refused_and_counted(stage: &Stage, site: &Site, ca: &Authority) {
    let refused = |reason: &str| {
        wait_for(reason, SOON, || {
            (status(&site.states[0])?.counters[&format!("links_refused_{reason}")] > 0)
                .then_some(())
        });
    };
    let folder = stage.path("strangers");
    std::fs::create_dir(&folder).expect("the test's folder is writable");
    // Each knows the secret, and those with TLS trust the site's CA.
    let mut foreign = issue(&Authority::new("another"), &folder, NAME, 30);
    foreign.ca_file.clone_from(&site.files.ca_file);
    let of_site_2 = table(&issue(ca, &folder, "site2.rehome", 30));
    let engines =
        [("certificate", table(&foreign)), ("plain", String::new())].map(|(reason, tls)| {
            let [edge, admin] = stage.addresses();
            let text = config::head("engine", 1, None, admin)
                + &config::sip(edge, &Intake::Listen(edge), stage.address(), 500)
                + &config::tier_connect(site.tiers[0], reason)
                + &tls;
            (reason, Node::start(stage, reason, &text, admin))
        });
    for (reason, mut engine) in engines {
        refused(reason);
        let status = engine.wait_until("counts its failure", SOON, |status| {
            status.counters.iter().any(|(name, n)| name.starts_with("links_failed_") && *n > 0)
        });
        assert!(!status.engine.expect("it is an engine").tier_up, "{reason}");
    }
    // The certificate of another site is of the same CA, and does not open this one.
    let text = stage.read("plain.toml") + &of_site_2;
    let error =
        rehome(&format!("check --config {}", stage.write("other.toml", &text).display()), &[]);
    assert!(error.expect_err("it is a mistake").contains("does not name `site1.rehome`"));
}

fn rehome_check_reaches_all_servers(stage: &Stage) {
    for (name, servers) in [("s1", 2), ("e1", 2), ("b1", 4)] {
        let words =
            format!("check --reach --config {}", stage.path(&format!("{name}.toml")).display());
        wait_until(&words, SOON, || {
            // The ports are taken by the process itself, which is not what is asked here.
            let said = rehome(&words, &[]).unwrap_or_else(|said| said);
            let reached =
                said.matches("accepts ours").count() + said.matches("lets us log in").count();
            reached == servers
        });
    }
}

#[test]
fn a_site_with_tls_on_every_link_carries_calls_and_renews_its_certificates() {
    let stage = Stage::new("closed");
    let [callee_at, caller_at] = stage.addresses();
    let ca = Authority::new("ca");
    let mut site = Site::start(&stage, &ca, callee_at);
    each_token_opens_the_routes_of_its_role(&site);
    admin_clients_verify_and_are_verified(&stage, &site);
    strangers_are_refused_and_counted(&stage, &site, &ca);
    rehome_check_reaches_all_servers(&stage);

    let load =
        Load { calls: sized(60, 3_000), per_second: sized(6, 100), hold: Duration::from_secs(8) };
    let mut callee = Sipp::callee(&stage, "uas_patient", callee_at, load.calls);
    let mut caller = Sipp::caller(&stage, "uac_hold_logged", caller_at, site.edge, &load);
    wait_for("a call in the database", SOON, || {
        site.states.iter().find_map(|it| status(it)?.database.filter(|database| database.calls > 0))
    });
    let serials = "SELECT DISTINCT client_serial FROM pg_stat_ssl JOIN pg_stat_activity \
        USING (pid) WHERE application_name LIKE 'rehome%'";
    assert_eq!(site.postgres.query(serials).as_deref(), Some("30"));

    let files = issue(&ca, stage.folder(), NAME, 90);
    let renewed = CertificateDer::from_pem_file(&files.cert_file).expect("it is PEM");
    let admins = site.states.iter().chain(&site.engines).chain(&site.balancers);
    for address in admins.map(|node| node.admin().address).chain(site.tiers) {
        wait_for("the new certificate", SOON, || {
            shown(address, &files.ca_file).filter(|it| *it == renewed)
        });
    }
    let metrics =
        client(&site.engines[0], ADMINISTER).text("GET", "/metrics", "").expect("it answers");
    let left =
        metrics.lines().find_map(|it| it.strip_prefix("rehome_certificate_ends_in_seconds "));
    assert_eq!(left.and_then(|it| it.parse::<u64>().ok()).map(|s| s.div_ceil(86_400)), Some(90));
    site.postgres
        .query("SELECT pg_terminate_backend(pid) FROM pg_stat_ssl WHERE ssl")
        .expect("it is up");
    wait_for("connections with the new certificate", SOON, || {
        site.postgres.query(serials).filter(|it| it == "90")
    });

    let heard = caller.finish(load.placing() + 2 * SOON);
    let reached = callee.finish(SOON);
    // Links that are made now use the new certificate at both ends.
    site.engines[0].kill();
    site.engines[0].start_again();
    wait_for("the new links", SOON, || status(&site.engines[0])?.engine.filter(|it| it.tier_up));
    let fetched: u64 =
        site.states.iter().filter_map(status).map(|it| it.counters["replica_fetched"]).sum();
    stage.say(&format!(
        "{} calls over TLS while certificates were renewed, {} failed; {fetched} rows fetched",
        heard.successful, heard.failed
    ));
    let calls = u64::from(load.calls);
    assert_eq!((heard.successful, reached.successful, heard.failed), (calls, calls, 0));
}
