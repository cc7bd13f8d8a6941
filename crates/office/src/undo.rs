//! Plans the way back to earlier objects, from the history or from a backup (decision 76).
//!
//! ```text
//! the history ─► recent ─┐
//!                        ├─► Plan ─► an Order, which is checked and stored like any other
//! a backup ────► saved ──┘
//! ```
//!
//! A plan only reads. Both sources pass the same guards, so neither lifts a lock by accident.

mod recent;
mod saved;

use serde_json::{Value, json};
use siphasher::sip::SipHasher13;

use crate::dial_plan::TABLE;
use crate::history::Change;
use crate::life::Life;
use crate::switch::{self, EMERGENCY, FORWARD};
use crate::{
    Address, Base, Comeback, Edit, Fields, Kind, Ledger, Mistake, OPERATOR, Object, Verb, history,
    object, safeguards,
};
pub use recent::Point;
pub use saved::Saved;

/// The fields that say how a switch stands today.
const POSITION: [&str; 3] = ["on", "to", "until_ms"];

/// What a plan brings back only if it is told to.
#[derive(Clone, Copy, Debug, Default)]
pub struct Permits {
    /// Locks of users and suspensions of tenants may be lifted.
    pub locks: bool,
    /// Tokens that were removed or replaced may count again.
    pub tokens: bool,
    /// Tenants that were erased may get their objects back.
    pub erased: bool,
}

/// The objects that a plan is about: an office, one kind of it, or one object.
#[derive(Clone, Debug)]
pub struct Part {
    /// The tenant, or the operator's office together with the domains of its users.
    pub tenants: Vec<String>,
    /// `None` is every kind.
    pub kind: Option<Kind>,
    /// `None` is every name.
    pub name: Option<String>,
}

impl Part {
    /// Whether an object is within it.
    #[must_use]
    pub fn covers(&self, address: &Address) -> bool {
        // A tenant's settings have its table of routes.
        let has_routes = self.kind == Some(Kind::Route) && address.kind == Kind::Tenant;
        self.tenants.contains(&address.tenant)
            && (has_routes || self.kind.is_none_or(|kind| kind == address.kind))
            && self.name.as_ref().is_none_or(|name| *name == address.name)
    }
}

/// The edits that lead back, and all that stays although it was otherwise.
#[derive(Debug, Default)]
pub struct Plan {
    /// Each edit holds only for the version of its object that the plan has read.
    pub edits: Vec<Edit>,
    /// What stays as it is, each with the reason.
    pub left: Vec<Mistake>,
    /// The domains that have had more lives than this ledger knows. These begin before the edits.
    pub lives: Vec<(String, Life)>,
    /// `None` is all offices.
    part: Option<Part>,
    permits: Permits,
}

/// An object that is to be as it was.
struct Wish {
    address: Address,
    present: Option<Object>,
    /// `None` if it did not exist.
    earlier: Option<Comeback>,
}

impl Plan {
    /// An empty plan for a part, or for all offices.
    #[must_use]
    pub fn new(part: Option<Part>, permits: Permits) -> Self {
        Self { part, permits, ..Self::default() }
    }

    /// A digest of the edits, by which a client asks for exactly what it was shown.
    #[must_use]
    pub fn id(&self) -> String {
        let mut all = Vec::new();
        for Edit { address, verb, base } in &self.edits {
            let version = if let Base::Version(version) = base { Some(version) } else { None };
            let mut shown = None;
            if let Verb::Return(comeback) = verb {
                shown = Some(address.kind.shown(&comeback.object.fields));
            }
            all.push(json!([address, version, shown]));
        }
        format!("{:016x}", SipHasher13::new().hash(json!(all).to_string().as_bytes()))
    }

    /// The prompts that come back, each with its earlier fields.
    #[must_use]
    pub fn prompts(&self) -> Vec<(Address, Fields)> {
        let mut prompts = Vec::new();
        for Edit { address, verb, .. } in &self.edits {
            if address.kind == Kind::Prompt
                && let Verb::Return(comeback) = verb
            {
                prompts.push((address.clone(), comeback.object.fields.clone()));
            }
        }
        prompts
    }

    /// Keeps a prompt from getting a sound that has left the storage, where it had this key. A
    /// removed prompt comes back all the same, because other objects may name it.
    pub fn spare_prompt(&mut self, prompt: &Address, key: &str) {
        self.edits.retain(|edit| edit.address != *prompt || matches!(edit.base, Base::Absent));
        let remedy = format!("upload it again; a backup of the storage has it as {key}");
        self.leave(prompt, "", "its earlier sound is gone", &remedy);
    }

    fn leave_mailbox(&mut self, user: &Address) {
        self.leave(user, "", "its mailbox stays detached, since another user has had it", "");
    }

    /// Notes something that stays as it is.
    fn leave(&mut self, address: &Address, field: &str, why: &str, remedy: &str) {
        self.left.push(Mistake::new(address, field, why, remedy));
    }

    fn covers(&self, address: &Address) -> bool {
        self.part.as_ref().is_none_or(|part| part.covers(address))
    }

    /// Phones turn switches all day, so only a plan that names switches turns any.
    fn turns_switches(&self) -> bool {
        self.part.as_ref().is_some_and(|part| part.kind == Some(Kind::Switch))
    }

    /// Whether these are a tenant's settings, of which the plan is about the routes alone.
    fn wants_only_routes_of(&self, address: &Address) -> bool {
        address.kind == Kind::Tenant
            && self.part.as_ref().is_some_and(|part| part.kind == Some(Kind::Route))
    }

    /// Whether an object is nothing but a position that this plan leaves alone.
    fn ignores(&self, address: &Address) -> bool {
        if address.kind != Kind::Switch {
            return false;
        }
        address.name == EMERGENCY
            || switch::needs_no_making(&address.name) && !self.turns_switches()
    }

    fn add<L: Ledger>(&mut self, ledger: &L, wish: Wish) -> Result<(), L::Error> {
        let Wish { address, present, earlier } = wish;
        let Some(mut comeback) = earlier else {
            self.remove(address, present);
            return Ok(());
        };
        let fields = &mut comeback.object.fields;
        if self.wants_only_routes_of(&address) {
            let Some(present) = &present else { return Ok(()) };
            let earlier = std::mem::replace(fields, present.fields.clone());
            keep(&earlier, fields, &[TABLE]);
        }
        if present.as_ref().is_some_and(|object| object.fields == *fields) {
            return Ok(());
        }
        if address.kind == Kind::Token && present.is_none() && !self.permits.tokens {
            let is_revoked = comeback.owns_since_ms.is_none() || has_tombstone(ledger, &address)?;
            if is_revoked {
                self.leave(&address, "", "it stays revoked", "`--also tokens` revives it");
                return Ok(());
            }
        }
        if let Some(present) = &present {
            self.keep_guards(&address, &present.fields, fields);
        } else if let Some(removal) = history::last_removal(ledger, &address)? {
            let mut last = removal.removed_fields();
            if address.kind == Kind::User {
                safeguards::add_lost_limits(ledger, &removal, fields)?;
                if safeguards::lost_to_removal(ledger, &address)? {
                    last.insert("locked".into(), true.into());
                }
            }
            self.keep_guards(&address, &last, fields);
            self.tell_of_forward(ledger, &removal)?;
        } else if comeback.owns_since_ms.is_none() {
            // An erasure leaves no history. It needs a suspension, and revokes the token.
            let erased = Fields::from_iter([("suspended".into(), true.into())]);
            self.keep_guards(&address, &erased, fields);
        }
        let base = match present {
            Some(object) if object.fields == *fields => return Ok(()),
            Some(object) => Base::Version(object.version),
            None => Base::Absent,
        };
        self.edits.push(Edit { address, verb: Verb::Return(comeback), base });
        Ok(())
    }

    /// Names the forward of all calls that has gone with a removed user, and does not come back.
    fn tell_of_forward<L: Ledger>(&mut self, ledger: &L, removal: &Change) -> Result<(), L::Error> {
        let user = &removal.object;
        if user.kind != Kind::User {
            return Ok(());
        }
        for office in [user.tenant.as_str(), OPERATOR] {
            let switch =
                Address::new(office, Kind::Switch, &format!("{}.{}", FORWARD.word, user.name));
            if let Some(gone) = history::last_removal(ledger, &switch)?
                && gone.author.at_ms >= removal.author.at_ms
                && is_true(&gone.removed_fields(), "on")
                && Object::read(ledger, &switch)?.is_none()
            {
                self.leave(&switch, "", "this forward stays off", "name its path to bring it back");
                break;
            }
        }
        Ok(())
    }

    fn remove(&mut self, address: Address, present: Option<Object>) {
        let Some(present) = present else { return };
        if address.kind == Kind::Tenant {
            self.leave(&address, "", "an undo erases no tenant", "suspend and delete it");
            return;
        }
        self.edits.push(Edit { address, verb: Verb::Delete, base: Base::Version(present.version) });
    }

    /// Gives the earlier fields of an object those of its `last` ones that are not to go back.
    fn keep_guards(&mut self, address: &Address, last: &Fields, earlier: &mut Fields) {
        let lifts = |field| is_true(last, field) && !is_true(earlier, field);
        let lifts_lock = address.kind == Kind::User && lifts("locked");
        let lifts_suspension = address.kind == Kind::Tenant && lifts("suspended");
        if lifts_lock && !self.permits.locks {
            // The earlier password may be the stolen one, and would work once the lock is lifted.
            keep(last, earlier, &["locked", "login", "md5", "sha256"]);
            self.leave(address, "locked", "the user stays locked", "`--also locks` lifts that");
        }
        if lifts_suspension && !self.permits.locks {
            keep(last, earlier, &["suspended"]);
            self.leave(address, "suspended", "it stays suspended", "`--also locks` lifts that");
        }
        if matches!(address.kind, Kind::Tenant | Kind::Token)
            && !self.permits.tokens
            && keep(last, earlier, address.kind.secrets())
        {
            self.leave(
                address,
                "",
                "its token stays as it is",
                "`--also tokens` takes the old one",
            );
        }
        if address.kind == Kind::Switch && !self.turns_switches() && keep(last, earlier, &POSITION)
        {
            self.leave(address, "", "it stays as it is turned", "name its path to turn it back");
        }
    }
}

fn is_true(fields: &Fields, field: &str) -> bool {
    fields.get(field) == Some(&Value::Bool(true))
}

/// Makes these fields of `earlier` as they are in `last`, and says whether any was otherwise.
fn keep(last: &Fields, earlier: &mut Fields, fields: &[&str]) -> bool {
    let mut differs = false;
    for field in fields {
        let replaced = match last.get(*field) {
            Some(value) => earlier.insert((*field).into(), value.clone()),
            None => earlier.remove(*field),
        };
        differs |= replaced.as_ref() != last.get(*field);
    }
    differs
}

fn has_tombstone<L: Ledger>(ledger: &L, address: &Address) -> Result<bool, L::Error> {
    let life = Life::read(ledger, &address.tenant)?.number;
    Ok(ledger.get(&object::key(address, life))?.is_some_and(|entry| entry.value.is_none()))
}
