//! What is particular to a peer that is the carrier of a trunk: it may be known by name only, and
//! its calls come to the Contact that we have registered.

use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode, Uri};
use telephone::{Format, Number, Plan};

use crate::verdict::{Arrived, Refusal};

/// A peer that is a trunk.
#[derive(Clone, Debug, Default)]
pub struct TrunkPeer {
    /// The user part of our account with the carrier, if there is an account.
    pub account: Option<String>,
    /// The number that was called is in To, and the Request-URI names the account.
    pub is_called_in_to: bool,
    /// How it writes numbers; `None` if they are passed on as they come.
    pub format: Option<Format>,
    /// All its servers are reached over TLS, so its requests have to come over TLS too.
    pub needs_tls: bool,
}

impl TrunkPeer {
    /// Refuses a request from the address of a TLS trunk that has come without TLS, because anybody
    /// can forge the source of a datagram. A REGISTER has to prove a password anyway.
    pub(crate) fn check_transport(
        &self,
        request: &Request,
        arrived: &Arrived,
    ) -> Result<(), Refusal> {
        if self.needs_tls && !arrived.is_secure && request.method != Method::Register {
            return Err(Refusal::new(StatusCode::FORBIDDEN, "Trunk Must Use TLS"));
        }
        Ok(())
    }

    /// Puts the numbers of a request from this trunk where and how the engine expects them.
    pub(crate) fn read_numbers(&self, request: &mut Request, plan: Plan) {
        if self.is_called_in_to
            && let Some(uri) = called_in_to(request)
        {
            request.uri = uri;
        }
        if let Some(format) = self.format {
            normalise(request, format, plan);
        }
    }
}

/// The name of the trunk whose registered Contact a request was sent to.
pub(crate) fn line(request: &Request) -> Option<&[u8]> {
    request.uri.param("line").flatten().map(|name| &name[..])
}

/// The user part of a URI, in the form in which it is compared with the accounts of trunks.
pub(crate) fn account_in(uri: &Uri) -> Option<String> {
    Some(String::from_utf8_lossy(&uri.decoded_user()?).into_owned())
}

/// The Request-URI with the user or the number of To.
pub(crate) fn called_in_to(request: &Request) -> Option<Uri> {
    let to = request.headers.to().ok()?.uri;
    if to.scheme().eq_ignore_ascii_case(b"tel") {
        return Some(to);
    }
    let (scheme, user) = (request.uri.scheme(), to.user()?);
    let rest = request.uri.as_bytes()[scheme.len() + 1..].splitn(2, |byte| *byte == b'@').last()?;
    Uri::parse(&[scheme, b":", user, b"@", rest].concat().into()).ok()
}

/// Writes the called and the calling number with `+`.
fn normalise(request: &mut Request, format: Format, plan: Plan) {
    let with_plus = |uri: &Uri| {
        let number = Number::in_uri(uri, plan)?.sent_as(format);
        telephone::with_number(uri, &number.canonical()).filter(|_| number.is_public())
    };
    if let Some(uri) = with_plus(&request.uri) {
        request.uri = uri;
    }
    // From has to go back in the responses as it came, so the number is asserted beside it.
    let asserted = request.headers.addresses(HeaderName::PAssertedIdentity).unwrap_or_default();
    let mut all =
        if asserted.is_empty() { Vec::from_iter(request.headers.from()) } else { asserted };
    if let Some(first) = all.first_mut()
        && let Some(uri) = with_plus(&first.uri).filter(|it| it.as_bytes() != first.uri.as_bytes())
    {
        *first = NameAddr::new(uri);
        let lines: Vec<_> = all.iter().map(NameAddr::print).collect();
        request.headers.set(HeaderName::PAssertedIdentity, lines.join(&b", "[..]));
    }
}
