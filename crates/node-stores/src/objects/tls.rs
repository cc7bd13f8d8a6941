//! TLS 1.3 for the storage channel and for links, with raw public keys (RFC 7250) in place of
//! certificates.
//!
//! Each end shows the Ed25519 key that is derived from the site's secret, and accepts only such a
//! key. So the channel needs no CA, and follows a rotation of the secret.

use std::io;
use std::sync::Arc;

use node_tls::own::Io;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::{CryptoProvider, ring, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error,
    PeerIncompatible, ServerConfig, SignatureScheme,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use vocab::{SigningKey, TokenSecret};

const STRANGER: &str = "the other end has another `site.secret`";
const PURPOSE: &[u8] = b"rehome storage 2";
/// What precedes the 32 bytes of an Ed25519 key in PKCS #8.
const PKCS8: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// Makes the handshake as the client. Both ends prove that they know the secret.
pub async fn connect<S: Io>(stream: S, secret: &TokenSecret) -> io::Result<TlsStream<S>> {
    let (own, known) = keys(secret).map_err(io::Error::other)?;
    let mut config = ClientConfig::builder_with_provider(known.provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(known)
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(own)));
    config.resumption = Resumption::disabled();
    // An address is neither sent nor verified.
    let name = ServerName::from(std::net::Ipv4Addr::UNSPECIFIED);
    match TlsConnector::from(Arc::new(config)).connect(name, stream).await {
        Ok(stream) => Ok(stream.into()),
        Err(error) => match error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()) {
            Some(Error::InvalidCertificate(_)) => Err(io::Error::other(STRANGER)),
            Some(_) | None => Err(error),
        },
    }
}

/// The other end of [`connect`].
pub async fn accept<S: Io>(stream: S, secret: &TokenSecret) -> io::Result<TlsStream<S>> {
    let (own, known) = keys(secret).map_err(io::Error::other)?;
    let mut config = ServerConfig::builder_with_provider(known.provider.clone())
        .with_protocol_versions(&[&TLS13])
        .map_err(io::Error::other)?
        .with_client_cert_verifier(known)
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(own)));
    config.send_tls13_tickets = 0;
    Ok(TlsAcceptor::from(Arc::new(config)).accept(stream).await?.into())
}

fn keys(secret: &TokenSecret) -> Result<(Arc<CertifiedKey>, Arc<Known>), Error> {
    let (own, second) = (key_pair(secret.current())?, secret.second().map(key_pair).transpose()?);
    let public = second.into_iter().flat_map(|pair| pair.cert).chain(own.cert.clone()).collect();
    Ok((Arc::new(own), Arc::new(Known { public, provider: Arc::new(ring::default_provider()) })))
}

fn key_pair(key: &SigningKey) -> Result<CertifiedKey, Error> {
    let pair = ring::sign::any_eddsa_type(
        &[PKCS8, &node_base::keyring::derive(key, PURPOSE)].concat().into(),
    )?;
    let public = pair.public_key().ok_or(Error::NoCertificatesPresented)?.to_vec();
    Ok(CertifiedKey::new(vec![public.into()], pair))
}

/// The public keys that the other end may show.
#[derive(Debug)]
struct Known {
    public: Vec<CertificateDer<'static>>,
    provider: Arc<CryptoProvider>,
}

impl Known {
    fn check(&self, shown: &CertificateDer<'_>) -> Result<(), Error> {
        match self.public.iter().any(|key| key[..] == shown[..]) {
            true => Ok(()),
            false => Err(CertificateError::UnknownIssuer.into()),
        }
    }
}

/// The methods that the verifiers of both ends have alike.
macro_rules! verifies_raw_keys {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            verify_tls13_signature_with_raw_key(message, &key[..].into(), signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for Known {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(shown).map(|()| ServerCertVerified::assertion())
    }

    verifies_raw_keys!();
}

impl ClientCertVerifier for Known {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        shown: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(shown).map(|()| ClientCertVerified::assertion())
    }

    verifies_raw_keys!();
}
