//! `rehome calls --number`: finds calls by a party.

use admin_api::CallsReply;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::Target;
use crate::client::ClientError;
use crate::print;

/// `page` is the path of the list of calls, with its limit and its cursor.
pub(super) fn run(page: &str, number: &str, target: &Target) -> Result<String, ClientError> {
    let number = utf8_percent_encode(number, NON_ALPHANUMERIC);
    let found: CallsReply = target.client()?.get(&format!("{page}&number={number}"))?;
    // An older node passes over the number, and lists all its calls as if they had it.
    if found.partitions == 0 {
        let why = "this node is of an older version, which cannot search by number";
        return Err(ClientError::Declined(why.into()));
    }
    target.print(&found, print::numbers::found)
}
