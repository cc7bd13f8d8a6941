//! Prepaid calls end when their credit does, although their site has died, no phone sends a
//! message, and the operator only changes the route.

mod diameter;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use admin_api::RouteReply;
use rusqlite::Connection;
use sip_message::{Bytes, Method};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::many_sites::{Layout, ManySites};
use crate::harness::phones::Phones;
use crate::harness::process::Node;
use crate::harness::program::ask;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{example, sized, wait_until, within_ms};

const DOMAIN: &str = "home.test";
const PATIENCE: Duration = Duration::from_secs(90);

#[test]
fn silent_prepaid_calls_end_on_time_once_their_dead_site_is_routed_elsewhere() {
    let mut stage = Stage::new("prepaid_disaster");
    let (count, users) = (100, 10_000);
    let billing = Billing::install(&mut stage, &["site"]);
    let limit = "[limits]\nregistrations_per_s = 100000\n";
    stage.configure("site", format!("\n[registrar]\ndomains = [\"{DOMAIN}\"]\n\n{limit}"));
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    let mut phones = Phones::new(&stage, sites.edge, DOMAIN, users);
    phones.register(users, Duration::from_secs(15), PATIENCE);
    sites.wait_crossed(users as u64);

    let mut calls = Calls::new(&stage, callee_at, sites.edge);
    calls.place((0..count).map(|index| 22 + index % 3));
    // One credit ends before the route is changed. Another call is over, but not yet charged.
    let (overdue, uncharged) = (calls.all.len(), calls.all.len() + 1);
    calls.place([12, 1_000]);
    billing.run("BEGIN IMMEDIATE");
    calls.hang_up(uncharged);
    sites.wait_crossed((users + calls.all.len()) as u64);
    sites.one.kill();
    billing.run("ROLLBACK");

    let long_over = calls.all[overdue].credit_ends() + Duration::from_secs(2);
    calls.talk_until("the end of the first credit", |_| Instant::now() > long_over);
    assert_eq!(calls.all[overdue].bye_at, [None; 2], "it ended without a change of route");
    assert_eq!(billing.charges(), (0, 0), "a call was charged without a change of route");

    let figures = calls.end_by_route(&sites.balancer, overdue);
    billing.wait_charged_once(&mut calls);
    sites.two.wait_until("lets the registrations sleep", PATIENCE, |status| {
        status.calls_dormant.get(&1) == Some(&(users as u64))
    });
    stage.say(&format!("{count} prepaid calls, {users} registrations; site 1 killed: {figures}"));
}

/// The copies are in the database, and the replica that wakes half of them has joined since.
#[test]
fn so_do_those_of_many_processes_whose_copies_have_left_memory() {
    let mut stage = Stage::new("prepaid_disaster_many");
    let count = sized(20, 100);
    let billing = Billing::install(&mut stage, &["site1-e", "site2-e"]);
    let callee_at = stage.address();
    let spill = Some("after_s = \"never\"\ndormant_after_s = 1");
    let mut sites = ManySites::start_on(&stage, callee_at, &Layout { spill, ..Layout::default() });
    let mut calls = Calls::new(&stage, callee_at, sites.edge);
    calls.place((0..count).map(|_| 30));
    sites.wait_crossed(count);
    calls.talk_until("all copies in the database", |_| sites.two.in_database() == count);
    let first = sites.two.primary(0);
    sites.two.kill_state(first);
    let second = sites.two.primary(0);
    sites.two.start_state(first);
    sites.two.wait_ready(1);
    sites.one.kill();
    sites.two.kill_state(second);
    sites.two.primary(0);

    let figures = calls.end_by_route(&sites.balancer, calls.all.len());
    billing.wait_charged_once(&mut calls);
    stage.say(&format!("{count} prepaid calls in PostgreSQL; site 1 killed: {figures}"));
}

/// The database that both sites ask. The name of an account is its credit in seconds.
struct Billing(Connection);

impl Billing {
    /// Makes it, and has the processes whose names begin so run prepaid with it.
    fn install(stage: &mut Stage, engines: &[&'static str]) -> Self {
        let file = stage.path("billing.db");
        let billing = Self(Connection::open(&file).expect("the folder is writable"));
        billing.0.busy_timeout(PATIENCE).expect("it is open");
        billing.run("PRAGMA journal_mode = WAL; CREATE TABLE charges (call, seconds)");
        let sections = format!(
            "\n[applications]\norder = [\"prepaid\"]\n\n\
             [application.prepaid]\nwithin_ms = 20000\n\n\
             [service.billing]\nurl = \"sqlite:{}\"\n\n[service.billing.statements]\n\
             reserve = \"SELECT CAST(:account AS INTEGER) AS seconds\"\n\
             charge = \"INSERT INTO charges VALUES (:call, :seconds)\"\n",
            file.display()
        );
        for names in engines {
            stage.run_as(names, &example::program());
            stage.configure(names, sections.clone());
        }
        billing
    }

    fn run(&self, sql: &str) {
        self.0.execute_batch(sql).expect("the database takes it");
    }

    /// How many there are, and of how many calls.
    fn charges(&self) -> (u32, u32) {
        let count = "SELECT count(*), count(DISTINCT call) FROM charges";
        self.0.query_row(count, [], |row| Ok((row.get(0)?, row.get(1)?))).expect("it is readable")
    }

    fn wait_charged_once(&self, calls: &mut Calls) {
        let all = u32::try_from(calls.all.len()).expect("they are few");
        calls.talk_until("a charge for each call", |_| self.charges().1 == all);
        assert_eq!(self.charges(), (all, all), "a call was charged twice");
    }
}

/// Both ends of calls. The user that is dialled is the number of the call.
struct Calls {
    caller: Agent,
    callee: Agent,
    edge: SocketAddr,
    all: Vec<Call>,
    /// The number of the call, by the Call-ID of either leg.
    numbers: BTreeMap<Bytes, usize>,
}

struct Call {
    dialog: Dialog,
    credit: Duration,
    /// When the callee answered, which is a moment before the credit begins.
    answered_at: Option<Instant>,
    is_acknowledged: bool,
    /// When it ended for the caller, and for the callee.
    bye_at: [Option<Instant>; 2],
}

impl Call {
    fn credit_ends(&self) -> Instant {
        self.answered_at.expect("it was answered") + self.credit
    }

    fn is_over(&self) -> bool {
        self.bye_at.iter().all(Option::is_some)
    }
}

impl Calls {
    fn new(stage: &Stage, callee_at: SocketAddr, edge: SocketAddr) -> Self {
        let caller = Agent::new("caller", stage.address(), edge);
        let callee = Agent::new("callee", callee_at, edge);
        Self { caller, callee, edge, all: Vec::new(), numbers: BTreeMap::new() }
    }

    /// Sets up a call for each credit, no more at a time than a socket holds messages of.
    fn place(&mut self, credits_s: impl IntoIterator<Item = u64>) {
        let open = |all: &[Call]| all.iter().filter(|call| !call.is_acknowledged).count();
        for seconds in credits_s {
            self.dial_from(&seconds.to_string(), seconds);
            self.talk_until("room for another call", |all| open(all) < 20);
        }
        self.talk_until("all calls set up", |all| open(all) == 0);
    }

    /// Begins the next call. Its account has `credit_s` seconds.
    fn dial_from(&mut self, account: &str, credit_s: u64) {
        let number = self.all.len();
        let from = format!("sip:{account}@{}", self.caller.local);
        let dialog = self.caller.dial(&from, &format!("sip:{number}@{}", self.edge));
        self.numbers.insert(dialog.call_id.clone(), number);
        let (credit, bye_at) = (Duration::from_secs(credit_s), [None; 2]);
        self.all.push(Call { dialog, credit, answered_at: None, is_acknowledged: false, bye_at });
    }

    fn hang_up(&mut self, number: usize) {
        self.caller.ask_in(&mut self.all[number].dialog, Method::Bye);
        self.talk_until("the end of a call", |all| all[number].is_over());
    }

    /// Gives the command, and waits until all calls have ended. The first `punctual` ones must do
    /// so within a second of the end of their credit, if that is later than the command.
    fn end_by_route(&mut self, balancer: &Node, punctual: usize) -> String {
        let _: RouteReply = ask(&balancer.admin(), &["route", "set", "1=2"]);
        let routed_at = Instant::now();
        self.talk_until("a BYE at both ends of each call", |all| all.iter().all(Call::is_over));
        let mut late_ms = Vec::new();
        for call in self.all[..punctual].iter().filter(|call| call.credit_ends() > routed_at) {
            let after = |at: Instant| (at - routed_at).as_secs_f64() * 1_000.0;
            let ends = call.bye_at.into_iter().flatten();
            late_ms.extend(ends.map(|at| after(at) - after(call.credit_ends())));
        }
        // On a busy machine some credit may be over before the scene is set.
        assert!(late_ms.len() >= sized(2, 2 * punctual), "the command came too late to judge");
        late_ms.sort_by(f64::total_cmp);
        let (byes, first, last) = (late_ms.len(), late_ms[0], late_ms[late_ms.len() - 1]);
        let figures = format!("{byes} BYEs, {first:.0} to {last:.0} ms after the credit's end");
        assert!(first.abs().max(last) < within_ms(1_000.0), "{figures}");
        figures
    }

    fn talk_until(&mut self, what: &str, mut is_so: impl FnMut(&[Call]) -> bool) {
        wait_until(what, PATIENCE, || {
            self.serve_callee();
            self.serve_caller();
            is_so(&self.all)
        });
    }

    fn serve_callee(&mut self) {
        self.callee.turn();
        while let Some(heard) = self.callee.take(|_| true) {
            if let Some(invite) = heard.request(&Method::Invite) {
                let uri = invite.uri.to_string();
                let user = uri.split([':', '@']).nth(1).and_then(|user| user.parse().ok());
                let number: usize = user.expect("the user is passed on");
                self.numbers.insert(heard.call_id(), number);
                self.all[number].answered_at = Some(Instant::now());
                self.callee.respond(invite, 200);
            }
            let call = &mut self.all[self.numbers[&heard.call_id()]];
            call.is_acknowledged |= heard.request(&Method::Ack).is_some();
            if let Some(bye) = heard.request(&Method::Bye) {
                call.bye_at[1].get_or_insert(heard.at);
                self.callee.respond(bye, 200);
            }
        }
    }

    fn serve_caller(&mut self) {
        self.caller.turn();
        while let Some(heard) = self.caller.take(|_| true) {
            let call = &mut self.all[self.numbers[&heard.call_id()]];
            if let Some(answer) = heard.response(&Method::Invite).filter(|it| it.status.is_final())
            {
                assert!(answer.status.is_success(), "a call was refused: {answer:?}");
                call.dialog.confirm(answer);
                self.caller.acknowledge(&mut call.dialog, answer);
            } else if let Some(bye) = heard.request(&Method::Bye) {
                call.bye_at[0].get_or_insert(heard.at);
                self.caller.respond(bye, 200);
            } else if heard.response(&Method::Bye).is_some() {
                call.bye_at[0] = Some(heard.at);
            }
        }
    }
}
