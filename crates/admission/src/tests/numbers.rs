//! Bob owns the extension 77 and two public numbers.

use super::*;

#[test]
fn an_extension_means_its_owner_and_a_public_number_the_own_routes() {
    let mut office = Office::new(Config { pickup: Some("**".into()), ..config() });
    for (line, meant) in [
        ("SUBSCRIBE sip:77@d.test", "sip:bob@d.test"),
        ("SUBSCRIBE sip:77@e.test", "sip:77@e.test"),
        ("INVITE sip:**77@d.test", "sip:**bob@d.test"),
        ("INVITE sip:030123456@e.test", "sip:030123456@d.test"),
        ("INVITE tel:030123456", "sip:030123456@d.test;user=phone"),
        ("INVITE sip:100@e.test", "sip:100@e.test"),
    ] {
        let text = office.request(line, "alice") + "Event: dialog\n";
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), PASSES);
        assert_eq!(office.passed.uri.to_string(), meant);
    }
}

#[test]
fn a_user_shows_the_own_numbers_and_no_others() {
    let mut office = Office::new(config());
    for (user, by_from) in [("bob", PASSES), ("alice", 403)] {
        let preferred = "P-Preferred-Identity: <tel:+4930778>\n";
        let text = office.request("INVITE sip:030123456@d.test", user) + preferred;
        assert_eq!(office.send_as(DESK, &text, user, RIGHT), PASSES);
        assert_eq!(office.shows("+4930778"), user == "bob");
        let text = office.request("INVITE sip:030123456@d.test", "004930778");
        assert_eq!(office.send_as(DESK, &text, user, RIGHT), by_from);
        assert_eq!(office.shows("<tel:+4930778>, <sip:bob@d.test>"), user == "bob");
    }
}

#[test]
fn the_hairpin_admits_only_what_a_call_has_dialled() {
    let (mut office, hairpin) = (Office::new(config()), vocab::HAIRPIN.to_string());
    let text = office.request("INVITE sip:030123456@d.test", "alice");
    assert_eq!(office.send(&hairpin, &text), 403);
    assert_eq!(office.send(&hairpin, &(text + "Rehome-Identity: dialled-by=a barred\n")), PASSES);
    assert!(office.identity().is_barred);
}
