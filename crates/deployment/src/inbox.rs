//! Stores what one connection brings of another host's directory.
//!
//! Each other host offers a new sound on two connections, and on a slow link the copies would
//! starve each other. So the connections of a host, also those of its commands, take turns to
//! answer an announcement. The first one gets the entry, and the later ones find it stored.

use std::fs::TryLockError;
use std::time::{Duration, Instant};

use directory::{Message, Pages};
use node_base::files::lock::FileLock;

use crate::home::{Home, TOKEN};
use crate::{Outcome, within};

/// An answer is put off for so long at a time, which is less than the other end waits for it.
const PUT_OFF_S: u64 = 1;
/// After so long a connection does without its turn, which a suspended command could keep for good.
const TURN_WAIT_MAX: Duration = Duration::from_secs(120);

/// The receiving end of one conversation.
#[derive(Default)]
pub(crate) struct Inbox {
    pages: Pages,
    /// The turn lasts from an announcement until the entries are stored.
    turn: Option<FileLock>,
    waits_since: Option<Instant>,
}

impl Inbox {
    /// Has `merge` store the pages once they are whole, and returns what is to be answered. The
    /// other host repeats an announcement that gets no answer.
    pub(crate) fn take(
        &mut self,
        home: &Home,
        page: &Message,
        merge: impl FnOnce(&Message) -> Outcome,
    ) -> Outcome<Message> {
        if let Some(whole) = self.pages.add(page.clone()) {
            merge(&whole)?;
            self.turn = None;
        }
        let mut heard = Message { entries: Vec::new(), ..page.clone() };
        if heard.announced.is_empty() || self.gets_turn(home) {
            self.waits_since = None;
        } else {
            heard.announced.clear();
        }
        Ok(heard)
    }

    fn gets_turn(&mut self, home: &Home) -> bool {
        let waits_since = *self.waits_since.get_or_insert_with(Instant::now);
        if self.turn.is_some() || waits_since.elapsed() >= TURN_WAIT_MAX {
            return true;
        }
        let Ok(turn) = within(PUT_OFF_S, || try_turn(home)) else { return false };
        self.turn = turn;
        true
    }
}

/// Locks a file that every host has, so that a full disk takes turns too. A host whose file cannot
/// be locked does without them, which costs only bytes.
fn try_turn(home: &Home) -> Outcome<Option<FileLock>> {
    let Ok(file) = home.open(TOKEN) else { return Ok(None) };
    match FileLock::try_take(file) {
        Ok(turn) => Ok(Some(turn)),
        Err(TryLockError::WouldBlock) => Err("another connection has the turn".into()),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use directory::Entry;
    use test_support::scratch::Scratch;

    use super::*;

    fn host(name: &str) -> (Home, Scratch) {
        let folder = Scratch::new(name);
        folder.write(TOKEN, "token");
        (Home(folder.path().into()), folder)
    }

    fn answers(inbox: &mut Inbox, home: &Home) -> bool {
        let announcement =
            Message { end: 2, announced: vec!["sound".into()], ..Message::default() };
        let heard = inbox.take(home, &announcement, |_| Ok(())).unwrap();
        !heard.announced.is_empty()
    }

    fn page_until(until: u64) -> Message {
        let entry =
            Entry { key: "key".into(), generation: 0, heavy_ms: 0, time_ms: 0, value: None };
        Message { end: 2, after: until - 1, until, entries: vec![entry], ..Message::default() }
    }

    #[test]
    fn an_announcement_is_answered_once_the_pages_of_another_connection_are_stored() {
        let (home, _folder) = host("inbox-turns");
        let mut first = Inbox::default();
        let mut second = Inbox::default();
        assert!(answers(&mut first, &home));
        first.take(&home, &page_until(1), |_| panic!("a page is missing")).unwrap();
        assert!(!answers(&mut second, &home));

        first.take(&home, &page_until(2), |_| Ok(())).unwrap();
        assert!(answers(&mut second, &home));
    }

    #[test]
    fn a_turn_ends_with_its_connection_and_is_not_awaited_for_good() {
        let (home, _folder) = host("inbox-stuck");
        let mut stuck = Inbox::default();
        assert!(answers(&mut stuck, &home));
        let waits_since = Instant::now().checked_sub(TURN_WAIT_MAX);
        assert!(answers(&mut Inbox { waits_since, ..Inbox::default() }, &home));

        drop(stuck);
        assert!(answers(&mut Inbox::default(), &home));
    }

    #[test]
    fn a_host_without_the_file_of_the_turns_still_answers() {
        let (home, _folder) = host("inbox-no-file");
        std::fs::remove_file(home.path(TOKEN)).unwrap();
        assert!(answers(&mut Inbox::default(), &home));
    }
}
