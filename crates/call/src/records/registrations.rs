//! The service `registrations`: which phones a user has registered.
//!
//! The registrar is run on a copy of the user's record, with a made-up INVITE for that user. The
//! contacts in its redirect are the service's reply. So this module need not know how the registrar
//! stores contacts.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use interface::{Target, Value, json};
use servlet::container::Scene;
use servlet::{Application, Cx, Decision, Phone};
use sip_message::{HeaderName, Method, NameAddr, Request, Uri};
use vocab::{CallKey, Instant, Transport};

use super::bindings::rest;
use crate::io::outside::{Question, REPLY_BYTES_MAX, Replied};
use crate::message::flow;
use crate::setting::applications::record_of;
use crate::setting::edges::Edges;
use crate::setting::{REGISTRAR, Setting};
use crate::state::binding::Binding;
use crate::state::call::{Call, of_registrar};
use crate::state::servlet::ApplicationState;
use crate::ua::flow_lookup;

/// One contact of a user.
#[derive(Clone, Debug)]
pub struct Registered {
    /// The way to it.
    pub target: Target,
    /// Its preference in thousandths.
    pub q: u16,
    /// What it said of itself; empty if the stored registration does not have them.
    pub phone: Phone,
    /// Where its REGISTER came from.
    pub source: Option<SocketAddr>,
    /// What that came over.
    pub transport: Transport,
    /// Since when it is there, by the wall clock.
    pub since_ms: Option<u64>,
    /// Time until it expires.
    pub left: Duration,
    /// The edges through which the device is known to be reached, where each has its own address.
    pub edges: Vec<SocketAddr>,
    binding: Option<Binding>,
}

fn request_for(question: &Question) -> Result<Request, String> {
    let body: Value = serde_json::from_slice(&question.body).unwrap_or_default();
    let uri = body["user"].as_str().and_then(|user| user.parse::<Uri>().ok());
    let uri = uri.ok_or(r#"ask `registrations` with {"user": "sip:bob@example.com"}"#)?;
    Ok(Request::new(Method::Invite, uri))
}

/// The record that has the answer; `None` if the question is about no user of the registrar.
///
/// # Errors
/// When the question names no user.
pub fn record(question: &Question, setting: &Setting) -> Result<Option<CallKey>, String> {
    Ok(record_of(request_for(question)?.uri, setting))
}

/// The reply, from that record or from its absence.
#[must_use]
pub fn reply(question: &Question, call: Option<&Call>, now: Instant, setting: &Setting) -> Replied {
    let rerouted = call.and_then(|call| on_living_flows(call, now, &setting.edges));
    let call = rerouted.as_ref().or(call);
    if let Some(sought) = flow_lookup::Sought::by(question) {
        let user = call.and_then(|call| remaining(call, now));
        let phones = user.as_ref().and_then(of_registrar).map_or(&[][..], |it| &it.phones);
        return Replied {
            id: question.id,
            result: Ok(sought.among(phones, &setting.edges)),
            affinity: None,
        };
    }
    let nearer = call.and_then(|call| on_near_connections(call, now, &setting.edges));
    let call = nearer.as_ref().or(call);
    let result = request_for(question).map(|request| {
        let asked = call.zip(setting.serving(&request.uri).servlet(REGISTRAR));
        let found = asked.and_then(|(call, registrar)| contacts(&request, call, now, registrar));
        let mut found = found.unwrap_or_default();
        if setting.edges.are_fixed() {
            found = one_for_each_device(found, &setting.edges);
        }
        // RFC 5626 §7: of the flows of one phone, one is tried at a time.
        let mut seen = BTreeSet::new();
        found.retain(|it| {
            let instance = flow::instance(&it.phone.instance);
            let is_flow = it.transport.is_stream() && it.phone.path.is_empty();
            !is_flow || instance.is_empty() || seen.insert(instance)
        });
        loop {
            let contacts: Vec<_> = found.iter().map(|it| &it.target.uri).collect();
            let phones: Vec<_> = found.iter().map(Registered::told).collect();
            let mut reply = json!({ "contacts": contacts, "phones": phones });
            if setting.lease_lost_since.is_some() {
                reply["is_cut_off"] = true.into();
            }
            let text = reply.to_string();
            if text.len() <= REPLY_BYTES_MAX {
                return text.into();
            }
            found.pop();
        }
    });
    Replied { id: question.id, result, affinity: None }
}

/// All contacts in a record, silent ones too: what a REGISTER without Contact is told (§10.2.3).
#[must_use]
pub fn listed(call: &Call, now: Instant, registrar: &dyn Application) -> Vec<Registered> {
    let mut query = Request::new(Method::Register, "sip:invalid".parse().expect("it is a URI"));
    query.headers.push(HeaderName::To, "<sip:user@invalid>");
    query.headers.push(HeaderName::CallId, "query");
    query.headers.push(HeaderName::CSeq, "1 REGISTER");
    let mut all = contacts(&query, call, now, registrar).unwrap_or_default();
    for index in 0..all.len() {
        let own = &all[index];
        let device = all.iter().filter(|it| it.is_same_device(own)).chain([own]);
        let heard = device.filter(|it| !it.phone.is_silent).flat_map(|it| &it.binding);
        // A connection has died with its edge long before the phone counts as silent.
        let heard = heard.filter(|kept| kept.unanswered <= 1);
        let flows = heard.flat_map(Binding::peers).filter_map(|peer| peer.flow);
        let edges: BTreeSet<_> = flows.map(|flow| flow.edge).collect();
        all[index].edges = edges.into_iter().collect();
    }
    all
}

/// A copy of a user's record as its next step would leave it, if an edge is lost.
fn on_living_flows(call: &Call, now: Instant, edges: &Edges) -> Option<Call> {
    of_registrar(call)?.phones.iter().find_map(|kept| edges.lost_of(kept.flow))?;
    let mut copy = remaining(call, now)?;
    for kept in copy.crossing.applications.iter_mut().flat_map(|state| &mut state.phones) {
        kept.take_living_flow(edges);
    }
    Some(copy)
}

/// A copy of a user's record in which each phone with two connections uses the nearer one.
fn on_near_connections(call: &Call, now: Instant, edges: &Edges) -> Option<Call> {
    let nearer = |kept: &Binding| {
        let exchanged = kept.on_second_connection(edges)?;
        (Some(exchanged.flow?.edge) == edges.near).then_some(exchanged)
    };
    of_registrar(call)?.phones.iter().find_map(nearer)?;
    let mut copy = remaining(call, now)?;
    for kept in copy.crossing.applications.iter_mut().flat_map(|state| &mut state.phones) {
        if let Some(exchanged) = nearer(kept) {
            *kept = exchanged;
        }
    }
    Some(copy)
}

/// A device that has registered at both edges rings once, through an edge that is not lost. The
/// near edge is preferred, so that the call does not depend on the link between the sites.
fn one_for_each_device(all: Vec<Registered>, edges: &Edges) -> Vec<Registered> {
    let drawbacks = |it: &Registered| {
        let flow = it.binding.as_ref().and_then(|kept| kept.flow);
        (edges.lost_of(flow).is_some(), flow.map(|flow| flow.edge) != edges.near)
    };
    let mut chosen: Vec<Registered> = Vec::new();
    for contact in all {
        match chosen.iter_mut().find(|it| it.is_same_device(&contact)) {
            Some(twin) if drawbacks(&contact) < drawbacks(twin) => *twin = contact,
            Some(_) => {}
            None => chosen.push(contact),
        }
    }
    chosen
}

/// The registrations of a record that have not expired, and nothing else of it. `None` without any.
#[must_use]
pub fn remaining(call: &Call, now: Instant) -> Option<Call> {
    let mut state = of_registrar(call)?.clone();
    state.timers.retain(|_, until| *until > now);
    state.attributes.retain(|name, _| state.timers.contains_key(name));
    state.forget_phones_without_timer();
    let mut rest = Call::begin(call.key, call.crossing.salt, call.crossing.begun_at);
    rest.crossing.applications.push(state);
    (!rest.is_over()).then_some(rest)
}

fn contacts(
    request: &Request,
    call: &Call,
    now: Instant,
    registrar: &dyn Application,
) -> Option<Vec<Registered>> {
    // The timers of a dormant copy do not fire, so it may hold bindings that have expired.
    let mut call = remaining(call, now)?;
    rest::show(call.crossing.application_mut(REGISTRAR), now);
    let ApplicationState { attributes, timers, phones, .. } = of_registrar(&call)?;
    let limits = servlet::Limits::default();
    let scene = Scene { now, sessions: &[], current: None, attributes, timers, limits };
    let mut cx = Cx::new(&scene).with_phones(phones.iter().map(|kept| &kept.phone));
    let Decision::Respond(reply) = registrar.on_initial_request(&mut cx, request) else {
        return None;
    };
    // Two flows of a phone may have the same Contact. The registrar names a silent one last.
    let mut unnamed: Vec<&Binding> = phones.iter().collect();
    unnamed.sort_by_key(|kept| kept.phone.is_silent);
    let registered = |contact: &NameAddr| {
        let at = unnamed.iter().position(|it| it.phone.contact == contact.uri.as_bytes());
        Registered::of(contact, at.map(|at| unnamed.remove(at)))
    };
    Some(reply.headers.contacts().ok()?.iter().map(registered).collect())
}

impl Registered {
    fn of(contact: &NameAddr, kept: Option<&Binding>) -> Self {
        let text = |name| str::from_utf8(contact.params.value(name)?).ok();
        let q = text("q").and_then(|q| format!("{:0<4}", q.replace('.', "")).parse().ok());
        let mut target = Target::new(contact.uri.to_string());
        if let Some(kept) = kept {
            let path = kept.phone.path.iter().filter_map(|proxy| NameAddr::parse(proxy).ok());
            target.path = path.map(|proxy| proxy.uri.to_string()).collect();
            target.via = kept.source.filter(|_| kept.is_at_source).map(|it| it.to_string());
            target.edge = match kept.connected {
                Some(_) => kept.peer_flow().map(|peer_flow| peer_flow.to_string()),
                None => kept.flow.map(|flow| flow.edge.to_string()),
            };
            target.behind_nat = kept.is_behind_nat();
        }
        Self {
            target,
            q: q.unwrap_or(1000),
            phone: kept.map(|kept| kept.phone.clone()).unwrap_or_default(),
            source: kept.and_then(|kept| kept.behind_peer.or(kept.source)),
            transport: kept.and_then(Binding::peer).map(|it| it.transport).unwrap_or_default(),
            since_ms: kept.map(|kept| kept.since_ms),
            edges: Vec::new(),
            binding: kept.filter(|kept| kept.second.is_some()).cloned(),
            left: Duration::from_secs(text("expires").and_then(|it| it.parse().ok()).unwrap_or(0)),
        }
    }

    fn is_same_device(&self, other: &Self) -> bool {
        let (Some(own), Some(other)) = (&self.binding, &other.binding) else { return false };
        let instance = flow::instance(&own.phone.instance);
        own.is_twin_of(other)
            || !instance.is_empty() && instance == flow::instance(&other.phone.instance)
    }

    fn told(&self) -> Value {
        let Self { target, q, phone, source, transport, since_ms, .. } = self;
        let agent = String::from_utf8_lossy(&phone.agent);
        let mut told = json!({
            "target": target, "q": q, "agent": agent, "source": source, "since_ms": since_ms,
        });
        if transport.is_stream() {
            told["transport"] = transport.name().into();
        }
        told
    }
}
