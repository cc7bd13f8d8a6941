//! One phone behind a NAT that has a port for each edge.

use std::net::SocketAddr;

use servlet::Phone;
use sip_message::StatusCode;

use super::*;
use crate::message::fields::kept_request;
use crate::setting::phones::KeepAlive;
use crate::state::binding::Rest;
use crate::state::crossing::Crossing;
use crate::tests::{key, setting};

const HOUR: Duration = Duration::from_hours(1);

fn inner(edge: u8) -> SocketAddr {
    ([10, edge, 0, 1], 6060).into()
}

fn phone_at(edge: u8) -> Peer {
    let seen = SocketAddr::from(([203, 0, 113, 9], 40_000 + u16::from(edge)));
    Peer { flow: Some(Flow { edge: inner(edge), connection: None }), ..seen.into() }
}

struct User {
    now: Instant,
    setting: Setting,
    states: Vec<ApplicationState>,
}

impl User {
    fn registered() -> Self {
        let mut setting = setting();
        let fixed = |edge| FixedEdge {
            inner: inner(edge),
            sent_by: format!("edge{edge}"),
            public: vec![([192, 0, 2, edge], 5060).into()],
        };
        setting.edges.all = vec![fixed(1), fixed(2)];
        setting.phones.second_flow = true;
        setting.phones.keep_alive =
            Some(KeepAlive { every: Duration::from_secs(20), asks: true, is_for_all: false });
        let now = Instant(0);
        let env = Env { key: key(), now, setting: &setting };
        let mut state = Crossing::new(0, now).application_mut(1).clone();
        state.timers.insert("t".into(), now + HOUR);
        state.phones.push(Binding {
            phone: Phone {
                timer: "t".into(),
                user: "sip:al@a.test".into(),
                contact: "sip:al@192.168.1.2".into(),
                ..Phone::default()
            },
            source: Some(phone_at(1).addr),
            flow: phone_at(1).flow,
            connected: None,
            behind_peer: None,
            is_at_source: true,
            since_ms: 0,
            ping_at: None,
            unanswered: 0,
            made_by: 0,
            fingerprint: 0,
            second: after_register(None, phone_at(1), now + HOUR, &env),
            refreshes: 0,
            rest: None,
            newer: Default::default(),
        });
        Self { now, setting, states: vec![state] }
    }

    fn with_both_flows() -> Self {
        let mut user = Self::registered();
        let (to, probe) = user.after(1).unwrap();
        let via = probe.headers.get(&HeaderName::Via).unwrap();
        assert!(via.starts_with(b"SIP/2.0/UDP 192.0.2.1:5060;") && to == phone_at(1));
        assert!(via.ends_with(b";maddr=192.0.2.2;received=192.0.2.2;as-written"));
        user.answer(&probe, phone_at(2));
        let (to, ping) = user.after(0).unwrap();
        // The probe's answer counts once, and proves nothing of the way back.
        user.answer(&probe, phone_at(2));
        assert_eq!((to, user.phone().second_peer()), (phone_at(2), None));
        user.answer(&ping, to);
        assert_eq!(user.phone().second_peer(), Some(to));
        user
    }

    fn phone(&self) -> &Binding {
        &self.states[0].phones[0]
    }

    fn second_ping_at(&self) -> Instant {
        self.phone().second.as_ref().unwrap().due_at.unwrap()
    }

    /// What is sent after so many seconds.
    fn after(&mut self, seconds: u64) -> Option<(Peer, Request)> {
        self.now = self.now + Duration::from_secs(seconds);
        let env = Env { key: key(), now: self.now, setting: &self.setting };
        let mut effects = Outbox::default();
        fire(&mut self.states, &env, &mut effects);
        keep_alive::fire(&mut self.states, &env, &mut effects);
        let Effect::Transmit { to: Destination::Peer(to), bytes, .. } =
            effects.into_effects().pop()?
        else {
            panic!("only pings leave")
        };
        Some((to, kept_request(&bytes).unwrap()))
    }

    fn answer(&mut self, request: &Request, from: Peer) {
        self.respond(request, from, StatusCode::OK);
    }

    fn respond(&mut self, request: &Request, from: Peer, status: StatusCode) {
        let env = Env { key: key(), now: self.now, setting: &self.setting };
        let branch = request.headers.top_branch().unwrap().unwrap();
        let token = self.setting.secret.read(&branch[MAGIC.len()..]).unwrap();
        let response = Response::to_request(request, status);
        keep_alive::hear(&mut self.states, token.salt, &response, &env);
        hear(&mut self.states, (token.ordinal, token.salt), &response, from, &env);
    }
}

#[test]
fn a_flow_that_falls_silent_is_forgotten_and_probed_for_ever_more_seldom() {
    let mut user = User::with_both_flows();
    let sent: Vec<_> = (0..3_000).filter_map(|_| user.after(1)).map(|(to, _)| to).collect();
    assert_eq!(sent, [[phone_at(2); 4].as_slice(), &[phone_at(1); 10]].concat());
    assert_eq!(user.phone().second_peer(), None);
}

#[test]
fn an_answer_from_another_address_opens_no_flow_and_the_key_turns_probes_off() {
    let mut user = User::registered();
    let (_, probe) = user.after(1).unwrap();
    user.answer(&probe, phone_at(2).at(([198, 51, 100, 2], 5060).into()));
    assert_eq!(user.after(1).unwrap().0, phone_at(1));
    user.setting.phones.second_flow = false;
    assert!(user.after(600).is_none());
}

#[test]
fn a_phone_whose_edge_is_lost_stays_registered_for_a_day_by_its_answers() {
    let mut user = User::with_both_flows();
    user.setting.edges.lost = vec![inner(1)];
    while user.now < user.states[0].timers["t"].min(Instant(0) + 30 * HOUR) {
        let (to, ping) = user.after(300).unwrap();
        assert_eq!(to, phone_at(2));
        user.answer(&ping, to);
    }
    assert_eq!(user.now.since(Instant(0)).as_secs() / 60, 25 * 60);
}

#[test]
fn a_phone_keeps_its_nat_open_towards_a_lost_edge_and_is_pinged_there_after_its_return() {
    let mut user = User::with_both_flows();
    user.setting.edges.lost = vec![inner(2)];
    for _ in 0..10 {
        let (to, probe) = user.after(20).unwrap();
        let via = probe.headers.get(&HeaderName::Via).unwrap();
        assert_eq!(to, phone_at(1));
        assert!(via.ends_with(b";maddr=192.0.2.2;received=192.0.2.2;as-written"));
        let branch = probe.headers.top_branch().unwrap().unwrap();
        assert!(user.setting.secret.read(&branch[MAGIC.len()..]).is_none());
    }
    user.setting.edges.lost.clear();
    assert_eq!(user.after(20).unwrap().0, phone_at(2));
    assert_eq!(user.phone().second_peer(), Some(phone_at(2)));
}

#[test]
fn a_late_answer_does_not_move_the_next_ping() {
    let [prompt, late] = [0, 900].map(|delay_ms| {
        let mut user = User::with_both_flows();
        user.now = user.second_ping_at();
        let (to, ping) = user.after(0).unwrap();
        user.now = user.now + Duration::from_millis(delay_ms);
        user.answer(&ping, to);
        user.second_ping_at()
    });
    assert_eq!(late, prompt);
}

#[test]
fn flows_that_have_answered_together_are_pinged_evenly_within_one_interval() {
    let setting = &User::registered().setting;
    let pings = setting.phones.keep_alive.unwrap();
    let now = Instant(7_654_321_000);
    let mut by_second = [0; 20];
    for user in 0..10_000_u32 {
        let key = setting.secret.call_key(&[&user.to_be_bytes()]);
        let pause = keep_alive::next_slot(pings, &Env { key, now, setting }).since(now);
        assert!(!pause.is_zero() && pause < pings.every, "{pause:?}");
        by_second[usize::try_from(pause.as_secs()).unwrap()] += 1;
    }
    assert!(by_second.iter().all(|count| (400..600).contains(count)), "{by_second:?}");
}

#[test]
fn both_flows_are_pinged_in_one_turn_unless_that_adds_a_ping_or_delays_one() {
    let user = User::with_both_flows();
    let env = Env { key: key(), now: user.now, setting: &user.setting };
    let after = |seconds| user.now + Duration::from_secs(seconds);
    for (pace_s, second_s, first_s) in [(23, 8, 8), (23, 2, 20), (13, 8, 20), (23, 64, 20)] {
        let mut kept = user.phone().clone();
        kept.second.as_mut().unwrap().due_at = Some(after(second_s));
        let earlier = Rest {
            lasts: HOUR,
            covered: HOUR,
            renew_at: after(1_200),
            contacts: 0,
            ends_at: after(3_600 - pace_s),
            call_id: None,
            edge_changes: 0,
        };
        let first_at = keep_alive::after_register(&kept, Some(earlier), &env);
        assert_eq!(first_at, Some(after(first_s)), "{pace_s} {second_s}");
    }
}

#[test]
fn a_first_flow_that_falls_silent_is_replaced_as_soon_as_the_second_has_answered() {
    for answers_first in [true, false] {
        let mut user = User::with_both_flows();
        let (to, ping) = user.after(20).unwrap();
        if answers_first {
            user.answer(&ping, to);
        }
        user.states[0].phones[0].unanswered = 5;
        user.states[0].phones[0].ping_at = Some(user.now);
        assert_eq!(user.after(0).unwrap().0, phone_at(1));
        if !answers_first {
            assert!(user.phone().phone.is_silent);
            user.answer(&ping, to);
        }
        assert!(!user.phone().phone.is_silent);
        assert_eq!(user.phone().peer(), Some(phone_at(2)));
    }
}

#[test]
fn a_flow_does_not_count_if_only_its_edge_is_refused() {
    for (at_first_edge, counts) in [(StatusCode::OK, false), (StatusCode::UNAUTHORIZED, true)] {
        let mut user = User::registered();
        let (_, probe) = user.after(1).unwrap();
        user.respond(&probe, phone_at(2), at_first_edge);
        let (to, ping) = user.after(0).unwrap();
        user.respond(&ping, to, StatusCode::UNAUTHORIZED);
        assert_eq!(user.phone().second_peer().is_some(), counts);
        assert_eq!(user.after(1_800).is_some(), counts, "a PBX bans an edge that keeps asking");
    }
}

#[test]
fn only_a_connection_at_a_living_edge_is_offered_beside_the_first_flow() {
    let User { mut setting, mut states, .. } = User::with_both_flows();
    let kept = &mut states[0].phones[0];
    assert_eq!(kept.on_second_connection(&setting.edges), None, "the second flow is UDP");

    let flow = Some(Flow { edge: inner(2), connection: vocab::Connection::new(7) });
    let connected = Peer { transport: vocab::Transport::Tls, flow, ..phone_at(2) };
    kept.second.as_mut().unwrap().peer = Some(connected);
    assert_eq!(kept.on_second_connection(&setting.edges).unwrap().peer(), Some(connected));

    setting.edges.lost = vec![inner(2)];
    assert_eq!(kept.on_second_connection(&setting.edges), None);
}
