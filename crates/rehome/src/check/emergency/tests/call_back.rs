//! In every generated office, a call-back rings the phone first and then goes its usual way.

use std::collections::BTreeMap;

use super::drawn::{Drawn, MOBILE};
use super::stage::{Rung, Stage};

const HOUR_MS: u64 = 3_600_000;

fn rung_for(drawn: &Drawn, number: &str) -> Vec<Rung> {
    Stage::new(&drawn.checked().unwrap(), drawn).call_in(number)
}

fn is_mobile(rung: &Rung) -> bool {
    matches!(rung, Rung::Carrier { number, .. } if number.ends_with(&MOBILE[3..]))
}

#[test]
fn a_call_back_rings_the_phone_and_then_follows_the_switches() {
    let mut seen: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in 0..80 {
        let mut drawn = Drawn::new(seed, "DE");
        if seed % 2 == 0 {
            drawn.clear_the_way();
        }
        let Some(catalog) = drawn.checked() else { continue };
        let mut stage = Stage::new(&catalog, &drawn);
        let call = stage.dial("112");
        if call.reached.is_none() {
            continue;
        }
        let made = stage.reported.unwrap_or_else(|| panic!("nothing is reported\n{drawn}"));
        let shown = call.shown.iter().find(|it| *it != "anonymous").unwrap();
        // The carrier that calls may write numbers in another way than the one that was shown them.
        let shown = &format!("+49{}", &shown[shown.len() - 9..]);
        let usual = rung_for(&drawn, shown);
        let of_others = rung_for(&drawn, "+49305550099");

        drawn.emergency_calls = vec![made];
        let rung = rung_for(&drawn, shown);
        let context = format!("{shown} {:?}\n{drawn}", drawn.emergency_calls);
        assert_eq!(rung.first(), Some(&Rung::Phone), "{context}");
        if drawn.pays_nothing() {
            assert!(rung.iter().all(|it| *it == Rung::Phone), "{rung:?} for {context}");
        } else {
            assert_eq!(rung[1..], usual, "{context}");
        }
        assert_eq!(rung_for(&drawn, "+49305550099"), of_others, "{context}");
        drawn.emergency_calls[0].at_ms -= HOUR_MS + 60_000;
        assert_eq!(rung_for(&drawn, shown), usual, "after the hour: {context}");

        for switch in ["night", "dnd.al", "forward.al"] {
            *seen.entry(switch).or_default() += u32::from(drawn.switches[switch]["on"] == true);
        }
        *seen.entry("locked").or_default() += u32::from(drawn.is_locked());
        *seen.entry("pays nothing").or_default() += u32::from(drawn.pays_nothing());
        *seen.entry("goes on").or_default() += u32::from(rung.iter().any(is_mobile));
    }
    assert!(seen.len() == 6 && seen.values().all(|count| *count >= 3), "{seen:?}");
}
