//! A customer looks after an office in the console. `sdk/typescript/test/customer.mjs` plays her.

use std::fs::{self, File};
use std::process::Command;

use super::objects::{wav, with_sound_on};
use crate::harness::process::PROGRAM;
use crate::harness::program;
use crate::harness::stage::Stage;
use crate::sdk::script::node;

#[test]
fn a_customer_changes_hours_uploads_a_greeting_and_adds_a_user() {
    let stage = Stage::new("customer");
    let mailbox = stage.path("sounds/voicemail/anna@dental.test");
    let sounds = [stage.path("hello.wav"), mailbox.join("1798174800000-5f3a09c1-ben.wav")];
    fs::create_dir_all(mailbox).expect("the folder is writable");
    for sound in &sounds {
        fs::write(sound, wav()).expect("the folder is writable");
    }
    let (all, _relay) = with_sound_on(stage, "");
    let url = format!("http://{}", all.admin());

    let mut browser = node("test/customer.mjs");
    let password = program::run(browser.args([&url, "operator"]).arg(&sounds[0])).succeeded();

    let password = File::open(all.stage.write("password", &password)).expect("it was written");
    let mut check = Command::new(PROGRAM);
    check.args(["users", "check", "carla@dental.test", "--password-stdin", "--config"]);
    program::run(check.arg(all.stage.path("site.toml")).stdin(password)).succeeded();
}
