//! The owners of the numbers and login names of one source of users.

use std::collections::BTreeSet;

use node_config::sections::users::account::{Account, Accounts};

/// Each alias with the address of its user. A database, or two sites behind a cut, can give one
/// alias to two users. The first address then counts, so that all engines agree.
#[derive(Clone, Default)]
pub(super) struct Aliases(BTreeSet<(String, String)>);

impl Aliases {
    pub(super) fn of(accounts: &Accounts) -> Self {
        Self(accounts.iter().flat_map(|(address, account)| pairs(address, Some(account))).collect())
    }

    pub(super) fn change(&mut self, address: &str, old: Option<&Account>, new: Option<&Account>) {
        for pair in pairs(address, old) {
            self.0.remove(&pair);
        }
        self.0.extend(pairs(address, new));
    }

    pub(super) fn owner(&self, alias: &str) -> Option<&str> {
        let (found, owner) = self.0.range((alias.to_owned(), String::new())..).next()?;
        (found == alias).then_some(owner)
    }
}

fn pairs<'a>(
    address: &'a str,
    account: Option<&'a Account>,
) -> impl Iterator<Item = (String, String)> {
    account.into_iter().flat_map(|it| it.aliases(address)).map(|alias| (alias, address.into()))
}
