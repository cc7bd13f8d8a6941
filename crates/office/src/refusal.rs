//! Why a change was not made.

use std::fmt;

use crate::Address;

/// What is wrong with one object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mistake {
    /// The object.
    pub object: Address,
    /// The field, such as `keys.1`; empty if the mistake is about the whole object.
    pub field: String,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

impl Mistake {
    /// A mistake in a field of an object.
    pub fn new(object: &Address, field: &str, what: impl Into<String>, remedy: &str) -> Self {
        Self {
            object: object.clone(),
            field: field.into(),
            what: what.into(),
            remedy: remedy.into(),
        }
    }

    /// The refusal of a change for this mistake alone.
    #[must_use]
    pub fn refusal(self, cause: Cause) -> Refusal {
        Refusal { cause, mistakes: vec![self] }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.object == Address::new(crate::OPERATOR, crate::Kind::Tenant, "") {
            f.write_str("your own office")?;
        } else {
            write!(f, "{}", self.object)?;
        }
        if !self.field.is_empty() {
            write!(f, ", `{}`", self.field)?;
        }
        write!(f, ": {}", self.what)?;
        if !self.remedy.is_empty() {
            write!(f, "; {}", self.remedy)?;
        }
        Ok(())
    }
}

/// The class of a refusal, by which a client decides what to do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// An object would have a mistake.
    Invalid,
    /// The writer lacks the right.
    Forbidden,
    /// The object or its tenant does not exist.
    Missing,
    /// Somebody else has what the change needs.
    Conflict,
    /// The object is not the version that the writer has seen.
    Outdated,
    /// The tenant has removed so many names that it gets no new one.
    NamesUsedUp,
}

/// A change of which nothing was made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// Its class.
    pub cause: Cause,
    /// At least one mistake.
    pub mistakes: Vec<Mistake>,
}

impl From<Mistake> for Refusal {
    fn from(mistake: Mistake) -> Self {
        mistake.refusal(Cause::Invalid)
    }
}
