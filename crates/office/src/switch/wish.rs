//! What an application asks of the service [`interface::SWITCHES`], and the order that this
//! comes to.
//!
//! A question may come again, also at another host. The history of the switch names the question
//! as its author and travels with the change, so a host that has the change does not repeat it. A
//! host that lacks it begins from the same position, and so makes the same change.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Position, needs_no_making};
use crate::history::{self, Author};
use crate::{Address, Base, Edit, Fields, Ledger, Object, Order, Verb};

/// The body of a question. Without `on` and `toggle` it only reads.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Wish {
    /// The domain of the office; `None` for the operator's.
    pub tenant: Option<String>,
    /// The name of the switch.
    pub switch: String,
    /// The new position.
    pub on: Option<bool>,
    /// The switch changes to its other position.
    pub toggle: bool,
    /// The new destination of a forward.
    pub to: Option<String>,
    /// When the switch turns itself off.
    pub until_ms: Option<u64>,
    /// Whom the history names. Wishes with the same `by` change a switch once.
    pub by: Option<String>,
    /// When the wish was made. A host that stood still then overrules no later change.
    pub at_ms: Option<u64>,
}

impl Wish {
    /// The order that fulfils the wish; `None` if there is nothing to do. `asker` names the
    /// question, and has the present time.
    pub fn order<L: Ledger>(
        &self,
        ledger: &L,
        address: &Address,
        asker: &Author,
    ) -> Result<Option<Order>, L::Error> {
        let author = Author {
            by: self.by.clone().unwrap_or_else(|| asker.by.clone()),
            at_ms: self.at_ms.unwrap_or(asker.at_ms).min(asker.at_ms),
        };
        let only_reads = self.on.is_none() && !self.toggle;
        if only_reads || history::has_change_by(ledger, address, &author.by)? {
            return Ok(None);
        }
        let before = Object::read(ledger, address)?;
        let was_on = before.as_ref().is_some_and(|object| Position::of(object).on);
        let mut fields = Fields::new();
        fields.insert("on".into(), json!(self.on.unwrap_or(!was_on)));
        fields.insert("until_ms".into(), json!(self.until_ms));
        if let Some(to) = &self.to {
            fields.insert("to".into(), json!(to));
        }
        let (verb, base) = match before {
            Some(object) => (Verb::Patch(fields), Base::Version(object.version)),
            None if needs_no_making(&address.name) => (Verb::Put(fields), Base::Absent),
            // The refusal of this patch says that there is no such switch.
            None => (Verb::Patch(fields), Base::Any),
        };
        let edits = vec![Edit { address: address.clone(), verb, base }];
        Ok(Some(Order { edits, author, ..Order::default() }))
    }
}
