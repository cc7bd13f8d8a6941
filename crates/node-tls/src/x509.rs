//! Reads the fields of a certificate that the TLS library does not expose: the
//! public key, the expiry, and the numbers that it may sign for (RFC 5280 §4.1, RFC 8226 §9).
//!
//! Nothing here says whether a certificate can be trusted.

use x509_parser::asn1_rs::{Any, Class, FromDer, Tag};
use x509_parser::certificate::{X509Certificate, X509CertificateParser};
use x509_parser::nom::Parser;
use x509_parser::oid_registry::{
    OID_EC_P256, OID_KEY_TYPE_EC_PUBLIC_KEY, OID_PKIX_AUTHORITY_INFO_ACCESS,
    OID_X509_EXT_CERTIFICATE_POLICIES,
};

/// 1.3.6.1.5.5.7.1.26.
const TN_AUTH_LIST: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x01\x1a";

/// The extension certificatePolicies begins so if it is critical: 2.5.29.32, and TRUE.
const CRITICAL_POLICIES: &[u8] = b"\x06\x03\x55\x1d\x20\x01\x01\xff";

/// Seconds since 1970, as certificates and signatures count them.
pub fn now_s() -> i64 {
    i64::try_from(node_base::clock::wall_time().0 / 1_000).unwrap_or(i64::MAX)
}

/// The values that follow each other in some bytes of DER, up to the first damaged one.
pub fn values(mut der: &[u8]) -> impl Iterator<Item = Any<'_>> {
    std::iter::from_fn(move || {
        let (rest, value) = Any::from_der(der).ok()?;
        der = rest;
        Some(value)
    })
}

/// What is inside the first value.
pub fn inside(der: &[u8]) -> Option<&[u8]> {
    Some(values(der).next()?.data)
}

/// The contents of extensions stay unparsed, since a stranger may have written them.
fn parsed(certificate: &[u8]) -> Option<X509Certificate<'_>> {
    let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
    Some(parser.parse(certificate).ok()?.1)
}

/// The bytes that the signature of a certificate covers.
pub fn signed_part(certificate: &[u8]) -> Option<&[u8]> {
    let all = inside(certificate)?;
    all.strip_suffix(Any::from_der(all).ok()?.0)
}

/// A copy of a certificate in which certificatePolicies is not marked as critical.
pub fn with_uncritical_policies(certificate: &[u8]) -> Vec<u8> {
    let begins_at = parsed(certificate).and_then(|parsed| {
        let policies = parsed.get_extension_unique(&OID_X509_EXT_CERTIFICATE_POLICIES).ok()?;
        let value = policies.filter(|it| it.critical)?.value;
        let before =
            certificate.get(..value.as_ptr().addr().checked_sub(certificate.as_ptr().addr())?)?;
        before.windows(CRITICAL_POLICIES.len()).rposition(|it| it == CRITICAL_POLICIES)
    });
    let mut copy = certificate.to_vec();
    if let Some(at) = begins_at {
        copy[at + CRITICAL_POLICIES.len() - 1] = 0;
    }
    copy
}

/// For how many seconds it was issued.
pub fn life_s(certificate: &[u8]) -> Option<u64> {
    let validity = parsed(certificate)?.tbs_certificate.validity;
    u64::try_from(validity.not_after.timestamp() - validity.not_before.timestamp()).ok()
}

/// The name of the first certificate's issuer, if a chain should include that issuer and does not.
///
/// A certificate may stand alone if a private root has signed it. Public CAs sign through
/// intermediates, and point to them in the extension authorityInfoAccess (RFC 5280 §4.2.2.1).
pub fn missing_issuer(chain: &[impl AsRef<[u8]>]) -> Option<String> {
    let leaf = parsed(chain.first()?.as_ref())?;
    let points_to_issuer =
        leaf.extensions().iter().any(|it| it.oid == OID_PKIX_AUTHORITY_INFO_ACCESS);
    if chain.len() == 1 && !points_to_issuer {
        return None;
    }
    let issuer = leaf.issuer().to_string();
    let mut certificates = chain.iter().filter_map(|certificate| parsed(certificate.as_ref()));
    let is_included = certificates.any(|certificate| certificate.subject().to_string() == issuer);
    (!is_included).then_some(issuer)
}

/// The host names that it is for.
pub fn dns_names(certificate: &[u8]) -> Vec<String> {
    let der = certificate.into();
    let Ok(leaf) = webpki::EndEntityCert::try_from(&der) else { return Vec::new() };
    leaf.valid_dns_names().map(str::to_owned).collect()
}

/// Its key, if that is a point of P-256 (RFC 5480 §2.1.1).
pub fn key(certificate: &[u8]) -> Option<Vec<u8>> {
    let key = parsed(certificate)?.tbs_certificate.subject_pki;
    let curve = key.algorithm.parameters.as_ref()?.as_oid().ok()?;
    let is_p256 = key.algorithm.algorithm == OID_KEY_TYPE_EC_PUBLIC_KEY && curve == OID_EC_P256;
    is_p256.then(|| key.subject_public_key.data.to_vec())
}

/// When it ends, in seconds since 1970.
pub fn ends_at(certificate: &[u8]) -> Option<i64> {
    Some(parsed(certificate)?.validity().not_after.timestamp())
}

/// The extension that says for which numbers a certificate signs.
#[derive(Clone, Debug)]
pub struct TnAuthList(pub Vec<u8>);

impl TnAuthList {
    /// A certificate that cannot be read has a list that covers nothing.
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let Some(parsed) = parsed(certificate) else { return Some(Self(Vec::new())) };
        let found = parsed.extensions().iter().find(|it| it.oid.as_bytes() == TN_AUTH_LIST)?;
        Some(Self(found.value.to_vec()))
    }

    /// A service provider code stands for any number.
    pub fn covers(&self, number: &str) -> bool {
        let entries = values(inside(&self.0).unwrap_or_default());
        let mut entries = entries.filter(|entry| entry.class() == Class::ContextSpecific);
        entries.any(|entry| match (entry.tag(), inside(entry.data)) {
            (Tag(0), Some(code)) => !code.is_empty(),
            (Tag(1), Some(range)) => is_within(range, number).unwrap_or(false),
            (Tag(2), Some(one)) => one == number.as_bytes(),
            _ => false,
        })
    }
}

fn is_within(range: &[u8], number: &str) -> Option<bool> {
    let mut parts = values(range);
    let (start, count) = (str::from_utf8(parts.next()?.data).ok()?, parts.next()?.as_u64().ok()?);
    let behind = number.parse::<u64>().ok()?.checked_sub(start.parse().ok()?)?;
    Some(number.len() == start.len() && behind < count)
}
