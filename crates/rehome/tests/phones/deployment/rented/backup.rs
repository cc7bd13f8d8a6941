//! All three hosts of the guide's deployment are destroyed, and come back by the page on backups.

use super::cloud::{Cloud, Recipe};
use super::guide::{self, DESK_NUMBER, connect, follow, hang_up};
use super::{A, B, WITNESS};
use crate::deployment::SOON;
use crate::harness::program::{self, assert_has};
use crate::harness::wait_until;
use crate::office;
use crate::phone::{Event, Phone};

const PAGE: &str = include_str!("../../../../../../docs/guide/backup.md");
const VOICEMAIL: &str = r#"
[voicemail]
message_max_s = 3
message_min_ms = 100
sounds = { greeting = "tone:600/200", beep = "tone:1000/200" }
"#;
/// So many packets of a tone are no accident.
const PACKETS: usize = 8;
const BILL: &str = "legs --tenant acme.example --from 1h --csv --plain";
const CHANGES: &str = "objects changes acme.example --json";

/// The changes of the customer's office, the newest first.
fn history(cloud: &Cloud<'_>, host: usize) -> Vec<serde_json::Value> {
    let printed = cloud.hosts[host].rehome(CHANGES).succeeded();
    let page: serde_json::Value = serde_json::from_str(&printed).expect("it is JSON");
    page["changes"].as_array().expect("it is a list").clone()
}

#[test]
fn phones_voicemail_and_the_bill_outlive_all_three_hosts() {
    office::test("rented_backup", |stage| {
        let mut cloud = Cloud::new(stage, Recipe::Dns);
        stage.write("office.toml", &(stage.read("office.toml") + VOICEMAIL));
        cloud.run_commands();
        let added = cloud.hosts[A].enter("sudo rehome tenants add acme.example numbers=+49305550");
        assert_has(&added, &["was added"]);
        let add = format!("users add 11@acme.example numbers={DESK_NUMBER} --generate");
        let account = cloud.hosts[A].rehome(&add).succeeded();
        let mut outsider = cloud.outsider("+49405551234");
        leave_message(&mut outsider);
        let mut desk = guide::log_in(&cloud, guide::SOFTPHONE, "11", &account);
        let call = connect(&mut desk, "0405551234", &mut outsider);
        hang_up(&mut desk, &mut outsider, call);
        drop(desk);
        let mut bill = String::new();
        wait_until("both legs", SOON, || {
            bill = cloud.hosts[B].rehome(BILL).out;
            bill.lines().count() == 3
        });
        let changes = history(&cloud, B);
        let cdrs = cloud.hosts[B].rehome("cdrs --json").succeeded();
        // Like a host that was replaced, the one that saves lacks the CDRs of the past.
        for file in ["calls.jsonl", "calls.jsonl-copies"] {
            std::fs::write(cloud.hosts[A].home.join("files").join(file), "").expect(file);
        }

        // A backup knows its time in whole seconds.
        let ended = this_second();
        wait_until("the next second", SOON, || this_second() != ended);
        let billed_until = this_second();

        follow(&cloud, PAGE, "Back up");
        wait_until("the age of the backup", SOON, || {
            cloud.json(B, "watch --once")["backed_up_at_s"].is_u64()
        });
        for host in &mut cloud.hosts {
            host.wipe();
        }
        let whole = std::fs::read(stage.path("rehome.tar")).expect("it was saved");
        std::fs::write(stage.path("short.tar"), &whole[..whole.len() - 1]).expect("there is room");
        assert_has(&cloud.hosts[A].rehome("restore short.tar").err, &["cut short"]);
        assert!(!cloud.hosts[A].home.exists());
        follow(&cloud, PAGE, "Restore");

        let mut desk = guide::log_in(&cloud, guide::SOFTPHONE, "11", &account);
        let call = desk.call("*97").expect("it dials");
        desk.wait(Event::Talking, call).expect("the mailbox answers");
        desk.ear.wait(outsider.tone, PACKETS).expect("the old message plays");
        let restored = history(&cloud, WITNESS);
        assert_eq!(restored[0]["path"], "acme.example/tokens/login", "the restore revokes it");
        assert_eq!(restored[1..], changes);
        wait_until("the old bill", SOON, || {
            let legs = cloud.hosts[B].rehome(&format!("{BILL} --to {billed_until}"));
            legs.status.success() && legs.out == bill
        });
        let with_gap = cloud.hosts[B].rehome(BILL);
        assert_eq!(with_gap.status.code(), Some(3));
        assert_has(&with_gap.err, &["may be missing: Rehome was restored from a backup"]);
        assert!(cdrs.lines().count() >= 2, "{cdrs}");
        let with_gap = cloud.hosts[B].rehome("cdrs --json");
        assert_eq!(with_gap.status.code(), Some(3));
        assert_has(&with_gap.out, &[&cdrs]);
    });
}

fn this_second() -> String {
    let mut date = std::process::Command::new("date");
    program::run(date.args(["-u", "+%FT%TZ"])).succeeded().trim().into()
}

/// Calls a user whose phone is not registered, and speaks until the time is over.
fn leave_message(caller: &mut Phone) {
    let call = caller.call(DESK_NUMBER).expect("it dials");
    caller.wait(Event::Talking, call).expect("the mailbox answers");
    caller.wait(Event::Ended, call).expect("the message ends");
}
