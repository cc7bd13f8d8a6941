//! What is warned of, and what is not.

use super::*;

#[test]
fn only_names_that_the_notifier_never_gives_are_warned_of() {
    for (name, is_warned) in [
        ("firmware", false),
        ("update:00:11:22", false),
        ("presence:Bob@example.com", false),
        ("ua-profile:bob@example.com,urn:uuid:1", false),
        ("ua-profile:example.com", false),
        ("weather:oslo", false),
        ("firmware@example.com", true),
        ("update:sip:firmware", true),
        ("message-summary:bob", true),
        ("ua-profile:bob", true),
        ("dialog:sip:bob@example.com", true),
        ("presence:bob@Example.com", true),
    ] {
        assert_eq!(of_name(name).is_some(), is_warned, "{name}");
    }
}

#[test]
fn a_type_has_two_words_and_that_of_a_form_is_warned_of() {
    let types = ["text/plain; charset=utf-8", "application/pidf+xml", "json", "text/", "a b/c"];
    assert_eq!(types.map(is_media_type), [true, true, false, false, false]);
    let bodies = [("text/plain", "2"), ("text/plain", ""), (FORM, "2")];
    let warned = bodies.map(|(kind, text)| of_body(&Body::new(kind, text)).is_some());
    assert_eq!(warned, [false, true, true]);
}
