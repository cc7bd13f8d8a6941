//! Which questions of applications the engine answers itself.

use call::{Question, Whom};
use interface::{RESOURCES, Value};

/// Whether the engine answers this question itself.
pub(crate) fn is_lookup(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == interface::REGISTRATIONS)
        || resource_read(question).is_some()
}

/// Whether it reads or changes a resource.
pub(crate) fn is_for_resource(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == RESOURCES)
}

/// Whether it is for another call or key of its application.
pub(crate) fn is_for_call(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == interface::CALLS)
}

/// The resource that the question reads: it names one, and says nothing else.
pub(crate) fn resource_read(question: &Question) -> Option<String> {
    let body = is_for_resource(question).then_some(&question.body)?;
    let body: Value = std::str::from_utf8(body).ok()?.parse().ok()?;
    Some(body.as_object().filter(|all| all.len() == 1)?.get("resource")?.as_str()?.into())
}
