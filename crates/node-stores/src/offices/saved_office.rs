//! One office of a backup with its users, in the form in which the console sends it back.
//!
//! A browser cannot read the directory's database, so the archive also has each office as a line of
//! JSON. Only one office at a time is in memory.

use office::undo::{Part, Permits, Plan};
use office::{Ledger as _, OPERATOR, Office};
use serde::{Deserialize, Serialize};

use super::{Backup, Offices};
use crate::directory::{Store, USER};

/// The objects and the users of a tenant, or of the operator's own office.
#[derive(Serialize, Deserialize)]
pub struct SavedOffice {
    /// The office's domain, or [`OPERATOR`]. It comes first: the console finds the line by it.
    office: String,
    objects: Backup,
    /// The address and the row of each user.
    users: Vec<(String, String)>,
}

impl Store {
    /// Gives `take` each office. The operator's comes first, with the users of `own_domains`.
    pub fn each_saved_office(
        &self,
        own_domains: &[String],
        mut take: impl FnMut(&SavedOffice) -> Result<(), String>,
    ) -> Result<(), String> {
        take(&self.saved_office(OPERATOR, own_domains)?)?;
        for domain in self.read(|log| log.domains())? {
            if domain != OPERATOR && !own_domains.contains(&domain) {
                take(&self.saved_office(&domain, std::slice::from_ref(&domain))?)?;
            }
        }
        Ok(())
    }

    fn saved_office(&self, name: &str, domains: &[String]) -> Result<SavedOffice, String> {
        let mut offices = vec![self.read(|log| Office::read(log, name))?];
        let mut users = Vec::new();
        for domain in domains {
            if domain != name {
                offices.push(self.read(|log| Office::read(log, domain))?);
            }
            for entry in self.read(|log| log.users_of(domain))? {
                users.push((entry.key[USER.len()..].to_owned(), entry.value.unwrap_or_default()));
            }
        }
        let mut objects = Backup::of(offices);
        for domain in domains {
            objects = objects.with_notes_under(self, &format!("{domain}/"))?;
        }
        Ok(SavedOffice { office: name.into(), objects, users })
    }
}

impl Offices {
    /// Plans to bring a part of a saved office back. The edits go to [`Self::change`].
    pub fn plan_saved_office(
        &self,
        saved: &SavedOffice,
        part: Part,
        permits: Permits,
    ) -> Result<Plan, String> {
        let backup = (&saved.objects, &saved.users[..]);
        let plan = self.plan_restore_with_sounds(backup, Some(part), permits)?.plan;
        if !plan.lives.is_empty() {
            return Err("the backup is of a later customer: use `rehome restore --only`".into());
        }
        Ok(plan)
    }
}
