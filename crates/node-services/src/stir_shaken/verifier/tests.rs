//! Made-up chains in the forms that authorities issue, and a repository on loopback.

use node_tls::x509::{inside, signed_part};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, DnType, IsCa, KeyPair,
    SigningKey,
};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair};

use super::*;
use crate::stir_shaken::passport::{self, Claims, Number};

type Issued = CertifiedIssuer<'static, KeyPair>;

const POLICIES: &[u64] = &[2, 5, 29, 32];

/// A root, an intermediate and a leaf, each with this critical extension.
fn issue(critical: &[u64]) -> [Issued; 3] {
    let params = |name: &str| {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        let mut extension =
            CustomExtension::from_oid_content(critical, b"\x30\x05\x30\x03\x06\x01\x2a".into());
        extension.set_criticality(true);
        let code = b"\x30\x08\xa0\x06\x16\x041234".into();
        let list = CustomExtension::from_oid_content(&[1, 3, 6, 1, 5, 5, 7, 1, 26], code);
        params.custom_extensions = vec![extension, list];
        if name != "leaf" {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        params
    };
    let key = || KeyPair::generate().unwrap();
    let root = Issued::self_signed(params("root"), key()).unwrap();
    let between = Issued::signed_by(params("between"), key(), &root).unwrap();
    let leaf = Issued::signed_by(params("leaf"), key(), &between).unwrap();
    [root, between, leaf]
}

/// The same certificate with a NULL behind the identifier of its signature.
fn with_null(certificate: &[u8], by: &KeyPair) -> Vec<u8> {
    const PLAIN: &[u8] = b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02";
    let wrapped = |tag: u8, parts: &[&[u8]]| {
        let head = match u16::try_from(parts.concat().len()).unwrap().to_be_bytes() {
            [0, low @ ..0x80] => vec![tag, low],
            [0, low] => vec![tag, 0x81, low],
            [high, low] => vec![tag, 0x82, high, low],
        };
        [head, parts.concat()].concat()
    };
    let id = wrapped(0x30, &[&PLAIN[2..], b"\x05\0"]);
    let fields = signed_part(certificate).and_then(inside).unwrap();
    let at = fields.windows(PLAIN.len()).position(|it| it == PLAIN).unwrap();
    let signed = wrapped(0x30, &[&fields[..at], &id, &fields[at + PLAIN.len()..]]);
    wrapped(0x30, &[&signed, &id, &wrapped(3, &[b"\0", &by.sign(&signed).unwrap()])])
}

#[test]
fn a_critical_policy_and_a_null_parameter_pass_and_nothing_else_is_relaxed() {
    let passes = |root: &Issued, between: &[u8], leaf: &Issued| {
        let mut roots = RootCertStore::empty();
        roots.add(root.der().clone()).unwrap();
        check(&[leaf.der().clone(), between.to_vec().into()], &roots).map(drop)
    };
    let [root, between, leaf] = issue(POLICIES);
    assert_eq!(passes(&root, between.der(), &leaf), Ok(()));
    assert_eq!(passes(&root, &with_null(between.der(), root.key()), &leaf), Ok(()));
    assert!(passes(&root, &with_null(between.der(), leaf.key()), &leaf).is_err());
    for at in 0..between.der().len() {
        let mut damaged = between.der().to_vec();
        damaged[at] ^= 0xff;
        assert!(passes(&root, &damaged, &leaf).is_err(), "byte {at}");
    }
    let [root, between, leaf] = issue(&[2, 5, 29, 36]);
    assert!(passes(&root, between.der(), &leaf).is_err_and(|why| why.contains("Critical")));
}

/// Serves one of `bodies` to each connection. Gives its URL and its own certificate.
async fn repository(bodies: [String; 2]) -> (String, String) {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = own.signing_key.serialize_der().try_into().unwrap();
    let config = rustls::ServerConfig::builder().with_no_client_auth();
    let config = config.with_single_cert(vec![own.cert.der().clone()], key).unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    tokio::spawn(async move {
        for body in bodies {
            let stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            let respond =
                move |_| std::future::ready(hyper::Response::builder().body(body.clone()));
            let (stream, service) =
                (hyper_util::rt::TokioIo::new(stream), hyper::service::service_fn(respond));
            tokio::spawn(
                hyper::server::conn::http1::Builder::new().serve_connection(stream, service),
            );
        }
    });
    (url, own.cert.pem())
}

#[tokio::test]
async fn a_second_identity_counts_and_a_good_chain_outlasts_half_of_one() {
    let scratch = test_support::scratch::Scratch::new("stir-repository");
    let [root, between, leaf] = issue(POLICIES);
    let (url, https) = repository([leaf.pem() + &between.pem(), leaf.pem()]).await;
    let section = serde_json::json!({
        "from": [], "networks": ["127.0.0.1"], "fresh_s": 3_600, "cache_s": 0, "fetch_ms": 60_000,
        "authorities_file": scratch.write("root", root.pem()),
        "https_ca_file": scratch.write("https", &https),
    });
    let counts = Arc::new(Counts::default());
    let verifier =
        Verifier::open(&serde_json::from_value(section).unwrap(), counts.clone()).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&ES256, &leaf.key().serialize_der(), &SystemRandom::new());
    let (dest, orig) = (Number { tn: vec!["2".into()] }, Number { tn: "1".into() });
    let claims = Claims { attest: "A".into(), dest, iat: now_s(), orig, origid: "x".into() };
    let asked = Asked {
        identity: Some("unreadable".into()),
        further: vec![passport::signed(&claims, &url, &key.unwrap()).unwrap()],
        caller: Some("1".into()),
        callee: Some("2".into()),
        target: None,
        has_more: true,
    };
    for fetches in 1..=2 {
        assert_eq!(verifier.verify(&asked).await, Ok("A".into()));
        assert_eq!(lock(&counts.0)["fetched"], fetches);
        assert_eq!(lock(&counts.0)["identities_skipped"], fetches);
    }
}
