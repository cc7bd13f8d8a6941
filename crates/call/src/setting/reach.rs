//! Which requests reach an application of the operator. All others pass it by, and so never wait
//! for its server.

use interface::identity::{APPLICATION, Identity, KIND};
use sip_message::{Method, Request, Uri};
use telephone::{Number, Plan};

use super::Setting;

/// The names of the users that `rehome drill` makes begin with this.
const DRILL: &str = "rehome-drill-";

/// The calls of one office that an application gets.
#[derive(Clone, Debug, Default)]
pub struct Reach {
    /// What has to be dialled; `None` for all calls.
    pub numbers: Option<Vec<String>>,
    /// How those numbers are dialled.
    pub plan: Plan,
    /// The tenant whose routes the application takes in a call that a program has begun.
    pub tenant: Option<String>,
}

impl Setting {
    /// Whether an application is a destination with numbers of its own.
    pub(crate) fn has_numbers(&self, name: &[u8]) -> bool {
        let reach = str::from_utf8(name).ok().and_then(|name| self.reaches.get(name));
        reach.is_some_and(|reach| reach.numbers.is_some())
    }

    /// The application to whose number a menu or a forward has sent a call. It stands before those
    /// in the chain, so the call would else go on to a carrier.
    pub(crate) fn newly_reached(&self, before: &Request, after: &Request) -> Option<&str> {
        self.takers(&after.method).map(|deployed| deployed.name.as_str()).find(|name| {
            let name = name.as_bytes();
            self.has_numbers(name) && self.is_reached(name, after) && !self.is_reached(name, before)
        })
    }

    /// Whether the application of this name gets a first request.
    pub(crate) fn is_reached(&self, name: &[u8], request: &Request) -> bool {
        if name.starts_with(b"rehome.") {
            return true;
        }
        let name = str::from_utf8(name).unwrap_or_default();
        let Some(Reach { numbers: Some(numbers), plan, .. }) = self.reaches.get(name) else {
            return !is_of_drill(request);
        };
        let uri = &request.uri;
        if uri.has_param(KIND) {
            return application_in(uri) == Some(name);
        }
        match Number::in_uri(uri, *plan) {
            Some(dialled) => numbers.iter().any(|number| dialled.is_written(number)),
            None => uri
                .decoded_user()
                .is_some_and(|user| numbers.iter().any(|it| it.as_bytes() == &*user)),
        }
    }
}

/// The name of the application that a destination leads to.
pub(crate) fn application_in(called: &Uri) -> Option<&str> {
    str::from_utf8(called.param(KIND)??).ok()?.strip_prefix(APPLICATION)
}

/// A tenant can give its users any name, so only the operator's own users count.
fn is_of_drill(request: &Request) -> bool {
    let calls_test_user = request.uri.user().is_some_and(|user| user.starts_with(DRILL.as_bytes()));
    if !calls_test_user && request.method != Method::Register {
        return false;
    }
    let Some(caller) = Identity::of(&request.headers) else { return false };
    let name = caller.user.as_deref().and_then(|uri| uri.strip_prefix("sip:"));
    caller.is_proven && caller.tenant.is_none() && name.is_some_and(|it| it.starts_with(DRILL))
}
