//! A host of a running deployment goes back to a snapshot, and a prompt to a backup.

use std::fs;
use std::process::Command;

use node_stores::directory::Store;
use serde_json::Value;

use super::SOON;
use super::machine::{Fault, Machine};
use super::replaced::{FILE, join};
use super::upkeep::read;
use crate::harness::program::{self, assert_has};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::office;

fn start(stage: &Stage) -> [Machine; 3] {
    let all = [("a", 1), ("b", 2), ("w", 3)];
    let [a, b, w] = all.map(|(name, number)| Machine::on_loopback(stage, name, number));
    stage.write("d.toml", &format!("country = 'DE'{FILE}"));
    a.rehome("init d.toml --host a").succeeded();
    join(&b, "b", &a);
    join(&w, "w", &a);
    [a, b, w]
}

fn status_of_site_1(a: &Machine) -> Value {
    let said = a.rehome("status --json --admin https://127.0.1.1:8081");
    serde_json::from_str(&said.out).unwrap_or_default()
}

/// Waits until host b hears of a start of site 1 above `count`, and returns that.
fn start_heard_above(b: &Machine, count: u64) -> u64 {
    let directory = Store::open(&b.home).expect("a host has one");
    let mut heard = 0;
    wait_until("a higher start count of site 1", SOON, || {
        let entry = directory.get("incarnation/1").expect("it can be read");
        heard = entry.map_or(0, |text| text.parse().expect("it is a number"));
        heard > count
    });
    heard
}

#[test]
fn a_host_from_a_snapshot_with_damaged_files_starts_above_its_earlier_starts() {
    office::test("deployment_snapshot", |stage| {
        let [mut a, mut b, _w] = start(stage);
        start_heard_above(&b, 0);
        a.stop();
        let snapshot = stage.path("snapshot");
        program::run(Command::new("cp").arg("-a").arg(&a.home).arg(&snapshot)).succeeded();
        a.recover(Fault::Killed);
        start_heard_above(&b, 1);
        a.restart();
        let mut highest = start_heard_above(&b, 2);
        let first_token = read(&a, "admin.token");

        // The second time, site 2 is down, and the witness refuses the token of the snapshot.
        for is_alone in [false, true] {
            if is_alone {
                wait_until("a new token", SOON, || a.rehome("rotate-token").status.success());
            }
            a.stop();
            fs::remove_dir_all(&a.home).expect("the test's folder is writable");
            program::run(Command::new("cp").arg("-a").arg(&snapshot).arg(&a.home)).succeeded();
            for derived in ["secret.hex", "ca.pem", "installed.json"] {
                fs::write(a.home.join(derived), [0; 64]).expect("the test's folder is writable");
            }
            if is_alone {
                b.stop();
            }
            a.recover(Fault::Killed);
            wait_until("the second start of this disk", SOON, || {
                status_of_site_1(&a)["start"] == 2
            });
            if is_alone {
                b.recover(Fault::Killed);
            }
            highest = start_heard_above(&b, highest);
            assert!(is_alone || read(&a, "service.log").contains("lacks the last starts"));
            wait_until("the hosts to agree", SOON, || a.rehome("hosts").status.success());
            assert_eq!(read(&a, "admin.token") != first_token, is_alone);
        }
    });
}

#[test]
fn a_prompt_whose_sound_has_left_the_storage_comes_back_from_a_backup() {
    office::test("deployment_prompt", |stage| {
        let [mut a, mut b, w] = start(stage);
        let upload = |at: &Machine, sample: u8| {
            let head = b"RIFF\x64\x06\0\0WAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x80\x3e\0\0\
                         \x02\0\x10\0data\x40\x06\0\0";
            let sound = [&head[..], &[sample; 1_600]].concat();
            fs::write(stage.path("hello.wav"), &sound).expect("the test's folder is writable");
            let command = "objects upload c.test/prompts/hello hello.wav";
            wait_until("the upload", SOON, || at.rehome(command).status.success());
            sound
        };
        wait_until("the tenant", SOON, || a.rehome("objects put c.test").status.success());
        let first = upload(&a, 1);
        assert_has(&w.rehome("save rehome.tar").err, &["run this at a or b"]);
        b.rehome("save rehome.tar").succeeded();
        b.stop();
        let whole = fs::read(stage.path("rehome.tar")).expect("it was saved");
        for _ in 0..2 {
            assert_eq!(a.rehome("save rehome.tar").status.code(), Some(3));
        }
        assert!(fs::read(stage.path("rehome.tar.rehome-earlier")).expect("it is kept") == whole);
        a.stop();
        for host in [&mut a, &mut b] {
            fs::remove_dir_all(host.home.join("recordings")).expect("it has the sound");
            host.recover(Fault::Killed);
        }
        upload(&a, 2);

        w.rehome("restore rehome.tar --only c.test/prompts/hello --yes").succeeded();
        a.rehome("objects export c.test out").succeeded();
        assert!(fs::read(stage.path("out/prompts/hello.wav")).expect("it has a sound") == first);
    });
}
