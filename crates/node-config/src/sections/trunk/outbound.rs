//! The keys of a `[[trunk]]` that fit calls to its carrier, and that say when it has failed.

use call::trunk::{Outbound, may_edit_header};
use interface::Relay;
use sip_message::HeaderName;
use telephone::Plan;

use super::Trunk;
use crate::Resolved;

/// With these statuses a carrier speaks of itself or of the account, and not of the callee.
const MOVE_ON: [u16; 7] = [402, 403, 408, 500, 502, 503, 504];
const PREFIX_BYTES_MAX: usize = 32;
const HEADERS_MAX: usize = 16;
const HEADER_BYTES_MAX: usize = 256;

impl Trunk {
    /// Whether an emergency call may try this trunk.
    pub(crate) fn carries_emergency_calls(&self) -> bool {
        self.emergency != Some(false) && !self.is_pbx()
    }

    /// Whether this trunk is in another country than a tenant that dials by `plan`. A trunk is in
    /// the country of its `number`, or else in that of its owner. With `emergency = true`, the
    /// operator says that it serves every country.
    pub(crate) fn is_abroad_for(&self, plan: Plan, operator: Plan) -> bool {
        if self.emergency.is_some() || !operator.has_country() || plan.code() == operator.code() {
            return false;
        }
        match self.number.as_ref().filter(|number| number.starts_with('+')) {
            Some(number) => !number.starts_with(&format!("+{}", plan.code())),
            None => self.shared,
        }
    }

    pub(super) fn outbound(&self) -> Outbound {
        Outbound {
            prefix: self.prefix.clone().unwrap_or_default(),
            headers: self.headers.clone(),
            drop_headers: self.drop_headers.clone(),
            move_on: self.move_on.clone().unwrap_or_else(|| MOVE_ON.into()),
            relay: self.relay.or(self.profile.map(|_| Relay::Always)),
            profile: self.profile,
        }
    }
}

pub(super) fn check<'a>(
    config: &Resolved,
    trunk: &Trunk,
    wrong: &mut impl FnMut(&'a str, String, &'a str),
) {
    let is_key = |byte: u8| byte.is_ascii_alphanumeric() || b"*#+".contains(&byte);
    if let Some(prefix) = &trunk.prefix
        && (prefix.len() > PREFIX_BYTES_MAX || !prefix.bytes().all(is_key))
    {
        let remedy = "write up to 32 digits, letters, `*`, `#` and `+`, like \"4711#\"";
        wrong("prefix", format!("{prefix:?} is no technical prefix"), remedy);
    }
    for status in trunk.move_on.iter().flatten().filter(|status| !(300..700).contains(*status)) {
        wrong("move_on", format!("{status} refuses no call"), "list statuses from 300 to 699");
    }
    if config.media.is_none() && (trunk.relay.is_some() || trunk.profile.is_some()) {
        let key = if trunk.profile.is_some() { "profile" } else { "relay" };
        let remedy = "add [[media.relays]] with `name` and `control`";
        wrong(key, format!("`{key}` needs a relay, and there is none"), remedy);
    } else if trunk.profile.is_some() && trunk.relay.is_some_and(|when| when != Relay::Always) {
        let remedy = "remove `relay` here, or make it \"always\"";
        wrong("profile", "`profile` needs a relay in every call".into(), remedy);
    }
    check_headers(trunk, wrong);
}

fn check_headers<'a>(trunk: &Trunk, wrong: &mut impl FnMut(&'a str, String, &'a str)) {
    let set: Vec<&str> = trunk.headers.keys().map(String::as_str).collect();
    let dropped = trunk.drop_headers.iter().map(String::as_str).collect();
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    for (key, names) in [("headers", set), ("drop_headers", dropped)] {
        if names.len() > HEADERS_MAX {
            wrong(key, format!("there are {} headers", names.len()), "name up to 16");
        }
        for name in names {
            let start =
                if key == "headers" { name } else { name.strip_suffix('*').unwrap_or(name) };
            if start.is_empty() || !start.bytes().all(is_of_name) {
                let remedy = "write it like \"X-Account\", without a colon";
                wrong(key, format!("{name:?} is no name of a header"), remedy);
            } else if !may_edit_header(&HeaderName::parse(name.as_bytes())) {
                wrong(key, format!("Rehome writes `{name}` itself"), "remove it here");
            }
        }
    }
    for (name, value) in &trunk.headers {
        if name.len() + value.len() > HEADER_BYTES_MAX || value.contains(char::is_control) {
            let remedy = "write one line of up to 256 bytes";
            wrong("headers", format!("the value of {name:?} does not fit into a header"), remedy);
        }
    }
}
