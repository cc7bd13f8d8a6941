//! The tokens of a deployment on loopback: a host's own one is changed, and a named one opens all.

use std::process::Command;
use std::time::Duration;

use cli::{Client, ClientError};
use serde_json::{Value, json};

use crate::harness::process::PROGRAM;
use crate::harness::program::{self, Ran, assert_has};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::released::host::Service;

const SOON: Duration = Duration::from_secs(60);
const FILE: &str = "registrar.domains = ['home.test']
users = {}
accounting.file = 'cdrs.jsonl'
[deployment]
hosts = [
  { name = 'a', site = 1, address = '127.0.94.1' },
  { name = 'b', site = 2, address = '127.0.94.2' },
  { name = 'w', address = '127.0.94.3' },
]
";
const PORTS: [&str; 5] =
    ["127.0.94.1:8080", "127.0.94.1:8081", "127.0.94.2:8080", "127.0.94.2:8081", "127.0.94.3:8080"];

struct Hosts {
    services: Vec<Service>,
    stage: Stage,
}

impl Hosts {
    fn start() -> Self {
        let mut hosts = Self { services: Vec::new(), stage: Stage::new("host_token") };
        hosts.stage.write("first.toml", FILE);
        let told = hosts.run("a", "init first.toml --host a --no-start --json").succeeded();
        let told: Value = serde_json::from_str(&told).expect("JSON");
        hosts.serve("a");
        wait_until("a listens", SOON, || std::net::TcpStream::connect("127.0.94.1:7400").is_ok());
        for name in ["b", "w"] {
            let join = told["join"][name].as_str().expect("a command").replace("rehome ", "");
            hosts.run(name, &format!("{join} --no-start")).succeeded();
        }
        // A host that has joined holds no object up, although its service has not reported yet.
        wait_until("a answers", SOON, || hosts.run("a", "tenants list").status.success());
        hosts.run("a", "tenants add early.test").succeeded();
        for name in ["b", "w"] {
            hosts.serve(name);
        }
        hosts.wait_until_well();
        hosts
    }

    fn command(&self, host: &str, words: &str) -> Command {
        let mut command = Command::new(PROGRAM);
        command.args(words.split(' ')).current_dir(self.stage.folder());
        command.env("REHOME_HOME", self.stage.path(host));
        command
    }

    fn run(&self, host: &str, words: &str) -> Ran {
        program::run(&mut self.command(host, words))
    }

    fn serve(&mut self, host: &str) {
        let log = self.stage.path(&format!("{host}.log"));
        self.services.push(Service::start(self.command(host, "serve"), &log));
    }

    fn wait_until_well(&self) {
        wait_until("all hosts are well", SOON, || {
            self.run("a", "hosts").out.matches("has the newest").count() == 3
        });
    }

    fn client(&self, port: &str, token: &str) -> Client {
        let ca = self.stage.path("a/ca.pem");
        Client::trusting(&format!("https://{port}"), Some(token.into()), Some(&ca)).expect(port)
    }

    fn own_tokens(&self) -> [String; 2] {
        ["a/admin.token", "a/look.token"].map(|file| self.stage.read(file))
    }

    fn add_named_token(&self) -> String {
        let edit =
            json!({ "verb": "put", "path": "-/tokens/ann", "fields": { "role": "administer" } });
        let client = self.client(PORTS[0], &self.stage.read("a/admin.token"));
        let reply: Value = client
            .post("/v1/batch?generate=true", &json!({ "edits": [edit] }))
            .expect("it is sound");
        let mut tokens = reply["tokens"].as_object().expect("a table").values();
        tokens.next().and_then(Value::as_str).expect("a token").into()
    }

    /// Each route is passed on at some port, or asks all sites with the token of that port's host.
    fn assert_opens_all(&self, token: &str) {
        for port in PORTS {
            for route in ["tenants", "users", "calls", "route", "cdrs", "events", "history"] {
                wait_until(&format!("all of {route} at {port}"), SOON, || {
                    let reply = self.client(port, token).get::<Value>(&format!("/v1/{route}"));
                    reply.is_ok_and(|reply| {
                        [Value::Null, json!([]), json!({})].contains(&reply["missing"])
                    })
                });
            }
        }
    }
}

#[test]
fn a_hosts_token_is_changed_only_by_its_command_and_a_named_one_stays() {
    let mut hosts = Hosts::start();
    let old = hosts.own_tokens();
    let named = hosts.add_named_token();

    hosts.stage.write("a/admin.token", "a-token-that-was-made-by-hand");
    wait_until("b tells of the edit", SOON, || hosts.run("b", "hosts").out.contains("was undone"));
    assert_eq!(hosts.own_tokens(), old);

    hosts.run("a", "rotate-token").succeeded();
    let new = hosts.own_tokens();
    for port in PORTS {
        for (old, new) in old.iter().zip(&new) {
            let refused = hosts.client(port, old).get::<Value>("/v1/status");
            assert!(matches!(refused, Err(ClientError::Refused { status: 401, .. })), "{port}");
            hosts.client(port, new).get::<Value>("/v1/status").expect(port);
        }
    }
    hosts.wait_until_well();
    hosts.assert_opens_all(&named);
    let user = r#"{"settings": {}, "password": "correct horse battery"}"#;
    let through_edge = "/v1/sites/1/0/v1/users/al@home.test";
    hosts.client(PORTS[0], &named).text("PUT", through_edge, user).expect("it is passed on");
    assert_has(&hosts.run("a", "objects changes home.test").succeeded(), &["operator's token ann"]);
    assert!(!hosts.stage.read("a.log").contains("processes are restarted"));

    drop(hosts.services.pop());
    assert_has(&hosts.run("a", "rotate-token").err, &["nothing was changed", "host w"]);
    assert_eq!(hosts.own_tokens(), new);
}

#[test]
fn init_calls_no_setting_unused_that_the_edges_need() {
    let hosts = Hosts { services: Vec::new(), stage: Stage::new("init_warnings") };
    hosts.stage.write("first.toml", &format!("connections.outward_max = 50\n{FILE}"));
    let ran = hosts.run("a", "init first.toml --host a --no-start");
    assert!(ran.status.success(), "{}", ran.err);
    for false_warning in ["this section is not used", "role `all`"] {
        assert!(!ran.err.contains(false_warning), "{}", ran.err);
    }
}
