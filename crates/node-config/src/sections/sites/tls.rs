//! The `[sites.tls]` section: its files are checked before anything starts, as the other end of a
//! link would check them.

use std::io;
use std::sync::Arc;

use node_tls::own::default_name;
use node_tls::{Examined, Fault, Material, Tls, examine, names};
use rustls::pki_types::{ServerName, UnixTime};
use vocab::SiteId;

use super::Peer;
use crate::Resolved;
use crate::check::Findings;

impl Resolved {
    /// The TLS of the links to other sites; `None` where none is configured.
    pub fn tls_of_sites(&self) -> io::Result<Option<Arc<Tls>>> {
        let Some(sites) = &self.sites else { return Ok(None) };
        let peers = sites.peer.iter().map(|peer| (SiteId(peer.id), peer.tls_name()));
        match &sites.tls {
            Some(files) => Tls::load(files.clone(), peers).map(|tls| Some(Arc::new(tls))),
            None => self.tls_of_process(peers),
        }
    }

    /// The TLS of the links between engines and state processes, whose one peer is their own site.
    pub fn tls_of_tier(&self) -> io::Result<Option<Arc<Tls>>> {
        let site = self.site.id;
        self.tls_of_process(self.tls.iter().map(|tls| (SiteId(site), tls.name_of(site))))
    }

    fn tls_of_process(
        &self,
        peers: impl Iterator<Item = (SiteId, String)>,
    ) -> io::Result<Option<Arc<Tls>>> {
        let Some(section) = &self.tls else { return Ok(None) };
        let mut tls = Tls::load(section.files(), peers)?;
        tls.allows_plain = section.allow_plain;
        Ok(Some(Arc::new(tls)))
    }
}

impl Peer {
    /// What its certificate must name, in its subject alternative names.
    #[must_use]
    pub fn tls_name(&self) -> String {
        self.tls_name.clone().unwrap_or_else(|| default_name(self.id))
    }
}

/// After the values themselves were checked.
pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(sites) = config.sites.as_ref().filter(|_| config.role.has_tier()) else { return };
    for (index, peer) in sites.peer.iter().enumerate() {
        let Some(name) = &peer.tls_name else { continue };
        let index = index.to_string();
        let path = ["sites", "peer", index.as_str(), "tls_name"];
        if sites.tls.is_none() && config.tls.is_none() {
            findings.mistake(
                &path,
                "`tls_name` is for TLS, and there is no [sites.tls]".into(),
                "add [sites.tls] with `cert_file`, `key_file` and `ca_file`, or remove `tls_name`",
            );
        } else if ServerName::try_from(name.as_str()).is_err() {
            findings.mistake(
                &path,
                format!("`{name}` is no name that a certificate can have"),
                "write a DNS name or an IP address",
            );
        }
    }
    let Some(files) = &sites.tls else { return };
    match Material::read(files) {
        Ok(material) => {
            let examined = examine(&material, UnixTime::now());
            told(&examined, &["sites", "tls"], findings);
            let own = default_name(config.site.id);
            if material.chain.first().is_some_and(|leaf| !names(leaf, &own)) {
                let what = format!(
                    "the certificate does not name `{own}`: the other sites must write in \
                     `sites.peer.tls_name` what it names"
                );
                findings.warning(&["sites", "tls", "cert_file"], &what);
            }
        }
        Err(unusable) => findings.mistake(
            &["sites", "tls", unusable.word],
            unusable.what,
            "name an existing file in PEM that this user may read",
        ),
    }
}

/// `table` is the one that names the files.
pub(crate) fn told(examined: &Examined, table: &[&str], findings: &mut Findings<'_>) {
    let [cert, key] = ["cert_file", "key_file"].map(|word| [table, &[word]].concat());
    for fault in &examined.faults {
        match fault {
            Fault::Ended(days) => findings.mistake(
                &cert,
                format!("the certificate, or one that it is signed by, ended {days} days ago"),
                "put a new one in its place; a process that runs takes it without a restart",
            ),
            Fault::NotYetValid => findings.mistake(
                &cert,
                "the certificate is not valid yet".into(),
                "look at the machine's clock, and at the dates of the certificate",
            ),
            Fault::Key(what) => findings.mistake(
                &key,
                what.clone(),
                "name the key that the certificate was made for",
            ),
            Fault::Purpose => findings.mistake(
                &cert,
                "the certificate may not be used at both ends of a link".into(),
                "make it with `extendedKeyUsage = serverAuth, clientAuth`: a site dials, and is \
                 dialled",
            ),
            Fault::Other(what) => findings.mistake(
                &cert,
                what.clone(),
                "make it anew; `docs/operating/certificates.md` has the commands",
            ),
        }
    }
    if let Some(days) = examined.ends_in_days {
        findings.warning(&cert, &format!("the certificate ends in {days} days"));
    }
    if !examined.is_of_ca {
        findings.warning(
            &cert,
            "the certificate is not signed by what is in `ca_file`: the other sites need its CA \
             in theirs",
        );
    }
}
