//! Takes a request through the admission stage to its call, or carries out what the stage says.

use std::sync::Arc;

use admission::{Name, Question, Refusal, Stop, User};
use call::Invite;
use sip_message::{Method, StatusCode};
use vocab::Instant;

use crate::engine::Engine;
use crate::entrance::{self, Entry};
use crate::find_call::Nameless;
use crate::ingress::Incoming;
use crate::input_output::Output;
use crate::{cdrs, counting, receipt, stateless};

/// `since` is when the request came.
pub(crate) fn enter(engine: &mut Engine, now: Instant, mut incoming: Incoming, since: Instant) {
    let Some(entrance) = &mut engine.entrance else { return pass(engine, now, incoming) };
    let (setting, stats) = (&engine.config.setting, &mut engine.stats);
    let secret = &setting.secret;
    let answer = match entrance.judge((now, since), &mut incoming, setting, &mut stats.admission) {
        Entry::Passes => return pass(engine, now, incoming),
        Entry::Emergency(notice) => {
            engine.tier.push(Output::Notice(notice));
            return pass(engine, now, incoming);
        }
        Entry::Ends => return receipt::give(&mut engine.tier, incoming.source, incoming.mark),
        Entry::Pings => {
            let any_call = secret.call_key(&[&incoming.identity.to_be_bytes()]);
            let mut pong = entrance::pong(engine.is_open() && engine.tier.map.is_up(any_call, now));
            setting.offer_events(&mut pong.headers);
            pong
        }
        Entry::Stops(Stop::Refused(refusal)) => {
            if let Some(guesser) = entrance.admission.take_guesser() {
                engine.tier.push(Output::Notice(Box::new(call::Notice {
                    application: String::new(),
                    call: String::new(),
                    kind: call::NoticeKind::GuesserWaits,
                    text: guesser.to_string(),
                })));
            }
            if refusal.status == StatusCode::UNAUTHORIZED
                && let Some(name) = entrance.admission.expected_after(&incoming.request)
            {
                engine.tier.push(Output::WhoIs(name));
            }
            let request = &incoming.request;
            if request.method == Method::Invite
                && matches!(request.headers.to_tag(), Ok(None))
                && let Some(sender) = entrance.admission.take_sender(request, incoming.source.addr)
            {
                let invite = Invite { request, identity: &sender, source: Some(incoming.source) };
                engine.tier.out.extend(cdrs::events_of_refusal(invite, &refusal, now, setting));
            }
            refusal
        }
        Entry::Stops(Stop::Waits(question, until)) if entrance.has_room(&incoming) => {
            if entrance.keep((&question, until), (incoming, since), secret) {
                match question {
                    Question::WhoIs(name) => engine.tier.push(Output::WhoIs(name)),
                    Question::WhereIs(name) => engine.lookups.ask(entrance::lookup(name, secret)),
                }
            }
            return;
        }
        // Without room it is judged as if it had waited in vain, so that known users go on.
        Entry::Stops(Stop::Waits(_, until)) => match since.0.checked_sub(until.0 - now.0) {
            Some(earlier) => return enter(engine, now, incoming, Instant(earlier)),
            None => Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "Directory Is Away"),
        },
    };
    let (to, bytes) = stateless::answer(&incoming.request, incoming.source, answer, secret);
    engine.send(to, bytes);
}

/// Takes what the directory says of a user.
pub(crate) fn hear_directory(
    engine: &mut Engine,
    now: Instant,
    name: Name,
    user: Option<Arc<User>>,
) {
    let secret = &engine.config.setting.secret;
    if let Some(user) = &user {
        engine.terminations.note_valid(user, secret);
    }
    let paid_calls = engine.bounds.hear_user(&name);
    if let Some(entrance) = &mut engine.entrance {
        entrance.hear_directory(now, (name, user), secret);
    }
    for key in paid_calls {
        counting::hear_for_leg(engine, now, key, None);
    }
}

/// Judges again what has waited long enough, or has its answer. Says whether there was any.
pub(crate) fn go_on(engine: &mut Engine, now: Instant) -> bool {
    let ready = engine.entrance.as_mut().and_then(|entrance| entrance.take_ready(now));
    ready.map(|(incoming, since)| enter(engine, now, incoming, since)).is_some()
}

fn pass(engine: &mut Engine, now: Instant, incoming: Incoming) {
    let (source, mark) = (incoming.source, incoming.mark);
    match incoming.find_call(&engine.config.setting) {
        Ok((key, arrival)) => return engine.admit(now, key, arrival),
        Err(Nameless::NoIdentity) => engine.stats.malformed += 1,
        Err(Nameless::Panicked) => engine.stats.panics += 1,
    }
    receipt::give(&mut engine.tier, source, mark);
}
