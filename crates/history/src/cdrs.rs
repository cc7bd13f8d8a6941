//! What CDRs tell of calls whose messages are forgotten, wholly or in part.

use std::collections::BTreeMap;

use admin_api::{Attempt, CdrLine, SipLine};

use crate::read::{party_of, text};

fn field<'a>(cdr: &'a CdrLine, name: &str) -> &'a str {
    cdr.rest.get(name).and_then(|it| it.as_str()).unwrap_or_default()
}

/// The CDR as an INVITE of its call, so that a search for any leg of that call finds both.
#[must_use]
pub fn as_line(cdr: &CdrLine) -> SipLine {
    let party = |name| party_of(field(cdr, name).as_bytes());
    let source = cdr.rest.get("identity").and_then(|it| it["source"].as_str());
    SipLine {
        address: source.unwrap_or_default().into(),
        peer: field(cdr, "trunk").into(),
        call_id: text(field(cdr, "call_id").as_bytes()),
        key: cdr.id.split('-').next().map(String::from),
        method: "INVITE".into(),
        subject: party("reached"),
        from: party("from"),
        to: party(if field(cdr, "dialled").is_empty() { "to" } else { "dialled" }),
        ..SipLine::default()
    }
}

fn attempt(cdr: &CdrLine, line: SipLine) -> Attempt {
    let number = |name| cdr.rest.get(name).and_then(|it| it.as_u64());
    let failure = number("status").and_then(|it| u16::try_from(it).ok());
    let (state, status, reason) = match (cdr.why.as_str(), field(cdr, "ended_by"), failure) {
        ("cancelled", ..) => ("cancelled", 487, "the caller gave up".into()),
        (.., Some(status)) => ("failed", status, format!("refused with {status}")),
        ("bye", "caller", _) => ("ended", 200, format!("{} hung up", line.from)),
        ("bye", ..) => ("ended", 200, "the callee hung up".into()),
        (why, ..) if cdr.answered_ms.is_some() => ("ended", 200, format!("Rehome hung up ({why})")),
        (why, ..) => ("failed", 0, format!("Rehome gave up ({why})")),
    };
    Attempt {
        began_ms: number("begun_ms").unwrap_or(cdr.ended_ms),
        key: line.key,
        from: line.from,
        to: line.to,
        source: line.address,
        state: state.into(),
        status,
        reason: format!("{reason}, says its CDR"),
        duration_ms: cdr.answered_ms.map(|at| cdr.ended_ms.saturating_sub(at)),
        ..Attempt::default()
    }
}

/// The ended calls that no message has been matched with yet, by Call-ID and time of the end.
pub(crate) struct Ends(BTreeMap<(String, u64), Attempt>);

impl Ends {
    /// A proxy that leaves the path writes its CDR at the answer, which says nothing of the end.
    pub(crate) fn of(cdrs: &[CdrLine]) -> Self {
        let entry = |cdr: &CdrLine| {
            let line = as_line(cdr);
            ((line.call_id.clone(), cdr.ended_ms), attempt(cdr, line))
        };
        Self(cdrs.iter().filter(|it| field(it, "ended_by") != "unseen").map(entry).collect())
    }

    /// Takes the last end with this Call-ID, unless it `is_earlier`, by its time and status: after
    /// a refusal such as 302 or 422, a caller tries again under the same Call-ID.
    pub(crate) fn take(
        &mut self,
        call_id: &str,
        is_earlier: impl Fn(u64, u16) -> bool,
    ) -> Option<Attempt> {
        let [first, last] = [0, u64::MAX].map(|ms| (call_id.to_owned(), ms));
        let (name, end) = self.0.range(first..=last).next_back()?;
        if end.state == "failed" && is_earlier(name.1, end.status) {
            return None;
        }
        self.0.remove(&name.clone())
    }

    /// The first end of a leg of this record.
    pub(crate) fn take_of(&mut self, key: &str) -> Option<Attempt> {
        self.0.extract_if(.., |_, it| it.key.as_deref() == Some(key)).next().map(|it| it.1)
    }

    pub(crate) fn into_rest(self) -> impl Iterator<Item = Attempt> {
        self.0.into_values()
    }
}
