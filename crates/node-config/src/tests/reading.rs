//! One run tells all mistakes of a file, and none that is not there.

use super::{changed, check_golden, parse, whole};
use crate::source::decode;

fn lines(text: &str) -> Vec<usize> {
    parse("site.toml", text, None).unwrap_err().iter().map(|mistake| mistake.line).collect()
}

#[test]
fn typos_wrong_types_and_values_that_do_not_fit_are_told_in_one_run() {
    let text = changed("advertise =", "advertize =")
        .replace("id = 1", "id = \"1\"")
        .replace("user_prefix", "user_prefx")
        .replace("backup_to = 2", "backup_to = 3")
        .replace("on_message", "on_mesage")
        .replace("[admin]", "[admn]")
        .replace("127.0.0.1:8080", "::1:8080");
    check_golden("all_at_once", &(text + "[timers]\nt1_ms = 0.5\nt2_ms = -1\n"), None);
}

#[test]
fn each_missing_key_and_each_expected_form_is_told() {
    let text = "role = \"balancer\"\n[balancer]\nauto_failover = \"yes\"\n[[balancer.site]]\n\
                id = 70000\nengines = \"10.0.0.1:6060, 10.0.0.2:6060\"\n[listener]\n\
                transport = \"tcp\"\n[admin]\nlisten = 8080\ntoken = 7\n";
    check_golden("forms", text, None);
}

#[test]
fn entries_that_cannot_be_mended_hide_no_later_one() {
    let listener = "[[listener]]\ntransport = \"pigeon\"\nlisten = \"127.0.0.1:5060\"\n";
    assert_eq!(lines(&(whole() + &listener.repeat(3))), [22, 25, 28]);
    assert_eq!(lines(&(whole() + &listener.repeat(200))).len(), 50);
}

/// Whatever stands in for a wrong value must make nothing else look wrong.
#[test]
fn one_wrong_value_is_one_mistake() {
    let text = whole();
    let all: Vec<_> = text.lines().collect();
    for (at, line) in all.iter().enumerate() {
        let Some((key, _)) = line.split_once(" = ") else { continue };
        let wrong = format!("{key} = 1.5");
        let text = [&all[..at], &[wrong.as_str()], &all[at + 1..]].concat().join("\n");
        assert_eq!(lines(&text), [at + 1], "{wrong}");
    }
}

#[test]
fn characters_that_came_with_pasted_text_are_named() {
    let text = changed("id = 1", "id\u{a0}= 1")
        .replace("backup_to = 2", "backup_to =\u{a0}2")
        .replace("\"on_message\"", "\u{201c}on_message\u{201d}")
        .replace("role = \"all\"", "role = all # a\u{a0}comment");
    check_golden("pasted", &text, None);
}

#[test]
fn a_file_that_is_not_utf_8_is_told_with_its_line() {
    let told = |bytes: &[u8]| decode("site.toml", bytes.into()).unwrap_err().to_string();
    let latin = "site.toml:2: this line is not UTF-8: it has the byte 0xfc\n  \
                 remedy: save the file as UTF-8";
    assert_eq!(told(b"[site]\n# Z\xfcrich\n"), latin);
    for bytes in [&b"\xff\xfe[\0s\0"[..], b"\xfe\xff\0[\0s", b"[\0s\0", b"\0[\0s"] {
        assert!(told(bytes).starts_with("site.toml:1: the file is UTF-16"), "{bytes:?}");
    }
}

#[test]
fn a_duplicate_key_is_named() {
    let text = "b2bua = { next_hop = 'carrier' }\n[b2bua]\nhost = 'a.test'\n";
    assert_eq!(parse("site.toml", text, None).unwrap_err()[0].what, "duplicate key `b2bua`");
}

#[test]
fn a_key_of_the_top_below_a_section_is_told_to_move() {
    for (line, moves) in
        [("media.relay = 'always'", true), ("country = 'DE'", true), ("tls = true", false)]
    {
        let text = format!("{}[[trunk]]\nname = 'a'\ndomain = 'c.test'\n{line}\n", whole());
        let mistake = parse("site.toml", &text, None).unwrap_err().remove(0);
        assert_eq!(mistake.remedy.starts_with("move it above"), moves, "{mistake}");
    }
}
