//! Hands a changed configuration to the cores of a process. Nothing here can fail or wait.

use vocab::Instant;

use super::{Site, give};
use crate::config::Config;
use crate::setting;

impl Site {
    /// `config` differs from the running one only in keys that can change.
    pub(super) fn change(&mut self, now: Instant, config: Config) {
        if let Some(tier) = self.host.tier_mut() {
            tier.replica.set_limits(setting::replica(&config, self.start, None).limits);
        }
        if let Some(shell) = &mut self.engine {
            if setting::may_choose(&config)
                && let Err(error) = shell.transport.hear_refusals()
            {
                tracing::warn!(%error, "calls will wait for next hops where nobody listens");
            }
            shell.ports.directory.change(&config);
            if let Some(signer) = &mut shell.ports.stir_shaken.signer {
                signer.change(&config);
            }
            shell
                .transport
                .tunnels
                .iter_mut()
                .for_each(|it| it.set_secret(setting::secret(&config)));
            shell.trunks.change(&config);
            let view = setting::view(&config, self.start);
            let engine = setting::engine(&config, shell.id, self.start, view);
            shell.has_admission = engine.admission.is_some();
            give(&mut self.host, now, [engine::Input::Changed(Box::new(engine))]);
        }
        self.tell_trunks(now);
        self.rotation = super::rotation::Count::of(&config);
        self.config = config;
    }
}
