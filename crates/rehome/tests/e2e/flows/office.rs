//! Two edges in front of two engines, whose links to the state process pass through a proxy that
//! can hold back a message. A trunk calls a user, both over TCP.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{HeaderName, Method};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::config::{self, Intake};
use crate::harness::direct_site::wait_linked;
use crate::harness::pair::{End, Pair};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::stream::Stream;
use crate::harness::tap::{Tap, TurnMessage};
use crate::harness::wait_for;
use crate::registrar::INSTANCE;

const PATIENCE: Duration = Duration::from_secs(30);
const ENGINES: [&str; 2] = ["e1", "e2"];
const USER: &str = "sip:callee@d.test";
const PASSWORD: &str = "a long one for tests";

pub(super) struct Office {
    pub(super) state: Node,
    pub(super) engines: [Node; 2],
    pub(super) edges: [Node; 2],
    pub(super) tap: Tap,
    pub(super) pair: Pair,
    listeners: [SocketAddr; 2],
    killed: Option<usize>,
}

pub(super) fn listener(at: SocketAddr) -> String {
    format!("\n[[listener]]\ntransport = \"tcp\"\nlisten = \"{at}\"\n")
}

fn wait_ready(engines: &mut [Node], edges: &mut [Node]) {
    engines.iter_mut().for_each(wait_linked);
    for edge in edges {
        edge.wait_engines_up(PATIENCE);
    }
}

impl Office {
    /// Returns when the user has registered at the first edge.
    pub(super) fn start(stage: &Stage) -> Self {
        let [tier, admin, tapped, trunk] = stage.addresses();
        let [udp, inner, intakes, listeners] = [(); 4].map(|()| [stage.address(), stage.address()]);
        let text = config::head("state", 1, Some(&stage.path("data")), admin);
        let state = Node::start(stage, "state", &(text + &config::tier_listen(tier)), admin);
        let tap = Tap::start(tapped, tier);
        let users = format!(
            "[registrar]\ndomains = [\"d.test\"]\nkeep_alive = \"never\"\n[users]\n\
             [[user]]\nname = \"callee\"\npassword = \"{PASSWORD}\"\n\
             [[peer]]\nname = \"trunk\"\naddress = \"{trunk}\"\n"
        );
        let mut engines = [0, 1].map(|at| {
            let intake = Intake::Edge { listen: intakes[at], balancer: inner[0] };
            let both = format!("{}\", \"{}", inner[0], inner[1]);
            let admin = stage.address();
            let text = config::head("engine", 1, None, admin)
                + &config::sip(udp[0], &intake, trunk, 500).replace(&inner[0].to_string(), &both)
                + &config::tier_connect(tapped, ENGINES[at]);
            Node::start(stage, ENGINES[at], &(text + &users), admin)
        });
        let mut edges = [0, 1].map(|at| {
            let admin = stage.address();
            let text = config::balancer(admin, udp[at], inner[at], &[(1, &intakes, 1)]);
            Node::start(stage, &format!("edge{at}"), &(text + &listener(listeners[at])), admin)
        });
        wait_ready(&mut engines, &mut edges);
        let [mut caller, callee] =
            ["caller", "callee"].map(|name| Agent::over(name, Stream::tcp(listeners[0])));
        // Its connection comes from another port, so it is known by its Via.
        caller.local = trunk;
        caller.set_edges("d.test", &listeners[..1]);
        let pair = Pair { caller, callee };
        let mut office = Self { state, engines, edges, tap, pair, listeners, killed: None };
        office.connect(0, 1);
        office
    }

    /// The callee registers on a new connection to this edge. Returns its flow of before.
    pub(super) fn connect(&mut self, edge: usize, reg_id: u8) -> Agent {
        let new = Agent::over("callee", Stream::tcp(self.listeners[edge]));
        let contact = format!("<sip:callee@{};transport=tcp>{INSTANCE};reg-id={reg_id}", new.local);
        let before = std::mem::replace(&mut self.pair.callee, new);
        let mut dialog = Dialog::outgoing(&mut self.pair.callee, USER, USER);
        let mut register = |credentials: Option<String>, status, header| {
            let mut request = dialog.request(&mut self.pair.callee, Method::Register);
            request.headers.set(HeaderName::Contact, contact.clone());
            request.headers.push(HeaderName::Supported, "outbound");
            if let Some(credentials) = credentials {
                request.headers.push(HeaderName::Authorization, credentials);
            }
            self.pair.callee.ask(&request);
            let heard = self.pair.response(End::Callee, &Method::Register, &[status]);
            let answer = heard.expect("the registrar answers").message;
            String::from_utf8_lossy(answer.headers().get(&header).expect("it has one")).into_owned()
        };
        let challenge = register(None, 401, HeaderName::WwwAuthenticate);
        let credentials = admission::answer(&challenge, "callee", PASSWORD, "REGISTER", USER, 1);
        assert_eq!(register(credentials, 200, HeaderName::Require), "outbound");
        before
    }

    /// The next turn gets no further than this message.
    pub(super) fn trap(&mut self, message: TurnMessage) {
        self.state.wait_until("has no lock", PATIENCE, |status| status.locks == 0);
        self.tap.keep(message, None);
    }

    /// The engine of that turn.
    pub(super) fn caught(&self) -> usize {
        let name = wait_for("a turn comes to the trap", PATIENCE, || self.tap.caught());
        ENGINES.iter().position(|it| *it == name).expect("it is one of the two")
    }

    pub(super) fn kill(&mut self, engine: usize) {
        self.engines[engine].kill();
        self.killed = Some(engine);
        // Once its link is closed, the message in the trap can no longer arrive.
        self.state.wait_until("has lost an engine", PATIENCE, |status| status.engines_alive == 1);
        self.tap.let_go();
    }

    pub(super) fn revive(&mut self) {
        self.engines[self.killed.take().expect("one was killed")].start_again();
        self.wait_ready();
    }

    /// Waits until both engines have their links, and the edges hear them.
    pub(super) fn wait_ready(&mut self) {
        wait_ready(&mut self.engines, &mut self.edges);
    }
}
