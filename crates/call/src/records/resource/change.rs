//! A change of one part of a resource, and how it travels from the record that requests it to the
//! record of the resource.

use interface::{Body, RESOURCES, json};

use crate::io::outside::{Heard, Question, QuestionId, Replied, Told};
use crate::io::valid;
use crate::records::minutes::ledger::Purchase;
use crate::setting::Setting;
use crate::state::news::Change;

pub(super) const UNKNOWN: &str = "the package or the part that is replaced is not known";
const INVALID: &str = "the package does not take this part";
const FULL: &str = "the resource has too many parts, or too many bytes";

impl Change {
    pub(crate) fn check(&self, setting: &Setting) -> Result<(), String> {
        let name = setting.package_of(&self.resource).map_or("", |(_, name)| name);
        valid::name(name).and(valid::name(&self.part)).map_err(|refused| refused.reason)?;
        self.body.as_ref().map_or(Ok(()), |body| check_part(setting, &self.resource, body))
    }
}

/// Looks at a part for the resource `PACKAGE:NAME`.
///
/// # Errors
/// With a sentence for its sender, when the resource would not take it.
pub fn check_part(setting: &Setting, resource: &str, body: &Body) -> Result<(), String> {
    let unknown = || format!("{resource:?} does not begin with the name of a package and a colon");
    let (package, name) = setting.package_of(resource).ok_or_else(unknown)?;
    valid::name(name).and(valid::body(body, None)).map_err(|refused| refused.reason)?;
    if !has_type(body, package.body_types()) {
        let types = package.body_types().join(" or ");
        return Err(format!("the package {} takes the Content-Type {types}", package.name()));
    }
    package.check(body)
}

pub(super) fn has_type(body: &Body, types: &[&str]) -> bool {
    let its = body.content_type().unwrap_or_default();
    types.is_empty() || types.iter().any(|one| one.eq_ignore_ascii_case(its))
}

impl Told {
    /// The event that carries out a question to the service [`RESOURCES`].
    #[must_use]
    pub fn for_resource(question: &Question) -> Option<Self> {
        let key = match serde_json::from_slice::<Change>(&question.body) {
            Ok(change) => change.resource,
            Err(_) => serde_json::from_slice::<Purchase>(&question.body).ok()?.resource,
        };
        Some(Self {
            ticket: 0,
            application: RESOURCES.into(),
            key,
            idempotency_key: question.id.to_string(),
            body: question.body.clone(),
        })
    }
}

impl Replied {
    /// The reply of the service [`RESOURCES`]; `None` if the question is to be asked again.
    #[must_use]
    pub fn of_resource(id: QuestionId, heard: &Heard) -> Option<Self> {
        let result = match heard {
            Heard::Taken { call, .. } => Ok(json!({ "version": call }).to_string().into()),
            Heard::Nobody => Err(UNKNOWN.into()),
            Heard::Invalid => Err(INVALID.into()),
            Heard::Full => Err(FULL.into()),
            Heard::NotNow => return None,
        };
        Some(Self { id, result, affinity: None })
    }
}
