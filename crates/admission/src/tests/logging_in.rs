//! Challenges, nonces, replays and wrong passwords.

use super::*;

fn challenged() -> (Office, String, String) {
    let mut office = Office::new(config());
    let text = office.request("REGISTER sip:d.test", "alice");
    assert_eq!(office.send(DESK, &text), 401);
    let challenge = office.refusal[0].clone();
    (office, sign(&text, &challenge, ("alice", RIGHT), 1), challenge)
}

#[test]
fn each_phone_is_offered_first_what_it_can_answer() {
    let mut office = Office::new(config());
    for (says, offered) in [
        ("Allow: INVITE", "SHA-256 MD5"),
        ("User-Agent: baresip", "SHA-256 MD5"),
        ("User-Agent: sipp/3.6", "MD5"),
        ("Subject: a script", "MD5 SHA-256"),
    ] {
        let text = office.request("REGISTER sip:d.test", "alice").replace("Allow: INVITE", says);
        assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), PASSES);
        let names = office.refusal.iter().filter_map(|it| it.split("algorithm=").nth(1));
        assert_eq!(names.collect::<Vec<_>>().join(" "), offered);
    }
    assert_eq!((office.stats.proven_sha256, office.stats.proven_md5), (2, 2));
}

#[test]
fn h38_credentials_serve_one_request_and_its_repetitions() {
    let (mut office, text, challenge) = challenged();
    assert_eq!([office.send(DESK, &text), office.send(DESK, &text)], [PASSES; 2]);
    assert_eq!(office.send(DESK, &text.replace("CSeq: 1", "CSeq: 9")), 401);
    assert_eq!(office.send(DESK, &text.replace("<sip:phone", "<sip:other")), 401);
    assert_eq!(office.stats.replayed, 2);
    assert_eq!(office.send(ABROAD, &text), 401);
    let next = office.request("REGISTER sip:d.test", "alice");
    assert_eq!(office.send(DESK, &sign(&next, &challenge, ("alice", RIGHT), 2)), PASSES);
    office.after(70);
    assert_eq!(office.send(DESK, &text), PASSES, "a repetition outlives its nonce");
    office.after(30);
    assert_eq!(office.send(DESK, &text), 401);
}

#[test]
fn h39_h40_a_nonce_is_good_at_any_engine_until_it_is_stale() {
    let (_, text, _) = challenged();
    for (clock_s, status) in [(-61, 401), (-60, PASSES), (60, PASSES), (61, 401)] {
        let mut other = Office::new(config());
        other.now.0 = other.now.0.strict_add_signed(clock_s * 1_000_000_000);
        assert_eq!(other.send(DESK, &text), status);
        assert!(status == PASSES || other.refusal[0].ends_with("stale=true"));
        assert_eq!(other.register(DESK, "alice", RIGHT), PASSES);
    }
}

#[test]
fn h41_h42_credentials_that_are_not_as_asked_prove_nothing() {
    let (mut office, text, challenge) = challenged();
    for (from, to, status) in [
        ("qop=auth", "qop=auth-int", 401),
        ("qop=auth,", "", 403),
        ("SHA-256", "SHA-256-sess", 401),
        (" nonce=\"", " nonce=\"é", 401),
        (" nonce=\"", " nonce=\"1", 401),
        ("cnonce=\"", &format!("cnonce=\"{}", "a".repeat(4_000)), 401),
        ("uri=\"sip:d.test", "uri=\"sip:other.test", 400),
        ("uri=\"sip:d.test", "uri=\"sip:bob@d.test", 400),
        ("\"alice\"", "\"alice' OR \\\"1:1\"", 403),
    ] {
        assert_eq!(office.send(DESK, &text.replace(from, to)), status, "{to}");
    }
    let text = office.request("REGISTER sip:d.test", "alice");
    let weaker = sign(&text, &challenge.replace("SHA-256", "MD5"), ("alice", RIGHT), 1);
    let mut strict = Office::new(Config { algorithms: vec![Algorithm::Sha256], ..config() });
    assert_eq!([office.send(DESK, &weaker), strict.send(DESK, &weaker)], [PASSES, 401]);
}

#[test]
fn h35_a_user_registers_nobody_else() {
    let mut office = Office::new(config());
    let text =
        office.request("REGISTER sip:d.test", "alice").replace("To: <sip:alice", "To: <sip:bob");
    assert_eq!(office.send_as(DESK, &text, "alice", RIGHT), 403);
    let (mut office, text, _) = challenged();
    assert_eq!(office.send(DESK, &text.replace("@d.test", "@e.test")), 403);
    assert_eq!(office.register(TRUNK, "alice", "wrong"), 403, "a peer logs in for that, too");
}

#[test]
fn h44_an_unknown_user_is_answered_like_a_wrong_password() {
    let answers = ["alice", "nobody"].map(|user| {
        let mut office = Office::new(config());
        [(); 12].map(|()| (office.register(ABROAD, user, "wrong"), office.refusal.clone()))
    });
    assert_eq!(answers[0], answers[1]);
}

#[test]
fn h43_a_source_waits_after_ten_wrong_passwords_and_locks_nobody_out() {
    let mut office = Office::new(config());
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    let text = office.request("REGISTER sip:d.test", "bob");
    let text = office.signed(NEXT_DESK, &text, "bob", "wrong");
    assert_eq!([(); 20].map(|()| office.send(NEXT_DESK, &text)), [403; 20], "it counts once");
    assert_eq!([(); 9].map(|()| office.register(NEXT_DESK, "bob", "wrong")), [403; 9]);
    assert_eq!((office.register(NEXT_DESK, "bob", RIGHT), &*office.refusal[0]), (503, "60"));
    assert_eq!(office.register(ABROAD, "bob", RIGHT), PASSES);
    assert_eq!(office.register("192.0.2.1:5064", "alice", RIGHT), PASSES, "after a reboot");
    assert_eq!([(); 10].map(|()| office.register(NEXT_DESK, "alice", "wrong")), [403; 10]);
    assert_eq!(office.register(NEXT_DESK, "alice", RIGHT), 503, "a neighbour's guesses end, too");
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    office.after(60);
    assert_eq!(office.register(NEXT_DESK, "bob", RIGHT), PASSES);
}

#[test]
fn each_wait_is_longer_and_slow_guessing_gains_nothing() {
    for pause_s in [20, 70, 500] {
        let mut office = Office::new(config());
        let mut waits_s = Vec::new();
        let end = office.now + Duration::from_hours(24);
        while office.now < end {
            office.register(ABROAD, "bob", "wrong");
            let wait_s = office.stage.take_guesser().map(|guesser| guesser.wait.as_secs());
            waits_s.extend(wait_s);
            office.after(wait_s.unwrap_or(pause_s));
        }
        assert!(office.stats.wrong_passwords <= 300, "{pause_s}: {:?}", office.stats);
        if pause_s == 20 {
            assert_eq!(waits_s[..8], [60, 120, 240, 480, 960, 1920, 3840, 3840]);
        }
    }
}

#[test]
fn an_old_password_keeps_no_colleague_out_and_a_new_one_ends_the_wait() {
    let mut office = Office::new(config());
    assert_eq!([(); 11].map(|()| office.register(NEXT_DESK, "bob", "old"))[9..], [403, 503]);
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    let hashes = Hashes::of("bob", "d.test", "new");
    let bob = User { name: "bob".into(), domain: "d.test".into(), hashes, ..User::default() };
    office.stage.is(office.now, &bob.own_name(), Some(bob.into()));
    assert_eq!(office.register(NEXT_DESK, "bob", "new"), PASSES);
}

#[test]
fn an_address_that_tries_many_names_waits_unless_it_is_an_office() {
    for (source, is_shared, status) in [(ABROAD, false, 503), (NEXT_DESK, true, PASSES)] {
        let mut office = Office::new(config());
        assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
        for extension in 100..110 {
            assert_eq!(office.register(source, &extension.to_string(), "1234"), 403);
        }
        assert_eq!(office.stage.take_guesser().map(|it| it.is_shared), Some(is_shared));
        assert_eq!(office.register(source, "bob", RIGHT), status);
        assert_eq!([(); 10].map(|()| office.register(source, "5550100", "wrong")), [503; 10]);
        assert_eq!(office.register(source, "5550100", RIGHT), 503, "guesses from inside end too");
    }
}

#[test]
fn a_source_is_an_ipv6_network_or_a_phone_behind_a_peer() {
    let mut office = Office::new(config());
    let behind = |office: &mut Office, phone: &str, password: &str| {
        let via = format!("Via: SIP/2.0/UDP {phone};branch=z9hG4bKp\n");
        let text = office.request("REGISTER sip:d.test", "bob") + &via;
        office.send_as(SBC, &text, "bob", password)
    };
    for host in 1..=10 {
        office.register(&format!("[2001:db8::{host}]:5060"), "bob", "wrong");
        behind(&mut office, ABROAD, "wrong");
        office.register(SBC, "nobody", "wrong");
    }
    assert_eq!(office.register("[2001:db8::99]:5060", "bob", RIGHT), 503);
    assert_eq!([ABROAD, DESK].map(|phone| behind(&mut office, phone, RIGHT)), [480, PASSES]);
    assert_eq!(["nobody", "bob"].map(|user| office.register(SBC, user, RIGHT)), [480, PASSES]);
}

#[test]
fn known_users_go_on_without_the_directory_and_removed_ones_do_not() {
    let mut office = Office::new(config());
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    office.users = None;
    office.after(86_400);
    assert_eq!(["alice", "bob"].map(|user| office.register(DESK, user, RIGHT)), [PASSES, 503]);
    office.users = Some(vec!["bob"]);
    assert_eq!(["alice", "bob"].map(|user| office.register(DESK, user, RIGHT)), [403, PASSES]);
}

#[test]
fn a_phone_with_a_wrong_setting_is_told_which() {
    let mut office = Office::new(config());
    for (domain, name, reason) in [
        ("@d.test", "alice@d.test", "Log In Without The Domain In The Name"),
        ("@192.0.2.9", "alice", "Domain Is Not Served Here"),
    ] {
        let text = office.request("REGISTER sip:d.test", "alice").replace("@d.test", domain);
        assert_eq!(office.send_as(DESK, &text, name, RIGHT), 403);
        assert_eq!(office.refusal, [reason]);
    }
}

#[test]
fn by_default_md5_is_offered_alone_and_sha_256_to_a_user_who_has_no_other_hash() {
    let mut office = Office::new(Config { domains: config().domains, ..Config::default() });
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    assert!(office.refusal.len() == 2 && office.refusal[0].ends_with("algorithm=MD5"));
    assert_eq!([(); 12].map(|()| office.register(DESK, "modern", RIGHT)), [401; 12], "no guesses");
    let second = office.refusal[0].clone();
    assert!(office.refusal.len() == 2 && second.ends_with("algorithm=SHA-256, stale=true"));
    for (challenge, status) in [(second.replace("SHA-256", "MD5"), 403), (second, PASSES)] {
        let text = office.request("REGISTER sip:d.test", "modern");
        assert_eq!(office.send(DESK, &sign(&text, &challenge, ("modern", RIGHT), 1)), status);
    }
}

#[test]
fn a_client_without_qop_is_told_so_or_allowed_one_request_for_each_nonce() {
    let (mut strict, _, challenge) = challenged();
    let challenge = challenge.replace(" qop=\"auth\",", "");
    let [right, wrong] = [RIGHT, "wrong"].map(|password| {
        let challenge = Challenge::read(challenge.as_bytes()).unwrap();
        let credentials = challenge.answer(("alice", password), &strict.passed, 1, "");
        strict.request("REGISTER sip:d.test", "alice") + "Authorization: " + &credentials + "\n"
    });
    assert_eq!((strict.send(DESK, &right), strict.stats.without_qop), (403, 1));
    assert_eq!(strict.refusal, ["Digest Without qop Is Not Allowed"]);
    let mut office = Office::new(Config { is_qop_optional: true, ..config() });
    let replayed = right.replace("<sip:phone", "<sip:thief").replace("Digest ", "Digest nc=2, ");
    let statuses = [&wrong, &right, &right, &replayed].map(|text| office.send(DESK, text));
    assert_eq!(statuses, [403, PASSES, PASSES, 401]);
}

#[test]
fn a_challenge_says_why_the_last_answer_was_of_no_use() {
    let (mut office, text, _) = challenged();
    for (from, to, cause) in [
        ("qop=auth", "qop=auth-int", "qop=auth"),
        ("SHA-256", "SHA-512-256", "Algorithm"),
        ("realm=\"d.test", "realm=\"pbx", "Realm"),
        ("\"alice\"", "\"\"", "User Name"),
    ] {
        assert_eq!(office.send(DESK, &text.replace(from, to)), 401);
        assert!(office.refusal[2].contains(cause), "{:?}", office.refusal);
    }
}

#[test]
fn a_nonce_is_good_while_its_secret_is_accepted_and_stale_afterwards() {
    let (mut office, text, challenge) = challenged();
    office.stage.set_secret(&TokenSecret::rotated([7; 16], [9; 32], Some([7; 32])));
    assert_eq!(office.send(DESK, &text), PASSES);
    office.stage.set_secret(&TokenSecret::rotated([7; 16], [9; 32], None));
    let next = office.request("REGISTER sip:d.test", "alice");
    assert_eq!(office.send(DESK, &sign(&next, &challenge, ("alice", RIGHT), 2)), 401);
    assert!(office.refusal[0].contains("stale=true"));
    assert_eq!(office.register(DESK, "alice", RIGHT), PASSES);
    assert!(!office.refusal[0].contains("stale"));
}

#[test]
fn a_retransmission_may_change_the_version_of_its_sdp_and_nothing_else() {
    let mut office = Office::new(config());
    let text = office.request("INVITE sip:bob@d.test", "alice");
    let text = office.signed(DESK, &text, "alice", RIGHT) + "Content-Type: application/sdp\n";
    let statuses = [(1, 4000), (2, 4000), (2, 4002)].map(|(version, port)| {
        office
            .send(DESK, &format!("{text}\nv=0\no=- 1 {version} IN IP4 x\nm=audio {port} RTP/AVP 0"))
    });
    assert_eq!(statuses, [PASSES, PASSES, 407]);
}

#[test]
fn a_locked_user_makes_only_emergency_calls() {
    let mut office = Office::new(Config { emergency_strangers_per_minute: 0, ..config() });
    for (line, status) in [
        ("REGISTER sip:d.test", 403),
        ("INVITE sip:030123456@d.test", 403),
        ("INVITE sip:bob@d.test", 403),
        ("SUBSCRIBE sip:bob@d.test", 403),
        ("INVITE sip:112@d.test", PASSES),
    ] {
        let text = office.request(line, "locked");
        assert_eq!(office.send_as(DESK, &text, "locked", RIGHT), status, "{line}");
    }
    assert_eq!(office.stats.locked, 4);
}
