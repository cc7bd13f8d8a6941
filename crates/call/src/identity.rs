//! What a call does with the identity that the admission stage has found: it keeps it, keeps a
//! barred caller from the routes, and withholds the From of who asks for that (RFC 3323 §5.3).

use bytes::Bytes;
use interface::identity::Identity;
use servlet::Reply;
use sip_message::{Method, Request, StatusCode};

use crate::Call;
use crate::crossing::Leg;
use crate::step::kept_request;

impl Call {
    /// Who has begun the calls of this record, as far as they passed an admission stage.
    pub fn identities(&self) -> impl Iterator<Item = Identity> {
        let legs = self.crossing.legs.iter().filter_map(|leg| Some(&leg.bill.as_ref()?.identity));
        let proxied = self.crossing.proxied.iter();
        let proxied = proxied.filter_map(|it| Some(&it.account.as_ref()?.identity));
        legs.chain(proxied).filter(|it| !it.is_empty()).map(|it| Identity::read(it))
    }
}

/// What others are shown in place of the address of a leg's phone, if it has asked for that.
pub(crate) fn withheld(leg: &Leg) -> Option<Bytes> {
    let is_withheld = Identity::read(&leg.bill.as_ref()?.identity).is_withheld;
    is_withheld.then_some(Bytes::from_static(b"\"Anonymous\" <sip:anonymous@anonymous.invalid>"))
}

/// The refusal of a call that has come to the routes although its caller may not dial it. Another
/// callee that an application has chosen is that application's responsibility.
pub(crate) fn barred(call: &Call, serving: u16, request: &Request) -> Option<Reply> {
    Identity::of(&request.headers).filter(|it| it.is_barred && request.method == Method::Invite)?;
    let first = call.local.serving(serving).and_then(|it| kept_request(it.request.as_ref()?));
    let callee = |request| interface::Request::from(request).callee;
    first.as_ref().is_none_or(|first| callee(first) == callee(request)).then(|| {
        let mut reply = Reply::new(StatusCode::NOT_FOUND);
        reply.reason = Some(Bytes::from_static(b"Not Found Here And Not Allowed Outside"));
        reply
    })
}
