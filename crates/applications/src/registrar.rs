//! A registrar and redirect server for the users of some domains (RFC 3261 §10.3, §8.3).
//!
//! Everything that is registered for one user is a call of its own. [`Application::session_key`]
//! gives the same key to the user's REGISTERs and to requests for the user, so one lock protects
//! both. The registrations then cross to other sites, wake there and come home as calls do. Each
//! contact is an attribute of the call, with a timer of the same name that ends it. When the last
//! contact is gone, so is the call. Requests to a user are answered 302 with the contacts.
//!
//! Deliberately absent:
//!
//! - authentication and authorisation (§10.3 steps 3 and 4), which come before any application;
//! - proxying to other domains (step 1);
//! - Date in the answer, because a core has no wall clock;
//! - outbound (RFC 5626) over UDP or behind a proxy, beyond `+sip.instance` and `reg-id`;
//! - GRUUs (RFC 5627).

use std::time::Duration;

use servlet::container::address_of_record;
use servlet::{Application, Cx, Decision, KeyView, Phone, Reply};
use sip_message::{Bytes, HeaderName, Headers, Method, Request, StatusCode, Uri};

mod binding;
mod outbound;
mod phone;

use crate::b2bua::{self, B2bua};
use binding::{Binding, NO_SLOT, all, give_slots, keep};

/// The methods that are understood of a request to a domain itself, for `Allow`.
pub const ALLOW: &str = "REGISTER, OPTIONS, ACK, CANCEL";

/// Bindings of one user that [`Config::contacts_max`] may allow: each has a timer, and a container
/// runs no more of them for a call.
pub const CONTACTS_MAX: usize = 16;

/// How long the binding of an app lasts that a push wakes, in seconds. A sleeping app refreshes
/// nothing, and iOS allows no push that does not ring (compare RFC 8599 §5.5).
const PUSH_BINDING_S: u32 = 30 * 24 * 3_600;

/// Which users are registered here, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Hosts of the addresses of record, without regard to case.
    pub domains: Vec<String>,
    /// Granted to who names no expiry, in seconds.
    pub expires_default: u32,
    /// What is shorter is refused, in seconds. At most an hour.
    pub expires_min: u32,
    /// What is longer is shortened to this, in seconds.
    pub expires_max: u32,
    /// A 200 names at most so many seconds, so that the phone refreshes long before the expiry.
    pub refresh: u32,
    /// Bindings of one user. At most [`CONTACTS_MAX`].
    pub contacts_max: usize,
    /// When a user has no room for a new binding, the oldest one goes. Otherwise it is refused.
    pub evicts: bool,
    /// Apps are woken by a push, and are told so (RFC 8599 §5.6.1).
    pub has_push: bool,
    /// Path is kept, and named in the answer (RFC 3327). Otherwise it is ignored.
    pub has_path: bool,
    /// Every request for a user gets a 302. Otherwise only an INVITE does, by which the service
    /// `registrations` asks: the INVITEs of callers go to the chain and the routes.
    pub redirects: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            domains: Vec::new(),
            expires_default: 3_600,
            expires_min: 60,
            expires_max: 7_200,
            refresh: u32::MAX,
            contacts_max: 8,
            evicts: false,
            has_push: false,
            has_path: false,
            redirects: true,
        }
    }
}

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Registrar {
    config: Config,
}

/// What a Contact of a REGISTER asks for.
struct Wanted {
    uri: Uri,
    q: Option<u16>,
    expires: u32,
    /// A push wakes this contact.
    sleeps: bool,
    instance: Bytes,
}

impl Registrar {
    /// Takes its domains and bounds.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self { config }
    }

    fn is_ours(&self, uri: &Uri) -> bool {
        uri.host().is_some_and(|host| self.config.domains.iter().any(|it| host.is_written(it)))
    }

    fn register(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        let granted = outbound::granted(&request.headers);
        let mut reply = match granted.and_then(|ok| Ok((ok, self.registered(cx, request)?))) {
            Ok((ok, bindings)) => with_bindings(ok, &bindings, self.interval_max(&request.headers)),
            Err(refusal) => return Decision::Respond(refusal),
        };
        if self.config.has_push
            && let Some(contact) = request.headers.parsed_contact()
            && let Some(Some(provider)) = contact.uri.param("pn-provider")
        {
            let capability = [b"*;+sip.pns=\"", &provider[..], b"\""].concat();
            reply.headers.push(HeaderName::parse(b"Feature-Caps"), capability);
        }
        // RFC 3327 §5.3: the answer has the Path of the request.
        for path in request.headers.get_all(&HeaderName::Path).filter(|_| self.config.has_path) {
            reply.headers.push(HeaderName::Path, path.clone());
        }
        Decision::Respond(reply)
    }

    /// The longest interval that a 200 names. An app that is awake refreshes like any phone.
    fn interval_max(&self, headers: &Headers) -> u32 {
        if !self.config.has_push {
            return self.config.refresh;
        }
        let wanted = self.wanted(headers).unwrap_or_default();
        let of_app = wanted.iter().find(|it| it.sleeps && it.expires > 0);
        of_app.map_or(self.config.expires_max, |it| it.expires).min(self.config.refresh)
    }

    /// §10.3, by its steps; 1 is [`Application::session_key`], 2 the container's.
    fn registered(&self, cx: &mut Cx<'_>, request: &Request) -> Result<Vec<Binding>, Reply> {
        let refusal = |status| Err(Reply::new(status));
        let headers = &request.headers;
        let Some(to) = headers.parsed_to().map(|to| &to.uri) else {
            return refusal(StatusCode::BAD_REQUEST);
        };
        // Step 5: "If the address-of-record is not valid for the domain in the Request-URI, the
        // registrar MUST send a 404 (Not Found) response and skip the remaining steps."
        let is_of_domain = match (to.host(), request.uri.host()) {
            (Some(of_user), Some(domain)) => of_user.equivalent(domain),
            (None, _) | (_, None) => false,
        };
        if to.user().is_none() || !is_of_domain {
            return refusal(StatusCode::NOT_FOUND);
        }
        let (Ok(call_id), Ok(cseq)) = (headers.call_id(), headers.cseq()) else {
            return refusal(StatusCode::BAD_REQUEST);
        };
        let before = all(cx);
        // Step 6.
        let after = if headers.contact_is_star() {
            // "the registrar … if the request has additional Contact fields or an expiration time
            // other than zero … MUST return a 400 (Invalid Request)".
            if !matches!(headers.expires(), Ok(Some(0))) {
                return refusal(StatusCode::BAD_REQUEST);
            }
            if before.iter().any(|binding| !binding.yields_to(call_id, cseq.number)) {
                return refusal(StatusCode::SERVER_INTERNAL_ERROR);
            }
            Vec::new()
        } else {
            let wanted = self.wanted(headers)?;
            if wanted.is_empty() {
                return Ok(before);
            }
            Self::updated(&before, wanted, call_id, cseq.number)?
        };
        self.commit(cx, &before, after, &phone::described(headers, to, self.config.has_path)?)
    }

    /// "the binding updates MUST be committed … if and only if all … succeed". Returns the bindings
    /// that there is room for.
    fn commit(
        &self,
        cx: &mut Cx<'_>,
        before: &[Binding],
        mut after: Vec<Binding>,
        sender: &Phone,
    ) -> Result<Vec<Binding>, Reply> {
        let phone_of = |binding: &Binding| Phone {
            contact: binding.uri.as_bytes().clone(),
            instance: binding.instance.clone(),
            ..sender.clone()
        };
        if after.iter().any(|binding| binding.age == 0 && !phone_of(binding).fits()) {
            return Err(too_many());
        }
        let room = self.config.contacts_max.min(CONTACTS_MAX).max(before.len());
        let mut evicted = Vec::new();
        while after.len() > room || !give_slots(&mut after) || !keep(cx, before, &after) {
            let earlier = (0..after.len()).filter(|at| self.config.evicts && after[*at].age > 0);
            let oldest = earlier.max_by_key(|at| after[*at].staleness()).ok_or_else(too_many)?;
            evicted.push(after.remove(oldest));
        }
        evicted.iter().for_each(|binding| cx.report_evicted(binding.uri.as_bytes().clone()));
        // The first contact of the request counts as the newest.
        for binding in after.iter().rev().filter(|binding| binding.age == 0) {
            let timer = binding::name(binding.slot).into();
            let is_kept = cx.keep_phone(Phone { timer, ..phone_of(binding) });
            debug_assert!(is_kept, "it was seen to fit");
        }
        binding::sort(&mut after);
        Ok(after)
    }

    /// Step 7, "the registrar now processes each contact address in the Contact header field in
    /// turn": what each of them asks for.
    fn wanted(&self, headers: &Headers) -> Result<Vec<Wanted>, Reply> {
        let Some(contacts) = headers.parsed_contacts() else {
            return Err(Reply::new(StatusCode::BAD_REQUEST));
        };
        let for_all = headers.expires().ok().flatten();
        let wanted = contacts.iter().map(|contact| {
            let (instance, params) = (phone::instance(contact), &contact.params);
            // "malformed values SHOULD be treated as equivalent to 3600" (§20.10).
            let own = params.get("expires").map(|value| value.and_then(seconds).unwrap_or(3_600));
            let expires = own.or(for_all).unwrap_or(self.config.expires_default);
            // "If and only if the requested expiration interval is greater than zero AND smaller
            // than one hour AND less than a registrar-configured minimum, the registrar MAY reject
            // the registration with a response of 423 (Interval Too Brief)."
            if expires > 0 && expires < self.config.expires_min.min(3_600) {
                let least = self.config.expires_min.min(3_600).to_string();
                let refusal = Reply::new(StatusCode::INTERVAL_TOO_BRIEF);
                return Err(refusal.with(HeaderName::MinExpires, least));
            }
            let expires = expires.min(self.config.expires_max);
            let q = params.value("q").and_then(binding::thousandths);
            let sleeps = self.config.has_push
                && contact.uri.has_param("pn-provider")
                && push_token(&contact.uri).is_some();
            Ok(Wanted { uri: contact.uri.clone(), q, expires, sleeps, instance })
        });
        wanted.collect()
    }

    /// The bindings as `wanted` leaves them, however many they are.
    fn updated(
        before: &[Binding],
        wanted: Vec<Wanted>,
        call_id: &Bytes,
        cseq: u32,
    ) -> Result<Vec<Binding>, Reply> {
        let mut after = before.to_vec();
        for Wanted { uri, q, expires, sleeps, instance } in wanted {
            // "the registrar then searches the list of current bindings using the URI comparison
            // rules. … If the binding does exist, the registrar checks the Call-ID value. … if they
            // are the same and the value of CSeq is higher, the registrar MUST [update or remove].
            // If not, the update MUST be aborted and the request fails."
            let is_named = |binding: &Binding| {
                binding.uri.equivalent(&uri)
                    && !outbound::are_two_flows(&binding.instance, &instance)
            };
            // A removal goes by the address alone: phones take their old address back after they
            // have registered the new one, both with the same instance.
            let is_replaced = |binding: &Binding| {
                let is_same_instance = !instance.is_empty() && binding.instance == instance;
                let is_same_app = sleeps
                    && push_token(&binding.uri) == push_token(&uri)
                    && !outbound::are_two_flows(&binding.instance, &instance);
                expires > 0 && binding.age > 0 && (is_same_instance || is_same_app)
            };
            let mut known = before.iter().filter(|it| is_named(it) || is_replaced(it));
            if known.any(|binding| !binding.yields_to(call_id, cseq)) {
                return Err(Reply::new(StatusCode::SERVER_INTERNAL_ERROR));
            }
            let earlier = after
                .iter()
                .find(|it| is_named(it))
                .or_else(|| after.iter().find(|it| is_replaced(it)));
            let slot = earlier.map_or(NO_SLOT, |earlier| earlier.slot);
            after.retain(|binding| !is_named(binding) && !is_replaced(binding));
            if expires > 0 {
                let lasts_s = if sleeps { expires.max(PUSH_BINDING_S) } else { expires };
                let left = Duration::from_secs(lasts_s.into());
                let call_id = call_id.clone();
                let (age, is_silent) = (0, false);
                after.push(Binding { slot, uri, q, call_id, cseq, left, instance, age, is_silent });
            }
            // More could not all be kept, and each one is compared with all others.
            if after.len() > 2 * CONTACTS_MAX {
                return Err(too_many());
            }
        }
        Ok(after)
    }
}

impl Application for Registrar {
    fn name(&self) -> &str {
        "registrar"
    }

    /// The address of record, as §10.3 step 5 and §19.1.4 make one of many: parameters removed,
    /// escapes undone, the host in lower case; the scheme does not count. What is said to a domain
    /// itself and names no user of it meets nothing.
    fn session_key(&self, request: &KeyView<'_>) -> Option<Bytes> {
        let target = Some(request.uri()).filter(|uri| self.is_ours(uri))?;
        // §10.2 forbids a user in the Request-URI of a REGISTER, but phones write their own there,
        // and cameras that of their server. Only To says who registers.
        if let Some(record) = address_of_record(target).filter(|_| !request.is_register()) {
            return Some(record);
        }
        if let Some(record) =
            request.to_uri().filter(|to| self.is_ours(to)).and_then(address_of_record)
        {
            return Some(record);
        }
        let from = request.from().and_then(|from| from.tag().cloned()).unwrap_or_default();
        let call_id = request.call_id().cloned().unwrap_or_default();
        // No host holds a space, so that this is nobody's address of record.
        Some([b" ", &call_id[..], b" ", &from[..]].concat().into())
    }

    fn on_initial_request(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        match &request.method {
            Method::Register => self.register(cx, request),
            other if !self.config.redirects && *other != Method::Invite => {
                let closed = b2bua::Config { is_closed: true, ..b2bua::Config::default() };
                B2bua::new(closed).on_initial_request(cx, request)
            }
            Method::Options if request.uri.user().is_none() => {
                Decision::Respond(Reply::new(StatusCode::OK).with(HeaderName::Allow, ALLOW))
            }
            Method::Subscribe if asks_its_server(request) => {
                Decision::Respond(Reply::new(StatusCode::BAD_EVENT))
            }
            Method::Invite
            | Method::Options
            | Method::Bye
            | Method::Update
            | Method::Prack
            | Method::Info
            | Method::Notify
            | Method::Refer
            | Method::Message
            | Method::Subscribe
            | Method::Publish
            | Method::Ack
            | Method::Cancel
            | Method::Other(_) => redirect(cx, request),
        }
    }

    /// A binding is over.
    fn on_timer(&self, cx: &mut Cx<'_>, name: &str) {
        cx.remove_attribute(name);
    }
}

fn push_token(contact: &Uri) -> Option<&Bytes> {
    contact.param("pn-prid")?
}

/// Whether a phone subscribes to what only a server knows of its own user, such as the voicemail
/// lamp. A redirect would send it to itself. Phones do serve `dialog` and `presence`.
fn asks_its_server(subscribe: &Request) -> bool {
    let event = subscribe.headers.get(&HeaderName::Event);
    let package = event.and_then(|it| it.split(|byte| *byte == b';').next());
    let from = subscribe.headers.from().ok().and_then(|from| address_of_record(&from.uri));
    package.is_some_and(|it| !matches!(it.trim_ascii(), b"dialog" | b"presence"))
        && from.is_some()
        && from == address_of_record(&subscribe.uri)
}

/// §8.3: the bindings, the best one first. Without an expiry they "MUST NOT be cached": the next
/// caller asks again.
fn redirect(cx: &Cx<'_>, request: &Request) -> Decision {
    let mut bindings = all(cx);
    // "A redirect server MUST NOT redirect a request to a URI equal to the one in the Request-URI".
    bindings.retain(|binding| !binding.uri.equivalent(&request.uri) && !binding.is_silent);
    if bindings.is_empty() {
        return Decision::Respond(Reply::new(StatusCode::NOT_FOUND));
    }
    let mut reply = Reply::new(StatusCode::MOVED_TEMPORARILY);
    for binding in &bindings {
        reply = reply.with(HeaderName::Contact, binding.contact().print());
    }
    Decision::Respond(reply)
}

/// Step 8: "The response MUST contain Contact header field values enumerating all current bindings.
/// Each Contact value MUST feature an "expires" parameter".
fn with_bindings(mut reply: Reply, bindings: &[Binding], refresh: u32) -> Reply {
    for binding in bindings {
        let mut contact = binding.contact();
        if reply.headers.contains(&HeaderName::FlowTimer) {
            outbound::name_flow(&mut contact, &binding.instance);
        }
        contact
            .params
            .set("expires", Some(&binding.seconds_left().min(refresh.into()).to_string()));
        reply = reply.with(HeaderName::Contact, contact.print());
    }
    reply
}

/// The RFC names no answer to one binding too many. It is no 503: later would be no better.
fn too_many() -> Reply {
    let mut reply = Reply::new(StatusCode::FORBIDDEN);
    reply.reason = Some(Bytes::from_static(b"Too Many Contacts"));
    reply
}

/// `delta-seconds`; one that does not fit counts as the largest.
fn seconds(value: &Bytes) -> Option<u32> {
    let text = std::str::from_utf8(value).ok()?;
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests;
