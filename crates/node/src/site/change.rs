//! Hands a changed configuration to the cores of a process. Nothing here can fail or wait.

use vocab::Instant;

use super::{CoreInput, Site};
use crate::config::Config;
use crate::setting;

impl Site {
    /// `config` differs from the running one only in keys that can change.
    pub(super) fn change(&mut self, now: Instant, config: Config) {
        if let Some(seat) = &mut self.tier {
            seat.replica.set_limits(setting::replica(&config, self.start, None).limits);
        }
        if let Some(seat) = &mut self.engine {
            if setting::may_choose(&config)
                && let Err(error) = seat.door.hear_refusals()
            {
                tracing::warn!(%error, "calls will wait for next hops where nobody listens");
            }
            seat.ports.directory.change(&config);
            if let Some(signer) = &mut seat.ports.stir_shaken.signer {
                signer.change(&config);
            }
            seat.trunks.change(&config);
            seat.hops.change(now, setting::hops(&config));
            // The first message must find the addresses of the new next hops and trunks.
            seat.watch_hops(now);
            seat.trunks.note_addresses(now, &seat.hops);
            let view = setting::view(&config, self.start);
            let engine = setting::engine(&config, seat.id, self.start, view);
            seat.trusted = engine.admission.as_ref().map(|rules| rules.peers.clone());
            self.messages.push_back(CoreInput::Engine(engine::Input::Changed(Box::new(engine))));
        }
        self.config = config;
    }
}
