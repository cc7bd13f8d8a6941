//! Translates between a replica, which knows durations only, and the rows of the database, which
//! have moments of the wall clock.

use std::time::Duration;

use node_base::clock::wall_time;
use node_stores::database::{Answer, Command, Database, Refusal, Row};
use replica::{DatabaseAsk, DatabaseMessage, FoundRow, Refused, SpillRow};
use vocab::{ViewNumber, WallTime};

/// Orders what the replica asks; the message is of an ask that was refused at once.
pub(super) fn ask(database: &Database, ask: DatabaseAsk) -> Option<DatabaseMessage> {
    database.order(order_of(ask, wall_time())).err().map(refused)
}

fn order_of(ask: DatabaseAsk, now: WallTime) -> Command {
    match ask {
        DatabaseAsk::Store { view, rows } => {
            Command::Store { rows: rows.into_iter().map(|row| row_of(row, view, now)).collect() }
        }
        // The replica itself sees to it that an older row counts as none.
        DatabaseAsk::Fetch { key, stamp } => Command::Fetch { key, stamp },
        DatabaseAsk::Remove { view, rows } => Command::Remove { view, rows },
        DatabaseAsk::Clear { slots, view } => Command::Clear { slots, view },
    }
}

fn row_of(row: SpillRow, view: ViewNumber, now: WallTime) -> Row {
    let SpillRow { key, stamp, record: body, age, deadline } = row;
    let put_at = WallTime(now.0.saturating_sub(ms(age)));
    let deadline = deadline.map(|after| WallTime(put_at.0.saturating_add(ms(after))));
    Row { key, stamp, view, body, put_at, deadline }
}

/// What the replica hears of an answer, if it is of use to it.
pub(super) fn message_of(answer: Answer) -> Option<DatabaseMessage> {
    Some(match answer {
        Answer::Stored(rows) => DatabaseMessage::Stored { rows },
        Answer::Fetched { key, asked, row } => {
            let row = row.map(|row| found(row, wall_time()));
            DatabaseMessage::Fetched { key, asked, row }
        }
        Answer::Corrupt { key, asked } => DatabaseMessage::Fetched { key, asked, row: None },
        Answer::Removed(_) => return None,
        Answer::Cleared { view } => DatabaseMessage::Cleared { view },
        Answer::Refused(refusal) => refused(refusal),
        Answer::Away { .. } => DatabaseMessage::Away,
        Answer::Back => DatabaseMessage::Back,
    })
}

fn found(row: Row, now: WallTime) -> FoundRow {
    let age = Duration::from_millis(now.0.saturating_sub(row.put_at.0));
    FoundRow { stamp: row.stamp, record: row.body, age }
}

fn refused(refusal: Refusal) -> DatabaseMessage {
    DatabaseMessage::Refused(match refusal.what {
        node_stores::database::Refused::Store(rows) => {
            Refused::Store { keys: rows.into_iter().map(|(key, _)| key).collect() }
        }
        node_stores::database::Refused::Fetch { key } => Refused::Fetch { key },
        node_stores::database::Refused::Remove(_) => Refused::Remove,
        node_stores::database::Refused::Clear => Refused::Clear,
    })
}

fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
