//! Wrong passwords at a steady rate, from many addresses of loopback, while a user makes calls.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::line::{Line, PASSWORD};
use super::{talk, users};
use crate::harness::config::{self, Intake};
use crate::harness::figures::half_and_most;
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::{let_pass, sized};

/// Threads that guess, each waiting for its answers.
const GUESSERS: u8 = 4;
const CALL_EVERY: Duration = Duration::from_millis(100);

#[test]
fn h43_h47_h48_a_flood_of_wrong_passwords_costs_one_answer_each_and_harms_no_call() {
    let stage = Stage::new("wrong_passwords");
    let (seconds, per_s, hosts) = sized((3, 1_000, 10), (60, 2_000, 100));
    let [edge, admin, trunk_at, alice_at, guessing] = stage.addresses();
    let sip = config::sip(edge, &Intake::Listen(edge), trunk_at, 500);
    let sections = users("");
    let mut site = whole_site(&stage, 1, admin, &sip, &sections).serving();
    // The first of them shares its address with Alice, and all of them guess her password, too.
    let at = |thread, host| SocketAddr::from(([127, 0, thread, host], guessing.port()));
    let lines = |thread| (1..=hosts).map(|host| Line::new(at(thread, host), edge)).collect();
    let mut guessers: Vec<Vec<Line>> = (0..GUESSERS).map(lines).collect();
    guess(&mut guessers[1], 50, Duration::ZERO);
    assert_eq!(count(&mut site, "replica_grants"), 0, "a stranger locks nothing");

    let [mut trunk, mut alice] = [trunk_at, alice_at].map(|at| Line::new(at, edge));
    assert_eq!(alice.log_in("REGISTER sip:d.test", "alice", PASSWORD), 200);
    let before = half_and_most((0..sized(10, 100)).map(|_| call(&mut alice, &mut trunk)));
    let (guesses, time) = (seconds * per_s, Duration::from_secs(seconds.into()));
    let (began, cpu_before) = (Instant::now(), site.cpu_ns());
    let (mut calls, mut memory) = (Vec::new(), vec![site.resident_kib()]);
    std::thread::scope(|scope| {
        let each = guesses / u32::from(GUESSERS);
        let threads = guessers.iter_mut().map(|it| scope.spawn(move || guess(it, each, time)));
        let threads: Vec<_> = threads.collect();
        while !threads.iter().all(|thread| thread.is_finished()) {
            calls.push(call(&mut alice, &mut trunk));
            memory.push(site.resident_kib());
        }
    });
    let (took, cpu_ns) = (began.elapsed(), site.cpu_ns() - cpu_before);
    assert_eq!(alice.log_in("REGISTER sip:d.test", "alice", PASSWORD), 200, "she is spared");
    assert_eq!(alice.log_in("REGISTER sip:d.test", "bob", PASSWORD), 200, "so is her colleague");
    assert_eq!(guessers[1][0].log_in("REGISTER sip:d.test", "bob", PASSWORD), 503);

    guessers.iter_mut().flatten().for_each(Line::drain);
    let sum = |of: fn(&Line) -> u64| guessers.iter().flatten().map(of).sum::<u64>();
    let (asked, received) = (sum(|line| line.asked), sum(|line| line.received));
    let memory = [0, memory.len() / 2, memory.len() - 1].map(|at| memory[at]);
    let [wrong, unknown, waited] = ["wrong_passwords", "unknown_users", "told_to_wait"]
        .map(|name| count(&mut site, &format!("admission_{name}")));
    let during = half_and_most(calls.iter().copied());
    stage.say(&format!(
        "{guesses} guesses in {took:.1?}: {asked} requests, {received} answers, {} µs of CPU each; \
         {wrong} wrong passwords, {unknown} unknown users, {waited} told to wait; memory at start, \
         middle and end {memory:?} KiB; {} calls from INVITE to end, p50 and p99: {during:.1?} ms, \
         before {before:.1?} ms",
        cpu_ns / 1_000 / asked,
        calls.len(),
    ));
    // Every request was answered, or it would have been repeated.
    assert!(received <= asked);
    assert!(wrong > 0 && unknown > 0 && waited > u64::from(guesses) / 2);
    assert!(memory[2] < memory[1] + sized(16_384, 8_192));
    if sized(false, true) {
        assert_eq!(received, asked);
        assert!(took < time + Duration::from_secs(2), "the rate was not reached");
        assert!(during[0] < before[0] + 5.0 && during[1] < before[1] + 50.0);
    }
}

fn count(site: &mut Node, name: &str) -> u64 {
    site.wait_serving().counters[name]
}

/// Each guess is a request that is challenged, and one with a wrong password.
fn guess(lines: &mut [Line], guesses: u32, time: Duration) {
    let began = Instant::now();
    for number in 0..guesses {
        let_pass((time * number / guesses).saturating_sub(began.elapsed()));
        let (round, line) = (number as usize / lines.len(), number as usize % lines.len());
        let user = if round % 3 == 0 { "alice".into() } else { format!("user{number}") };
        let request = ["REGISTER sip:d.test", "INVITE sip:0088213@d.test"][round % 2];
        let status = lines[line].log_in(request, &user, &format!("guess{number}"));
        assert!([403, 503].contains(&status), "{status}");
    }
}

/// Seconds that a whole call takes, from its first INVITE.
fn call(alice: &mut Line, trunk: &mut Line) -> f64 {
    let_pass(CALL_EVERY);
    let (began, line) = (Instant::now(), "INVITE sip:030123@d.test");
    let credentials = alice.credentials(line, "alice", PASSWORD);
    alice.begin(line, "alice", &credentials);
    talk(alice, trunk);
    began.elapsed().as_secs_f64()
}
