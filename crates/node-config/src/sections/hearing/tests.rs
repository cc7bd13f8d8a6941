//! Music, language and transcoding follow the defaults, the file and the tenant, in this order.

use super::{language, music, probes_direct_calls, transcodes};
use crate::fixtures::{node_config, node_text};
use crate::tests::assert_mistake;

const OFFICE: &str = "registrar.domains = ['d.test']
user = [{ name = '100' }]
media.relays = [{ name = 'r', control = '127.0.0.1:2223' }]
";

#[test]
fn a_tenant_wins_over_the_file_and_the_file_over_the_default() {
    let off = "media.music = ''\nmedia.language = ''\nmedia.transcode = false";
    for (top, own, expected) in [
        ("", "", ("tone:music", "en", true)),
        (off, "", ("", "", false)),
        (off, "music = 'tone:440/900'\nlanguage = 'fr'", ("tone:440/900", "fr", false)),
    ] {
        let config = node_config(&format!("{OFFICE}{top}\n[[tenant]]\ndomain = 't.test'\n{own}"));
        let office = config.offices().next().unwrap();
        let [music, language] = [music(&office), language(&office)].map(Option::unwrap_or_default);
        assert_eq!((&*music, &*language, transcodes(&config)), expected);
    }
}

#[test]
fn wrong_music_and_languages_are_told_with_their_lines() {
    for (more, line, what) in [
        ("media.language = '../en'", 6, "is no language"),
        ("[[tenant]]\ndomain = 't.test'\nmusic = 'absent.wav'", 8, "cannot be played"),
    ] {
        assert_mistake(&node_text(&format!("{OFFICE}{more}")), line, what);
    }
}

#[test]
fn direct_calls_are_probed_unless_the_key_says_no() {
    for (top, expected) in [
        ("", true),
        ("media.probe_direct_calls = false", false),
        ("media.probe_direct_calls = true", true),
    ] {
        assert_eq!(probes_direct_calls(&node_config(&format!("{OFFICE}{top}"))), expected, "{top}");
    }
}
