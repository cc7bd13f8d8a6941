//! What waits for a name, and the bounds of that.

use super::*;

const NOW: Instant = Instant(1);

fn query(host: &str) -> Query {
    Query::read(&format!("{host}:5060")).unwrap()
}

fn server(ip: &str) -> Server {
    query("any").at(ip.parse().unwrap())
}

/// Asks for a name that is not known, and lets a message wait.
fn wait(names: &mut Names, now: Instant, name: &Query, bytes: Vec<u8>) {
    assert_eq!(names.find(now, name), None);
    let to = Destination::host(name.name.clone(), 5060);
    names.keep(name, Waiting { call: None, to, bytes: bytes.into() });
}

#[test]
fn what_waited_for_a_name_leaves_once_when_it_is_found() {
    let (mut names, name) = (Names::default(), query("a.example"));
    for bytes in ["one", "two", "one"] {
        wait(&mut names, NOW, &name, bytes.into());
    }
    assert_eq!(names.asks, [(name.clone(), false)]);
    let ready = names.note(NOW, &name, vec![server("192.0.2.1")], false);
    assert_eq!(ready.into_iter().map(|it| it.bytes).collect::<Vec<_>>(), ["one", "two"]);
    assert_eq!(names.find(NOW, &name), Some(vec![server("192.0.2.1")]));
}

#[test]
fn an_address_needs_no_look_up_and_a_flood_of_names_is_bounded() {
    let mut names = Names::default();
    assert_eq!(names.find(NOW, &query("[::1]")), Some(vec![server("::1")]));
    for n in 0..2 * NAMES_MAX {
        wait(&mut names, NOW, &query(&format!("host{n}.invalid")), "INVITE".into());
    }
    assert_eq!((names.known.len(), names.asks.len()), (NAMES_MAX, NAMES_MAX));
    assert_eq!(names.dropped, NAMES_MAX as u64);
}

#[test]
fn a_name_that_was_found_waits_for_no_other_look_up() {
    let (mut names, name, ip) = (Names::default(), query("a.example"), server("192.0.2.1"));
    wait(&mut names, NOW, &name, "INVITE".into());
    assert_eq!(names.note(NOW, &name, vec![ip], false).len(), 1);
    let later = NOW + KEPT_FOR;
    for n in 0..2 * NAMES_MAX {
        wait(&mut names, later, &query(&format!("host{n}.invalid")), "INVITE".into());
    }
    names.asks.clear();
    assert_eq!(names.find(later, &name), Some(vec![ip]));
    assert_eq!(names.asks, [(name.clone(), false)], "it is looked up beside");
    assert!(names.note(later, &name, Vec::new(), false).is_empty());
    assert_eq!(names.find(later, &name), Some(vec![ip]), "until it is found anew");
}

#[test]
fn what_waits_for_names_is_bounded_in_bytes() {
    let mut names = Names::default();
    let all: Vec<_> = (0..200).map(|n| query(&format!("host{n}.invalid"))).collect();
    for (name, byte) in all.iter().flat_map(|name| [(name, b'x'), (name, b'y')]) {
        wait(&mut names, NOW, name, vec![byte; 60_000]);
    }
    let fit = WAITING_BYTES_MAX / 60_000;
    assert_eq!(names.dropped, 400 - fit as u64);
    let waited: usize = all.iter().map(|name| names.note(NOW, name, Vec::new(), false).len()).sum();
    assert_eq!((waited, names.waiting_bytes), (fit, 0));
}

#[test]
fn known_servers_outlast_failures_and_partial_answers_but_not_their_withdrawal() {
    let (mut names, name) = (Names::default(), query("a.example"));
    let [old, new] = ["192.0.2.1", "192.0.2.2"].map(server);
    assert_eq!(names.find(NOW, &name), None);
    let mut after = |times: u8, found: &[Server], is_partial| {
        for _ in 0..times {
            names.note(NOW, &name, found.to_vec(), is_partial);
        }
        names.find(NOW, &name).unwrap()
    };
    assert_eq!(after(1, &[old], false), [old]);
    assert_eq!(after(200, &[], true), [old]);
    assert_eq!(after(DENIALS_MAX - 1, &[], false), [old]);
    assert_eq!(after(PARTIAL_ANSWERS_MAX, &[new], true), [old, new]);
    assert_eq!(after(1, &[new], true), [new]);
    assert_eq!(after(DENIALS_MAX, &[], false), []);
}
