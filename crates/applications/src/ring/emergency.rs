//! Tells a service of each emergency call, so that somebody can show the helpers the way.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use interface::{Request, json};

use super::Call;

/// Who is told of emergency calls.
#[derive(Clone)]
pub struct EmergencyNotice {
    /// The name of the service.
    pub service: String,
    /// The names of the office's locations, by their numbers.
    pub locations: BTreeMap<String, String>,
}

impl EmergencyNotice {
    /// The call goes on at once, whatever becomes of the notice.
    pub(super) fn tell(&self, call: &mut Call, request: &Request) {
        let asserted = request.header("P-Asserted-Identity").unwrap_or_default();
        let number = asserted.split_once("<tel:").and_then(|(_, rest)| rest.split('>').next());
        let at = call.now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let body = json!({
            "dialled": request.callee,
            "caller": request.caller.uri,
            "tenant": request.tenant,
            "location": number.and_then(|number| self.locations.get(number)),
            "number": number,
            "at_s": at.as_secs(),
        });
        let _logged_if_refused = call.tell("emergency", &self.service, body);
    }
}
