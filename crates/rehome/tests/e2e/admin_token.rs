//! The admin token of processes whose files name none: who gets it, and who is refused.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

use admin_api::Overview;
use serde_json::Value;

use crate::harness::config::{self, SECRET};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::program::{self, assert_has, rehome_at};
use crate::harness::stage::Stage;
use crate::harness::two_sites::Addresses;
use crate::harness::wait_until;

const PATIENCE: Duration = Duration::from_secs(30);
const NOBODY: u32 = 65_534;

/// A single server like that of the package, with neither a secret nor a token in its file.
fn single_server(stage: &Stage) -> Node {
    let [sip, admin] = stage.addresses();
    let text = format!(
        "site = {{ id = 1, data_dir = {:?} }}\nadmin = {{ listen = '{admin}' }}\n\
         sip = {{ listen = '{sip}', advertise = '{sip}' }}\n\
         registrar = {{ domains = ['office.test'] }}\nusers = {{ file = {:?} }}\n",
        stage.path("data"),
        stage.path("users.toml"),
    );
    Node::start(stage, "office", &text, admin).serving()
}

/// The status of the answer to a request with these header lines.
fn status_of(admin: SocketAddr, line: &str, headers: &str) -> u16 {
    let mut stream = TcpStream::connect(admin).expect("the process listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("the time is not zero");
    let request = format!("{line} HTTP/1.0\r\nHost: {admin}\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).expect("the process reads");
    let mut start = [0; "HTTP/1.0 200".len()];
    stream.read_exact(&mut start).expect("the process answers");
    String::from_utf8_lossy(&start[9..]).parse().expect("it is a status")
}

#[test]
fn without_the_token_only_health_and_readiness_are_answered() {
    let stage = Stage::new("admin_token_routes");
    let server = single_server(&stage);
    for (method, path) in admin_api::ROUTES {
        let line = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
        let expected = if ["/v1/health", "/v1/ready"].contains(path) { 200 } else { 401 };
        assert_eq!(status_of(server.admin, &line, ""), expected, "{line}");
    }
}

#[test]
fn commands_of_the_servers_account_find_the_token_and_those_of_others_do_not() {
    let stage = Stage::new("admin_token_accounts");
    let server = single_server(&stage);
    rehome_at(&server.admin(), &["users", "add", "alice", "--generate"]).succeeded();
    rehome_at(&server.admin(), &["tenants", "add", "acme.test"]).succeeded();
    let tenant: Value = server.admin().get("/v1/tenants/acme.test").expect("it is an object");
    assert_has(&tenant.to_string(), &["acme.test"]);

    // The other account may be unable to enter the folder of the program.
    let binary = std::fs::File::open(PROGRAM).expect("cargo built the program");
    let as_nobody = |arguments: &[&str]| {
        let mut command = Command::new("/proc/self/fd/0");
        command.stdin(binary.try_clone().expect("it is open")).uid(NOBODY).gid(NOBODY);
        program::run(command.args(arguments).arg(format!("--admin={}", server.admin)))
    };
    for command in ["calls", "admin-token"] {
        let ran = as_nobody(&[command]);
        assert!(!ran.status.success() && ran.out.is_empty(), "{}", ran.printed());
        assert_has(&ran.err, &["with sudo"]);
    }
    as_nobody(&["calls", "--token", &server.admin().token()]).succeeded();
}

#[test]
fn an_edge_reaches_its_sites_at_each_step_of_a_rotation_of_the_secret() {
    let stage = Stage::new("admin_token_rotation");
    let at = Addresses::new(&stage, stage.address());
    let text = config::with_balancer_keys(&at.balancer(0), config::PATIENT);
    let text = at.judging(&text, false, [PATIENCE; 2]);
    let edge = Node::start(&stage, "balancer", &text, at.balancer_admin);
    let [one, two] = [1, 2].map(|id| at.start_site(&stage, id, &at.sites(id, "operator")));
    let mut nodes = [("balancer", edge), ("site1", one), ("site2", two)];
    wait_until("both sites in the overview", PATIENCE, || {
        let overview = nodes[0].1.admin().get::<Overview>("/v1/overview");
        overview.is_ok_and(|it| it.sites.iter().filter(|site| site.numbers.is_some()).count() == 2)
    });
    let first_token = nodes[1].1.admin().authorization().expect("it answers");

    let new = format!("{}{}", &SECRET[..32], "7b".repeat(32));
    let steps = [SECRET.to_owned(), format!("{SECRET} {new}"), format!("{new} {SECRET}"), new];
    for step in steps.windows(2) {
        for index in 0..nodes.len() {
            let (name, node) = &mut nodes[index];
            let before = node.wait_until("answers", PATIENCE, |_| true).secret;
            let file = format!("{name}.toml");
            stage.write(&file, &stage.read(&file).replace(&step[0], &step[1]));
            node.signal("-HUP");
            node.wait_until("has the next secret", PATIENCE, |status| {
                let keys = |it: &admin_api::SecretStatus| (it.current.clone(), it.second.clone());
                status.secret.as_ref().map(keys) != before.as_ref().map(keys)
            });
            for site in [1, 2] {
                let path = format!("/v1/sites/{site}/0/v1/calls");
                nodes[0].1.admin().get::<Value>(&path).expect("the site admits the edge");
            }
        }
    }
    assert_eq!(status_of(at.admin(1), "GET /v1/status", &first_token), 401);
}
