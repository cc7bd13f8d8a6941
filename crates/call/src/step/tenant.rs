//! A record gets its tenant from its first request, and keeps it while anything lives in it.

use sip_message::{Method, Response, StatusCode};

use crate::io::input_output::{Effect, Input};
use crate::setting::tenants::admitted_to;
use crate::state::call::Call;

impl Call {
    /// Returns the refusal of a request that has found its way into the record of another tenant.
    pub(super) fn take_tenant(&mut self, input: &Input<'_>) -> Option<Effect> {
        let (Input::Request { request, source } | Input::Aimed { request, source, .. }) = input
        else {
            return None;
        };
        let tenant = admitted_to(request).filter(|it| *it != self.crossing.tenant)?;
        if request.headers.to_tag().is_ok_and(|tag| tag.is_some()) {
            return None;
        }
        // A registration outlives the change that makes a tenant of its domain.
        if self.needed_key().is_none()
            || request.method == Method::Register && self.crossing.legs.is_empty()
        {
            self.crossing.tenant = tenant.into();
            return None;
        }
        // The Replaces of a shared trunk has no number that would tell its tenant.
        (!source.is_hairpin() || !tenant.is_empty()).then(|| {
            let mut refusal = Response::to_request(request, StatusCode::FORBIDDEN);
            refusal.headers.add_to_tag(|| "tenant".into());
            Effect::printed(crate::Destination::Peer(*source), refusal.print())
        })
    }
}
