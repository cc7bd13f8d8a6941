//! Scripted parties decode what they hear through real relays. They are written in Python
//! (`hearing/`), which can use the codecs that rtpengine brings.

use crate::harness::program;
use crate::office;

#[test]
fn each_party_has_one_source_and_its_keys_in_any_codec_also_when_its_relay_dies() {
    run("hearing", "hearing/main.py");
}

#[test]
fn an_hour_of_pieces_is_joined_and_mirrored_in_little_memory() {
    run("long_recording", "hearing/long_recording.py");
}

#[test]
fn a_bot_that_checks_with_twilios_library_accepts_our_streams() {
    run("signed_bot", "hearing/signed_bot.py");
}

fn run(name: &'static str, script: &'static str) {
    office::test(name, |stage| {
        let mut script = super::script(script);
        script.arg(stage.program("office")).arg(stage.folder());
        stage.say(&program::run(&mut script).succeeded().trim().replace('\n', "; "));
    });
}
