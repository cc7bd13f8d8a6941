//! What is found out about this end's certificate before any peer finds it.

use rcgen::ExtendedKeyUsagePurpose;
use test_support::certificates::{Authority, CertificateFiles, Valid, issue};
use test_support::scratch::Scratch;

use super::*;

fn files(files: &CertificateFiles) -> TlsFiles {
    let CertificateFiles { cert_file, key_file, ca_file } = files.clone();
    TlsFiles { cert_file, key_file, ca_file }
}

fn examined(of: &CertificateFiles) -> Examined {
    examine(&Material::read(&files(of)).unwrap(), UnixTime::now())
}

#[test]
fn a_good_certificate_has_no_fault() {
    let scratch = Scratch::new("tls_good");
    let good = Authority::new("good").issue(scratch.path(), "site1.rehome");
    assert_eq!(examined(&good), Examined { is_of_ca: true, ..Examined::default() });
    let leaf = &Material::read(&files(&good)).unwrap().chain[0];
    assert!(examine::names(leaf, "site1.rehome"));
    assert!(!examine::names(leaf, "site2.rehome"));
}

#[test]
fn what_ends_soon_or_has_ended_is_found_whoever_signed_it() {
    let scratch = Scratch::new("tls_dates");
    let (ca, other) = (Authority::new("one"), Authority::new("other"));
    let soon = issue(&ca, scratch.path(), "soon", Valid::For(Duration::from_secs(3 * 86_400 + 60)));
    assert_eq!(examined(&soon).ends_in_days, Some(3));
    let tls = Tls::load(files(&soon), std::iter::empty()).unwrap();
    let left = tls.ends_in().unwrap().as_secs();
    assert!((3 * 86_400..=3 * 86_400 + 60).contains(&left), "{left}");
    let foreign = other.issue(scratch.path(), "foreign");
    for (valid, fault) in [(Valid::Ended, Fault::Ended(1)), (Valid::Later, Fault::NotYetValid)] {
        let one = issue(&ca, scratch.path(), "one", valid);
        assert_eq!(examined(&one).faults, [fault]);
        // Where each site has a CA of its own.
        let ca_file = foreign.ca_file.clone();
        assert_eq!(examined(&CertificateFiles { ca_file, ..one }).faults.len(), 1);
    }
    let ca_file = soon.ca_file;
    let examined = examined(&CertificateFiles { ca_file, ..foreign });
    assert_eq!((examined.faults, examined.is_of_ca), (Vec::new(), false));
}

#[test]
fn another_key_and_half_a_purpose_are_found() {
    let scratch = Scratch::new("tls_key");
    let ca = Authority::new("key");
    let (one, two) = (ca.issue(scratch.path(), "one"), ca.issue(scratch.path(), "two"));
    let mixed = CertificateFiles { key_file: two.key_file, ..one };
    assert!(matches!(examined(&mixed).faults[..], [Fault::Key(_)]));
    assert!(Tls::load(files(&mixed), std::iter::empty()).is_err());
    let half = ca.issue_with(scratch.path(), "half", |params| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    });
    assert_eq!(examined(&half).faults, [Fault::Purpose]);
}

#[test]
fn files_that_are_missing_or_something_else_are_named() {
    let scratch = Scratch::new("tls_files");
    let good = Authority::new("files").issue(scratch.path(), "one");
    let none = scratch.path().join("none.pem");
    let empty = scratch.write("empty.pem", "nothing\n");
    for file in [&none, &empty] {
        let unusable = |files: CertificateFiles| {
            let read = Material::read(&crate::tests::files(&files));
            read.err().expect("it cannot be used").word
        };
        let file = file.clone();
        let cert = CertificateFiles { cert_file: file.clone(), ..good.clone() };
        assert_eq!(unusable(cert), "cert_file");
        let key = CertificateFiles { key_file: file.clone(), ..good.clone() };
        assert_eq!(unusable(key), "key_file");
        assert_eq!(unusable(CertificateFiles { ca_file: file, ..good.clone() }), "ca_file");
    }
}

#[test]
fn a_chain_is_read_whole_or_its_fault_is_named() {
    let scratch = Scratch::new("tls_chain");
    let text = |path: &Path| std::fs::read_to_string(path).unwrap();
    let own = Authority::new("Issuer").issue_with(scratch.path(), "own", |params| {
        let authority_info_access = [1, 3, 6, 1, 5, 5, 7, 1, 1];
        let extension =
            rcgen::CustomExtension::from_oid_content(&authority_info_access, vec![0x30, 0]);
        params.custom_extensions.push(extension);
    });
    let private = Authority::new("Other").issue(scratch.path(), "private");
    let (leaf, issuer) = (text(&own.cert_file), text(&own.ca_file));
    let identity = |chain: &str| sip::Identity {
        certificate: scratch.write("chain.pem", chain),
        key: own.key_file.clone(),
    };

    let joined = identity(&format!("{}{issuer}", leaf.trim_end()));
    assert_eq!((joined.read().unwrap().cert.len(), joined.chain_fault()), (2, None));
    assert_eq!(identity(&text(&private.cert_file)).chain_fault(), None);
    for (rest, cause) in [
        ("", r#"its issuer, "CN=Issuer""#),
        (&text(&private.ca_file), r#"its issuer, "CN=Issuer""#),
        (&issuer[1..], "lacks its BEGIN line"),
    ] {
        let fault = identity(&format!("{leaf}{rest}")).chain_fault().unwrap();
        assert!(fault.contains(cause), "{fault}");
    }
}
