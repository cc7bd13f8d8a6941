//! Names of users and callers stay text, and a box is read from its names alone.

use super::*;

#[test]
fn no_name_leads_into_another_box() {
    let of = |name: &str| {
        prefix(&Address { name: name.into(), domain: "example.com".into() }, Life::default())
    };
    assert_eq!(of("j.doe").unwrap(), "voicemail/j.doe@example.com/");
    assert_eq!(of("../a@b=").unwrap(), "voicemail/=2E.=2Fa=40b=3D@example.com/");
    assert_eq!(of(&"ü".repeat(40)), None);
}

#[test]
fn the_name_of_a_caller_comes_back_or_is_cut_between_characters() {
    for (given, shown) in
        [("+49-30", "+49-30"), ("", ""), ("a/ü=.wav", "a/ü=.wav"), ("李小龍先生", "李小龍")]
    {
        let name = sound_of(&Message::new_id(SystemTime::UNIX_EPOCH, "ab-cdef012345", given));
        assert!(!name.contains('/'));
        assert_eq!(Contents::of([&*name]).messages[0].from, shown);
    }
}

#[test]
fn marks_and_greetings_are_told_from_leftovers_and_foreign_files() {
    let names = "2-c-b.wav 1-c-a.wav 1-c-a.wav.heard 3-c-x.wav.heard greeting-2.wav greeting-1.wav \
                 notes.wav 4-c-=Z.wav";
    let Contents { messages, greeting, leftovers } = Contents::of(names.split(' '));
    let messages: Vec<_> = messages.iter().map(|it| (it.left_ms, it.is_heard)).collect();
    assert_eq!(messages, [(1, true), (2, false)]);
    assert_eq!(greeting.unwrap(), "greeting-2.wav");
    assert_eq!(leftovers, ["3-c-x.wav.heard", "greeting-1.wav"]);
}
