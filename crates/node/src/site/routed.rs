//! A balancer's ping names the homes whose calls it routes to this site. This module passes that
//! list from the engine to every replica.

use tier_protocol::frame::TierFrame;

use super::Site;

impl Site {
    pub(super) fn pass_routes_on(&mut self) {
        let Some(homes) = self.engine.as_mut().and_then(|shell| shell.transport.take_routed())
        else {
            return;
        };
        if let Some(shell) = &self.tier {
            shell.take_routed(homes, &mut self.messages);
        } else if let Some(uplinks) = &mut self.uplinks {
            uplinks.tell_all(&TierFrame::Routed { homes });
        }
    }
}
