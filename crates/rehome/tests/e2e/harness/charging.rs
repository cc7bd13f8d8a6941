//! A charging system of two freeDiameter daemons with common books, and the configuration that
//! `docs/operating/diameter.md` gives for it.

use std::collections::BTreeSet;

use admin_api::StatusReply;

use super::certificates::Authority;
use super::servers::freediameter::{Books, Entry, FreeDiameter};
use super::stage::Stage;

/// The values of CC-Request-Type that the prepaid example uses.
pub(crate) const INITIAL: u32 = 1;
pub(crate) const TERMINATION: u32 = 3;

pub(crate) struct Charging {
    pub(crate) peers: [FreeDiameter; 2],
    pub(crate) books: Books,
    pub(crate) authority: Authority,
}

impl Charging {
    pub(crate) fn start(stage: &Stage) -> Self {
        let (books, authority) = (Books::new(&stage.path("books")), Authority::new("carrier"));
        let peers = ["ocs1.example.net", "ocs2.example.net"].map(|name| {
            let files = authority.issue_with(stage.folder(), name, |params| {
                params.subject_alt_names.push(rcgen::SanType::IpAddress([127, 0, 0, 1].into()));
            });
            let files = [&files.cert_file, &files.key_file, &files.ca_file];
            FreeDiameter::start(&books, name, files.map(|file| file.as_path()))
        });
        Self { peers, books, authority }
    }

    /// The first configuration of the page, with these peers and with `more` after its names.
    pub(crate) fn service(&self, more: &str) -> String {
        let page = include_str!("../../../../../docs/operating/diameter.md");
        let block = page.split("```").find_map(|block| block.strip_prefix("toml"));
        let realm = "origin_realm = \"example.net\"\n";
        let mut text = block.expect("the page has it").replace(realm, &format!("{realm}{more}"));
        for (host, peer) in ["//ocs1.example.net", "//ocs2.example.net"].iter().zip(&self.peers) {
            text = text.replace(host, &format!("//127.0.0.1:{}", peer.port));
        }
        text
    }

    /// The booked requests of credit control that have this type.
    pub(crate) fn booked(&self, kind: u32) -> Vec<Entry> {
        let all = self.books.booked().into_iter();
        all.filter(|entry| (entry.command, entry.kind) == (272, kind)).collect()
    }

    /// Checks that each request was a copy of the one that is booked for its session and type, by
    /// both rules with which a server finds duplicates, and that it was flagged. Gives the
    /// number of duplicates.
    pub(crate) fn duplicates(&self) -> usize {
        let (journal, booked) = (self.books.journal(), self.books.booked());
        for entry in &journal {
            let same =
                booked.iter().filter(|it| it.kind == entry.kind && it.session == entry.session);
            let same: Vec<_> = same.map(|it| (it.number, &it.origin)).collect();
            assert_eq!(same, [(entry.number, &entry.origin)], "{entry:?}");
        }
        let unflagged: Vec<_> = journal.iter().filter(|it| !it.has_t_flag).collect();
        let firsts: BTreeSet<_> = unflagged.iter().map(|it| &it.origin).collect();
        assert_eq!(firsts.len(), unflagged.len(), "a duplicate lacks the T flag");
        let origins: BTreeSet<_> = booked.iter().map(|it| &it.origin).collect();
        assert_eq!(origins.len(), booked.len(), "two requests have one End-to-End Identifier");
        journal.len().saturating_sub(booked.len())
    }
}

/// Whether all peers of all services take requests.
pub(crate) fn is_connected(status: &StatusReply) -> bool {
    let services = status.ports.iter().filter(|port| port.kind == "service");
    services.flat_map(|port| &port.addresses).all(|peer| peer.trouble.is_none())
}
