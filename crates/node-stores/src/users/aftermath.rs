//! What a change of users brings with it, whichever way it comes and wherever they are kept: a
//! removal detaches the mailbox, an undo gives it back, and a lock ends the forward of all calls.
//! A removal or a new number also keeps objects from dialling the old extension outside.

use std::collections::{BTreeMap, BTreeSet};

use directory::{Log as _, Weight};
use node_config::sections::users::account;
use node_config::sections::users::domains::Domains;
use office::history::{self, Author};
use office::notes::Mailbox;
use office::switch::{FORWARD, Switches};
use office::{Address, Edit, Kind, Mistake, OPERATOR, Object, Step, USER};

use super::Manager;
use super::leaving::Leaving;
use super::missing;
use crate::directory::Tables;

/// What is left to be written. It is planned apart, because planning may wait for a database.
#[derive(Default)]
pub(crate) struct Aftermath {
    added: Vec<Address>,
    removed: Vec<Address>,
    /// The users who are as they once were, each with the beginning of its mailbox.
    returned: BTreeMap<Address, u64>,
    /// The switches by which the newly locked users forward all calls.
    forwards: Vec<Address>,
    leaving: Leaving,
    pub(crate) warnings: Vec<Mistake>,
}

impl Aftermath {
    pub(crate) fn of(users: &mut Manager, steps: &[Step]) -> Self {
        let mut aftermath = Self::default();
        for Step { address, before, after } in steps {
            match (before, after) {
                _ if address.kind != Kind::User => {}
                (None, _) => aftermath.added.push(address.clone()),
                (Some(_), None) => aftermath.removed.push(address.clone()),
                (Some(old), Some(new)) if is_locked(new) && !is_locked(old) => {
                    aftermath.plan_lock(users, address)
                }
                (Some(_), Some(_)) => {}
            }
        }
        // A user whom a file or a database still has, has only moved.
        let staying = users.outside_directory(&aftermath.removed);
        aftermath.removed.retain(|user| staying.account(&name_of(user)).is_none());
        let removed = BTreeSet::from_iter(&aftermath.removed);
        let has_only_moved = |step: &Step| step.after.is_none() && !removed.contains(&step.address);
        aftermath.leaving = Leaving::of(users, steps, has_only_moved);
        aftermath.warnings.extend(missing::warnings(users, steps, &aftermath.leaving));
        aftermath
    }

    /// Gives their mailboxes back to the users whom these edits bring back.
    pub(crate) fn give_back(&mut self, edits: &[Edit]) {
        for edit in edits.iter().filter(|edit| edit.address.kind == Kind::User) {
            if let Some(since_ms) = edit.owns_since_ms() {
                self.returned.insert(edit.address.clone(), since_ms);
            }
        }
        self.added.retain(|user| !self.returned.contains_key(user));
    }

    fn plan_lock(&mut self, users: &Manager, user: &Address) {
        self.forwards.extend(forward_switch(&users.domains, user));
        if let Ok(Some(forward)) = users.forward_of_all(&name_of(user)) {
            let what = format!("the lock ends the forward of all its calls to {}", forward.to);
            self.warnings.push(Mistake::new(user, "", what, ""));
        }
    }

    /// This comes before the steps, so that no engine meets a successor with the old mailbox.
    pub(crate) fn write(&self, log: &mut Tables<'_>, author: &Author) -> rusqlite::Result<()> {
        let now_ms = author.at_ms;
        for user in &self.removed {
            Mailbox::read(log, user)?.detached(now_ms).write(log, now_ms, user, Weight::Plain)?;
        }
        for (user, &since_ms) in &self.returned {
            if Mailbox::read(log, user)?.since_ms != since_ms {
                let mailbox = Mailbox { since_ms, earlier_ms: since_ms, awaits: None };
                mailbox.write(log, now_ms, user, Weight::Plain)?;
            }
        }
        for user in &self.added {
            // Release 0.4 removes a user without a note.
            if let Some(tombstone) = log.get(&format!("{USER}{}", name_of(user)))?
                && tombstone.value.is_none()
                && let mailbox = Mailbox::read(log, user)?
                && mailbox.since_ms < tombstone.time_ms
            {
                mailbox.detached(tombstone.time_ms).write(log, now_ms, user, Weight::Plain)?;
            }
        }
        self.leaving.write(log, author)?;
        self.forwards.iter().try_for_each(|switch| end_forward(log, author, switch))
    }
}

pub(super) fn name_of(user: &Address) -> String {
    account::address(&user.name, &user.tenant)
}

fn is_locked(user: &Object) -> bool {
    user.fields.get("locked") == Some(&true.into())
}

/// The office whose users have this domain.
pub(super) fn office_of<'a>(domains: &Domains, domain: &'a str) -> &'a str {
    if domains.own.iter().any(|own| own.eq_ignore_ascii_case(domain)) { OPERATOR } else { domain }
}

/// The switch that `*72` sets for a user.
pub(super) fn forward_switch(domains: &Domains, user: &Address) -> Option<Address> {
    let office = office_of(domains, &user.tenant);
    let first_domain = if office == OPERATOR { domains.first()? } else { office };
    let names = Switches { domain: first_domain.to_ascii_lowercase(), ..Switches::default() };
    let uri = format!("sip:{}", interface::user_resource(&user.name, &user.tenant));
    Some(Address::new(office, Kind::Switch, &names.name_of(FORWARD, &uri)?))
}

/// Removes the switch. If it were only turned off, a key could turn the thief's number on again.
pub(super) fn end_forward(
    log: &mut Tables<'_>,
    author: &Author,
    switch: &Address,
) -> rusqlite::Result<()> {
    if Object::read(log, switch)?.is_some() {
        history::write(log, author, switch, None)?;
    }
    Ok(())
}
