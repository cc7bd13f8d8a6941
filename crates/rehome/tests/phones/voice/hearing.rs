//! Scripted parties decode what they hear through real relays. They are written in Python
//! (`hearing/`), which can use the codecs that rtpengine brings.

use crate::harness::program;
use crate::office;

#[test]
fn any_codec_and_form_of_dtmf_reaches_carrier_and_menu() {
    run("matrix");
}

#[test]
fn each_party_has_one_source_before_and_after_the_death_of_its_relay() {
    run("sources");
}

fn run(part: &'static str) {
    office::test(part, |stage| {
        let mut script = super::script("hearing/main.py");
        script.arg(stage.program("office")).arg(stage.folder()).arg(part);
        stage.say(&program::run(&mut script).succeeded().trim().replace('\n', "; "));
    });
}
