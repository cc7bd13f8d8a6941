//! Makes sure that a BYE ends the far leg, whatever the party that hung up has written into it.
//!
//! The CDR is closed at once, so a BYE that is lost or refused for a copied header or body would
//! leave a call that nobody pays for. Such a BYE is sent again with nothing but its dialog.

use sip_message::{HeaderName, Request};

use crate::state::client_transaction::Purpose;

/// A larger BYE is made plain at once. ISUP and the statistics of a call need far less.
const BYTES_MAX: usize = 8_192;

/// Makes a BYE plain if it is too large. `false`: it is proxied, and still too large.
pub(super) fn fit(bye: &mut Request, purpose: Purpose) -> bool {
    let fits = |bye: &Request| {
        bye.body.len() + bye.headers.iter().map(|(_, it)| it.len()).sum::<usize>() <= BYTES_MAX
    };
    fits(bye) || {
        make_plain(bye, true);
        fits(bye) || !matches!(purpose, Purpose::Proxy { .. })
    }
}

/// Returns whether that has changed it.
pub(crate) fn make_plain(bye: &mut Request, keeps_credentials: bool) -> bool {
    use HeaderName::{Authorization, CSeq, CallId, From, ProxyAuthorization, Route, To, Via};
    bye.headers.remove(&HeaderName::ContentLength);
    let lines = bye.headers.len();
    bye.headers.retain(|name, _| {
        matches!(name, Via | Route | From | To | CallId | CSeq | HeaderName::MaxForwards)
            || keeps_credentials && matches!(name, Authorization | ProxyAuthorization)
    });
    let had_body = !std::mem::take(&mut bye.body).is_empty();
    had_body || bye.headers.len() < lines
}
