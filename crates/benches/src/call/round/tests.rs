//! When a round counts, and how its times are read.

use super::*;

#[test]
fn a_rate_is_sustained_without_failures_repetitions_or_delay() {
    let plan = Plan { rate: 100, plateau: 32, seconds: 6, gives_up: true, profile: None };
    let fault = |successful, failed, retransmissions| {
        fault_of(&Outcome { successful, failed, retransmissions, rate: 0.0 }, &plan, 10)
    };
    assert_eq!(fault(900, 0, 40), None);
    assert_eq!(fault(900, 1, 0).unwrap(), "1 calls failed");
    assert_eq!(fault(900, 0, 41).unwrap(), "41 messages were repeated");
    assert_eq!(fault(799, 0, 0).unwrap(), "calls end more than a second late");
    assert_eq!(queue_of([5.0, 300.0]), None);
    assert!(queue_of([70.0, 80.0]).is_some());
}

#[test]
fn a_server_that_does_not_copy_its_calls_does_not_count() {
    let lack = |held, stored| lack_of(Copies { held, stored }, 100, 4_100);
    assert_eq!(lack(95, None), None);
    assert_eq!(lack(95, Some(8_200)), None);
    assert!(lack(0, None).is_some());
    assert!(lack(95, Some(4_100)).is_some(), "only the ends have crossed");
}

#[test]
fn set_up_times_are_read_across_the_end_of_a_second() {
    let lines = "7.0 999000.0 8.0 500.0\n8.0 1.0 8.0 501.0\n8.0 1.0 8.0 9001.0\n8.0 1.0";
    assert_eq!(set_up_ms(lines), [1.5, 9.0]);
}

#[test]
fn the_scenario_of_the_load_can_be_timed() {
    let ordinary = std::fs::read_to_string(xtask::root().join("interop/sipp/uac_hold.xml"));
    assert_eq!(timed(&ordinary.unwrap()).unwrap().matches("<gettimeofday").count(), 2);
    assert!(timed("<scenario/>").is_err());
}

#[test]
fn the_clock_of_a_caller_with_a_password_starts_before_the_challenge() {
    let ordinary = std::fs::read_to_string(xtask::root().join("interop/sipp/uac_hold.xml"));
    let scenario = login::challenged(&timed(&ordinary.unwrap()).unwrap()).unwrap();
    let steps = ["s0,us0", "1 INVITE", "1 ACK", "2 INVITE\n[field1]", "s1,us1", "2 ACK", "3 BYE"];
    assert!(steps.map(|step| scenario.rfind(step).unwrap()).is_sorted());
    assert!(!scenario.contains("From: <sip:caller"));
}

#[test]
fn a_site_that_does_not_wait_for_its_backup_does_not_count() {
    let earlier = Waits { protected: 100, unprotected: 50, waited_ms: 900 };
    let later = Waits { protected: 300, unprotected: 51, waited_ms: 1_200 };
    assert_eq!(later.mean_ms_since(earlier), Ok(1.5));
    assert!(Waits { unprotected: 52, ..later }.mean_ms_since(earlier).is_err());
    assert!(earlier.mean_ms_since(earlier).is_err());
}
