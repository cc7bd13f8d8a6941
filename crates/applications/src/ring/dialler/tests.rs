//! Which of a user's phones a call-back rings.

use interface::json;

use super::*;

const DIALLED_FROM: u16 = 5001;
const BEFORE_MS: u64 = 1_000;
const DIALLED_MS: u64 = 2_000;
const AFTER_MS: u64 = 3_000;

fn phone(port: u16) -> Target {
    Target::new(format!("sip:al@10.0.0.1:{port}")).via(&format!("192.0.2.1:{port}"))
}

#[test]
fn the_dialling_phone_rings_wherever_it_may_be_by_now() {
    for (bindings, needs_no_binding, expected) in [
        (&[(DIALLED_FROM, BEFORE_MS), (5002, BEFORE_MS)][..], true, &[DIALLED_FROM][..]),
        (&[(DIALLED_FROM, BEFORE_MS), (5003, AFTER_MS)], false, &[DIALLED_FROM, 5003]),
        (&[(5002, BEFORE_MS)], true, &[DIALLED_FROM, 5002]),
        (&[(5002, BEFORE_MS)], false, &[5002]),
    ] {
        let made = EmergencyCall {
            at_ms: DIALLED_MS,
            phone: Some(phone(DIALLED_FROM)),
            needs_no_binding,
            ..EmergencyCall::default()
        };
        let mut registered = Vec::new();
        for (port, since_ms) in bindings {
            let target = phone(*port);
            registered
                .push(json!({ "source": target.via, "target": target, "since_ms": since_ms }));
        }
        let expected: Vec<_> = expected.iter().copied().map(phone).collect();
        assert_eq!(phones_of(&made, &registered), expected, "{bindings:?}");
    }
}
