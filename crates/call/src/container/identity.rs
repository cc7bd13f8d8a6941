//! What a call does with the identity that the admission stage has found: it keeps a barred caller
//! from the routes, and withholds the address of a caller who asks for privacy (RFC 3323 §5.3).

use bytes::Bytes;
use interface::identity::{Identity, KIND};
use interface::privacy;
use servlet::Reply;
use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode, Uri};
use telephone::Number;

use super::ims;
use crate::dialog::leg::{ANONYMOUS, Leg};
use crate::message::fields::{kept_request, tagged};
use crate::message::header_rules::{self, Edit};
use crate::setting::{Setting, number_of};
use crate::state::call::Call;

/// A number with fewer digits is an extension or a short code, which stands for another number.
const SIGNIFICANT_MIN: usize = 6;
/// A country code, and the prefix that leads abroad where that is not made of zeros.
const PREFIX_MAX: usize = 5;

/// Whether the first request `server_tx` is an emergency call, or else a caller of this record is.
pub(crate) fn is_emergency(call: &Call, server_tx: Option<u16>) -> bool {
    let request =
        server_tx.and_then(|id| kept_request(call.local.server_tx(id)?.request.as_ref()?));
    let mut callers = call.crossing.legs.iter().filter_map(Leg::identity);
    match request.and_then(|request| Identity::of(&request.headers)) {
        Some(identity) => identity.is_emergency,
        None => callers.any(|it| it.is_emergency),
    }
}

/// As [`withheld`](crate::dialog::leg::withheld), for the sender of a first request.
pub(crate) fn withheld_in(request: &Request) -> Option<Bytes> {
    Identity::of(&request.headers)?.is_withheld.then(|| ANONYMOUS.into())
}

/// The headers of an INVITE that is made for a caller and is no copy of its `first` request: who
/// the caller is, what it wants kept private and who has diverted it, and then the `edits` of the
/// application.
pub(crate) fn asserted(first: Option<&Request>, edits: &[Edit]) -> Vec<Edit> {
    let admitted = first.filter(|first| Identity::of(&first.headers).is_some());
    let names =
        [HeaderName::PAssertedIdentity, HeaderName::Privacy, HeaderName::parse(b"Diversion")];
    let copies = names.map(|name| {
        let lines: Vec<Bytes> = admitted?.headers.get_all(&name).cloned().collect();
        let value = lines.join(if name == HeaderName::Privacy { &b';' } else { &b',' });
        let name = Bytes::copy_from_slice(name.as_bytes());
        (!value.is_empty()).then(|| Edit { name, value: Some(value.into()) })
    });
    let copies = copies.into_iter().chain([first.and_then(ims::charging_vector)]);
    copies.flatten().chain(edits.iter().cloned()).collect()
}

/// Whether a `caller_id` names somebody else than the party of a leg. An anonymous one withholds
/// that party, and an emergency call always tells who makes it.
pub(crate) fn is_mask(caller_id: &NameAddr, party: &Leg) -> bool {
    let user = |uri: &Uri| match Number::in_uri(uri, telephone::Plan::default()) {
        Some(number) => number.keys().to_owned(),
        None => String::from_utf8_lossy(&uri.decoded_user().unwrap_or_default()).into_owned(),
    };
    let is_same = NameAddr::parse(&party.remote)
        .is_ok_and(|real| is_respelled(&user(&real.uri), &user(&caller_id.uri)));
    let is_emergency = party.identity().is_some_and(|caller| caller.is_emergency);
    !is_same && !is_emergency && !privacy::is_anonymous(&caller_id.uri)
}

/// Lets a `caller_id` take the caller's place in all headers but those that the application has set
/// by its `edits`.
pub(crate) fn mask(request: &mut Request, caller_id: &Uri, edits: &[Edit]) {
    let headers = &mut request.headers;
    let was_asserted = headers.contains(&HeaderName::PAssertedIdentity);
    headers.retain(|name, _| !privacy::names_sender(name));
    if was_asserted {
        headers.push(HeaderName::PAssertedIdentity, format!("<{caller_id}>"));
    }
    for edit in edits.iter().filter(|edit| privacy::names_sender(&HeaderName::parse(&edit.name))) {
        header_rules::apply(std::slice::from_ref(edit), headers);
    }
}

/// Makes a first request that of the transferred `party`. Its sender still pays for the call, and
/// nothing else that it has proven counts.
pub(crate) fn change_caller(request: &mut Request, party: &Bytes) -> Option<()> {
    let headers = &mut request.headers;
    let mut identity = Identity::of(headers)?;
    identity.liability.payer = identity.liability.payer.or(identity.user.take());
    identity.asserted = None;
    identity.is_proven = false;
    identity.rewrite(headers);
    let tag = headers.from_tag().ok()?.unwrap_or_default();
    headers.set(HeaderName::From, tagged(party, &tag));
    Some(())
}

/// Keeps what the caller has dialled, before a destination of the office sends the call on.
pub(crate) fn keep_first_dialled(request: &mut Request) -> Option<()> {
    let mut identity = Identity::of(&request.headers).filter(|it| it.first_dialled.is_none())?;
    let number = request.uri.user()?.split(|byte| *byte == b';').next()?;
    identity.first_dialled = Some(str::from_utf8(number).ok()?.into());
    identity.rewrite(&mut request.headers);
    Some(())
}

/// Gives a request the URI that an application has chosen. Another callee is that application's
/// responsibility, whatever the caller may dial. Another spelling of a barred number stays barred,
/// unless it is the spelling in which a peer's `dial` allows it, or a destination of the office.
pub(crate) fn retarget(request: &mut Request, uri: Uri, setting: &Setting) {
    let callee = |request: &Request| interface::Request::from(request).callee;
    let barred = Identity::of(&request.headers).filter(|identity| identity.is_barred);
    let barred = barred.map(|identity| (identity, callee(request)));
    let before = std::mem::replace(&mut request.uri, uri);
    let Some((identity, dialled)) = barred else { return };
    let is_allowed = setting.rules.as_ref().is_some_and(|rules| {
        let peer = identity.peer.as_ref().and_then(|name| rules.peers.named(name));
        peer.is_some_and(|peer| !peer.is_for_phones && rules.lets_peer_dial(&peer, &request.uri))
    });
    let plan = setting.rules.as_ref().map(|rules| rules.plan).unwrap_or_default();
    let is_same = Number::in_uri(&before, plan)
        .is_some_and(|it| Some(it) == Number::in_uri(&request.uri, plan));
    let is_destination = request.uri.has_param(KIND);
    if is_allowed || is_destination || !(is_same || is_respelled(&dialled, &callee(request))) {
        Identity { is_barred: false, ..identity }.rewrite(&mut request.headers);
    }
}

/// Whether an application has only dropped letters and separators, or changed a leading prefix.
/// That is found without a country, too.
fn is_respelled(dialled: &str, chosen: &str) -> bool {
    let mut both = [dialled, chosen].map(|text| -> String {
        text.chars().filter(char::is_ascii_digit).skip_while(|digit| *digit == '0').collect()
    });
    both.sort_by_key(String::len);
    let [shorter, longer] = both;
    dialled == chosen
        || shorter.len() >= SIGNIFICANT_MIN
            && longer.strip_suffix(&shorter).is_some_and(|prefix| prefix.len() <= PREFIX_MAX)
}

/// The refusal of a call that has come to the routes although its caller may not dial it, or
/// although its tenant is gone.
pub(crate) fn barred(servlet: u16, request: &Request, setting: &Setting) -> Option<Reply> {
    let is_routed = servlet == number_of("b2bua") && request.method == Method::Invite;
    let tenant = setting.rules.as_ref().and_then(|rules| rules.tenant.as_ref());
    (is_routed
        && Identity::of(&request.headers)
            .is_some_and(|it| it.is_barred || it.tenant.as_ref() != tenant))
    .then(|| {
        let mut reply = Reply::new(StatusCode::NOT_FOUND);
        reply.reason = Some(Bytes::from_static(b"Not Found Here And Not Allowed Outside"));
        reply
    })
}
