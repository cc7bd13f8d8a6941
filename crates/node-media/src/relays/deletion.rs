//! Ends a session and takes the last reading of its sound, with one command where that is possible.
//!
//! Versions of rtpengine differ in which `delete` has the figures in its reply, and no command
//! tells the version. So the first session is queried before its end, which then shows the kind.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use call::media::order::{Done, Party};
use serde_json::Value;

use super::readings;
use super::session::Session;
use crate::ng::Error;
use crate::reception::audio_of;

/// The end of a session waits so long for the last reading of its sound.
const LAST_READING_WITHIN: Duration = Duration::from_millis(500);

/// Which deletion a relay answers with the figures of the session.
#[derive(Clone, Copy, Default)]
enum Figures {
    #[default]
    Unknown,
    /// rtpengine 12.5 and later. They would forget a named party before they report.
    WithSession,
    /// rtpengine 10.5 and 11.5 report only if the command names a party.
    WithParty,
}

/// How the sessions of one relay are ended.
#[derive(Default)]
pub(super) struct Deletion(Mutex<Figures>);

impl Deletion {
    /// A relay that was away may return as another version.
    pub(super) fn forget_version(&self) {
        self.note(Figures::Unknown);
    }

    fn note(&self, figures: Figures) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = figures;
    }

    pub(super) async fn carry(&self, session: &Session<'_>) -> Result<Done, Error> {
        let figures = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let reply = match figures {
            Figures::WithSession => session.delete().await?,
            // The subscriptions of a tap would keep the session alive without its phones.
            Figures::WithParty if session.order.ends.is_untapped => by_party(session).await?,
            Figures::WithParty | Figures::Unknown => self.after_query(session).await?,
        };
        if !has_figures(&reply) && has_found_session(&reply) {
            self.forget_version();
        }
        let readings = reply.get("tags").map(|_| readings::of(&reply));
        Ok(Done { readings, ..Done::default() })
    }

    async fn after_query(&self, session: &Session<'_>) -> Result<Value, Error> {
        let queried = tokio::time::timeout(LAST_READING_WITHIN, session.query()).await;
        let deleted = session.delete().await?;
        let Ok(Ok(queried)) = queried else { return Ok(deleted) };
        if has_figures(&deleted) {
            self.note(Figures::WithSession);
        } else if has_figures(&queried) && has_found_session(&deleted) {
            self.note(Figures::WithParty);
        }
        Ok(queried)
    }
}

async fn by_party(session: &Session<'_>) -> Result<Value, Error> {
    let reply = session.delete_party(Party::A).await?;
    if !has_figures(&reply) {
        // The relay does not know a party that has yet to answer.
        session.delete().await?;
    }
    Ok(reply)
}

fn has_figures(reply: &Value) -> bool {
    [Party::A, Party::B].into_iter().any(|party| audio_of(reply, party).is_some())
}

fn has_found_session(reply: &Value) -> bool {
    reply.get("warning").is_none()
}
