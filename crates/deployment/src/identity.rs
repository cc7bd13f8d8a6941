//! The keys of a host. Each host is its own CA, and the directory lists the CAs that count.
//!
//! So no private key ever leaves a host, a certificate is renewed without any other host, and a
//! host is shut out by replacing one entry.

use std::net::IpAddr;
use std::time::{Duration, SystemTime};

use node_config::source::applied::digest;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::entries::Member;
use crate::home::{Home, TOKEN};
use crate::layout::Host;
use crate::{About as _, Outcome};

pub(crate) const CA: &str = "host-ca.pem";
const CA_KEY: &str = "host-ca.key";
/// The certificate and its key, in one file so that they change together.
pub(crate) const CERTIFICATE: &str = "host.pem";
/// What every host's certificate names. Its CA says which host it is.
pub(crate) const NAME: &str = "host.rehome";

const DAY: Duration = Duration::from_hours(24);
const VALID_DAYS: u32 = 90;
const RENEW_DAYS_BEFORE: u32 = 60;

/// 256 random bits in hexadecimal digits.
pub(crate) fn random() -> Outcome<String> {
    let bytes = ring::rand::generate::<[u8; 32]>(&ring::rand::SystemRandom::new());
    Ok(admission::hex(&bytes.about("the system gives no random bytes")?.expose()))
}

fn authority(key: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let name = format!("Rehome host {:.16}", digest(&key.public_key_pem()));
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

/// Makes the CA and the token, unless the home has them.
pub(crate) fn make(home: &Home) -> Outcome<Member> {
    if !home.path(TOKEN).exists() {
        let key = KeyPair::generate().about(CA_KEY)?;
        home.write(CA_KEY, key.serialize_pem())?;
        home.write(CA, authority(&key).self_signed(&key).about(CA)?.pem())?;
        home.write(TOKEN, random()?)?;
    }
    Ok(Member { ca: home.read(CA)?, token: digest(&home.read(TOKEN)?), second_token: None })
}

/// Makes a new certificate if the present one is old, or lacks a name. Says whether it has.
pub(crate) fn renew(home: &Home, host: &Host, ips: [IpAddr; 2], now: SystemTime) -> Outcome<bool> {
    let site = node_tls::own::default_name(host.site);
    let mut names = vec![NAME.into(), site, host.address.clone()];
    names.extend(ips.map(|ip| ip.to_string()));
    names.dedup();
    let is_good = CertificateDer::from_pem_file(home.path(CERTIFICATE)).is_ok_and(|present| {
        let ends_s = node_tls::x509::ends_at(&present).unwrap_or(0).unsigned_abs();
        // One that ends too late was made under a wrong clock, and is not valid yet.
        let fitting = now + RENEW_DAYS_BEFORE * DAY..now + (VALID_DAYS + 1) * DAY;
        fitting.contains(&(SystemTime::UNIX_EPOCH + Duration::from_secs(ends_s)))
            && names.iter().all(|name| node_tls::names(&present, name))
    });
    if is_good {
        return Ok(false);
    }
    let ca_key = KeyPair::from_pem(&home.read(CA_KEY)?).about(CA_KEY)?;
    let mut params = CertificateParams::new(names).about(CERTIFICATE)?;
    params.distinguished_name.push(DnType::CommonName, &host.name);
    (params.not_before, params.not_after) = ((now - DAY).into(), (now + VALID_DAYS * DAY).into());
    params.extended_key_usages = vec![ServerAuth, ClientAuth];
    params.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate().about(CERTIFICATE)?;
    let signed = params.signed_by(&key, &Issuer::new(authority(&ca_key), ca_key));
    home.write(CERTIFICATE, signed.about(CERTIFICATE)?.pem() + &key.serialize_pem())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_renewed_monthly_and_for_a_new_address_or_a_corrected_clock() {
        let folder = test_support::scratch::Scratch::new("identity");
        let home = Home(folder.path().into());
        let first = make(&home).unwrap();
        let host: Host = toml::from_str("name = 'a'\nsite = 1\naddress = 'a.test'").unwrap();
        let renews = |day: u32, ip| {
            renew(&home, &host, [[10, 0, 0, ip].into(); 2], SystemTime::now() + day * DAY).unwrap()
        };
        assert!(renews(0, 1) && !renews(29, 1) && renews(31, 1) && !renews(32, 1));
        assert!(renews(32, 2) && renews(0, 2));
        assert!(make(&home).unwrap() == first);
    }
}
