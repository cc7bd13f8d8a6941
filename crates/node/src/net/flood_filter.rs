//! Keeps the kernel's filter on the public sockets of a process equal to what its cores want.

use balancer::Shedding;

use crate::net::udp::Udp;

#[derive(Default)]
pub(crate) struct FloodFilter {
    in_force: Option<Shedding>,
    /// How often dropping has begun.
    pub(crate) floods: u64,
}

impl FloodFilter {
    pub(crate) fn set<'a>(
        &mut self,
        wanted: Option<Shedding>,
        sockets: impl IntoIterator<Item = &'a Udp>,
    ) {
        if wanted == self.in_force {
            return;
        }
        let share = wanted.as_ref().map_or(0.0, Shedding::share);
        let spared = wanted.as_ref().map(Shedding::spared).unwrap_or_default();
        let outcome = sockets.into_iter().try_for_each(|udp| udp.drop_invites(share, spared));
        if self.in_force.is_none() {
            self.floods += 1;
            match outcome {
                Ok(()) => {
                    tracing::warn!("more INVITEs come than can be refused: the kernel drops some");
                }
                Err(error) => tracing::warn!(
                    %error, "a flood cannot be filtered: raise `net.core.optmem_max`"
                ),
            }
        }
        self.in_force = wanted;
    }
}
