//! The processes of one file in a network of their own, a caller, and three next hops.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use admin_api::{Health, StatusReply};
use serde_json::Value;
use sip_message::{HeaderName, Message, Method, Request, Response};
use user_agent::Dialog;

use crate::harness::agent::{Agent, Heard};
use crate::harness::child::Owned;
use crate::harness::config::SECRET;
use crate::harness::process::PROGRAM;
use crate::harness::stage::{Stage, tail};
use crate::harness::{netns, wait_for, wait_until};

pub(super) const PATIENCE: Duration = Duration::from_secs(60);
pub(super) const TOKEN: &str = "the-token-of-the-test";
/// Calls that are held while others begin and end.
const HELD: usize = 6;

pub(super) struct Rig {
    running: BTreeMap<&'static str, Owned>,
    /// The peer of the example.
    caller: Agent,
    /// At 127.0.8.1 and the two addresses after it. They answer everything with 200.
    hops: [Agent; 3],
    /// The requests that the hops have had, but ACKs.
    pub(super) asked: Vec<(usize, Method)>,
    pub(super) held: Vec<Dialog>,
    pub(super) calls: usize,
    pub(super) stage: Stage,
}

fn at(third: u8, fourth: u8) -> SocketAddr {
    ([127, 0, third, fourth], 5060).into()
}

impl Rig {
    pub(super) fn new(name: &'static str) -> Self {
        netns::enter_empty();
        let stage = Stage::new(name);
        stage.write("secret.hex", SECRET);
        let caller = Agent::new("caller", at(7, 1), at(9, 1));
        let hops = [1, 2, 3].map(|hop| Agent::new("hop", at(8, hop), at(9, 1)));
        let (running, asked, held) = Default::default();
        Self { running, caller, hops, asked, held, calls: 0, stage }
    }

    fn spawn(&self, words: &str, output: &str) -> Owned {
        let file = File::create(self.stage.path(output)).expect("the folder is ours");
        let mut command = Command::new(PROGRAM);
        command.args(words.split(' ')).current_dir(self.stage.folder()).env_remove("REHOME_TOKEN");
        command.stdout(file.try_clone().expect("it is open")).stderr(file);
        Owned(command.spawn().expect("cargo built the program"))
    }

    /// Starts a process of `site.toml`, after killing the one that has this name.
    pub(super) fn start(&mut self, name: &'static str) {
        self.kill(name);
        let part = if name == "lone" { String::new() } else { format!(" --name {name}") };
        let child = self.spawn(&format!("serve --config site.toml{part}"), &format!("{name}.log"));
        self.running.insert(name, child);
        self.wait_logged(name, " ready ");
    }

    pub(super) fn kill(&mut self, name: &str) {
        drop(self.running.remove(name));
    }

    pub(super) fn hang_up_signal(&self, name: &str) {
        self.running[name].signal("-HUP");
    }

    pub(super) fn wait_logged(&self, name: &str, part: &str) {
        self.stage.wait_logged(&format!("{name}.log"), part, PATIENCE);
    }

    pub(super) fn wait_for_engines(&self) {
        let balancer = cli::Client::new("127.0.9.1:8080", Some(TOKEN.into())).expect("an address");
        wait_for("both engines to serve", PATIENCE, || {
            let engines = balancer.get::<StatusReply>("/v1/status").ok()?.balancer?.engines;
            engines.iter().all(|engine| engine.health == Health::Up).then_some(())
        });
    }

    /// Runs a command to its end. Gives its exit status and what it printed.
    pub(super) fn run(&mut self, words: &str) -> (i32, String) {
        self.run_beside(words, Self::turn)
    }

    /// The same while calls begin and end, all of which must succeed.
    pub(super) fn run_under_calls(&mut self, words: &str) -> (i32, String) {
        self.run_beside(words, |rig| {
            rig.call("0301");
        })
    }

    fn run_beside(&mut self, words: &str, beside: impl Fn(&mut Self)) -> (i32, String) {
        let mut child = self.spawn(words, "printed");
        let status = wait_for(words, PATIENCE, || {
            beside(self);
            child.try_wait().expect("it is our child")
        });
        let printed = tail(&self.stage.path("printed"), usize::MAX);
        println!("$ rehome {words}\n{printed}");
        (status.code().expect("no signal has ended it"), printed)
    }

    /// The keys in which `file` differs at each process.
    pub(super) fn differences(&mut self, file: &str) -> Vec<Vec<String>> {
        let (status, printed) = self.run(&format!("apply {file} --dry-run --json"));
        let said: Value = serde_json::from_str(&printed).expect("it is JSON");
        assert_eq!((status, said["outcome"].as_str()), (0, Some("dry_run")));
        let list = |it: &Value| it.as_array().expect("it is a list").clone();
        let key = |it: &Value| it["key"].as_str().expect("it is text").to_owned();
        let keys = |process: &Value| list(&process["differences"]).iter().map(key).collect();
        list(&said["processes"]).iter().map(keys).collect()
    }

    pub(super) fn turn(&mut self) {
        self.caller.turn();
        for (index, hop) in self.hops.iter_mut().enumerate() {
            hop.turn();
            while let Some(Heard { message, .. }) = hop.take(|_| true) {
                let Message::Request(request) = message else { continue };
                if request.method != Method::Ack {
                    hop.respond(&request, 200);
                    self.asked.push((index, request.method));
                }
            }
        }
    }

    fn ask(&mut self, request: &Request) -> Response {
        self.caller.ask(request);
        let call_id = request.headers.call_id().expect("it has one");
        wait_for("a final answer", PATIENCE, || {
            self.turn();
            let heard = self.caller.take(|heard| {
                let answer = heard.response(&request.method);
                heard.call_id() == *call_id && answer.is_some_and(|it| it.status.is_final())
            })?;
            heard.response(&request.method).cloned()
        })
    }

    /// Gives the hop that answered, or the status of the refusal. The call is held.
    pub(super) fn try_call(&mut self, number: &str) -> Result<usize, u16> {
        let to = format!("sip:{number}@carrier.example");
        let mut dialog = Dialog::outgoing(&mut self.caller, "sip:pbx@127.0.7.1", &to);
        let invite = dialog.request(&mut self.caller, Method::Invite);
        let answer = self.ask(&invite);
        if !answer.status.is_success() {
            return Err(answer.status.code());
        }
        self.caller.acknowledge(&mut dialog, &answer);
        self.held.push(dialog);
        self.calls += 1;
        Ok(self.asked.iter().rfind(|(_, it)| *it == Method::Invite).expect("a hop answered").0)
    }

    /// The same for a call that must succeed. The first calls stay, and a later one ends.
    pub(super) fn call(&mut self, number: &str) -> usize {
        let hop = self.try_call(number).expect("no call fails");
        if self.held.len() > HELD + 1 {
            self.hang_up(HELD);
        }
        hop
    }

    pub(super) fn hang_up(&mut self, index: usize) {
        let bye = self.held.remove(index).request(&mut self.caller, Method::Bye);
        assert_eq!(self.ask(&bye).status.code(), 200, "a held call has survived");
    }

    /// Ends all calls, and waits until the hops have heard of each.
    pub(super) fn end_calls(&mut self) {
        while !self.held.is_empty() {
            self.hang_up(0);
        }
        wait_until("a BYE for each call", PATIENCE, || {
            self.turn();
            let ended = self.asked.iter().filter(|(_, method)| *method == Method::Bye);
            ended.count() == self.calls
        });
    }

    /// The answer to a REGISTER with this password.
    pub(super) fn log_in(&mut self, user: &str, password: &str) -> u16 {
        // A peer is asked for no password. Each phone has a port, and so Call-IDs, of its own.
        let phone = Agent::new(user, ([127, 0, 6, 1], 0).into(), at(9, 1));
        let peer = std::mem::replace(&mut self.caller, phone);
        let status = self.register(user, password);
        self.caller = peer;
        status
    }

    fn register(&mut self, user: &str, password: &str) -> u16 {
        let (address, uri) = (format!("sip:{user}@example.com"), "sip:example.com");
        let mut dialog = Dialog::outgoing(&mut self.caller, &address, &address);
        dialog.target = uri.parse().expect("it is a URI");
        let first = dialog.request(&mut self.caller, Method::Register);
        let refusal = self.ask(&first);
        let Some(challenge) = refusal.headers.get(&HeaderName::WwwAuthenticate) else {
            return refusal.status.code();
        };
        let challenge = String::from_utf8_lossy(challenge);
        let proof = ::admission::answer(&challenge, user, password, "REGISTER", uri, 1);
        let mut second = dialog.request(&mut self.caller, Method::Register);
        second.headers.push(HeaderName::Authorization, proof.expect("it is a digest"));
        self.ask(&second).status.code()
    }
}
