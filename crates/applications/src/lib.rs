//! The built-in applications. They are written like the application of any other author,
//! and know nothing of transactions, records or sites.

pub mod b2bua;
pub mod call_back;
pub mod conference;
pub mod faulty;
pub mod group;
pub mod lamp;
pub mod lines;
pub mod menu;
pub mod mwi;
pub mod notifier;
pub mod packages;
pub mod parking;
pub mod queue;
pub mod recording;
pub mod redirect;
pub mod registrar;
pub mod ring;
pub mod switch;
pub mod team;
pub mod transfer;
pub mod voicemail;
mod waiting;

/// How long a call that was handed to another destination may ring there.
const HANDED_OVER_RINGS: std::time::Duration = std::time::Duration::from_secs(180);

/// The target for the URI of a destination. Its call passes all destinations of the office again.
fn in_office(uri: &str) -> interface::Target {
    interface::Target::from(uri).via(interface::identity::OFFICE)
}

/// Asks on a leg that a person answers, and no mailbox, menu or queue (RFC 3841).
fn ask_for_person<S>(call: &mut interface::Call<S>, leg: &str) -> Result<(), interface::Refused> {
    call.header(leg, "Reject-Contact", Some(r#"*;actor="msg-taker""#))
}

/// Whether the caller has done what [`ask_for_person`] does.
fn wants_person(request: &interface::Request) -> bool {
    request.header("Reject-Contact").is_some_and(|value| value.contains("msg-taker"))
}

/// A parameter or a header of a URI without its escapes.
fn unescaped(text: &str) -> Option<String> {
    Some(percent_encoding::percent_decode_str(text).decode_utf8().ok()?.into())
}

/// A request that names only its sender: the `party` of an [`interface::Event::Replaced`].
fn request_from(party: &str) -> interface::Request {
    let nowhere = sip_message::Uri::sip(None, "invalid", None);
    let mut request = sip_message::Request::new(sip_message::Method::Invite, nowhere);
    request.headers.push(sip_message::HeaderName::From, party.to_owned());
    (&request).into()
}

/// The URI of whoever has transferred a call.
fn referrer_of(request: &interface::Request) -> Option<String> {
    let referrer = request.header("Referred-By")?.to_owned();
    Some(sip_message::NameAddr::parse(&referrer.into()).ok()?.uri.to_string())
}
