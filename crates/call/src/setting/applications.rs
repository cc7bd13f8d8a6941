//! Decides which application handles a request, and whether the request gets a record of its own or
//! goes to a shared record, such as a user's registration.
//!
//! Every engine of every site has to come to the same answer from the request and the configuration
//! alone.

use std::fmt::Display;

use bytes::Bytes;
use interface::host::{Deployed, KeyHeader, Part, Runs};
use interface::identity::Identity;
use interface::{EventKind, call_back};
use servlet::{Application, KeyView};
use sip_message::{HeaderName, Headers, Method, Request, Uri};
use vocab::CallKey;

use super::{FIRST_NAMED, REGISTRAR, Setting, number_of};
use crate::message::fields::from_tag;

/// What a callback's log lines name as their call while that is being looked for.
const NO_CALL: &str = "none yet";

impl Setting {
    /// The application that names the record of a request, and its name for that record. `None`:
    /// the request has a record of its own.
    #[must_use]
    pub fn shared_key(&self, request: &Request) -> Option<(&str, Bytes)> {
        let tenant = (!self.tenants.is_empty()).then(|| super::tenants::admitted_to(request));
        self.of_tenant(tenant.flatten().unwrap_or_default()).key_of_application(request).or_else(
            || {
                let method =
                    Some(&request.method).filter(|method| **method == Method::Subscribe)?;
                self.takers(method).next()?;
                Some(("rehome.subscription", subscription_key(request)?))
            },
        )
    }

    pub(crate) fn key_of_application(&self, request: &Request) -> Option<(&str, Bytes)> {
        let of_chain =
            self.takers(&request.method).filter(|_| !is_of_invite(request)).find_map(|it| {
                if !self.is_reached(it.name.as_bytes(), request) {
                    return None;
                }
                let hosted = match &it.runs {
                    Runs::Here(hosted) => hosted,
                    Runs::Remote(remote) => {
                        return Some((it.name.as_str(), address_in(request, remote.key?)?));
                    }
                };
                let key =
                    self.watched(&it.name, &NO_CALL, || hosted.shared_key(&request.into()))?;
                Some((it.name.as_str(), key.into()))
            });
        of_chain.or_else(|| self.claim(request).map(|(_, name, key)| (name, key)))
    }

    /// Whether an application of the chain hears calls begin.
    #[must_use]
    pub fn chains_calls(&self) -> bool {
        self.takers(&Method::Invite).next().is_some()
    }

    /// Completes the `Allow` of an answer to OPTIONS, by which a phone finds out whether it can
    /// subscribe and publish, and to what (RFC 6665 §4.4.4, RFC 3903 §7).
    pub fn offer_events(&self, headers: &mut Headers) {
        if !headers.contains(&HeaderName::Allow) {
            return;
        }
        self.offer_extensions(headers);
        for method in [Method::Subscribe, Method::Publish] {
            let is_named = headers.has_option_tag(&HeaderName::Allow, &method.as_str());
            if !is_named && self.takers(&method).next().is_some() {
                let mut all: Vec<Bytes> = headers.values(&HeaderName::Allow).collect();
                all.push(method.to_string().into());
                headers.set(HeaderName::Allow, all.join(&b", "[..]));
            }
        }
        // Which packages any other application serves is not known.
        if self.chain.iter().any(|it| it.part == Part::Subscriptions) && !self.packages.is_empty() {
            let names: Vec<&str> = self.packages.iter().map(|package| package.name()).collect();
            headers.set(HeaderName::AllowEvents, names.join(", "));
        }
    }

    /// Adds what the server does whichever application takes a call (RFC 3261 §11.2, §20.5).
    fn offer_extensions(&self, headers: &mut Headers) {
        if !headers.has_option_tag(&HeaderName::Allow, "INVITE") {
            return;
        }
        let has_registrar = self.applications.len() > usize::from(REGISTRAR);
        let mut all: Vec<Bytes> = headers.values(&HeaderName::Allow).collect();
        for (method, is_taken) in [("REGISTER", has_registrar), ("PRACK", true)] {
            if is_taken && !headers.has_option_tag(&HeaderName::Allow, method) {
                all.insert(1, method.into());
            }
        }
        headers.set(HeaderName::Allow, all.join(&b", "[..]));
        let tags = [
            ("timer", true),
            ("replaces", true),
            ("100rel", true),
            ("outbound", has_registrar),
            ("path", has_registrar && self.phones.has_path),
        ];
        let tags: Vec<_> = tags.into_iter().filter_map(|(tag, has)| has.then_some(tag)).collect();
        if !headers.contains(&HeaderName::Supported) {
            headers.push(HeaderName::Supported, tags.join(", "));
        }
    }

    /// The key of the record that an application has named.
    #[must_use]
    pub fn named_record(&self, application: &str, key: &[u8]) -> CallKey {
        self.secret.call_key(&[b"session", application.as_bytes(), key])
    }

    /// The servlet that names the record of a request: its number, its name and its key.
    fn claim(&self, request: &Request) -> Option<(u16, &str, Bytes)> {
        let view = KeyView::new(request);
        // In the record of the user, all calls to one user would share a lock and its limits.
        let is_chained = is_of_invite(request) && self.chains_calls() || self.keeps_state(request);
        let built_in = (0..).zip(&self.applications);
        let built_in = built_in.filter(|(number, _)| !is_chained || *number != REGISTRAR);
        let named = self.servlets.iter().map(|servlet| (number_of(servlet.name()), servlet));
        built_in.chain(named).find_map(|(number, servlet)| {
            let key = match number < FIRST_NAMED {
                true => servlet.session_key(&view),
                false => self.watched(servlet.name(), &NO_CALL, || servlet.session_key(&view)),
            };
            Some((number, servlet.name(), key?))
        })
    }

    /// Whether a SUBSCRIBE, PUBLISH or REFER is for the chain to keep. Without users and without
    /// the notifier, an application may pass it on to the registrar, which redirects it.
    fn keeps_state(&self, request: &Request) -> bool {
        matches!(request.method, Method::Subscribe | Method::Publish | Method::Refer)
            && self.takers(&request.method).next().is_some()
            && (self.has_users() || self.chain.iter().any(|it| it.part == Part::Subscriptions))
    }

    /// The servlet that takes a request, and the record that it expects the request in.
    pub(crate) fn servlet_for(&self, request: &Request) -> (u16, Option<CallKey>) {
        match self.claim(request) {
            Some((number, name, key)) => (number, Some(self.named_record(name, &key))),
            None => (self.servlets.first().map_or(0, |first| number_of(first.name())), None),
        }
    }

    pub(crate) fn servlet(&self, number: u16) -> Option<&dyn Application> {
        let named = || self.servlets.iter().find(|servlet| number_of(servlet.name()) == number);
        self.applications.get(usize::from(number)).or_else(named).map(AsRef::as_ref)
    }

    /// The applications of the chain that hear requests of this method begin.
    pub(crate) fn takers(&self, method: &Method) -> impl Iterator<Item = &Deployed> {
        self.chain.iter().filter(move |deployed| {
            deployed.events.contains(&EventKind::Begin)
                && deployed.methods.iter().any(|heard| heard.as_bytes() == method.as_bytes())
        })
    }

    /// The names of the applications that a first request passes, in their order.
    pub(crate) fn chain_for(&self, request: &Request) -> Vec<Bytes> {
        let skipped = &self.skipped_in_emergency;
        let skips = !skipped.is_empty()
            && Identity::of(&request.headers).is_some_and(|identity| identity.is_emergency);
        let takers = self.takers(&request.method).filter(|deployed| deployed.wants(&request.uri));
        let names = takers.map(|deployed| &deployed.name);
        let passed = names.filter(|name| !(skips && skipped.contains(*name)));
        let is_call_back = || Identity::of(&request.headers).is_some_and(|it| it.is_call_back);
        let passed = passed.filter(|name| *name != call_back::NAME || is_call_back());
        passed.map(|name| name.clone().into()).collect()
    }

    pub(crate) fn deployed(&self, name: &str) -> Option<&Deployed> {
        self.chain.iter().chain(&self.retired).find(|deployed| deployed.name == name)
    }

    pub(crate) fn part_of(&self, name: &[u8]) -> Part {
        let deployed = str::from_utf8(name).ok().and_then(|name| self.deployed(name));
        deployed.map(|deployed| deployed.part).unwrap_or_default()
    }

    /// Runs a callback under the eyes of [`Setting::watch`].
    pub(crate) fn watched<T>(&self, name: &str, call: &dyn Display, run: impl FnOnce() -> T) -> T {
        let Some(watch) = &self.watch else { return run() };
        let (mut run, mut result) = (Some(run), None);
        watch.around(name, call, &mut || result = run.take().map(|run| run()));
        result.expect("a watch runs its callback once")
    }
}

fn address_in(request: &Request, header: KeyHeader) -> Option<Bytes> {
    let uri = match header {
        KeyHeader::To => request.headers.to().ok()?.uri,
        KeyHeader::From => request.headers.from().ok()?.uri,
    };
    let host = uri.host()?.to_string().to_ascii_lowercase();
    Some([uri.user()?, &b"@"[..], host.as_bytes()].concat().into())
}

fn is_of_invite(request: &Request) -> bool {
    matches!(request.method, Method::Invite | Method::Cancel | Method::Ack)
}

/// The name of the record of a first SUBSCRIBE. A phone may use one Call-ID and tag for several.
pub(crate) fn subscription_key(request: &Request) -> Option<Bytes> {
    let headers = &request.headers;
    let (tag, event) = (from_tag(headers)?, headers.get(&HeaderName::Event)?);
    let parts: [&[u8]; 4] = [headers.call_id().ok()?, &tag, event, request.uri.as_bytes()];
    Some(parts.join(&b'\n').into())
}

/// The record of a user, if the registrar serves that domain.
pub(crate) fn record_of(user: Uri, setting: &Setting) -> Option<CallKey> {
    let registrar = setting.serving(&user).servlet(REGISTRAR).filter(|_| user.user().is_some())?;
    let key = registrar.session_key(&KeyView::new(&Request::new(Method::Invite, user)))?;
    Some(setting.named_record(registrar.name(), &key))
}
