//! The deployment that the guide recommends, from "Three VMs" to the bill of "Your first customer".
//!
//! The file and the commands come from those pages, so every setting has its shipped default. The
//! test waits for each effect of the outage, and leaves it to the parent module to judge the times.

use std::process::Command;
use std::time::Duration;

use super::cloud::{self, Account, Cloud, Recipe};
use super::{A, B, BILL_OFF_MAX, WITNESS, bills};
use crate::deployment::SOON;
use crate::ear::Ear;
use crate::harness::kamailio::Kamailio;
use crate::harness::{let_pass, page, program, try_wait_for, wait_until};
use crate::network::{self, CARRIER, TRUNK};
use crate::office::{self, hear_each_other};
use crate::phone::{Call, Event, Kind, Phone};

const CUSTOMER: &str = include_str!("../../../../../../docs/guide/onboarding.md");
pub(crate) const SOFTPHONE: Account = Account::Udp(Kind::Baresip);
/// These commands only look, so a reader repeats them until they show what is due.
const LOOKS: [&str; 3] = ["rehome watch", "rehome calls", "rehome legs"];
/// The pause between two commands of a wait, because each command starts a process.
const LOOK_EVERY: Duration = Duration::from_millis(500);
pub(super) const DESK_NUMBER: &str = "+493055500";
const COLLEAGUE_NUMBER: &str = "+493055501";

#[test]
fn a_customer_with_two_carriers_outlives_host_a_and_gets_a_right_bill() {
    office::test("rented_guide", |stage| {
        let mut cloud = Cloud::as_printed(stage, Recipe::Dns);
        first_customer(&mut cloud, SOFTPHONE, 0);
    });
}

#[test]
fn so_does_a_customer_whose_phones_use_tls() {
    office::test("rented_guide_tls", |stage| {
        let mut cloud = Cloud::as_printed(stage, Recipe::Dns);
        first_customer(&mut cloud, Account::TlsAtBothEdges(Kind::Baresip), 0);
    });
}

/// Plays "Your first customer". One call in each direction outlives host a, and one in each
/// direction begins without host a, through the second carrier. `other_phones` counts the phones
/// that are registered already. Returns the second carrier, which the hosts go on watching.
pub(crate) fn first_customer(
    cloud: &mut Cloud<'_>,
    account: Account,
    other_phones: usize,
) -> Kamailio {
    let spare = cloud::start_carrier(cloud.stage, "spare", TRUNK, cloud::EDGES);
    let at_spare = Ear::at(TRUNK.ip());
    follow(cloud, CUSTOMER, "1. Add a second carrier");
    let mut desk = log_in(cloud, account, "11", &follow(cloud, CUSTOMER, "2. Add the customer"));
    let add = format!("users add 12@acme.example --numbers {COLLEAGUE_NUMBER} --generate");
    let mut colleague = log_in(cloud, account, "12", &cloud.hosts[A].rehome(&add).succeeded());
    let mut callee = cloud.outsider("+49405551234");
    let mut caller = cloud.outsider("+49405551235");
    let mut spare_callee = cloud.outsider_at(TRUNK, "+49405551236");
    let mut spare_caller = cloud.outsider_at(TRUNK, "+49405551237");

    let outgoing = connect(&mut desk, "0405551234", &mut callee);
    let incoming = connect(&mut caller, COLLEAGUE_NUMBER, &mut colleague);
    let is_on_udp = account == SOFTPHONE;
    if is_on_udp {
        wait_until_phones_would_outlive_host_a(cloud, other_phones + 2);
    } else {
        wait_until("both sites, and both connections of each phone", 3 * SOON, || {
            let_pass(LOOK_EVERY);
            are_sites_healthy(&cloud.json(WITNESS, "watch --once"))
                && [A, B].iter().all(|host| cloud.hosts[*host].connections_at(5061) >= 2)
        });
    }
    desk.ear.forget();
    cloud.power_off(A);
    if is_on_udp {
        desk.ear.wait_sip(&["INVITE sip:", "edge2.example.net"]).expect("it is pointed to host b");
    } else {
        // The test cannot read that re-INVITE, but it leaves before the DNS has changed.
        wait_until_dns_names_only_host_b();
    }
    hang_up(&mut desk, &mut callee, outgoing);
    wait_until_dns_names_only_host_b();
    hang_up(&mut caller, &mut colleague, incoming);

    // The first carrier is silent for this call's INVITE, which is longer than an OPTIONS.
    cloud.hosts[B].block(&[&format!("ip daddr {} udp length > 700", CARRIER.ip())]);
    let outgoing = connect(&mut colleague, "0405551236", &mut spare_callee);
    cloud.hosts[B].block(&[]);
    let incoming = connect(&mut spare_caller, DESK_NUMBER, &mut desk);
    hang_up(&mut colleague, &mut spare_callee, outgoing);
    hang_up(&mut spare_caller, &mut desk, incoming);

    assert_eq!(cloud.hosts[B].rehome("legs --from 1h").status.code(), Some(3));
    cloud.power_on(A);
    let mut bill = String::new();
    wait_until("the ends of four calls, and an answer from each host", 3 * SOON, || {
        let_pass(LOOK_EVERY);
        let legs = cloud.hosts[B].rehome("legs --tenant acme.example --from 1h --csv --plain");
        bill = legs.out;
        legs.status.success() && bill.matches(",bye,").count() >= 4
    });
    let for_customer = follow(cloud, CUSTOMER, "3. Write the bill");
    assert!(for_customer.contains(&spare_callee.user) && !for_customer.contains("spare"));
    assert_billed(&bill, &callee.user, "carrier", &cloud.carrier);
    assert_billed(&bill, &caller.user, "carrier", &cloud.carrier);
    assert_billed(&bill, &spare_callee.user, "spare", &at_spare);
    assert_billed(&bill, &spare_caller.user, "spare", &at_spare);
    spare
}

/// Starts a phone of the customer, with the password that `users add` has printed.
pub(super) fn log_in(cloud: &Cloud<'_>, account: Account, user: &str, printed: &str) -> Phone {
    let password = last_words(printed, "password").concat();
    let mut phone = cloud.log_in(account, user, "acme.example", &password);
    phone.patience = SOON;
    phone
}

/// Waits until `rehome watch` shows "N of N" phones for host a, as step 7 of "Three VMs" does.
fn wait_until_phones_would_outlive_host_a(cloud: &Cloud<'_>, phones: usize) {
    let all = format!("{phones} of {phones}");
    wait_until("both sites, and the flows of each phone", 3 * SOON, || {
        let_pass(LOOK_EVERY);
        let seen = cloud.json(WITNESS, "watch --once");
        are_sites_healthy(&seen) && seen["deployment"]["hosts"][A].to_string().contains(&all)
    });
}

/// `seen` is the output of `rehome watch --json`.
pub(super) fn are_sites_healthy(seen: &serde_json::Value) -> bool {
    [A, B].iter().all(|site| seen["sites"][site]["state"] == "healthy")
}

/// Asks the phones' resolver, because its cache keeps a record that the zone has already lost.
fn wait_until_dns_names_only_host_b() {
    let mut dig = Command::new("dig");
    dig.arg(format!("@{}", network::sip_at(53).ip()));
    dig.args(["+short", "_sip._udp.example.net", "SRV"]);
    wait_until("host a to leave the DNS", SOON, || {
        let_pass(LOOK_EVERY);
        let records = program::run(&mut dig).out;
        records.contains("edge2") && !records.contains("edge1")
    });
}

/// The last word of each line that begins so.
pub(crate) fn last_words(printed: &str, start: &str) -> Vec<String> {
    let lines = printed.lines().filter(|line| line.starts_with(start));
    lines.filter_map(|line| line.rsplit(' ').next()).map(String::from).collect()
}

/// Runs the commands below a heading, each at its hosts, and returns all that they print.
pub(crate) fn follow(cloud: &Cloud<'_>, text: &str, heading: &str) -> String {
    let mut all = String::new();
    for step in page::steps(text, heading) {
        let (command, names) = step.command.split_once("# at ").expect("it names its hosts");
        for name in names.split(" and ") {
            let host = cloud.hosts.iter().find(|host| host.name == name).expect("one of the three");
            let token = last_words(&all, &format!("  at {name}:")).concat();
            let command = command.replace("TOKEN", &token);
            let only_looks = LOOKS.iter().any(|look| command.contains(look));
            let mut printed = String::new();
            try_wait_for(3 * SOON, || {
                printed = host.enter(&command);
                if only_looks && !step.shows(&printed) {
                    let_pass(LOOK_EVERY);
                    return None;
                }
                Some(())
            });
            println!("{name}$ {command}\n{printed}");
            step.assert_shows(&printed);
            all += &printed;
        }
    }
    all
}

pub(crate) fn connect(caller: &mut Phone, number: &str, callee: &mut Phone) -> [Call; 2] {
    let dialled = caller.call(number).expect("it dials");
    let taken = callee.new_call(Event::Incoming).expect("it rings");
    callee.tell("answer", taken).expect("it answers");
    caller.wait(Event::Talking, dialled).expect("it is connected");
    hear_each_other(caller, callee).expect("the call has sound");
    [dialled, taken]
}

pub(crate) fn hang_up(caller: &mut Phone, callee: &mut Phone, [dialled, taken]: [Call; 2]) {
    hear_each_other(caller, callee).expect("the call still has sound");
    caller.tell("hang up", dialled).expect("it hangs up");
    callee.wait(Event::Ended, taken).expect("the other phone is told");
}

/// The bill has one answered leg with this number, as long as the carrier's packets say.
fn assert_billed(bill: &str, number: &str, trunk: &str, carrier: &Ear) {
    let rows: Vec<Vec<&str>> = bill.lines().map(|line| line.split(',').collect()).collect();
    let head = rows.iter().find(|row| row[0] == "begun").expect("the columns are named");
    let column = |name: &str| head.iter().position(|it| *it == name).expect("it is a column");
    let is_billed = |row: &&Vec<&str>| row.contains(&number) && !row[column("answered")].is_empty();
    let legs: Vec<_> = rows.iter().filter(is_billed).collect();
    assert_eq!(legs.len(), 1, "{number} in\n{bill}");
    assert_eq!(legs[0][column("trunk")], trunk);
    let billed = Duration::from_millis(legs[0][column("duration_ms")].parse().expect("a number"));
    let carried = bills::carried(carrier, number).expect("the carrier has seen the call");
    println!("{number}: {billed:?} billed, {carried:?} carried");
    assert!(billed.abs_diff(carried) <= BILL_OFF_MAX);
}
