//! The numbers and types of the objects in `deploy/snmp/REHOME-MIB.txt`.
//!
//! Managers store these numbers, so none may ever change: tables, columns and the words of a
//! choice are only added at the end. Each table is indexed first by the name of the process, so
//! that several processes can stand behind one daemon.

use std::collections::BTreeMap;

use agentx::encodings::{ID, OctetString, Value, VarBind};
use serde_json::Value as Json;

/// The longest text of an object, as is usual in SNMP.
const TEXT_BYTES_MAX: usize = 255;
/// The branches below the root.
const NOTIFICATIONS: u32 = 0;
const OBJECTS: u32 = 1;
/// The first column of each table is its index, which cannot be read.
const FIRST_COLUMN: u32 = 2;
/// `snmpTrapOID.0` of RFC 3418.
const TRAP_OID: [u32; 11] = [1, 3, 6, 1, 6, 3, 1, 1, 4, 1, 0];

#[derive(Clone, Copy)]
enum Kind {
    Text,
    /// It stays at 2³² − 1 above that (RFC 2578 §7.1.7).
    Gauge,
    Counter,
    /// 1 for true and 2 for false.
    Flag,
    /// The words are numbered from 1. A word that is not among them counts as the first.
    Choice(&'static [&'static str]),
}

use Kind::{Counter, Flag, Gauge, Text};

const LEVEL: Kind = Kind::Choice(&["good", "warning", "alarm"]);
const STATE: Kind =
    Kind::Choice(&["other", "healthy", "suspected", "dead", "recovering", "serving", "returning"]);

/// A column is filled from the field of its name in a row's JSON, and has no object without one.
pub(super) struct Table {
    number: u32,
    columns: &'static [(&'static str, Kind)],
}

pub(super) const PROCESS: Table = Table {
    number: 1,
    columns: &[
        ("role", Text),
        ("version", Text),
        ("site", Gauge),
        ("up_seconds", Gauge),
        ("level", LEVEL),
        ("alarms", Gauge),
        ("backup_to", Gauge),
        ("is_primary", Flag),
        ("keeps_gate", Flag),
        ("left_out", Gauge),
        ("notifications_dropped", Counter),
    ],
};
pub(super) const SITE: Table = Table {
    number: 2,
    columns: &[
        ("state", STATE),
        ("talking", Gauge),
        ("ringing", Gauge),
        ("registered", Gauge),
        ("dormant", Gauge),
        ("at_risk", Gauge),
    ],
};
pub(super) const ALARM: Table = Table {
    number: 3,
    columns: &[
        ("process", Text),
        ("site", Gauge),
        ("level", LEVEL),
        ("title", Text),
        ("detail", Text),
    ],
};
pub(super) const OUTBOUND: Table = Table {
    number: 4,
    columns: &[
        ("stopped", Flag),
        ("at_risk", Gauge),
        ("oldest_ms", Gauge),
        ("to_refill", Gauge),
        ("in_set_up", Gauge),
        ("removals", Gauge),
        ("queued", Gauge),
        ("in_flight", Gauge),
        ("batches", Counter),
        ("calls", Counter),
        ("bytes", Counter),
        ("raw_bytes", Counter),
        ("acknowledged", Counter),
        ("refused", Counter),
        ("sweeps", Counter),
        ("sweep_found", Counter),
        ("sweep_repaired", Counter),
    ],
};
pub(super) const INBOUND: Table = Table {
    number: 5,
    columns: &[
        ("dormant", Gauge),
        ("stored", Counter),
        ("stale", Counter),
        ("superseded", Counter),
        ("no_room", Counter),
        ("batches", Counter),
        ("batches_waiting", Gauge),
        ("batches_refused", Counter),
        ("batches_set_aside", Counter),
    ],
};
pub(super) const COUNTER: Table =
    Table { number: 6, columns: &[("name", Text), ("value", Counter)] };
pub(super) const GAUGE: Table =
    Table { number: 7, columns: &[("name", Text), ("value", Gauge), ("text", Text)] };

const TABLES: [&Table; 7] = [&PROCESS, &SITE, &ALARM, &OUTBOUND, &INBOUND, &COUNTER, &GAUGE];

#[derive(Clone, Copy)]
pub(super) enum Notification {
    Started = 1,
    AlarmRaised = 2,
    AlarmCleared = 3,
}

/// Objects in the order of their numbers.
pub(super) type Objects = BTreeMap<ID, Value>;

/// The part of the MIB that one process has.
pub(super) struct Mib {
    pub(super) root: Vec<u32>,
    pub(super) process: String,
}

impl Mib {
    pub(super) fn root(&self) -> ID {
        id(self.root.clone())
    }

    /// A text in an index is its length and its bytes (RFC 2578 §7.7).
    fn object(&self, table: &Table, column: u32, index: &[u32]) -> ID {
        let mut parts = self.root.clone();
        parts.extend([OBJECTS, table.number, 1, column, self.process.len() as u32]);
        parts.extend(self.process.bytes().map(u32::from));
        parts.extend(index);
        id(parts)
    }

    /// What the process registers: its part of each column.
    pub(super) fn subtrees(&self) -> Vec<ID> {
        let mut all = Vec::new();
        for table in TABLES {
            let columns = (FIRST_COLUMN..).take(table.columns.len());
            all.extend(columns.map(|column| self.object(table, column, &[])));
        }
        all
    }

    /// The objects of the row whose index, behind the name of the process, is `index`.
    pub(super) fn row(&self, table: &Table, index: &[u32], fields: &Json) -> Vec<(ID, Value)> {
        let columns = (FIRST_COLUMN..).zip(table.columns);
        let object = |(column, (field, kind)): (u32, &(&str, Kind))| {
            Some((self.object(table, column, index), value(*kind, &fields[*field])?))
        };
        columns.filter_map(object).collect()
    }

    /// The daemon puts its own `sysUpTime.0` in front (RFC 2741 §6.2.10).
    pub(super) fn notification(&self, which: Notification, row: Vec<(ID, Value)>) -> Vec<VarBind> {
        let which = id([&self.root[..], &[NOTIFICATIONS, which as u32]].concat());
        let first = (id(TRAP_OID.into()), Value::ObjectIdentifier(which));
        [first].into_iter().chain(row).map(|(name, value)| VarBind::new(name, value)).collect()
    }
}

fn id(parts: Vec<u32>) -> ID {
    ID::try_from(parts).expect("root, name and key are bounded to fewer than 128 parts")
}

fn value(kind: Kind, field: &Json) -> Option<Value> {
    Some(match kind {
        Text => Value::OctetString(OctetString(text(field.as_str()?))),
        Gauge => Value::Gauge32(field.as_u64()?.try_into().unwrap_or(u32::MAX)),
        Counter => Value::Counter64(field.as_u64()?),
        Flag => Value::Integer(if field.as_bool()? { 1 } else { 2 }),
        Kind::Choice(words) => {
            let word = field.as_str()?;
            Value::Integer((1..).zip(words).find(|(_, it)| **it == word).map_or(1, |(at, _)| at))
        }
    })
}

/// A text may quote a carrier or a database, and must stay one line in the log of a manager.
fn text(whole: &str) -> String {
    let mut text = whole.replace(char::is_control, " ");
    while text.len() > TEXT_BYTES_MAX {
        text.pop();
    }
    text
}

#[cfg(test)]
mod tests;
