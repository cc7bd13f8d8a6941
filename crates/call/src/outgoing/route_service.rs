//! Asks a service which trunks a call is to try (decision 59).
//!
//! The INVITE is withheld meanwhile, and fails when the reply comes or is late. That failure begins
//! the walk. The question is not repeated, because the route's own trunks stand in for a reply.

use std::time::Duration;

use bytes::Bytes;
use interface::json;
use serde::Deserialize;
use servlet::container::TrunkChoice;

use super::trunk::named;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, Question, QuestionId, Replied, Whom};
use crate::setting::Env;
use crate::state::call::Call;

pub(super) const REPLY_WITHIN: Duration = Duration::from_secs(2);
/// So many trunks of a reply are tried.
const TRUNKS_MAX: usize = 16;
const APPLICATION: &str = "b2bua";

#[derive(Deserialize)]
#[serde(untagged)]
enum Reply {
    /// The rows of a database. Without any, the database does not know the number.
    Rows(Vec<Row>),
    /// An empty list refuses the call.
    List {
        trunks: Vec<String>,
    },
    Nothing,
}

#[derive(Deserialize)]
struct Row {
    trunk: String,
}

fn question_id(call: &Call, leg: u16, env: &Env<'_>) -> QuestionId {
    let salt = call.crossing.salt.to_be_bytes();
    QuestionId(env.setting.secret.call_key(&[b"route", &env.key.0, &salt, &leg.to_be_bytes()]))
}

/// The question for a leg whose walk has just begun, if its route has a service.
pub(super) fn question(
    call: &Call,
    leg: u16,
    choice: &TrunkChoice,
    env: &Env<'_>,
) -> Option<Effect> {
    let (service, number) = choice.ask.clone()?;
    let walk = call.crossing.leg(leg)?.walk.as_ref()?;
    let trunks: Vec<_> = walk.untried.iter().map(|name| String::from_utf8_lossy(name)).collect();
    let body = json!({ "number": number, "tenant": call.crossing.tenant, "trunks": trunks });
    Some(Effect::Ask(Box::new(Question {
        key: env.key,
        id: question_id(call, leg, env),
        call: env.key.to_string(),
        application: APPLICATION.into(),
        whom: Whom::Service { service, name: "route".into(), is_tell: false },
        body: body.to_string().into(),
        within: REPLY_WITHIN,
        is_repeated: false,
        affinities: Vec::new(),
    })))
}

/// The usable trunks of a reply; `None` if the route's own trunks count.
fn trunks_in(replied: &Replied, env: &Env<'_>, effects: &mut Outbox) -> Option<Vec<Bytes>> {
    let mut object = |text: String| {
        effects.push(Notice::effect(APPLICATION, env.key, NoticeKind::Refused, text));
    };
    let body = replied.result.as_ref().ok().filter(|body| !body.is_empty())?;
    let names = match serde_json::from_slice(body) {
        Ok(Reply::List { trunks }) if trunks.is_empty() => return Some(Vec::new()),
        Ok(Reply::List { trunks }) => trunks,
        Ok(Reply::Rows(rows)) => rows.into_iter().map(|row| row.trunk).collect(),
        Ok(Reply::Nothing) => return None,
        Err(_) => {
            object(r#"the service of a route has to reply like {"trunks": ["one"]}"#.into());
            return None;
        }
    };
    let mut usable: Vec<Bytes> = Vec::new();
    for name in names.into_iter().take(TRUNKS_MAX) {
        if named(env.setting, name.as_bytes()).is_none() {
            object(format!(
                "the service of a route names {name:?}, which is no trunk of this office"
            ));
        } else if usable.iter().all(|earlier| *earlier != name) {
            usable.push(name.into());
        }
    }
    (!usable.is_empty()).then_some(usable)
}

impl Call {
    /// Takes the reply of a route's service; `None` if the reply is to another question.
    pub(crate) fn on_route_reply(
        &mut self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let legs = self.crossing.legs.iter();
        let mut waiting = legs.filter(|leg| leg.walk.as_ref().is_some_and(|it| it.awaits_service));
        let leg = waiting.find(|leg| question_id(self, leg.id, env) == replied.id)?.id;
        let index = *self.attempts_of(leg).first()?;
        let invite = &mut self.local.client_txs[index];
        invite.withheld_at = Some(env.now);
        if let Some(trunks) = trunks_in(replied, env, effects) {
            invite.is_barred = trunks.is_empty();
            self.crossing.leg_mut(leg)?.walk.as_mut()?.untried = trunks;
        }
        Some(())
    }
}
