//! The rules that need no call: numbers, attestations, what a certificate covers, and bounds.

use std::collections::BTreeMap;

use interface::identity::Identity;
use node_config::fixtures::{node_config, node_text};
use node_tls::x509::{self as certificate, TnAuthList, now_s};
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair};
use sip_message::{HeaderName, Headers};
use test_support::certificates::Authority;

use super::attestation::Rules;
use super::numbers::Numbers;
use super::passport::{self, Claims, Number, Passport};
use super::verifier::{Asked, CACHED_MAX, Fault};
use super::*;

fn numbers(rules: &[(&str, &str)]) -> Numbers {
    let rules = rules.iter().map(|(dialled, whole)| ((*dialled).into(), (*whole).into()));
    Numbers(rules.collect(), telephone::Plan::default())
}

#[test]
fn the_country_makes_numbers_international_where_no_rule_is_given() {
    let numbers = Numbers::of(&node_config::fixtures::node_config("country = 'US'"));
    let signed = ["2125550100", "011442079460000", "911"].map(|it| numbers.canonical(it).unwrap());
    assert_eq!(signed, ["12125550100", "442079460000", "911"]);
}

#[test]
fn a_number_is_made_international_by_its_longest_prefix() {
    let germany = numbers(&[("00", "+"), ("0", "+49")]);
    let america = numbers(&[("011", "+"), ("1", "+1"), ("", "+1")]);
    for (numbers, uri, expected) in [
        (&germany, "sip:030123456@a.test", Some("4930123456")),
        (&germany, "tel:0044-20-7946;ext=1", Some("44207946")),
        (&germany, "sip:%2B4930123456;npdi@a.test;user=phone", Some("4930123456")),
        (&america, "sip:2025550100@a.test", Some("12025550100")),
        (&america, "sip:12025550100@a.test", Some("12025550100")),
        (&america, "sip:911@a.test", Some("911")),
        (&america, "sip:alice@a.test", None),
        (&america, "sip:+1234567890123456@a.test", None),
    ] {
        assert_eq!(numbers.of_uri(&uri.parse().unwrap()).as_deref(), expected, "{uri}");
    }
}

#[test]
fn the_attestation_is_what_admission_has_proven_of_the_number_shown() {
    let owners = [("12025550101", Some("al@a.test")), ("12025550100", None)];
    let rules = Rules {
        numbers: Numbers::default(),
        owners: owners.map(|(number, user)| (number.to_owned(), user.map(str::to_owned))).into(),
        customers: BTreeMap::from([("pbx".into(), vec!["+1303555".into()])]),
    };
    for (caller, number, is_signed, expected) in [
        ("user=sip:al@a.test proven", "+12025550101", false, "A"),
        ("user=sip:al@a.test proven", "+12025550101", true, "A"),
        ("user=sip:al@a.test", "+12025550101", false, "B"),
        ("user=sip:bo@a.test proven", "+12025550101", false, "B"),
        ("user=sip:bo@a.test proven", "+12025550100", false, "A"),
        ("user=sip:+12025550107@a.test proven", "+12025550107", false, "A"),
        ("peer=pbx", "+13035550100", false, "A"),
        ("peer=pbx", "+12025550100", false, "B"),
        ("peer=gateway", "+13035550100", false, "C"),
        ("peer=gateway", "+13035550100", true, "keep"),
        ("source=192.0.2.1", "+12025550100", true, "none"),
    ] {
        let mut headers = Headers::default();
        headers.push(HeaderName::From, format!("<tel:{number}>;tag=1"));
        if is_signed {
            headers.push(HeaderName::Identity, "a.b.c;ppt=\"shaken\"");
        }
        let identity = Identity::read(caller.as_bytes());
        assert_eq!(rules.attest(Some(&identity), &headers), expected, "{caller} as {number}");
    }
}

#[test]
fn a_certificate_covers_its_numbers_and_ranges_and_a_damaged_one_nothing() {
    let list =
        b"\x30\x23\xa2\x0d\x16\x0b12025550100\xa1\x12\x30\x10\x16\x0b13035550100\x02\x01\x0a";
    let mut params = CertificateParams::default();
    let oid = [1, 3, 6, 1, 5, 5, 7, 1, 26];
    params.custom_extensions.push(CustomExtension::from_oid_content(&oid, list.to_vec()));
    params.not_after = rcgen::date_time_ymd(2033, 5, 18);
    let key = KeyPair::generate().unwrap();
    let der = params.self_signed(&key).unwrap().der().to_vec();
    assert_eq!(certificate::key(&der).as_deref(), Some(key.public_key_raw()));
    assert_eq!(certificate::ends_at(&der), Some(1_999_987_200));
    let found = TnAuthList::of(&der).unwrap();
    let all = ["12025550100", "12025550101", "13035550099", "13035550109", "13035550110"];
    assert_eq!(all.map(|number| found.covers(number)), [true, false, false, true, false]);
    assert!((0..list.len()).all(|end| !TnAuthList(list[..end].to_vec()).covers(all[0])));
    assert!((0..der.len()).all(|end| certificate::key(&der[..end]).is_none()));
}

/// It only asks the rule: nothing is connected to.
#[test]
fn certificates_are_fetched_from_public_addresses_and_from_named_networks() {
    let named = ["10.1.0.0/16".parse::<admission::Network>().unwrap()];
    let is_allowed = |it: &str| repositories::is_allowed(it.parse().unwrap(), &named);
    for address in ["100.128.0.1:443", "172.32.0.1:8443", "[2a00::1]:443", "10.1.2.3:81"] {
        assert!(is_allowed(address), "{address}");
    }
    let others = "100.128.0.1:22 10.2.0.1:443 127.0.0.1:443 0.0.0.0:443 169.254.1.1:443 \
                  172.31.0.1:443 192.168.0.1:443 100.64.0.1:443 255.255.255.255:443 [::1]:443 \
                  [::ffff:127.0.0.1]:443 [fe80::1]:443 [fd00::1]:443 [64:ff9b::a00:1]:443 \
                  [2002:a00:1::]:443";
    for address in others.split(' ') {
        assert!(!is_allowed(address), "{address}");
    }
}

fn identity(url: &str) -> String {
    let key = KeyPair::generate().unwrap().serialize_der();
    let key = EcdsaKeyPair::from_pkcs8(&ES256, &key, &SystemRandom::new()).unwrap();
    let (dest, orig) = (Number { tn: vec!["2".into()] }, Number { tn: "1".into() });
    let claims = Claims { attest: "A".into(), dest, iat: now_s(), orig, origid: "x".into() };
    passport::signed(&claims, url, &key).unwrap()
}

#[test]
fn a_header_whose_parameters_contradict_its_token_is_not_read() {
    let whole = identity("https://a.invalid/1");
    assert!(Passport::read(&whole).is_some());
    for (from, to) in [("invalid/1>", "invalid/2>"), ("=ES256", "=none"), (".", ""), ("ey", "ex")] {
        assert!(Passport::read(&whole.replacen(from, to, 1)).is_none(), "{from}");
    }
}

/// The URLs are without TLS, so none is looked up or connected to.
#[tokio::test]
async fn the_cache_is_bounded_and_remembers_what_has_failed() {
    let folder = test_support::scratch::Scratch::new("stir_cache");
    let ca = Authority::new("sti").issue(folder.path(), "any").ca_file;
    let text =
        format!("from = []\nfresh_s = 3600\nauthorities_file = {ca:?}\nhttps_ca_file = {ca:?}");
    let counts = Arc::new(Counts::default());
    let section: node_config::sections::stir_shaken::Verify = toml::from_str(&text).unwrap();
    let verifier = Verifier::open(&section, counts.clone()).unwrap();
    for number in (0..CACHED_MAX + 5).chain([CACHED_MAX]) {
        let identity = Some(identity(&format!("http://a.invalid/{number}")));
        let (caller, callee) = (Some("1".into()), Some("2".into()));
        let asked = Asked { identity, caller, callee, ..Asked::default() };
        assert_eq!(verifier.verify(&asked).await, Err(Fault::Unavailable));
    }
    let counts = lock(&counts.0).clone();
    assert_eq!((counts["fetch_forbidden"], counts["cache_evicted"]), (CACHED_MAX as u64 + 5, 5));
}

#[test]
fn signatures_follow_a_peer_whose_address_is_changed() {
    const INVITE: &str = "INVITE sip:+12025550100@a.test SIP/2.0\r\n\
        From: <tel:+12025550101>;tag=1\r\nTo: <tel:+12025550100>\r\n\
        Rehome-Identity: attest=A\r\n\r\n";
    let folder = test_support::scratch::Scratch::new("stir_change");
    let own = Authority::new("sti").issue(folder.path(), "own");
    let config = |address: &str| {
        node_config(&format!(
            "peer = [{{ name = 'carrier', address = '{address}' }}]\n\
             [stir_shaken.sign]\nto = ['carrier']\ncert_file = {:?}\nkey_file = {:?}\n\
             url = 'https://a.invalid/1.pem'\n",
            own.cert_file, own.key_file
        ))
    };
    let signed = |signer: &mut Signer| {
        ["127.0.0.2:5060", "127.0.0.3:5060"].map(|to| {
            let sent = signer.leaving(to.parse().unwrap(), INVITE.into());
            String::from_utf8_lossy(&sent).contains("\r\nIdentity: ")
        })
    };
    let mut signer = StirShaken::open(&config("127.0.0.2")).unwrap().signer.unwrap();
    assert_eq!(signed(&mut signer), [true, false]);
    signer.change(&config("127.0.0.3"));
    assert_eq!(signed(&mut signer), [false, true]);
}

#[test]
fn check_names_each_mistake_of_the_section() {
    let folder = test_support::scratch::Scratch::new("stir_check");
    let authority = Authority::new("sti");
    let [one, other] = ["one", "other"].map(|name| authority.issue(folder.path(), name));
    let file = |key: &std::path::Path, more: &str| {
        let text = node_text(&format!(
            "peer = [{{ name = 'carrier', address = '127.0.0.2' }}]\n\
             [stir_shaken.sign]\nto = ['carrier']\ncert_file = {:?}\nkey_file = {key:?}\n{more}",
            one.cert_file
        ));
        match node_config::parse("site.toml", &text, None) {
            Ok((_, warnings)) => format!("{warnings:?}"),
            Err(mistakes) => format!("{mistakes:?}"),
        }
    };
    let url = "url = 'https://a.invalid/1.pem'\n";
    let verify = "[stir_shaken.verify]\nfrom = ['nobody']\nauthorities_file = 'none'\nfresh_s = 0";
    for (said, expected) in [
        (file(&one.key_file, url), "the certificate has no TNAuthList"),
        (file(&other.key_file, url), "line: 7, what: \"the key is of another certificate"),
        (file(&one.key_file, ""), "one of `url` and `url_file`"),
        (file(&one.key_file, "url = 'http://a.invalid/'"), "is no https URL"),
        (file(&one.key_file, "customers = { carrier = ['030'] }"), "an international number"),
        (file(&one.key_file, verify), "there is no peer or trunk"),
        (file(&one.key_file, verify), "cannot read none"),
        (file(&one.key_file, verify), "fresh_s = 0 is not from 1"),
    ] {
        assert!(said.contains(expected), "{expected} in {said}");
    }
}
