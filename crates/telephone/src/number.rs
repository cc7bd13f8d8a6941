//! A telephone number or the beginning of one, and how two of them compare (RFC 3966 §4).

mod class;

use std::borrow::Cow;

use sip_message::Uri;

use crate::pattern::Length;
use crate::plan::{PUBLIC_DIGITS_MIN, Plan, Scope, WITHOUT_PLUS_DIGITS_MIN};
use crate::spelling::{self, NumberError, Source};
pub use class::Class;

/// A service code with so many digits has a number in it, as in `*67 900 555 0100`.
const CODE_WITH_NUMBER_DIGITS_MIN: usize = 6;

/// A number, an extension or a service code, or a prefix of those. Two are equal if they are
/// spellings of one number. A text without separators is borrowed, so a call allocates nothing.
#[derive(Clone, Debug)]
pub struct Number<'a> {
    keys: Cow<'a, str>,
    plan: Plan,
    scope: Scope,
    /// Where the significant digits begin in `keys`.
    start: usize,
}

/// How a carrier writes public numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// `+4930123456`.
    Plus,
    /// `4930123456`.
    Digits,
    /// `004930123456`.
    International,
    /// `030123456`, and `0044...` abroad.
    National,
}

impl<'a> Number<'a> {
    fn new(keys: Cow<'a, str>, plan: Plan, length: Length) -> Self {
        let (scope, digits) = plan.split(&keys, length);
        let start = keys.len() - digits.len();
        Self { keys, plan, scope, start }
    }

    /// Reads a whole number that a person has typed or pasted.
    ///
    /// # Errors
    /// When the text is not a number.
    pub fn typed(text: &'a str, plan: Plan) -> Result<Self, NumberError> {
        Ok(Self::new(spelling::keys(text, Source::Typed)?, plan, Length::Whole))
    }

    /// Reads a prefix that a person has typed or pasted. `+49*` means `+49`, because no
    /// international number has the key `*`.
    ///
    /// # Errors
    /// When the text is not one prefix.
    pub fn prefix(text: &'a str, plan: Plan) -> Result<Self, NumberError> {
        let mut keys = spelling::keys(text, Source::Typed)?;
        if keys.len() < text.len() && spelling::is_several(text) {
            return Err(NumberError::Several);
        }
        if keys.starts_with('+') && keys.ends_with('*') {
            keys = keys.trim_end_matches('*').to_owned().into();
        }
        Ok(Self::new(keys, plan, Length::Prefix))
    }

    /// Reads the user part of a URI, whose escapes are decoded. Its parameters are ignored.
    #[must_use]
    pub fn dialled(user: &'a str, plan: Plan) -> Option<Self> {
        if user.as_bytes().first()?.is_ascii_alphabetic() {
            return None;
        }
        let end = user.bytes().position(|byte| byte == b';').unwrap_or(user.len());
        Some(Self::new(spelling::keys(&user[..end], Source::Dialled).ok()?, plan, Length::Whole))
    }

    /// The number of a `tel` URI, or in the user part of a SIP URI. Its parameters are ignored.
    #[must_use]
    pub fn in_uri(uri: &'a Uri, plan: Plan) -> Option<Self> {
        let user = match uri.scheme().eq_ignore_ascii_case(b"tel") {
            true => uri.as_bytes()["tel:".len()..].into(),
            false => uri.decoded_user()?,
        };
        match user {
            Cow::Borrowed(user) => Self::dialled(str::from_utf8(user).ok()?, plan),
            Cow::Owned(user) => {
                Some(Number::dialled(str::from_utf8(&user).ok()?, plan)?.into_owned())
            }
        }
    }

    /// The same number, independent of the text that it was read from.
    #[must_use]
    pub fn into_owned(self) -> Number<'static> {
        let Self { keys, plan, scope, start } = self;
        Number { keys: keys.into_owned().into(), plan, scope, start }
    }

    /// The number as it was written, without separators.
    #[must_use]
    pub fn keys(&self) -> &str {
        &self.keys
    }

    /// The digits with which every spelling of the number ends.
    #[must_use]
    pub fn significant(&self) -> &str {
        &self.keys[self.start..]
    }

    /// The one spelling that equal numbers share. It begins with `+` unless the number is local.
    #[must_use]
    pub fn canonical(&self) -> Cow<'_, str> {
        let code = match self.scope {
            Scope::Local => return self.keys().into(),
            Scope::National => self.plan.code(),
            Scope::International => "",
        };
        match self.keys.starts_with('+') && self.start == 1 + code.len() {
            true => self.keys().into(),
            false => ["+", code, self.significant()].concat().into(),
        }
    }

    /// Whether it has a form with `+`, unlike an extension or a service code. An emergency number
    /// has none, even if it begins like a call abroad, as Australia's 000 does.
    #[must_use]
    pub fn is_public(&self) -> bool {
        self.scope != Scope::Local && !self.plan.is_short_code(&self.keys)
    }

    /// The number as a carrier wants it. One that is not public stays as it is.
    #[must_use]
    pub fn written(&self, format: Format) -> String {
        if !self.is_public() {
            return self.keys().into();
        }
        let canonical = self.canonical();
        let digits = canonical.trim_start_matches('+');
        match format {
            Format::Plus => canonical.into(),
            Format::Digits => digits.into(),
            Format::International => {
                [self.plan.prefix(Scope::International, digits), digits].concat()
            }
            Format::National => {
                [self.plan.prefix(self.scope, self.significant()), self.significant()].concat()
            }
        }
    }

    /// The number that a carrier with this format means by these keys.
    #[must_use]
    pub fn sent_as(self, format: Format) -> Self {
        let lacks_plus = format == Format::Digits
            && self.keys.len() >= PUBLIC_DIGITS_MIN
            && !self.keys.starts_with('0')
            && self.keys.bytes().all(|key| key.is_ascii_digit());
        match lacks_plus {
            true => Self::new(format!("+{}", self.keys).into(), self.plan, Length::Whole),
            false => self,
        }
    }

    /// Whether the number has this prefix, in whichever spellings the two are written.
    #[must_use]
    pub fn starts_with(&self, prefix: &Number<'_>) -> bool {
        self.keys_behind(prefix).is_some()
    }

    /// How many keys follow a prefix, if the number has it. The narrowest prefix leaves the fewest.
    ///
    /// `0` is no prefix of `0044`. With a country, `00` covers the numbers abroad, and `+` covers
    /// those at home, too.
    #[must_use]
    pub fn keys_behind(&self, prefix: &Number<'_>) -> Option<usize> {
        let (digits, first) = (self.significant(), prefix.significant());
        let by_meaning = match (self.scope, prefix.scope) {
            (Scope::National, Scope::National) | (Scope::International, Scope::International) => {
                digits.strip_prefix(first).map(str::len)
            }
            (Scope::National, Scope::International) if !prefix.is_all_abroad() => {
                self.plan.code().strip_prefix(first).map(|code| code.len() + digits.len())
            }
            _ => None,
        };
        if by_meaning.is_some() || self.scope != Scope::Local && self.keys.starts_with(['0', '+']) {
            return by_meaning;
        }
        // Behind a service code a new number begins, so `*31#0` is no prefix of `*31#0044`.
        match prefix.keys.bytes().rposition(|key| key == b'#').map(|at| at + 1) {
            Some(at) if at < prefix.keys.len() => {
                let (code, first) = prefix.keys.split_at(at);
                let rest = self.keys.strip_prefix(code)?;
                let rest = Number::new(rest.into(), self.plan, Length::Whole);
                rest.keys_behind(&Number::new(first.into(), self.plan, Length::Prefix))
            }
            Some(_) | None => self.keys.strip_prefix(prefix.keys()).map(str::len),
        }
    }

    /// Whether every number with the prefix `narrower` has this prefix, too.
    #[must_use]
    pub fn covers(&self, narrower: &Number<'_>) -> bool {
        // `+1` covers the area code 911, but not the short code.
        let may_be_local = !narrower.keys.starts_with(['0', '+']);
        let has_home = narrower.scope == Scope::International
            && !narrower.is_all_abroad()
            && self.plan.has_country()
            && self.plan.code().starts_with(narrower.significant());
        narrower.starts_with(self)
            && (!may_be_local || narrower.keys.starts_with(self.keys()))
            && !(has_home && self.is_all_abroad())
    }

    fn is_all_abroad(&self) -> bool {
        self.scope == Scope::International && self.significant().is_empty() && self.keys != "+"
    }

    /// The other numbers that a carrier may connect when it is sent these keys, and which a bar
    /// has to stop as well: those behind service codes such as `*31#`, a national number with
    /// surplus digits, and an international number without its `+`.
    #[must_use]
    pub fn other_readings(&self) -> Vec<Number<'_>> {
        let (mut all, plan) = (Vec::new(), self.plan);
        let is_plain = !self.keys.bytes().any(|key| matches!(key, b'*' | b'#'));
        if is_plain && (!plan.has_country() || self.keys.starts_with(['0', '+'])) {
            return all;
        }
        let mut runs: Vec<_> = self.keys.split(['*', '#']).filter(|it| !it.is_empty()).collect();
        if self.keys.starts_with(['*', '#']) && !runs.is_empty() {
            // A North American code has two digits, and nothing that ends it.
            let code = runs.remove(0);
            if code.len() >= CODE_WITH_NUMBER_DIGITS_MIN {
                runs.extend([code, &code[2..]]);
            }
        }
        for run in runs {
            let whole = Number::new(run.into(), plan, Length::Whole);
            let is_long = plan.has_country() && run.len() >= WITHOUT_PLUS_DIGITS_MIN;
            if is_long && whole.scope == Scope::Local {
                all.push(Number::new(format!("+{run}").into(), plan, Length::Whole));
            }
            all.extend([whole, Number::new(run.into(), plan, Length::Overdialled)]);
        }
        all.retain(|other| other != self);
        all.dedup();
        all
    }

    /// Whether a user part is this name, or any spelling of this number.
    #[must_use]
    pub fn is_same(user: &str, known: &str, plan: Plan) -> bool {
        user == known || Number::dialled(user, plan).is_some_and(|it| it.is_written(known))
    }

    /// Whether a text is a spelling of this number.
    #[must_use]
    pub fn is_written(&self, text: &str) -> bool {
        // Lists of numbers are long, and most entries differ in their last digit.
        let (last, own) = (text.bytes().last(), self.significant().bytes().last());
        let differs = last.zip(own).is_some_and(|(last, own)| last.is_ascii_digit() && last != own);
        !differs && Number::typed(text, self.plan).is_ok_and(|other| other == *self)
    }
}

impl PartialEq<Number<'_>> for Number<'_> {
    fn eq(&self, other: &Number<'_>) -> bool {
        self.scope == other.scope
            && self.significant() == other.significant()
            && (self.scope != Scope::National || self.plan.code() == other.plan.code())
    }
}

impl Eq for Number<'_> {}
