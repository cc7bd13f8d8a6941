//! An application may write a plain number for a callee and for a caller id. Such a number is
//! dialled in the domain of the call, as that domain's users would dial it.

use interface::{Refused, Target};
use servlet::{Decision, NextHop};
use sip_message::Uri;
use telephone::Number;
use vocab::HAIRPIN;

use super::dial::Plan;
use crate::io::valid::Callee;
use crate::message::routing;
use crate::setting::Setting;
use crate::state::chain::Applications;
use crate::state::crossing::Crossing;

impl Applications {
    /// Reads the target of a `dial`.
    pub(super) fn plan_dial(
        &self,
        at: usize,
        to: &Target,
        crossing: &Crossing,
        setting: &Setting,
    ) -> Result<Plan, Refused> {
        let member = &self.members[at];
        if member.is_built_in() {
            return Ok(Plan::Dial(Box::new(member.callee(to, setting)?)));
        }
        let uri_of = |text: &str| self.uri_of_number(at, text, crossing, setting);
        let mut target = to.clone();
        if let Some(uri) = to.caller_id.as_deref().and_then(uri_of) {
            target.caller_id = Some(format!("<{uri}>"));
        }
        let names_way = to.via.is_some() || !to.path.is_empty() || to.edge.is_some();
        let number = match to.uri.strip_prefix("tel:") {
            Some(rest) if !names_way => rest.split(';').next().and_then(uri_of),
            Some(_) | None => uri_of(&to.uri),
        };
        let takes_routes = number.is_some() && !names_way;
        if let Some(uri) = number {
            target.uri = uri;
        }
        let callee = Box::new(member.callee(&target, setting)?);
        if takes_routes && callee.way.to != HAIRPIN.into() {
            return Ok(Plan::Route(callee));
        }
        Ok(Plan::Dial(callee))
    }

    /// The URI of a number in the domain of the call; `None` for any other text.
    pub(super) fn uri_of_number(
        &self,
        at: usize,
        text: &str,
        crossing: &Crossing,
        setting: &Setting,
    ) -> Option<String> {
        if text.contains([':', '@']) {
            return None;
        }
        let plan = setting.rules.as_ref().map(|rules| rules.plan).unwrap_or_default();
        let number = Number::typed(text, plan).ok()?;
        let domain = self.domain(at, crossing, setting);
        let domain = domain.map_or_else(|| setting.edge.host.to_string(), str::to_owned);
        Some(format!("sip:{}", interface::user_resource(number.keys(), &domain)))
    }

    /// The tenant for whom a member dials in a call that a program has begun.
    pub(super) fn own_tenant<'s>(&self, at: usize, setting: &'s Setting) -> Option<&'s str> {
        let member = &self.members[at];
        if member.first.is_some() {
            return None;
        }
        setting.reaches.get(&member.name)?.tenant.as_deref()
    }

    fn domain<'s>(&self, at: usize, crossing: &Crossing, setting: &'s Setting) -> Option<&'s str> {
        if let Some(tenant) = self.own_tenant(at, setting) {
            return Some(tenant);
        }
        let rules = setting.rules.as_ref()?;
        let caller = self.cdr_leg(at, crossing).and_then(|leg| crossing.leg(leg)?.identity());
        let user = caller.and_then(|caller| caller.user.as_ref()?.parse::<Uri>().ok());
        let own = user.and_then(|user| rules.domain_of(&user));
        own.or(rules.domains.first().map(String::as_str))
    }
}

/// The `dial` of a number, once the routes have decided; `None` if they name no next hop.
pub(super) fn routed(mut callee: Box<Callee>, decision: Option<Decision>) -> Option<Plan> {
    let Some(Decision::BackToBack(outbound)) = decision else { return None };
    callee.way.to = match outbound.next_hop.as_ref()? {
        NextHop::Addr(address) => (*address).into(),
        NextHop::Host { host, port } => routing::at(host.clone(), *port),
    };
    callee.outbound = outbound;
    Some(Plan::Dial(callee))
}
