//! CDRs on their way to the backup site, while replicas come and go.

use super::*;

/// Puts the end of a call to these replicas, with a CDR, and returns the `Unlock`.
fn put_end(site: &mut Site, key: CallKey, to: &[u64]) -> Command {
    let (token, before, _) = site.lock(E, key);
    let (view, record) = (site.view(to[0]).number, next(key, token, before.as_ref()));
    let (base, cdrs) = (before.map(|it| it.header.stamp), Some("a bill".into()));
    let put = Command::Put { view, record, base, flags: ENDED, cdrs };
    for to in to {
        site.command(*to, E, put.clone());
    }
    Command::Unlock { view, key, token }
}

fn end(site: &mut Site, key: CallKey) {
    let everybody = site.everybody();
    let unlock = put_end(site, key, &everybody);
    for to in everybody {
        site.command(to, E, unlock.clone());
    }
}

/// Of a batch: how many entries it has, and the calls of its CDRs.
fn content(message: &GateBound) -> Option<(usize, Vec<CallKey>)> {
    let GateBound::Publish { bytes, .. } = message else { return None };
    let keys = batch::decode_cdrs(bytes, BYTES_MAX).unwrap().iter().map(|it| it.key).collect();
    Some((batch::decode(bytes, BYTES_MAX).unwrap().len(), keys))
}

fn sent(site: &mut Site) -> Vec<(usize, Vec<CallKey>)> {
    site.hear_of_there();
    site.settle();
    site.gates.iter().filter_map(|(_, message)| content(message)).collect()
}

fn kept(site: &Site) -> Vec<u64> {
    site.replicas.values().map(|replica| replica.stats(site.now).cdrs).collect()
}

#[test]
fn a_cdr_goes_with_the_end_of_its_call_whoever_builds_the_batch() {
    for sender in [Sender::Primary, Sender::Youngest] {
        let mut site = Site::of_sender(&[1, 2], Some(sender));
        site.turn(E, key(1));
        assert_eq!(sent(&mut site), [(1, vec![])]);
        site.crossed();
        end(&mut site, key(1));
        assert_eq!(sent(&mut site), [(1, vec![key(1)])]);
    }
}

#[test]
fn a_joiner_that_leads_later_sends_the_cdrs_of_calls_that_never_crossed() {
    let mut site = Site::of(&[1]);
    for number in 1..=5 {
        let base = site.turn_so(E, key(number), BUSY);
        let stamp = next_stamp(Some(base), site.lock(E, key(number)).0);
        let (view, tombstone) = (site.view(1).number, Tombstone { key: key(number), stamp });
        site.command(1, E, Command::Delete { view, tombstone, base, cdrs: Some("bill".into()) });
    }
    for joiner in [2, 3] {
        site.start(joiner);
        site.settle();
    }
    end(&mut site, key(6));
    site.gone(1);
    site.settle();
    assert_eq!(kept(&site), [6, 6]);
    assert_eq!(sent(&mut site), [(0, (1..=6).map(key).collect())]);
    site.crossed();
    assert_eq!(kept(&site), [0, 0]);
}

#[test]
fn an_end_that_only_a_follower_stored_is_not_billed() {
    for (stored_by, billed) in [(&[2][..], [0, 0]), (&[1, 2], [1, 1])] {
        let mut site = Site::of(&[1, 2]);
        site.turn(E, key(1));
        let unlock = put_end(&mut site, key(1), stored_by);
        site.command(1, E, unlock);
        site.turn(F, key(1));
        assert_eq!(kept(&site), billed);
    }
}

#[test]
fn a_backlog_is_bounded_lets_a_new_end_pass_and_is_sent_until_it_is_acknowledged() {
    let mut bench = Bench::with(|config| config.limits.cdr_bytes_max = 550_000);
    bench.alive(&[THERE]);
    bench.turn(key(9), BOUNDARY, |_| {});
    bench.crossed(ms(500));
    bench.alive(&[]);
    for key in (1..=9).map(key) {
        let (token, before) = bench.lock(A, key);
        let (record, cdrs) = (next(key, token, before.as_ref()), Some(vec![0; 100_000].into()));
        let base = before.map(|it| it.header.stamp);
        bench.command(A, Command::Put { view: VIEW, record, base, flags: ENDED, cdrs });
        bench.unlock(A, key, token);
        bench.pass(ms(100));
    }
    assert_eq!((bench.stats().cdrs, bench.stats().counts.cdrs_dropped), (5, 4));
    let first = bench.alive(&[THERE]).iter().find_map(|output| match output {
        Output::Gate(message) => content(message),
        _ => None,
    });
    assert_eq!(first, Some((1, vec![key(9)])));
    bench.link_down(THERE);
    let said = bench.alive(&[THERE]);
    bench.acknowledge(&said);
    for _ in 0..50 {
        bench.crossed(ms(10));
    }
    assert_eq!((bench.stats().cdrs, bench.stats().counts.cdrs_crossed), (0, 5));
}
