//! Hands a changed configuration to the cores of a process. Nothing here waits.

use std::sync::Arc;

use node_config::Config;
use node_config::offices::Update;
use node_config::sections::trunk::table::Entry;
use vocab::Instant;

use super::{EngineShell, Site, give};
use crate::net::capture::Capture;

impl Site {
    pub(super) fn update(&mut self, now: Instant, update: Update) {
        let Update { file, trunks, gone_trunks, own, tenants } = update;
        if let Some(file) = file {
            self.change(file);
        }
        let Some(shell) = &mut self.engine else { return };
        trunks.iter().for_each(|entry| self.config.trunks.insert(entry.clone()));
        gone_trunks.iter().for_each(|name| self.config.trunks.remove(name));
        if let Some(own) = own {
            shell.flood.configure(&own);
            shell.has_admission = own.admission.is_some();
            give(&mut self.host, now, [engine::Input::Changed(own)]);
        }
        shell.flood.follow_offices(&tenants);
        give(&mut self.host, now, [engine::Input::Tenants(tenants)]);
        self.keep_trunks(now, &trunks, gone_trunks);
        // The engine tells the addresses of the trunks, from which their next calls come.
        self.run(now);
    }

    /// Has trunks of the table looked up, watched and registered, and lets go of others.
    pub(super) fn keep_trunks(&mut self, now: Instant, changed: &[Arc<Entry>], gone: Vec<String>) {
        let Some(shell) = &mut self.engine else { return };
        if changed.is_empty() && gone.is_empty() {
            return;
        }
        shell.hear_refusals();
        let mut for_host = Vec::new();
        for entry in changed {
            shell.hops.remove(&entry.section.name);
            for_host.push(shell.trunks.insert(entry.clone()));
        }
        gone.iter().for_each(|name| shell.trunks.remove(name));
        // The file may have made a plain group of a trunk.
        let is_no_group = |name: &&String| self.config.next_hops.iter().all(|it| it.name != **name);
        let groups = engine::Input::Groups {
            changed: changed.iter().map(|entry| entry.group.clone()).collect(),
            gone: gone.iter().filter(is_no_group).map(|name| name.clone().into()).collect(),
        };
        give(&mut self.host, now, [groups]);
        self.host.handle_input(now, host::Input::Trunks(for_host));
        self.host.handle_input(now, host::Input::TrunksGone(gone));
    }

    /// `config` differs from the running one only in keys that can change.
    pub(super) fn change(&mut self, config: Config) {
        let edges = node_config::cores::edges_of_engine(&config);
        self.host.readdress(&node_config::cores::site(&config), edges.clone());
        if let Some(tier) = self.host.tier_mut() {
            tier.replica.set_limits(node_config::cores::replica(&config, self.start, None).limits);
        }
        if let Some(shell) = &mut self.engine {
            if node_config::cores::may_choose(&config) {
                shell.hear_refusals();
            }
            if config.capture != self.config.capture {
                match Capture::start(&config) {
                    Ok(capture) => shell.capture = capture,
                    Err(error) => tracing::error!(%error, "[capture] stays as it was"),
                }
            }
            shell.responders.directory.change(&config);
            if let Some(signer) = &mut shell.responders.services.stir_shaken.signer {
                signer.change(&config);
            }
            if let Some((tunnels, edges)) = shell.transport.tunnels.as_mut().zip(edges) {
                tunnels.set_secret(edges.secret);
                tunnels.set_peers(&edges.edges);
            }
            config.trunks.set_peers(&config);
        }
        self.way_in.change(&config);
        self.rotation = super::rotation::Count::of(&config);
        self.config = config;
    }
}

impl EngineShell {
    fn hear_refusals(&mut self) {
        if let Err(error) = self.transport.hear_refusals() {
            tracing::warn!(%error, "calls will wait for next hops where nobody listens");
        }
    }
}
