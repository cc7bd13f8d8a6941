//! Spellings of numbers, against lists of destinations.

use super::{allows, is_destination};

#[track_caller]
fn check(list: &str, allowed: &str, barred: &str) {
    let list: Vec<String> = list.split(' ').map(Into::into).collect();
    assert!(list.iter().all(|entry| is_destination(entry)));
    for (uris, expected) in [(allowed, true), (barred, false)] {
        for uri in uris.split_whitespace() {
            let is_ours = !uri.contains("@other");
            assert_eq!(allows(&[&list], &uri.parse().expect(uri), is_ours), expected, "{uri}");
        }
    }
}

#[test]
fn no_spelling_of_a_number_abroad_passes_for_one_at_home() {
    check(
        "0 +49",
        "sip:030123@d sip:%2B4930@d sip:004930@d tel:+49-(30)-1 tel:030;phone-context=+49 \
         sip:030;phone-context=d@d;user=phone",
        "sip:0088213@d sip:0%3088213@d sip:0-088213@d sip:0%20088213@d sip:0%253088213@d \
         tel:0%3088213 tel:+88213 sip:0+88213@d sip:0*0088213@d sip:0p088213@d sip:0:088213@d \
         tel:030;phone-context=+882 tel:+4930;rn=+88213 sip:030;phone-context=d;cic=1@d \
         sip:030@other sip:d http:030",
    );
}

#[test]
fn the_longest_prefix_decides() {
    check("0 !0900 09001", "sip:0901@d sip:090012@d", "sip:09002@d sip:0.9002@d");
    check("!0900 0900 00 *31#0", "sip:09002@d sip:+1@d sip:*31%23030@d", "sip:030@d");
    check("* !+882", "sip:a@other sip:001@d sip:*1@other", "sip:00882@other sip:00882;a@d");
    check("@other", "sip:a@other sip:001@other", "sip:a@d sip:a@other;maddr=192.0.2.1");
}

#[test]
fn what_would_never_match_is_no_destination() {
    for wrong in ["", "!", "0 30", "0x", "4+9", "@", "@a@b", "@a:1", "!@a"] {
        assert!(!is_destination(wrong), "{wrong}");
    }
}
