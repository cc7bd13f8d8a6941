//! The minutes that one payer has used in the last day. A ledger is a resource that nobody watches,
//! so it has one home, crosses to the backup site, wakes there, and lasts through a restart.
//!
//! Each of its parts keeps one number as its `order`: the minutes of an hour, the minutes that a
//! leg has bought, or the bound. Only hours have a content, so only their expiry needs a turn.

use std::time::Duration;

use bytes::Bytes;
use interface::Body;
use serde::{Deserialize, Serialize};
use vocab::{Instant, Label};

use crate::dialog::paid::label_of_spent;
use crate::io::outside::{Heard, Told};
use crate::setting::Env;
use crate::state::resource::{Content, Part, Resource};

/// What the name of a ledger begins with. No event package has this name.
const PREFIX: &str = "rehome.minutes:";
/// The answer to a purchase that is refused.
pub(super) const SPENT: &str = "spent";
/// The name of the part with the bound of the last purchase.
const BOUND: &str = "bound";
const HOUR_MS: u64 = 3_600_000;
const DAY: Duration = Duration::from_secs(86_400);
/// A buyer is remembered for this long, so that a repeated purchase costs nothing.
const BUYER_KEPT_FOR: Duration = Duration::from_secs(180);
/// Beyond so many parts, the buyer who was heard longest ago is forgotten.
const PARTS_MAX: usize = 256;

/// What a leg asks of a ledger. It crosses between sites as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Purchase {
    pub(crate) resource: String,
    pub(super) buyer: String,
    /// The minutes that the leg knows to have bought.
    pub(super) has: u64,
    /// The minutes that it has begun since its answer.
    pub(super) needs: u64,
    pub(super) minutes_per_day: u64,
}

pub(super) fn name_of(payer: &str) -> String {
    [PREFIX, payer].concat()
}

pub(crate) fn is_one(resource: &str) -> bool {
    resource.starts_with(PREFIX)
}

/// The label that keeps new legs from leaving, if the resource is a ledger that is used up.
pub(super) fn label(resource: &Resource) -> Option<Label> {
    let payer = resource.name.strip_prefix(PREFIX)?;
    let bound = number(resource, BOUND);
    (used(resource) >= bound).then(|| label_of_spent(payer, bound))
}

/// Answers a [`Purchase`] with the minutes that its leg now has, or with [`SPENT`].
pub(crate) fn sell(stored: &mut Option<Box<Resource>>, told: &Told, env: &Env<'_>) -> Heard {
    let Ok(purchase) = serde_json::from_slice::<Purchase>(&told.body) else {
        return Heard::Invalid;
    };
    let ledger = stored.get_or_insert_default();
    ledger.name.clone_from(&told.key);
    ledger.expire(env.now);
    let had = purchase.has.max(number(ledger, &purchase.buyer));
    let left = purchase.minutes_per_day.saturating_sub(used(ledger));
    let sold = purchase.needs.saturating_sub(had).min(left);
    let has = had + sold;

    add_to_hour(ledger, sold, env);
    note(ledger, &purchase.buyer, has, env.now + BUYER_KEPT_FOR);
    note(ledger, BOUND, purchase.minutes_per_day, env.now + DAY);
    if ledger.parts.len() > PARTS_MAX
        && let Some(oldest) = ledger.parts.iter().position(|part| part.content.is_none())
    {
        ledger.parts.remove(oldest);
    }
    ledger.empty_until = None;
    ledger.raise_version(env.now, env.setting);
    let answer = if has < purchase.needs { SPENT.into() } else { has.to_string() };
    Heard::Taken { call: answer, is_repeated: false, is_unprotected: false }
}

fn used(ledger: &Resource) -> u64 {
    ledger.parts.iter().filter(|part| part.content.is_some()).map(|hour| hour.order).sum()
}

fn number(ledger: &Resource, name: &str) -> u64 {
    ledger.parts.iter().find(|part| part.name == name).map_or(0, |part| part.order)
}

fn part(name: &str, number: u64, until: Instant) -> Part {
    Part {
        name: name.into(),
        content: None,
        until: Some(until),
        order: number,
        newer: Bytes::new(),
    }
}

fn note(ledger: &mut Resource, name: &str, number: u64, until: Instant) {
    ledger.parts.retain(|part| part.name != name);
    ledger.parts.push(part(name, number, until));
}

/// The minutes of an hour are free again a day after the first of them.
fn add_to_hour(ledger: &mut Resource, minutes: u64, env: &Env<'_>) {
    let name = format!("hour {}", env.setting.wall_ms(env.now) / HOUR_MS);
    if let Some(hour) = ledger.parts.iter_mut().find(|part| part.name == name) {
        hour.order += minutes;
    } else {
        let content = Some(Content(Body::default()));
        ledger.parts.push(Part { content, ..part(&name, minutes, env.now + DAY) });
    }
}
