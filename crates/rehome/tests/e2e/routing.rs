//! The routing example with the configuration, the schema and the rows that it is shipped with, on
//! SQLite and on PostgreSQL. It keeps its addresses, which no other test uses.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{HeaderName, Method, Request};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::config::SECRET;
use crate::harness::process::Node;
use crate::harness::servers::postgres::Postgres;
use crate::harness::stage::Stage;
use crate::harness::{example, sized, wait_for};

const SITE: &str = include_str!("../../examples/chain/routing/site.toml");
const SCHEMA: &str = include_str!("../../examples/chain/routing/schema.sql");
const SAMPLE: &str = include_str!("../../examples/chain/routing/sample.sql");
const PATIENCE: Duration = Duration::from_secs(60);
const BERLIN: &str = "+4930111";

/// Each with the last number of its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Party {
    Acme = 11,
    Bank = 12,
    Cheap = 21,
    Solid = 22,
    World = 23,
    Stranger = 99,
}
use Party::{Acme, Bank, Cheap, Solid, Stranger, World};

struct Rig<'a> {
    agents: Vec<(Party, Agent)>,
    /// Runs a statement, and gives the one value of its result, if it has one.
    sql: &'a dyn Fn(&str) -> String,
}

fn at(last: u8, port: u16) -> SocketAddr {
    ([127, 0, 6, last], port).into()
}

fn header(request: &Request, name: &str) -> Option<String> {
    let value = request.headers.get(&HeaderName::parse(name.as_bytes()))?;
    Some(String::from_utf8_lossy(value).into_owned())
}

impl Rig<'_> {
    fn agent(&mut self, party: Party) -> &mut Agent {
        &mut self.agents.iter_mut().find(|(its, _)| *its == party).expect("all have one").1
    }

    /// Waits for something, while all parties answer OPTIONS and BYE.
    fn wait<T>(&mut self, what: &str, mut look: impl FnMut(&mut Self) -> Option<T>) -> T {
        wait_for(what, PATIENCE, || {
            for (_, agent) in &mut self.agents {
                agent.turn();
                for method in [Method::Options, Method::Bye] {
                    while let Some(request) = agent.take_request(&method) {
                        agent.respond(&request, 200);
                    }
                }
            }
            look(self)
        })
    }

    fn dial(&mut self, from: Party, user: &str) -> (Party, Dialog) {
        let agent = self.agent(from);
        let to = format!("sip:{user}@127.0.6.1");
        let mut dialog = Dialog::outgoing(agent, "sip:acme@customer.example", &to);
        let mut invite = dialog.request(agent, Method::Invite);
        invite.headers.set(HeaderName::parse(b"Subject"), "private");
        agent.ask(&invite);
        (from, dialog)
    }

    /// The next INVITE at any trunk, which must be this one with this Request-URI.
    #[track_caller]
    fn offered(&mut self, trunk: Party, uri: &str) -> Request {
        let (party, invite) = self.wait(uri, |rig| {
            rig.agents
                .iter_mut()
                .find_map(|(party, agent)| Some((*party, agent.take_request(&Method::Invite)?)))
        });
        assert_eq!((party, &*String::from_utf8_lossy(invite.uri.as_bytes())), (trunk, uri));
        invite
    }

    #[track_caller]
    fn offered_and(&mut self, trunk: Party, uri: &str, status: u16) -> Request {
        let invite = self.offered(trunk, uri);
        self.agent(trunk).respond(&invite, status);
        invite
    }

    /// The next final status of a call of this party. A 200 is acknowledged.
    fn status(&mut self, (from, dialog): &mut (Party, Dialog)) -> u16 {
        let response =
            &self.wait("a final response", |rig| rig.agent(*from).take_final(&Method::Invite));
        if response.status.is_success() {
            self.agent(*from).acknowledge(dialog, response);
        }
        response.status.code()
    }

    fn refusal(&mut self, from: Party, user: &str) -> u16 {
        let mut call = self.dial(from, user);
        self.status(&mut call)
    }

    fn hang_up(&mut self, (from, mut dialog): (Party, Dialog)) {
        self.agent(from).ask_in(&mut dialog, Method::Bye);
    }

    /// Waits until so many calls hold a place.
    fn holding(&mut self, calls: u32) {
        let held = "SELECT count(*) FROM calls WHERE held_until > 0";
        self.wait("the places", |rig| ((rig.sql)(held) == calls.to_string()).then_some(()));
    }

    /// A call that is answered at the first trunk, and hung up.
    #[track_caller]
    fn goes_to(&mut self, from: Party, user: &str, trunk: Party, uri: &str) {
        let mut call = self.dial(from, user);
        self.offered_and(trunk, uri, 200);
        assert_eq!(self.status(&mut call), 200);
        self.hang_up(call);
        self.holding(0);
    }
}

const AT_CHEAP: &str = "sip:004930111@cheap.example";
const AT_SOLID: &str = "sip:+4930111;npdi@solid.example;user=phone";
const AT_WORLD: &str = "sip:+4930111;npdi@world.example;user=phone";

fn trunks_are_tried_by_cost_each_with_its_own_headers(rig: &mut Rig<'_>) {
    let mut call = rig.dial(Acme, BERLIN);
    let names = ["X-Account", "Subject", "P-Charge-Info"];
    let cheap = rig.offered_and(Cheap, AT_CHEAP, 503);
    assert_eq!(names.map(|name| header(&cheap, name)), [Some("4711-acme".into()), None, None]);
    let solid = rig.offered_and(Solid, AT_SOLID, 200);
    assert_eq!(names.map(|name| header(&solid, name).is_some()), [false, true, true]);
    assert_eq!(rig.status(&mut call), 200);
    rig.hang_up(call);
    rig.holding(0);
    let books = "SELECT count(*) FROM calls JOIN customers ON name = customer \
                 WHERE trunk = 'solid' AND seconds > 0 AND cost = seconds * 100 \
                 AND credit = 50000000 - cost";
    assert_eq!((rig.sql)(books), "1");

    // A busy callee is busy on every trunk, and the 403 of a trunk is not the caller's business.
    let mut call = rig.dial(Acme, BERLIN);
    rig.offered_and(Cheap, AT_CHEAP, 403);
    rig.offered_and(Solid, AT_SOLID, 486);
    assert_eq!(rig.status(&mut call), 486);
    rig.holding(0);
    let mut call = rig.dial(Acme, BERLIN);
    for (trunk, uri) in [(Cheap, AT_CHEAP), (Solid, AT_SOLID), (World, AT_WORLD)] {
        rig.offered_and(trunk, uri, 500);
    }
    assert_eq!(rig.status(&mut call), 503);
    rig.holding(0);
}

fn prefix_quality_and_portability_choose_the_trunk(rig: &mut Rig<'_>) {
    rig.goes_to(Bank, BERLIN, Solid, AT_SOLID);
    rig.goes_to(Acme, "+491711", Solid, "sip:+491711;npdi@solid.example;user=phone");
    rig.goes_to(Acme, "+331", World, "sip:+331;npdi@world.example;user=phone");
    let ported = "sip:+493012345678;npdi;rn=+491700000@solid.example;user=phone";
    rig.goes_to(Acme, "+493012345678", Solid, ported);
    rig.goes_to(Acme, "+493012345678;npdi;rn=+4930", Solid, ported);
    (rig.sql)("ALTER TABLE ported RENAME COLUMN rn TO away");
    (rig.sql)("ALTER TABLE ported ADD COLUMN rn text DEFAULT 'no number'");
    let unchecked = "sip:+493012345678@solid.example;user=phone";
    rig.goes_to(Bank, "+493012345678", Solid, unchecked);
}

fn customers_are_held_to_their_limits(rig: &mut Rig<'_>) {
    assert_eq!(rig.refusal(Acme, "+49900123"), 404, "no shorter prefix makes it cheap");
    assert_eq!(rig.refusal(Acme, "030111"), 484);
    assert_eq!([Stranger, World].map(|party| rig.refusal(party, BERLIN)), [403, 403]);
    rig.holding(0);

    // Of many calls at the same moment, two get a place.
    let burst = sized(5, 50);
    let mut calls: Vec<_> = (0..burst).map(|_| rig.dial(Acme, BERLIN)).collect();
    let ringing = [(); 2].map(|()| rig.offered_and(Cheap, AT_CHEAP, 180));
    assert!(calls[2..].iter_mut().all(|call| rig.status(call) == 503));
    for (invite, call) in ringing.iter().zip(&mut calls) {
        rig.agent(Cheap).respond(invite, 486);
        assert_eq!(rig.status(call), 486);
    }
    rig.holding(0);

    (rig.sql)("UPDATE customers SET credit = 0 WHERE name = 'acme'");
    assert_eq!(rig.refusal(Acme, BERLIN), 402);
    rig.goes_to(Acme, "112", Solid, "sip:112@solid.example");
}

fn a_trunk_that_makes_no_progress_is_given_up(rig: &mut Rig<'_>) {
    let mut call = rig.dial(Bank, BERLIN);
    rig.offered_and(Solid, AT_SOLID, 100);
    rig.offered_and(World, AT_WORLD, 200);
    assert_eq!(rig.status(&mut call), 200);
    rig.wait("the CANCEL", |rig| rig.agent(Solid).take_request(&Method::Cancel));
    rig.hang_up(call);
    rig.holding(0);
}

fn play(stage: &Stage, url: &str, sql: &dyn Fn(&str) -> String) {
    let agent =
        |party: Party| Agent::new(&format!("{party:?}"), at(party as u8, 5060), at(1, 5060));
    let agents = [Acme, Bank, Cheap, Solid, World, Stranger].map(|it| (it, agent(it))).into();
    let mut rig = Rig { agents, sql };
    let secret = format!("{:?}", stage.write("secret.hex", SECRET));
    // On a busy machine neither the database nor a trunk may count as silent.
    let start = |name: &str, progress_ms: u32| {
        let text = SITE.replace("sqlite:routing.db", url).replace("\"secret.hex\"", &secret);
        let text = text.replace("\"data\"", &format!("{:?}", stage.path(name)));
        let more = format!("[application.routing]\nwithin_ms = 30000\nprogress_ms = {progress_ms}");
        Node::start(stage, name, &(text + &more), at(1, 8080)).serving()
    };
    let node = start("patient", 60_000);
    trunks_are_tried_by_cost_each_with_its_own_headers(&mut rig);
    prefix_quality_and_portability_choose_the_trunk(&mut rig);
    customers_are_held_to_their_limits(&mut rig);
    drop(node);
    let _node = start("hasty", 2_000);
    a_trunk_that_makes_no_progress_is_given_up(&mut rig);
    let calls = sql("SELECT count(*) FROM calls");
    stage.say(&format!("{calls} calls were admitted, routed and settled as their rows say"));
}

#[test]
fn the_routing_example_works_as_shipped_with_sqlite() {
    let mut stage = Stage::new("routing_sqlite");
    stage.run_as("", &example::program());
    let database = rusqlite::Connection::open(stage.path("routing.db")).expect("it is writable");
    database.busy_timeout(PATIENCE).expect("it is open");
    let all = format!("PRAGMA journal_mode = WAL; {SCHEMA}{SAMPLE}");
    database.execute_batch(&all).expect("SQLite takes the files");
    play(&stage, &format!("sqlite:{}", stage.path("routing.db").display()), &|statement| {
        match database.query_row(statement, [], |row| row.get::<_, i64>(0)) {
            Err(rusqlite::Error::QueryReturnedNoRows) => String::new(),
            value => value.expect("the statement is right").to_string(),
        }
    });
}

#[test]
fn the_routing_example_works_as_shipped_with_postgresql() {
    let mut stage = Stage::new("routing_postgresql");
    stage.run_as("", &example::program());
    let postgres = Postgres::start(stage.folder());
    postgres.query(&format!("{SCHEMA}{SAMPLE}")).expect("PostgreSQL takes the files");
    play(&stage, &postgres.url(), &|statement| postgres.query(statement).expect("it is right"));
}
