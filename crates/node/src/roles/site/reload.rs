//! Hands a changed configuration to the cores of a process. Nothing here can fail or wait.

use node_config::Config;
use vocab::Instant;

use super::{Site, give};

impl Site {
    pub(super) fn set_tenants(&mut self, now: Instant, tenants: Vec<engine::Tenant>) {
        if let Some(shell) = &mut self.engine {
            shell.flood.add_tenants(&tenants);
            give(&mut self.host, now, [engine::Input::Tenants(tenants)]);
        }
    }

    /// `config` differs from the running one only in keys that can change.
    pub(super) fn change(&mut self, now: Instant, config: Config) {
        let edges = node_config::cores::edges_of_engine(&config);
        self.host.readdress(&node_config::cores::site(&config), edges.clone());
        if let Some(tier) = self.host.tier_mut() {
            tier.replica.set_limits(node_config::cores::replica(&config, self.start, None).limits);
        }
        if let Some(shell) = &mut self.engine {
            if node_config::cores::may_choose(&config)
                && let Err(error) = shell.transport.hear_refusals()
            {
                tracing::warn!(%error, "calls will wait for next hops where nobody listens");
            }
            shell.responders.directory.change(&config);
            if let Some(signer) = &mut shell.responders.services.stir_shaken.signer {
                signer.change(&config);
            }
            if let Some((tunnels, edges)) = shell.transport.tunnels.as_mut().zip(edges) {
                tunnels.set_secret(edges.secret);
                tunnels.set_peers(&edges.balancers);
            }
            shell.trunks.change(&config);
            let view = node_config::cores::view(&config, self.start);
            let engine = node_config::cores::engine_without_tenants(
                &config,
                shell.id,
                self.start,
                view,
                &node_services::stir_shaken::of_engine(&config),
            );
            shell.flood.configure(&engine);
            shell.has_admission = engine.admission.is_some();
            give(&mut self.host, now, [engine::Input::Changed(Box::new(engine))]);
        }
        self.tell_trunks(now);
        self.rotation = super::rotation::Count::of(&config);
        self.config = config;
    }
}
