//! The text of `site.secret`: one secret, or two during a rotation.
//!
//! A deployment's first secret has 64 hexadecimal digits. Each later one has 96: the first 32 of
//! the one before, which are the naming key, and 64 new ones.

use node_base::keyring::Keyring;
use vocab::TokenSecret;

use crate::Resolved;

const NEXT: &str = "make the next secret with `echo $(head -c 32 FILE)$(openssl rand -hex 32)`; \
                    `docs/security.md` has the steps";

/// What is wrong with a text, and the remedy.
type Wrong = (String, &'static str);

pub(crate) fn parse(text: &str) -> Result<TokenSecret, Wrong> {
    let mut words = text.trim_start_matches('\u{feff}').split_whitespace();
    let (naming, current) = one(words.next().unwrap_or_default())?;
    let second = words.next().map(one).transpose()?;
    if words.next().is_some() {
        let remedy = "finish one rotation before the next: remove the oldest secret";
        return Err(("there are more than two secrets".into(), remedy));
    }
    if second.is_some_and(|(other, _)| other != naming) {
        return Err(("the two secrets do not begin with the same 32 digits".into(), NEXT));
    }
    let secret = TokenSecret::rotated(naming, current, second.map(|(_, key)| key));
    if secret.second().is_some_and(|second| second.id() == secret.current().id()) {
        return Err(("neither of the two secrets has 64 new digits".into(), NEXT));
    }
    Ok(secret)
}

/// The naming key and the signing key of one secret.
fn one(word: &str) -> Result<([u8; 16], [u8; 32]), Wrong> {
    let digits: Option<Vec<u8>> = word.chars().map(|it| it.to_digit(16)?.try_into().ok()).collect();
    let digits = digits.filter(|digits| matches!(digits.len(), 64 | 96)).unwrap_or_default();
    let bytes: Vec<u8> = digits.as_chunks().0.iter().map(|[high, low]| high << 4 | low).collect();
    bytes.first_chunk().copied().zip(bytes.last_chunk().copied()).ok_or_else(|| {
        let (wanted, remedy) = match word.len() {
            ..=65 => (64, "make one with `openssl rand -hex 32` and give it to every site"),
            _ => (96, NEXT),
        };
        (format!("the secret is not {wanted} hexadecimal digits (it has {})", word.len()), remedy)
    })
}

impl Resolved {
    /// The 32 bytes of the key that signs. A configuration that was not checked has none.
    #[must_use]
    pub fn secret_bytes(&self) -> Option<[u8; 32]> {
        Some(self.site_secret()?.current().bytes())
    }

    /// The secret of the sites; `None` until a lone node has generated its own.
    pub fn site_secret(&self) -> Option<TokenSecret> {
        parse(&self.site.secret.as_ref()?.0).ok()
    }

    /// The secret for tasks that outlast a change of the configuration.
    pub fn keyring(&self) -> Keyring {
        let first = || self.site_secret().expect("a checked configuration has a secret").into();
        self.keyring.get_or_init(first).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_of_a_rotation_is_read_and_each_slip_is_named() {
        let (old, new) = ("07".repeat(32), "07".repeat(16) + &"09".repeat(32));
        let steps = [&old, &format!("{old}\r\n{new}\r\n"), &format!("{new} {old}"), &new];
        assert_eq!(steps.map(|text| parse(text).unwrap()), node_base::keyring::rotation());
        assert_eq!(parse(&old).unwrap(), TokenSecret::new([7; 32]));
        for (text, told) in [
            (format!("{old}\n{}", "09".repeat(32)), "the same 32 digits"),
            (format!("{old}\n{}", &new[..64]), "64 new digits"),
            (format!("{new}\n{new}"), "64 new digits"),
            (format!("{old}{new}"), "(it has 160)"),
            (format!("{old}\n{new}\n{new}"), "more than two"),
            ("+7".repeat(32), "hexadecimal"),
            (String::new(), "(it has 0)"),
        ] {
            let (what, _) = parse(&text).unwrap_err();
            assert!(what.contains(told), "{what}");
        }
    }
}
