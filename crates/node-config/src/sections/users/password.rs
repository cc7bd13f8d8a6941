//! The one rule for the passwords of users, wherever they are set.
//!
//! It finds what a scanner tries first, and does not estimate strength: admission lets a source
//! guess only some hundred times a day. Stored hashes and foreign sources are not judged.

use std::collections::BTreeSet;
use std::fmt;

use super::domains::Domains;
use crate::Resolved;
use crate::check::Findings;

/// What to do about a [`Weakness`].
pub const REMEDY: &str = "choose a random one, as `rehome users add --generate` makes it";
const LENGTH_MIN: usize = 8;
const DIGITS_MIN: usize = 12;
const DIFFERENT_MIN: usize = 5;
/// A password needs so many characters beside the names of its user.
const OWN_MIN: usize = 6;
const COMMON_WORDS: &str = "admin administrator asterisk changeme default extension letmein pass \
    passw0rd password passwort p@ssw0rd p@ssword phone rehome secret sip test user voip welcome";
const RUNS: &str = "01234567890123456789 abcdefghijklmnopqrstuvwxyz qwertyuiop qwertzuiop \
    azertyuiop asdfghjkl 1q2w3e4r5t6y 1qaz2wsx3edc";

/// Why a password is easy to guess.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weakness {
    /// The password has too few characters.
    Short,
    /// The password is little more than the name or the domain of its user.
    Name,
    /// The password is a common word, a run of keys or a repetition, perhaps with digits.
    Common,
}

impl fmt::Display for Weakness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the password is easy to guess, because ")?;
        match self {
            Self::Short => {
                write!(f, "it has fewer than {LENGTH_MIN} characters, or {DIGITS_MIN} digits alone")
            }
            Self::Name => f.write_str("it is made of the user's name or domain"),
            Self::Common => f.write_str("it is a common word or a simple pattern"),
        }
    }
}

/// Judges the password of the user `name@domain`.
#[must_use]
pub fn weakness(password: &str, name: &str, domain: &str) -> Option<Weakness> {
    let password = password.to_lowercase();
    let is_digits = password.chars().all(|letter| letter.is_ascii_digit());
    let length_min = if is_digits { DIGITS_MIN } else { LENGTH_MIN };
    if password.chars().count() < length_min {
        return Some(Weakness::Short);
    }
    let company = domain.split('.').next().unwrap_or_default();
    let mut own = password.clone();
    for known in [domain, name, company] {
        own = own.replacen(&known.to_lowercase(), "", 1);
    }
    if own.chars().count() < OWN_MIN {
        return Some(Weakness::Name);
    }
    let word = password.trim_matches(|letter: char| !letter.is_alphabetic());
    let is_word =
        COMMON_WORDS.split(' ').any(|it| it == word) || word.len() > 2 && RUNS.contains(word);
    let is_common = is_word && password.len() - word.len() < DIGITS_MIN
        || RUNS.contains(&password)
        || password.chars().collect::<BTreeSet<_>>().len() < DIFFERENT_MIN;
    is_common.then_some(Weakness::Common)
}

impl Resolved {
    /// Whether a new password with a [`Weakness`] is refused.
    #[must_use]
    pub fn refuses_weak_passwords(&self) -> bool {
        self.users.as_ref().and_then(|users| users.allow_weak_passwords) != Some(true)
    }

    /// The MD5 hashes of the refused passwords in `[[user]]` entries. A user makes no outside call
    /// while it has one of these.
    #[must_use]
    pub fn refused_password_hashes(&self) -> BTreeSet<[u8; 16]> {
        if !self.refuses_weak_passwords() {
            return BTreeSet::new();
        }
        let domains = Domains::of(self);
        let users = in_file(self).map(|(index, _)| self.user[index].clone());
        users.filter_map(|user| user.account(&domains).ok()?.1.md5).collect()
    }
}

/// The weak passwords of the `[[user]]` entries, each with the position of its entry.
fn in_file(config: &Resolved) -> impl Iterator<Item = (usize, Weakness)> {
    let first = config.registrar.as_ref().and_then(|registrar| registrar.domains.first());
    config.user.iter().enumerate().filter_map(move |(index, user)| {
        let password = user.plain_password().ok()??;
        Some((index, weakness(&password, &user.name, user.domain.as_ref().or(first)?)?))
    })
}

pub(super) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if config.refuses_weak_passwords() {
        for (index, weakness) in in_file(config) {
            let name = &config.user[index].name;
            let what = format!("{name} can make no outside call: {weakness}");
            findings.flaw(&["user", &index.to_string(), "password"], what, REMEDY);
        }
    }
}

#[cfg(test)]
mod tests;
