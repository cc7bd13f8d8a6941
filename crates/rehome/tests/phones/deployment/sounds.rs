//! The sounds that a deployment's file names, and their way to the hosts.

use std::fs;
use std::process::Command;

use serde_json::Value;

use super::SOON;
use super::machine::Machine;
use super::upkeep::read;
use super::world::{Recipe, World};
use crate::harness::program::{self, assert_has};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::office;

/// Writes a WAV file of silence into the folder `sounds`, and returns its content.
fn write_sound(stage: &Stage, name: &str, bytes: u32) -> Vec<u8> {
    let mut wav = b"RIFF".to_vec();
    wav.extend((36 + bytes).to_le_bytes());
    // The format is PCM with one channel, 8,000 Hz and 16 bits.
    wav.extend(b"WAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x80\x3e\0\0\x02\0\x10\0data");
    wav.extend(bytes.to_le_bytes());
    wav.resize(wav.len() + bytes as usize, 0);
    fs::create_dir_all(stage.path("sounds")).expect("the test's folder is writable");
    fs::write(stage.path("sounds").join(name), &wav).expect("the test's folder is writable");
    wav
}

fn tc(line: &str) -> String {
    program::run(Command::new("tc").args(line.split(' '))).succeeded()
}

#[test]
fn a_menu_of_the_file_gets_another_sound_beside_objects() {
    office::test("deployment_menu_sound", |stage| {
        let a = Machine::on_loopback(stage, "a", 1);
        write_sound(stage, "first.wav", 800);
        write_sound(stage, "second.wav", 1_600);
        let text = "users = {}\nregistrar.domains = ['x.test']\n\
            media.sounds = 'sounds'\n\
            menu = [{ name = 'main', number = '500', prompt = 'first.wav' }]\n\
            deployment.hosts = [{ name = 'a', site = 1, address = '127.0.1.1' },\n\
            { name = 'b', site = 2, address = '127.0.2.1' }]\n";
        stage.write("d.toml", text);
        a.rehome("init d.toml --host a").succeeded();
        // The commands must not find the sounds in their working directory.
        fs::remove_dir_all(stage.path("sounds")).expect("the test's folder is writable");
        let put = "objects put x.test/groups/all number=600 members=[user:ann]";
        wait_until("the group", SOON, || a.rehome(put).status.success());

        stage.write("d.toml", &read(&a, "deployment.toml").replace("first.wav", "second.wav"));
        assert_has(&a.rehome("check d.toml").succeeded(), &["all hosts can start"]);
        assert_has(&a.rehome("apply d.toml").succeeded(), &["second.wav", "a: serves with it"]);

        stage.write("d.toml", &read(&a, "deployment.toml").replace("second.wav", "absent.wav"));
        assert_has(&a.rehome("apply d.toml").err, &["`absent.wav` cannot be played"]);
    });
}

#[test]
fn a_slow_link_carries_a_sound_once_and_holds_no_command_up() {
    office::test("deployment_slow_link", |stage| {
        let world = World::new(stage, Recipe::Dns);
        write_sound(stage, "music.wav", 800);
        let text = format!("media.sounds = 'sounds'\n{}", stage.read("office.toml"));
        stage.write("office.toml", &text);
        world.run_commands();
        let [a, b, _] = &world.hosts;

        tc("qdisc add dev line2 root tbf rate 1mbit burst 32kb latency 200ms");
        let music = write_sound(stage, "music.wav", 6_000_000);
        stage.write("new.toml", &read(a, "deployment.toml"));
        assert_has(&a.rehome("apply new.toml --wait-s 1").out, &["b: it does not serve with it"]);
        for host in [a, b] {
            assert_has(&host.rehome("hosts").out, &["changes are still on their way"]);
        }

        tc("qdisc change dev line2 root tbf rate 4mbit burst 32kb latency 200ms");
        let has_music =
            || fs::read(b.home.join("files/sounds/music.wav")).is_ok_and(|it| it == music);
        wait_until("the sound at b", 3 * SOON, has_music);
        world.wait(0, "hosts", |it| {
            it["hosts"][1]["name"] == "b" && it["hosts"][1]["problem"].is_null()
        });
        let shaper: Value = tc("-s -j qdisc show dev line2").parse().expect("it prints JSON");
        let sent = shaper[0]["bytes"].as_u64().expect("it counts");
        // Base64 makes 8 MB of the sound.
        assert!((8_000_000..13_000_000).contains(&sent), "{sent} bytes have gone to b");
        stage.say(&format!("{sent} bytes have gone to b"));
    });
}
