//! An entry covers one run and its own complaints, and nothing else.

use std::time::Duration;

use sim::mixed::{Complaint, Rule};

use super::{HEADER, KnownFaults, Run, Symptoms, Verdict};

const LINE: &str = "NoService: user got 487 to INVITE [plain]";
const COMPLAINT: &str = "call 3: user3 got 487 to INVITE; after 2 s";

fn list() -> KnownFaults {
    KnownFaults::parse(&format!("= a split\r\ndns/a.hosts.cut 7 \r\n  {LINE}\r\n")).unwrap()
}

fn run(seed: u64) -> Run {
    ("dns/a.hosts.cut@0+40".into(), seed)
}

fn symptoms(texts: &[&str]) -> Symptoms {
    let complaint =
        |what: &&str| Complaint { at: Duration::ZERO, rule: Rule::NoService, what: (*what).into() };
    Symptoms::of(&Vec::from_iter(texts.iter().map(complaint)))
}

#[test]
fn only_the_listed_complaint_of_the_listed_run_is_known() {
    assert_eq!(list().judge(&run(7), &symptoms(&[COMPLAINT])), Verdict::Known("a split"));
    assert_eq!(
        list().judge(&run(8), &symptoms(&[COMPLAINT])),
        Verdict::Differs { new: vec![LINE], gone: vec![] }
    );
    assert_eq!(list().judge(&run(8), &symptoms(&[])), Verdict::Clean);
    for other in ["call 4: user4 got 408 to INVITE", "[emergency] call 4: user4 got 487 to INVITE"]
    {
        let seen = symptoms(&[COMPLAINT, other]);
        assert!(matches!(list().judge(&run(7), &seen), Verdict::Differs { .. }), "{other}");
    }
}

#[test]
fn a_fault_that_no_longer_happens_has_to_leave_the_list() {
    let mut list = list();
    assert_eq!(
        list.judge(&run(7), &symptoms(&[])),
        Verdict::Differs { new: vec![], gone: vec![LINE] }
    );
    list.accept(run(7), symptoms(&[]), "");
    list.accept(run(8), symptoms(&[COMPLAINT]), "another");
    assert_eq!(Vec::from_iter(list.runs()), [&run(8)]);
    assert_eq!(KnownFaults::parse(&list.to_string()).unwrap(), list);
}

#[test]
fn a_mistake_is_refused_with_its_line() {
    for (text, words) in [
        ("dns/a.host.dies 0", "line 1: write `= CAUSE`"),
        ("= why\n  NoSound", "line 2: name a scenario"),
        ("= why\ndns/a.host.dies", "line 2: write `SCENARIO SEED`"),
        ("= why\ndns/a.host. 0", "line 2: there is no fault"),
        ("= why\ndns/a.host.dies 0", "has no complaint"),
        ("= why\ndns/ 0\ndns/ 0", "line 3: this run is listed already"),
    ] {
        let refusal = KnownFaults::parse(text).unwrap_err().to_string();
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[test]
fn an_explained_cause_is_written_back_without_any_run() {
    let text = format!("{HEADER}\n= open bug: rare\n> No listed seed\n> shows it.\n");
    assert_eq!(KnownFaults::parse(&text).unwrap().to_string(), text);
}
