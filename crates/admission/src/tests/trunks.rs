//! Calls from a carrier that is known by its name, and our answers to its challenges.

use std::sync::Arc;

use super::*;

#[test]
fn two_accounts_with_one_carrier_are_told_apart_by_their_contacts() {
    let found = ABROAD.parse::<SocketAddr>().unwrap().ip();
    let trunks = [("one", false), ("two", true)].map(|(name, is_called_in_to)| TrustedPeer {
        name: name.into(),
        trunk: Some(TrunkPeer { is_called_in_to, ..TrunkPeer::default() }),
        ..TrustedPeer::default()
    });
    let mut index = PeerIndex::default();
    trunks.into_iter().for_each(|trunk| index.insert(Arc::new(trunk), 0, &[found]));
    let mut office = Office::new(Config { peers: Peers::new(Arc::new(index)), ..config() });
    for (name, called) in [("one", "acme"), ("two", "+49301")] {
        let invite = office.request(&format!("INVITE sip:acme@d.test;line={name}"), "+49301");
        assert_eq!(office.send(DESK, &invite), 407, "the parameter admits nobody");
        assert_eq!(office.send(ABROAD, &invite), PASSES);
        let identity = Identity::of(&office.passed.headers).unwrap();
        assert_eq!((identity.peer.as_deref(), identity.is_barred), (Some(name), true));
        assert_eq!(office.passed.uri.user().unwrap(), called);
    }
}

/// A trunk at the carrier's address for each account, and the tenant `tNAME.test` that owns it and
/// the numbers `+4940NAME`. The second trunk writes numbers without a plus.
fn tenants_of_one_carrier(accounts: [(&str, &str); 2]) -> Office {
    let formats = [None, Some(telephone::Format::Digits)];
    let trunks = accounts.into_iter().zip(formats).map(|((name, account), format)| TrustedPeer {
        name: name.into(),
        networks: vec![TRUNK.parse().unwrap()],
        serves: Serves::Tenant(format!("t{name}.test")),
        trunk: Some(TrunkPeer { account: Some(account.into()), format, ..TrunkPeer::default() }),
        ..TrustedPeer::default()
    });
    let mut all = Config { peers: trunks.collect(), ..config() };
    for (name, _) in accounts {
        let domain = format!("t{name}.test");
        let rules = Config {
            domains: vec![domain.clone()],
            tenant: Some(domain.clone()),
            tenant_numbers: vec![format!("+4940{name}")],
            peers: all.peers.clone(),
            ..config()
        };
        all.set_tenant(&domain, Some(Arc::new(rules)));
    }
    Office::new(all)
}

/// The trunk and the tenant that a request of the carrier is attributed to, or else its status.
fn attribution(office: &mut Office, line: &str, to: &str) -> String {
    let request = office.request(line, "+4969123456");
    let request = request.replace("To: <sip:+4969123456@", &format!("To: <sip:{to}@"));
    let status = office.send(TRUNK, &request);
    if status != PASSES {
        return status.to_string();
    }
    let identity = Identity::of(&office.passed.headers).unwrap();
    format!("{} {}", identity.peer.unwrap(), identity.tenant.unwrap_or_default())
}

#[test]
fn a_call_of_a_carrier_goes_to_the_tenant_whose_account_or_number_it_names() {
    let mut office = tenants_of_one_carrier([("1", "1111"), ("2", "2222")]);
    for (uri, to, expected) in [
        ("sip:1111@192.0.2.50", "1111", "1 t1.test"),
        ("sip:2222@192.0.2.50", "2222", "2 t2.test"),
        ("sip:s@192.0.2.50", "2222", "2 t2.test"),
        ("sip:+49401000@192.0.2.50", "x", "1 t1.test"),
        ("sip:49402000@192.0.2.50", "x", "2 t2.test"),
        ("sip:11@t2.test", "x", "2 t2.test"),
        // The carrier has forwarded these calls, and To still names the first callee.
        ("sip:2222@192.0.2.50", "1111", "2 t2.test"),
        ("sip:49402000@192.0.2.50", "1111", "2 t2.test"),
    ] {
        assert_eq!(attribution(&mut office, &format!("INVITE {uri}"), to), expected, "{uri} {to}");
    }
}

#[test]
fn an_account_in_the_domain_of_the_carrier_is_called_in_the_domain_of_its_tenant() {
    let mut office = tenants_of_one_carrier([("1", "1111"), ("2", "2222")]);
    assert_eq!(attribution(&mut office, "INVITE sip:2222@carrier.test", "2222"), "2 t2.test");
    assert_eq!(office.passed.uri.to_string(), "sip:2222@t2.test");
}

#[test]
fn a_call_that_fits_several_tenants_is_refused_but_a_ping_is_not() {
    let mut office = tenants_of_one_carrier([("1", "same"), ("2", "same")]);
    for user in ["same", "3333", "+49403000"] {
        assert_eq!(attribution(&mut office, &format!("INVITE sip:{user}@192.0.2.50"), user), "404");
    }
    assert_eq!(attribution(&mut office, "INVITE sip:same@192.0.2.50;line=2", "same"), "2 t2.test");
    assert_eq!(attribution(&mut office, "OPTIONS sip:192.0.2.50", "x"), "1 ");
}

#[test]
fn a_tls_trunk_is_believed_only_over_tls_and_another_account_at_its_address_also_without() {
    let trunks = [("secure", true), ("plain", false)].map(|(name, needs_tls)| TrustedPeer {
        name: name.into(),
        networks: vec![TRUNK.parse().unwrap()],
        trunk: Some(TrunkPeer { account: Some(name.into()), needs_tls, ..TrunkPeer::default() }),
        ..TrustedPeer::default()
    });
    let mut office = Office::new(Config { peers: Peers::from_iter(trunks), ..config() });
    for (account, is_secure, expected) in
        [("secure", true, PASSES), ("secure", false, 403), ("plain", false, PASSES)]
    {
        office.is_secure = is_secure;
        let invite = office.request(&format!("INVITE sip:{account}@d.test"), "+49301");
        assert_eq!(office.send(TRUNK, &invite), expected, "{account}, secure: {is_secure}");
    }
}

/// The digests were computed with Python's hashlib, by the formulas of RFC 7616.
#[test]
fn each_kind_of_challenge_gets_its_digest() {
    let mut request = Request::new(sip_message::Method::Invite, "sip:c.test".parse().unwrap());
    request.body = "v=0".into();
    for (more, digest) in [
        ("", "c0023adeb25015638336e1a1fa705856"),
        (", qop=\"auth-int, auth\"", "23c15765bb0cd20f2a5095f218997d1e"),
        (", qop=auth-int", "a5daec5a9ab188562464d4b1da1bc6fe"),
        (", qop=auth, algorithm=MD5-sess", "05e07fcb9698f72b65d0309cc3cefb46"),
        (", qop=auth, algorithm=SHA-256", "13e4477c7d4a58b61e8c9b76cc260562"),
    ] {
        let challenge = format!(r#"Digest realm="r\"", nonce="n", opaque="o"{more}"#);
        let challenge = Challenge::read(challenge.as_bytes()).unwrap();
        let answer = challenge.answer(("me", "pw"), &request, 2, "c");
        for part in [&format!("response=\"{digest}"), r#"realm="r\"""#, r#"opaque="o""#] {
            assert!(answer.contains(part), "{part} in {answer}");
        }
    }
    for other in ["Basic realm=r", "Digest nonce=n, algorithm=AKAv1-MD5", "Digest nonce=n, qop=x"] {
        assert!(Challenge::read(other.as_bytes()).is_none(), "{other}");
    }
}
