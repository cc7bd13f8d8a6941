//! Two ways to judge the other end of a SIP connection that the TLS library lacks.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use webpki::{EndEntityCert, KeyUsage};

use crate::provider;

/// id-kp-sipDomain, 1.3.6.1.5.5.7.3.20 (RFC 5924).
const SIP_DOMAIN: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x03\x14";

fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

/// Also takes a client whose certificate is for a server or for SIP. A carrier shows the same one
/// in both roles, and public CAs no longer issue any for clients.
#[derive(Debug)]
struct SipClient {
    usual: Arc<dyn ClientCertVerifier>,
    roots: Arc<RootCertStore>,
}

pub(crate) type Built = Result<Arc<dyn ClientCertVerifier>, VerifierBuilderError>;

pub(crate) fn of_clients(roots: Arc<RootCertStore>) -> Built {
    WebPkiClientVerifier::builder_with_provider(roots, provider()).build()
}

pub(crate) fn of_sip(roots: Arc<RootCertStore>) -> Built {
    Ok(Arc::new(SipClient { usual: of_clients(roots.clone())?, roots }))
}

impl ClientCertVerifier for SipClient {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.usual.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let is_for = |purpose: KeyUsage| {
            let Ok(leaf) = EndEntityCert::try_from(leaf) else { return false };
            let roots = &self.roots.roots;
            leaf.verify_for_usage(algorithms().all, roots, chain, now, purpose, None, None).is_ok()
        };
        let others = [KeyUsage::server_auth(), KeyUsage::required_if_present(SIP_DOMAIN)];
        match self.usual.verify_client_cert(leaf, chain, now) {
            Err(_) if others.into_iter().any(is_for) => Ok(ClientCertVerified::assertion()),
            verdict => verdict,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, leaf, signed, &algorithms())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, leaf, signed, &algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}

/// Takes the server that has one particular certificate, until that expires.
#[derive(Debug)]
struct Pinned(Vec<u8>);

/// A client for a listener of our own, whose CA this machine need not know. `leaf` is in DER.
pub fn client_of(leaf: Vec<u8>) -> ClientConfig {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has both versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned(leaf)))
        .with_no_client_auth()
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if **leaf != *self.0 {
            return Err(Error::General("it shows another certificate than its file has".into()));
        }
        if crate::examine::ends_at(leaf).is_some_and(|end| end < now.as_secs()) {
            return Err(rustls::CertificateError::Expired.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, leaf, signed, &algorithms())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, leaf, signed, &algorithms())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}
