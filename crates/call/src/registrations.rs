//! The service `registrations`: which phones a user has registered.
//!
//! The registrar is shown a request for the user on a copy of the user's record, and the contacts
//! of its redirect are the reply. So nothing here knows how the registrar keeps them.

use interface::{Value, json};
use servlet::container::Scene;
use servlet::{Cx, Decision, KeyView};
use sip_message::{Method, Request, Uri};
use vocab::{CallKey, Instant};

use crate::setting::REGISTRAR;
use crate::{Call, Question, Replied, Setting};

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
    let request = request_for(question)?;
    let registrar = setting.servlet(REGISTRAR).filter(|_| request.uri.user().is_some());
    Ok(registrar.and_then(|registrar| {
        let key = registrar.session_key(&KeyView::new(&request))?;
        Some(setting.named_record(registrar.name(), &key))
    }))
}

/// The reply, from that record or from its absence.
#[must_use]
pub fn reply(question: &Question, call: Option<&Call>, now: Instant, setting: &Setting) -> Replied {
    let result = request_for(question).map(|request| {
        let contacts = call.and_then(|call| contacts(&request, call, now, setting));
        json!({ "contacts": contacts.unwrap_or_default() }).to_string().into()
    });
    Replied { id: question.id, result }
}

fn contacts(
    request: &Request,
    call: &Call,
    now: Instant,
    setting: &Setting,
) -> Option<Vec<String>> {
    let state = call.crossing.applications.iter().find(|state| state.index == REGISTRAR)?;
    // The timers of a dormant copy do not fire, so it may hold bindings that have expired.
    let mut attributes = state.attributes.clone();
    attributes.retain(|name, _| state.timers.get(name).is_none_or(|until| *until > now));
    let (attributes, timers, limits) = (&attributes, &state.timers, setting.limits.application);
    let scene = Scene { now, sessions: &[], current: None, attributes, timers, limits };
    let decision = setting.servlet(REGISTRAR)?.on_initial_request(&mut Cx::new(&scene), request);
    let Decision::Respond(redirect) = decision else { return None };
    Some(redirect.headers.contacts().ok()?.iter().map(|it| it.uri.to_string()).collect())
}
