//! Checks that the certificate of a carrier leads to an authority (RFC 5280 §6, RFC 8226).
//!
//! webpki validates the path. It is made for the web, and refuses two forms that authorities of
//! SHAKEN issue:
//!
//! - A critical certificatePolicies. Any policy is acceptable here, so webpki gets a copy in which
//!   the extension is not critical. The signature is verified over the bytes that were issued.
//! - A NULL parameter behind ecdsa-with-SHA256, which RFC 5758 §3.2 tells issuers to leave out.

use node_tls::x509::{self as certificate, TnAuthList};
use rustls::RootCertStore;
use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
    UnixTime, alg_id,
};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter};

const ECDSA_SHA256_WITH_NULL: AlgorithmIdentifier =
    AlgorithmIdentifier::from_slice(b"\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02\x05\x00");

/// A certificate that leads to an authority.
pub(super) struct Credential {
    pub(super) key: Vec<u8>,
    /// Its own, and those of the certificates above it: each must cover a number (RFC 9060 §4).
    pub(super) lists: Vec<TnAuthList>,
}

/// What makes a certificate fit for STIR is its TNAuthList, and not a purpose.
struct AnyPurpose;

impl ExtendedKeyUsageValidator for AnyPurpose {
    fn validate(&self, _: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        Ok(())
    }
}

/// An algorithm of webpki that verifies a certificate as it was issued.
#[derive(Debug)]
struct AsIssued<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    id: AlgorithmIdentifier,
    /// The signed part of each copy, with that of its original.
    signed: &'a [(&'a [u8], &'a [u8])],
}

impl SignatureVerificationAlgorithm for AsIssued<'_> {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let found = self.signed.iter().find(|(copy, _)| *copy == message);
        self.algorithm.verify_signature(key, found.ok_or(InvalidSignature)?.1, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

/// The credential of the first certificate, or why it is not trusted.
pub(super) fn check(
    chain: &[CertificateDer<'static>],
    roots: &RootCertStore,
) -> Result<Credential, String> {
    let copies: Vec<CertificateDer<'_>> =
        chain.iter().map(|it| certificate::with_uncritical_policies(it).into()).collect();
    let signed: Vec<_> = std::iter::zip(&copies, chain)
        .filter_map(|(copy, issued)| {
            certificate::signed_part(copy).zip(certificate::signed_part(issued))
        })
        .collect();
    let mut algorithms = Vec::new();
    for &algorithm in webpki::ALL_VERIFICATION_ALGS {
        let id = algorithm.signature_alg_id();
        algorithms.push(AsIssued { algorithm, id, signed: &signed });
        if id == alg_id::ECDSA_SHA256 {
            algorithms.push(AsIssued { algorithm, id: ECDSA_SHA256_WITH_NULL, signed: &signed });
        }
    }
    let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
        algorithms.iter().map(|it| it as _).collect();
    let (leaf, others) = copies.split_first().ok_or("there is none")?;
    let parsed = EndEntityCert::try_from(leaf).map_err(|error| error.to_string())?;
    let now = UnixTime::now();
    let path =
        parsed.verify_for_usage(&algorithms, &roots.roots, others, now, AnyPurpose, None, None);
    let path = path.map_err(|error| error.to_string())?;
    let mut lists = vec![TnAuthList::of(leaf).ok_or("it has no TNAuthList")?];
    lists.extend(path.intermediate_certificates().filter_map(|it| TnAuthList::of(&it.der())));
    let key = certificate::key(leaf).ok_or("its key is not on P-256")?;
    Ok(Credential { key, lists })
}
