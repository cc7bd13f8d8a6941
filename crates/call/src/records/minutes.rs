//! Outside minutes (decision 60). An answered leg buys each minute from the [`ledger`] of each of
//! its payers as that minute begins, and ends when one of them has none left.
//!
//! A leg whose ledger does not answer talks on, and buys all that it owes when the ledger is back.
//! Deliberately absent: a refund for the rest of the last minute, so the end of a leg needs no
//! message.

pub(crate) mod ledger;

use std::time::Duration;

use interface::{RESOURCES, Value};
use vocab::{CallKey, Label};

use crate::dialog::leg::Leg;
use crate::dialog::paid::{Allowance, MINUTE, MINUTES_KEY, describe};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, Question, QuestionId, Replied, Whom};
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::crossing::Crossing;
use ledger::Purchase;

/// A ledger that has not answered is asked again after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(2);

impl Call {
    /// Adds the labels by which the record counts against the bounds of payers and trunks.
    pub fn add_paid_labels(&self, labels: &mut Vec<Label>) {
        for leg in &self.crossing.legs {
            if leg.paid.is_some() {
                labels.extend_from_slice(leg.paid_labels());
            }
        }
        if let Some(resource) = &self.crossing.resource {
            labels.extend(ledger::label(resource));
        }
    }
}

/// Names the purchases of one leg from one ledger, at every engine and site.
fn buyer(salt: u32, leg: u16, allowance: &Allowance, env: &Env<'_>) -> CallKey {
    let payer = allowance.payer.as_bytes();
    let parts = [b"minutes", &env.key.0[..], &salt.to_be_bytes(), &leg.to_be_bytes(), payer];
    env.setting.secret.call_key(&parts)
}

impl Crossing {
    /// Asks for the minutes that have begun. Returns the legs that have to end for want of them.
    pub(crate) fn buy_minutes(&mut self, env: &Env<'_>, effects: &mut Outbox) -> Vec<u16> {
        let mut spent = Vec::new();
        for leg in &mut self.legs {
            if leg.buys_minutes_at().is_none_or(|at| at > env.now) {
                continue;
            }
            if leg.paid.as_ref().is_some_and(|paid| paid.is_spent) {
                spent.push(leg.id);
            } else if let Some(question) = leg.next_purchase(self.salt, env) {
                effects.push(Effect::Ask(Box::new(question)));
            }
        }
        spent
    }

    /// Takes the reply of a ledger, after which [`Self::buy_minutes`] has work. `None` for any
    /// other reply.
    pub(crate) fn on_minutes_reply(
        &mut self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        for leg in &mut self.legs {
            let Some(paid) = &mut leg.paid else { continue };
            let is_asked = |it: &&mut Allowance| buyer(self.salt, leg.id, it, env) == replied.id.0;
            let Some(allowance) = paid.allowances.iter_mut().find(is_asked) else { continue };
            let reply: Value = serde_json::from_slice(replied.result.as_ref().ok()?).ok()?;
            match reply["version"].as_str()? {
                ledger::SPENT => {
                    paid.is_spent = true;
                    let who = describe(&allowance.payer);
                    let kind = NoticeKind::BoundReached;
                    effects.push(Notice::effect(&who, env.key, kind, MINUTES_KEY.into()));
                }
                granted => allowance.bought = allowance.bought.max(granted.parse().ok()?),
            }
            paid.buy_at = Some(env.now);
            return Some(());
        }
        None
    }
}

impl Leg {
    /// The user's ledger is asked first, so that a user without minutes takes none of its tenant's.
    fn next_purchase(&mut self, salt: u32, env: &Env<'_>) -> Option<Question> {
        let paid = self.paid.as_mut()?;
        let answered_at = paid.answered_at?;
        let whole_minutes = env.now.since(answered_at).as_secs() / MINUTE.as_secs();
        let begun = u32::try_from(whole_minutes + 1).unwrap_or(u32::MAX);
        let Some(allowance) = paid.allowances.iter().find(|it| it.bought < begun) else {
            paid.buy_at = Some(answered_at + MINUTE * begun);
            return None;
        };
        paid.buy_at = Some(env.now + REPEAT_AFTER);
        let buyer = buyer(salt, self.id, allowance, env);
        let purchase = Purchase {
            resource: ledger::name_of(&allowance.payer),
            buyer: buyer.to_string(),
            has: allowance.bought.into(),
            needs: begun.into(),
            minutes_per_day: allowance.minutes_per_day.into(),
        };
        Some(Question {
            key: env.key,
            id: QuestionId(buyer),
            call: String::new(),
            application: String::new(),
            whom: Whom::Service { service: RESOURCES.into(), name: String::new(), is_tell: false },
            body: serde_json::to_vec(&purchase).ok()?.into(),
            within: REPEAT_AFTER,
            is_repeated: false,
            affinities: Vec::new(),
        })
    }
}
