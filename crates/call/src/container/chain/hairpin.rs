//! Dials the users and routes of Rehome itself: such a leg is the caller of another record, which
//! rings, forwards and routes as for any caller (decision 50).

use bytes::Bytes;
use interface::host::Part;
use interface::identity::{Identity, MWI, OFFICE, TRANSFER};
use interface::{Refused, Target};
use sip_message::Uri;
use vocab::HAIRPIN;

use crate::container::identity;
use crate::io::valid::{self, Callee};
use crate::message::routing::TargetRoute;
use crate::setting::Setting;
use crate::setting::reach::application_in;
use crate::state::call::Call;
use crate::state::chain::Member;

impl Member {
    /// Reads a target of this member. One in a domain of the users leads through the hairpin,
    /// unless it names its way. Built-in applications also dial Contacts, which phones have
    /// chosen, so they say when they mean the office.
    pub(super) fn callee(&self, target: &Target, setting: &Setting) -> Result<Callee, Refused> {
        let Target { via, path, edge, replaces, .. } = target;
        let is_plain = via.is_none() && path.is_empty() && edge.is_none() && replaces.is_none();
        let is_own = || valid::uri(&target.uri).is_ok_and(|uri| setting.is_hairpinned(&uri));
        let means_office =
            if self.is_built_in() { via.as_deref() == Some(OFFICE) } else { is_plain };
        if self.name == TRANSFER || means_office && is_own() {
            // With a next hop, the URI need not name a host or a transport that can be dialled.
            let callee = valid::callee(&target.clone().via("hairpin"))?;
            return Ok(Callee { way: TargetRoute::hairpin(), ..callee });
        }
        if means_office && via.is_some() {
            let mut direct = target.clone();
            direct.via = None;
            return valid::callee(&direct);
        }
        valid::callee(target)
    }

    /// Who a call of this member is admitted as, if it goes through the hairpin.
    pub(super) fn identity_for(
        &self,
        callee: &Callee,
        call: &Call,
        setting: &Setting,
    ) -> Option<Identity> {
        let is_replacing = callee.replaces.is_some() && self.name != TRANSFER;
        if callee.way.to != HAIRPIN.into() || is_replacing {
            return None;
        }
        let nobody = Identity { dialled_by: Some(self.name.clone()), ..Identity::default() };
        let first = self.first.as_ref().and_then(|it| it.request(&call.local, setting));
        let Some(mut first) = first else { return Some(nobody) };
        let target = &callee.outbound.target;
        if self.name == TRANSFER {
            // The transferor's rights hold for the one target that admission has checked.
            let checked = Identity::of(&first.headers)
                .filter(|it| !it.is_barred && first.uri.as_bytes() == target.as_bytes());
            let user = checked.and_then(|it| it.user);
            let is_proven = user.is_some();
            return Some(Identity { user, is_proven, is_barred: !is_proven, ..nobody });
        }
        if self.is_built_in() {
            identity::keep_first_dialled(&mut first);
        }
        identity::retarget(&mut first, target.clone(), setting);
        let Identity { user, peer, asserted, is_barred, is_checked, hops, first_dialled, .. } =
            Identity::of(&first.headers).unwrap_or_default();
        let hops = hops.saturating_add(self.is_built_in().into());
        Some(Identity {
            user,
            peer,
            asserted,
            is_barred,
            is_checked,
            hops,
            first_dialled,
            through: callee.through.clone(),
            ..nobody
        })
    }
}

/// Leaves the applications that a call from the hairpin passes. Those up to the one that has
/// dialled it have seen its caller already. A transfer is a new call, but not of the user's phone.
pub(super) fn skip_applications(
    rest: &mut Vec<Bytes>,
    caller: &Identity,
    called: &Uri,
    setting: &Setting,
) {
    let by = caller.dialled_by.as_deref().unwrap_or_default();
    let is_destination =
        |name: &[u8]| matches!(setting.part_of(name), Part::Destination | Part::Phones);
    if by == TRANSFER {
        return rest
            .retain(|name| setting.part_of(name) != Part::CallingPhone || !caller.is_proven);
    } else if by == MWI {
        return *rest = vec![MWI.into()];
    } else if is_destination(by.as_bytes()) {
        // Each destination of the office reaches every other one.
        let names_application = application_in(called).is_some();
        rest.retain(|name| is_destination(name) || !names_application && setting.has_numbers(name));
        if !caller.is_emergency {
            rest.splice(..0, application_at(called, setting));
        }
        return;
    }
    let seen = setting.chain.iter().position(|it| it.name == by).map_or(0, |at| at + 1);
    rest.retain(|name| setting.chain[..seen].iter().all(|it| *name != it.name));
}

/// The name of the application that a destination leads to. Other calls need not pass that one.
fn application_at(called: &Uri, setting: &Setting) -> Option<Bytes> {
    Some(setting.deployed(application_in(called)?)?.name.clone().into())
}
