//! The judge allows what the promises allow, and nothing else.

use super::*;
use crate::harness::sipp::Steps;
use crate::soak::faults::{Fault, Kind};

#[test]
fn only_calls_in_set_up_or_at_risk_may_be_lost() {
    let struck = |kind, began: f64, at_risk: &[&str]| Struck {
        fault: Fault { kind, site: 0, which: 0 },
        began,
        over: began + 10.0,
        at_risk: at_risk.iter().map(|key| (*key).to_owned()).collect(),
    };
    let struck = [struck(Kind::SiteLost, 100.0, &["marked"]), struck(Kind::LinkCut, 200.0, &[])];
    let judged = |key: &str, steps: Steps, bye_at| {
        let complaint = steps.ended.is_none().then(|| "no answer".to_owned());
        let call = Call { name: "s1".into(), steps, complaint };
        let leg = Leg { name: "s1".into(), key: key.into(), is_acknowledged: true, bye_at };
        let loss = judge(&[call], &[leg], &struck, false).losses.pop();
        loss.map(|loss| (loss.fault, loss.was, loss.is_allowed))
    };
    let dialled = |at| Steps { invited: Some(at), ..Steps::default() };
    let answered = Steps { answered: Some(91.0), ..dialled(90.0) };
    let ended = Steps { asked: Some(120.0), ended: Some(120.1), ..answered };

    assert_eq!(judged("other", ended, Some(120.1)), None);
    assert_eq!(judged("marked", answered, None), Some((Some(0), Was::AtRisk, true)));
    for (steps, bye_at) in [(answered, None), (ended, None), (ended, Some(105.0))] {
        assert_eq!(judged("other", steps, bye_at), Some((Some(0), Was::Protected, false)));
    }
    assert_eq!(judged("other", dialled(99.5), None), Some((Some(0), Was::InSetUp, true)));
    assert_eq!(judged("other", dialled(150.0), None), Some((None, Was::InSetUp, false)));
    assert_eq!(judged("other", dialled(205.0), None), Some((Some(1), Was::InSetUp, false)));
}
