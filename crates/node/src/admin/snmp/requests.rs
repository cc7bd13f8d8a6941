//! Answers the daemon's Get, GetNext and GetBulk from a set of objects (RFC 2741 §7.2.3).

use std::io;
use std::ops::Bound;

use agentx::encodings::{SearchRange, Value, VarBind};
use agentx::pdu::{Get, GetBulk, GetNext, Type};

use super::mib::Objects;

/// Repetitions end when an answer has so many objects, which §7.2.3.3 allows.
const BULK_MAX: usize = 256;

/// `pdu` is a whole message of the type `kind`, which is one of the three.
pub(super) fn answer(objects: &Objects, kind: &Type, pdu: &[u8]) -> io::Result<Vec<VarBind>> {
    let exact = |range: &SearchRange| {
        let value = objects.get(&range.start).cloned().unwrap_or(Value::NoSuchInstance);
        bind(range, value)
    };
    Ok(match kind {
        Type::Get => Get::from_bytes(pdu)?.sr.0.iter().map(exact).collect(),
        Type::GetNext => {
            GetNext::from_bytes(pdu)?.sr.0.iter().map(|it| next(objects, it)).collect()
        }
        _ => bulk(objects, GetBulk::from_bytes(pdu)?),
    })
}

fn bind(range: &SearchRange, value: Value) -> VarBind {
    let mut name = range.start.clone();
    name.include = 0;
    VarBind::new(name, value)
}

fn next(objects: &Objects, range: &SearchRange) -> VarBind {
    let SearchRange { start, end } = range;
    let from = if start.include == 0 { Bound::Excluded(start) } else { Bound::Included(start) };
    match objects.range((from, Bound::Unbounded)).next() {
        Some((name, value)) if end.is_null() || name < end => {
            VarBind::new(name.clone(), value.clone())
        }
        Some(_) | None => bind(range, Value::EndOfMibView),
    }
}

fn bulk(objects: &Objects, request: GetBulk) -> Vec<VarBind> {
    let mut once = request.sr.0;
    let mut repeated = once.split_off(once.len().min(request.non_repeaters.into()));
    let mut found: Vec<_> = once.iter().map(|range| next(objects, range)).collect();
    for _ in 0..request.max_repetitions {
        let mut has_ended = true;
        for range in &mut repeated {
            let one = next(objects, range);
            has_ended &= one.data == Value::EndOfMibView;
            range.start = one.name.clone();
            found.push(one);
        }
        if has_ended || found.len() >= BULK_MAX {
            break;
        }
    }
    found
}

#[cfg(test)]
mod tests;
