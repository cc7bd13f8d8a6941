//! Remembers the conversation of each recent leg, by which a collector joins the legs of a call.

use std::collections::HashMap;

use admin_api::call_event::{CallEvent, Happened};
use bytes::Bytes;

/// The legs in each of the two generations.
const LEGS_MAX: usize = 20_000;
/// A peer chooses its Call-ID, so only so many bytes of it are kept.
const CALL_ID_MAX: usize = 128;

/// The ids of conversations, by Call-ID.
#[derive(Default)]
pub(super) struct Conversations {
    newer: HashMap<Vec<u8>, String>,
    older: HashMap<Vec<u8>, String>,
}

impl Conversations {
    pub(super) fn learn(&mut self, event: CallEvent) {
        let call_id = match &event.what {
            Happened::Admitted(admitted) => &admitted.call_id,
            Happened::Attempt(attempt) => &attempt.call_id,
            _ => return,
        };
        if self.newer.len() >= LEGS_MAX {
            self.older = std::mem::take(&mut self.newer);
        }
        self.newer.insert(cut(call_id.as_bytes()).to_vec(), event.conversation);
    }

    pub(super) fn of(&self, message: &Bytes) -> Option<&str> {
        let message = sip_message::parse_printed(message)?;
        let call_id = cut(message.headers().call_id().ok()?);
        self.newer.get(call_id).or_else(|| self.older.get(call_id)).map(String::as_str)
    }
}

fn cut(call_id: &[u8]) -> &[u8] {
    &call_id[..call_id.len().min(CALL_ID_MAX)]
}
