//! The owners of the numbers and login names of one source of users.

use std::collections::BTreeSet;

use node_config::sections::users::account::{Account, Accounts};

/// No emergency number has more digits.
const SHORT_DIGITS_MAX: usize = 6;

/// Each alias with the address of its user. A database, or two sites behind a cut, can give one
/// alias to two users. The first address then counts, so that all engines agree.
#[derive(Clone, Default)]
pub(super) struct Aliases {
    owners: BTreeSet<(String, String)>,
    /// The addresses of the users whose names are short numbers. With these, an extension is found
    /// in all domains without a look at each user.
    numbered: BTreeSet<String>,
}

impl Aliases {
    pub(super) fn of(accounts: &Accounts) -> Self {
        let owners = accounts.iter().flat_map(|(address, account)| pairs(address, Some(account)));
        let numbered = accounts.keys().filter(|address| is_numbered(address));
        Self { owners: owners.collect(), numbered: numbered.cloned().collect() }
    }

    pub(super) fn change(&mut self, address: &str, old: Option<&Account>, new: Option<&Account>) {
        for pair in pairs(address, old) {
            self.owners.remove(&pair);
        }
        self.owners.extend(pairs(address, new));
        if new.is_none() {
            self.numbered.remove(address);
        } else if is_numbered(address) {
            self.numbered.insert(address.into());
        }
    }

    /// The address of a short number in each domain where a user has it, with that user's own.
    pub(super) fn extensions(&self, number: &str) -> impl Iterator<Item = (&String, &String)> {
        // `A` is the character after `@`.
        let first = format!("{number}@");
        let beyond = format!("{number}A");
        let names = self.numbered.range(first.clone()..beyond.clone());
        let aliases = self.owners.range((first, String::new())..(beyond, String::new()));
        names.map(|name| (name, name)).chain(aliases.map(|(alias, owner)| (alias, owner)))
    }

    pub(super) fn owner(&self, alias: &str) -> Option<&str> {
        let (found, owner) = self.owners.range((alias.to_owned(), String::new())..).next()?;
        (found == alias).then_some(owner)
    }
}

fn pairs<'a>(
    address: &'a str,
    account: Option<&'a Account>,
) -> impl Iterator<Item = (String, String)> {
    account.into_iter().flat_map(|it| it.aliases(address)).map(|alias| (alias, address.into()))
}

fn is_numbered(address: &str) -> bool {
    let name = address.split('@').next().unwrap_or_default();
    name.len() <= SHORT_DIGITS_MAX && name.bytes().all(|byte| byte.is_ascii_digit())
}
