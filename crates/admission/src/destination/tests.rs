//! Spellings of numbers, against lists of destinations.

use telephone::Plan;

use super::{allows, read_destination};

#[track_caller]
fn check(list: &str, allowed: &str, barred: &str) {
    check_in(Plan::default(), list, allowed, barred);
}

#[track_caller]
fn check_in(plan: Plan, list: &str, allowed: &str, barred: &str) {
    let list: Vec<String> = list.split(' ').map(|it| read_destination(it).expect(it)).collect();
    for (uris, expected) in [(allowed, true), (barred, false)] {
        for uri in uris.split_whitespace() {
            let is_ours = !uri.contains("@other");
            assert_eq!(
                allows(&[&list], &uri.parse().expect(uri), is_ours, plan),
                expected,
                "{uri}"
            );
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
    for wrong in ["", "!", "!0900-0909", "0x", "4+9", "@", "@a@b", "@a:1", "!@a"] {
        assert!(read_destination(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn a_bar_holds_behind_a_service_code_and_in_a_context() {
    check(
        "* !0900* !+49900 !21",
        "sip:*31%23030123@d sip:*21*030123%23@d sip:030@d;phone-context=+49 \
         sip:030@d;phone-context=d sip:1@d;phone-context=21.0.0.1",
        "sip:0900123@d sip:*31%230900123@d sip:%2331%230900123@d sip:*21*0049900123%23@d \
         sip:*670900123@d sip:*31%23+49900123@d sip:123@d;phone-context=+49900 \
         sip:123@d;PHONE-CONTEXT=%2B49-900 sip:123@d;phone-context=0900 tel:1;phone-context=0900 \
         sip:1;phone-context=d@d;phone-context=+49900 sip:1@d;phone%2Dcontext=+49900 \
         sip:09%E2%80%8B00123@d sip:+49(0)900123@d",
    );
    check("*31#0 !0900", "sip:*31%23030@d", "sip:*31%230900@d sip:*31%230044@d");
}

#[test]
fn with_a_country_a_bar_is_written_once() {
    let (germany, america) = (Plan::of("DE").unwrap(), Plan::of("US").unwrap());
    let at_home = "sip:030123@d sip:+4930123@d sip:004930123@d tel:+49-(0)30-123";
    let premium = "sip:0900123@d sip:+49900123@d sip:0049900123@d sip:+490900123@d \
                   sip:49900123456@d sip:*31%230049900123@d tel:900123;phone-context=+49";
    for list in ["0 !0900", "+49 !0900", "* !+49900", "* !00 !0900", "0 +49 !0900 !+490 !+49900"] {
        check_in(germany, list, at_home, premium);
    }
    check_in(germany, "0", "", "sip:0088213@d sip:+490088213@d sip:+4(0)9123@d");
    check_in(germany, "* !+882", "", "sip:0088213@d sip:88213123456@d");
    let premium = "sip:9005550100@d sip:19005550100@d sip:01119005550100@d sip:*679005550100@d \
                   sip:1900555010099@d";
    for list in ["+1 !900", "* !1-900", "* !+1900"] {
        check_in(america, list, "sip:2125550100@d sip:+12125550100@d", premium);
    }
    check_in(america, "+1", "", "sip:01144207946@d sip:901144207946@d sip:101028801144@d");
}

#[test]
fn a_class_is_barred_in_every_spelling_until_an_entry_names_it() {
    const COSTLY: &str = "helpline !premium !satellite !caribbean !carrier_selection";
    for (country, list, allowed, barred) in [
        ("DE", "+49", "030123456 01701234567 116117", "0900123456 +499001234567 090012345678999"),
        ("DE", "+49", "090621234", "01377123456 0103300882123456 +491033030123456 11833 116117*1"),
        ("DE", "*", "+442079460000 +80012345678", "+449098790000 +4409098790000 0088213123456"),
        ("DE", "*", "+12125550100", "*31%2309001234567 +18765230123 11833"),
        ("DE", "+49 premium", "09001234567", "+449098790000"),
        ("DE", "+49 09001 +882", "09001234567 +88213123456", "09003234567 +881612345678"),
        ("DE", "de AT !Mobile", "030123456 +431234567890", "01701234567 +43664123456 +4121234567"),
        ("DE", "+49 carrier_selection", "01033030123456", "0103300442079460 0103309001234567"),
        ("DE", "+49 carrier_selection", "", "010330103300442079460"),
        ("DE", "+49", "", "112 110 01371234567"),
        ("DE", "+49 !116", "", "116117"),
        ("US", "+1", "2125550100 5062345678 7872345678 988 711", "19002345678 8765230123 411"),
        ("US", "+1 JM !mobile", "8765230123 2125550100", "4732691234 8762101234"),
        ("US", "!CA +1", "2125550100 8002345678", "5062345678"),
        ("US", "*", "011442079460000", "1010288011442079460000"),
        ("JM", "+1", "8765230123 2125550100", "4732691234"),
    ] {
        let uris = |all: &str| {
            String::from_iter(all.split_whitespace().flat_map(|it| ["sip:", it, "@d "]))
        };
        let list = format!("{COSTLY} {list}");
        check_in(Plan::of(country).unwrap(), &list, &uris(allowed), &uris(barred));
    }
    assert!(read_destination("!premum").unwrap_err().contains("mobile, premium"));
}

#[test]
fn a_prefix_of_the_office_does_not_lift_the_bar_of_a_user() {
    let prefix = ["+4917".to_owned()];
    let bar = ["!mobile".to_owned()];
    let uri = "tel:+491701234567".parse().unwrap();
    assert!(!allows(&[&prefix, &bar], &uri, true, Plan::default()));
    assert!(allows(&[&bar, &prefix], &uri, true, Plan::default()));
}
