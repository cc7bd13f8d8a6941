//! `rehome renew`: the hook by which a certificate that certbot renews at one host reaches all.
//!
//! The hook changes nothing else, so an edit of the working copy that is under way is not applied.

use std::path::{Path, PathBuf};

use node_config::sections::applications::Compiled;
use node_tls::sip::Identity;
use node_tls::x509::dns_names;
use serde_json::{Value, json};

use super::{Report, apply};
use crate::home::{FILES, Home};
use crate::proposal::Proposal;
use crate::{About as _, Outcome};

const WAIT_S: u64 = 20;

pub(super) fn renew(home: &Home, folder: Option<PathBuf>, compiled: &Compiled) -> Outcome<Report> {
    let folder = folder.or_else(|| std::env::var_os("RENEWED_LINEAGE").map(PathBuf::from));
    let folder = folder.ok_or("name the folder with fullchain.pem and privkey.pem")?;
    let renewed = ["fullchain.pem", "privkey.pem"];
    let names = names_of(&folder, renewed)?;
    let store = home.store()?;
    let old = Proposal::in_force(&store)?;
    let mut new = Proposal::in_force(&store)?;
    let file: Value = toml::from_str(&old.settings.text).about(&old.name)?;
    let is_replaced = |paths: &[&str; 2]| {
        let had = names_of(&home.path(FILES), *paths).unwrap_or_default();
        let travels = paths.iter().all(|path| old.settings.files.contains_key(*path));
        travels && !had.is_empty() && had.iter().all(|name| names.contains(name))
    };
    let replaced: Vec<_> = identities(&file).into_iter().filter(is_replaced).collect();
    if replaced.is_empty() {
        let text = format!(
            "Nothing was changed: no certificate that travels is only for {}.",
            names.join(", ")
        );
        return Ok(Report { text, json: json!({ "outcome": "unchanged" }), status: 1 });
    }
    let read = |name: &str| std::fs::read(folder.join(name)).about(name);
    let chain = read(renewed[0])?;
    let key = read(renewed[1])?;
    for [chain_path, key_path] in replaced {
        if chain_path == key_path {
            new.settings.attach(key_path, &[&chain[..], &key].concat(), &mut new.contents);
        } else {
            new.settings.attach(chain_path, &chain, &mut new.contents);
            new.settings.attach(key_path, &key, &mut new.contents);
        }
    }
    apply::propose(home, &old, &new, Some(WAIT_S), compiled)
}

/// Also checks that the key fits the certificate.
fn names_of(folder: &Path, [certificate, key]: [&str; 2]) -> Outcome<Vec<String>> {
    let identity = Identity { certificate: folder.join(certificate), key: folder.join(key) };
    let read = identity.read().map_err(|why| why.to_string())?;
    Ok(read.cert.first().map(|leaf| dns_names(leaf)).unwrap_or_default())
}

/// The paths of each certificate for SIP, the console or pages, and of its key.
fn identities(file: &Value) -> Vec<[&str; 2]> {
    let listeners = file["listener"].as_array().into_iter().flatten();
    let more = listeners.clone().filter_map(|it| it["more_certificates"].as_array()).flatten();
    let all = listeners.chain(more).chain([&file["connections"], &file["admin"], &file["web"]]);
    all.filter_map(|it| Some([it["certificate"].as_str()?, it["key"].as_str()?])).collect()
}
