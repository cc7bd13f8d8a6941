//! How a conversation gets its number, and how that reaches the further records of a call.
//!
//! The number passes the hairpin in the caller's identity. A phone that follows a REFER brings it
//! back in Referred-By, which it has to copy (RFC 3892 §2.2). There it is signed, so that nobody
//! can write into the conversation of another.

use interface::identity::Identity;
use sip_message::{HeaderName, Headers};
use vocab::TokenSecret;

use crate::state::call::Call;

const PARAMETER: &str = ";conversation=";
/// A number and its signature have so many hexadecimal digits each.
const DIGITS: usize = 16;

/// The conversation that a first INVITE continues or begins. A retransmission that begins the call
/// at another site, and a repetition with credentials, come to the same one.
pub(super) fn of_invite(headers: &Headers, caller: &Identity, secret: &TokenSecret) -> u64 {
    let tenant = caller.tenant.as_deref().unwrap_or_default();
    caller.conversation.or_else(|| referred(headers, tenant, secret)).unwrap_or_else(|| {
        let call_id = headers.get(&HeaderName::CallId).map_or(&[][..], |id| &id[..]);
        let tag = headers.parsed_from().and_then(|from| from.tag()).map_or(&[][..], |tag| &tag[..]);
        secret.authenticate(&[b"conversation", tenant.as_bytes(), call_id, tag])
    })
}

fn referred(headers: &Headers, tenant: &str, secret: &TokenSecret) -> Option<u64> {
    let (_, token) =
        str::from_utf8(headers.get(&HeaderName::ReferredBy)?).ok()?.rsplit_once(PARAMETER)?;
    let conversation = u64::from_str_radix(token.get(..DIGITS)?, 16).ok()?;
    let signed = u64::from_str_radix(token.get(DIGITS..2 * DIGITS)?, 16).ok()?;
    (signed == signature(conversation, tenant, secret)).then_some(conversation)
}

fn signature(conversation: u64, tenant: &str, secret: &TokenSecret) -> u64 {
    secret.authenticate(&[b"referred", tenant.as_bytes(), &conversation.to_be_bytes()])
}

impl Call {
    /// A call that a program has begun has no caller, and is named after its record.
    pub(crate) fn conversation(&self) -> u64 {
        match self.crossing.journal.conversation {
            0 => u128::from_be_bytes(self.key.0) as u64 ^ u64::from(self.crossing.salt),
            of_caller => of_caller,
        }
    }

    /// Names the conversation in an INVITE that goes through the hairpin.
    pub(crate) fn continue_in_invite(&self, headers: &mut Headers) {
        if let Some(mut identity) = Identity::of(headers) {
            identity.conversation = self.crossing.journal.dials_for.or(Some(self.conversation()));
            identity.follows_withheld = self.crossing.journal.is_withheld;
            identity.rewrite(headers);
        }
    }

    /// Names the conversation in a REFER that goes to a phone.
    pub(crate) fn continue_in_refer(&self, headers: &mut Headers, secret: &TokenSecret) {
        let Some(referrer) = headers.get(&HeaderName::ReferredBy) else { return };
        let conversation = self.crossing.journal.dials_for.unwrap_or(self.conversation());
        let signature = signature(conversation, &self.crossing.tenant, secret);
        let parameter = format!("{PARAMETER}{conversation:016x}{signature:016x}");
        let value = [&referrer[..], parameter.as_bytes()].concat();
        headers.set(HeaderName::ReferredBy, value);
    }
}
