//! The section `[stir_shaken]`: whose calls are verified, and for whom calls are signed.
//!
//! It reads the files of keys and certificates, and fetches nothing.

mod key;

use std::collections::BTreeMap;
use std::path::PathBuf;

use admission::Network;
use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;
pub use key::Key;

/// `[stir_shaken]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Section {
    /// What takes the place of the first digits of a number without `+`.
    pub national: BTreeMap<String, String>,
    /// Calls are signed.
    pub sign: Option<Sign>,
    /// Calls are verified.
    pub verify: Option<Verify>,
}

/// `[stir_shaken.sign]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Sign {
    /// The trunks and peers that get signatures. A signature shows the number even of a caller who
    /// withholds it.
    pub to: Vec<String>,
    /// The operator's certificate.
    pub cert_file: PathBuf,
    /// The P-256 key of `cert_file`, in PEM form.
    pub key_file: PathBuf,
    /// The `https` address at which you publish the certificate with its chain. It or `url_file` is
    /// needed.
    pub url: Option<String>,
    /// A file that holds `url`.
    pub url_file: Option<PathBuf>,
    /// Peers, each with the prefixes of its numbers.
    #[serde(default)]
    pub customers: BTreeMap<String, Vec<String>>,
}

/// `[stir_shaken.verify]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Verify {
    /// The trunks and peers whose calls are verified.
    pub from: Vec<String>,
    /// The root certificates of your country's STIR authorities, in PEM form; it is read again when
    /// it has changed.
    pub authorities_file: PathBuf,
    /// What becomes of a call whose signature does not hold. Default: `pass`.
    #[serde(default)]
    pub on_failure: Policy,
    /// What becomes of a call without a signature. Default: `pass`.
    #[serde(default)]
    pub on_missing: Policy,
    /// How far the time of a signature may be off. 1 to 3600.
    #[serde(default = "number::<60>")]
    pub fresh_s: u64,
    /// How long a call waits for a certificate. 100 to 20000.
    #[serde(default = "number::<2_000>")]
    pub fetch_ms: u64,
    /// After this time a certificate is fetched again. 1 to 604800.
    #[serde(default = "number::<3_600>")]
    pub cache_s: u64,
    /// Addresses and networks that are not public, and from which certificates may be fetched.
    #[serde(default)]
    pub networks: Vec<String>,
    /// The authorities of the HTTPS servers. Default: those of the system.
    pub https_ca_file: Option<PathBuf>,
}

/// What becomes of a call that is not verified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Policy {
    /// It goes on, and its `verstat` tells.
    #[default]
    Pass,
    /// It gets the status of RFC 8224 §6.2.2.
    Refuse,
}

fn number<const N: u64>() -> u64 {
    N
}

/// Each number that the file gives to users, with that user's `name@domain`. The main number of a
/// trunk has none, since all users call with it.
pub fn numbers_of_users(config: &Resolved) -> Vec<(String, Option<String>)> {
    let rung = config.ring.iter().flat_map(|ring| &ring.numbers);
    let of_trunks = config.trunk.iter().flat_map(|trunk| &trunk.numbers);
    let own = rung
        .chain(of_trunks.map(|(user, number)| (number, user)))
        .filter_map(|(it, user)| Some((it.clone(), Some(super::trunk::user_of(config, user)?))));
    own.chain(config.trunk.iter().filter_map(|trunk| Some((trunk.number.clone()?, None)))).collect()
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let section = config.stir_shaken.as_ref().filter(|_| config.role.has_engine());
    let Some(section) = section else { return };
    if section.sign.is_none() && section.verify.is_none() {
        let remedy = "add [stir_shaken.sign], [stir_shaken.verify] or both";
        findings.mistake(&["stir_shaken"], "no call is signed or verified".into(), remedy);
    }
    for (dialled, whole) in &section.national {
        if !dialled.bytes().all(|it| it.is_ascii_digit()) || !is_prefix(whole) {
            findings.mistake(
                &["stir_shaken", "national"],
                format!("{dialled:?} = {whole:?} does not make a number international"),
                "write digits, and `+` with digits, like { \"00\" = \"+\", \"0\" = \"+49\" }",
            );
        }
    }
    if let Some(sign) = &section.sign {
        check_sign(config, sign, findings);
    }
    if let Some(verify) = &section.verify {
        check_verify(config, verify, findings);
    }
}

fn is_prefix(text: &str) -> bool {
    text.strip_prefix('+').is_some_and(|digits| digits.bytes().all(|it| it.is_ascii_digit()))
}

fn check_peers<'a>(
    config: &Resolved,
    path: &[&str],
    names: impl IntoIterator<Item = &'a String>,
    findings: &mut Findings<'_>,
) {
    let peers = config.peer.iter().filter(|peer| !peer.login).map(|peer| &peer.name);
    let known: Vec<&String> = peers.chain(config.trunk.iter().map(|trunk| &trunk.name)).collect();
    for name in names.into_iter().filter(|name| !known.contains(name)) {
        if config.why_no_objects().is_none() && config.lacks_name(name) {
            continue;
        }
        let remedy = "write the `name` of a [[trunk]], or of a [[peer]] without `login`";
        findings.mistake(path, format!("there is no peer or trunk {name:?}"), remedy);
    }
}

fn check_sign(config: &Resolved, sign: &Sign, findings: &mut Findings<'_>) {
    let path = |key| ["stir_shaken", "sign", key];
    check_peers(config, &path("to"), &sign.to, findings);
    check_peers(config, &path("customers"), sign.customers.keys(), findings);
    for wrong in sign.customers.values().flatten().filter(|it| !is_prefix(it)) {
        let what = format!("{wrong:?} is not the beginning of an international number");
        findings.mistake(&path("customers"), what, "write `+` and digits, like \"+1202555\"");
    }
    let key = match Key::read(sign) {
        Ok(key) => key,
        Err(unusable) => {
            let remedy = "name the certificate and its P-256 key, both in PEM form, and in `url` \
                          or `url_file` the https address of that certificate";
            return findings.mistake(&path(unusable.word), unusable.what, remedy);
        }
    };
    // These are no mistakes, because calls that are not signed are better than none.
    let left_s = key.left_s();
    let what = if left_s < 0 {
        "the certificate has ended, so no call is signed: renew it".into()
    } else if left_s.unsigned_abs() < node_tls::ENDS_SOON.as_secs() {
        format!("the certificate ends in {} days: renew it", left_s / 86_400)
    } else if !key.has_tn_auth_list {
        "the certificate has no TNAuthList, so others will not trust the signatures".into()
    } else {
        return;
    };
    findings.warning(&path("cert_file"), &what);
}

fn check_verify(config: &Resolved, verify: &Verify, findings: &mut Findings<'_>) {
    let path = |key| ["stir_shaken", "verify", key];
    check_peers(config, &path("from"), &verify.from, findings);
    for (key, value, least, most) in [
        ("fresh_s", verify.fresh_s, 1, 3_600),
        ("fetch_ms", verify.fetch_ms, 100, 20_000),
        ("cache_s", verify.cache_s, 1, 604_800),
    ] {
        if !(least..=most).contains(&value) {
            let what = format!("{key} = {value} is not from {least} to {most}");
            findings.mistake(&path(key), what, "leave it out to have the default");
        }
    }
    for wrong in verify.networks.iter().filter(|it| it.parse::<Network>().is_err()) {
        let remedy = "write it like \"10.0.0.7\", \"10.0.0.7:8443\" or \"10.0.0.0/28\"";
        findings.mistake(&path("networks"), format!("{wrong:?} is no address or network"), remedy);
    }
    let authorities = ("authorities_file", Some(&verify.authorities_file));
    for (key, file) in [authorities, ("https_ca_file", verify.https_ca_file.as_ref())] {
        if let Some(Err(unusable)) = file.map(|file| node_tls::roots(key, file)) {
            let remedy = "name a readable file of certificates in PEM form";
            findings.mistake(&path(key), unusable.what, remedy);
        }
    }
}
