//! Numbers and addresses are masked, and what explains a failure is not.

use super::*;

#[test]
fn numbers_and_addresses_of_phones_are_masked_and_servers_are_not() {
    let hosts = Hosts::of("next_hop = '192.0.2.1:5060'\nto = ['[2001:DB8::1]:5060', 'a.example']");
    for (text, masked) in [
        ("cannot call <sip:ann@10.1.1.1;ob>: no route", "cannot call <***>: no route"),
        ("Key (caller)=(+4930123) exists.", "Key (caller)=(***) exists."),
        (r#"{"to":"030-1234","from": 4711}"#, r#"{"to":"***","from": ***}"#),
        ("from 10.1.1.1:5060, [fe80::7]:5060 or fe80::7", "from ***, *** or ***"),
        ("no copy to rtp://10.1.1.1:40/a: é", "no copy to ***: é"),
    ] {
        assert_eq!(hosts.mask(text), masked);
    }
    for kept in ["192.0.2.1:5060: 503 within 2000ms (os error 111)", "[2001:db8::1]:5060", ""] {
        assert_eq!(hosts.mask(kept), kept);
    }
    assert!(hosts.has("A.example.") && !hosts.has("phone.a.example") && !hosts.has("192.0.2.10"));
}

#[test]
fn a_result_code_of_diameter_stays() {
    assert_eq!(Hosts::default().mask("it answers 5030 (no 4711)"), "it answers 5030 (no ***)");
}
