//! CDRs, and how the answers of several processes become one in which each call stands once.
//!
//! A page takes two rounds. [`CdrsReply::merge`] joins the pages of all processes. One of them may
//! hold a better line of a call at another time, so all are then asked for their ranks of the
//! page's calls, and [`CdrsReply::drop_outranked`] leaves that call to the page of that time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A line of an accounting file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CdrLine {
    /// The same in all lines of a call.
    pub id: String,
    /// Under which home the call ended.
    pub epoch: CdrEpoch,
    /// Why it ended.
    pub why: String,
    /// When it was answered, in ms since 1970.
    pub answered_ms: Option<u64>,
    /// When it ended, in ms since 1970.
    pub ended_ms: u64,
    /// All other fields, as they are in the file.
    #[serde(flatten)]
    pub rest: serde_json::Map<String, serde_json::Value>,
}

/// A home epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CdrEpoch {
    /// Rises when the call moves.
    pub n: u64,
    /// The home.
    pub site: u16,
}

/// The query of `GET /v1/cdrs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CdrQuery {
    /// Only calls that ended then or later, in ms since 1970.
    pub from_ms: Option<u64>,
    /// Only calls that ended before then.
    pub to_ms: Option<u64>,
    /// Only calls of the tenant with this domain.
    pub tenant: Option<String>,
    /// Only what the token of that tenant would get. The process that is asked first sees to it.
    #[serde(default)]
    pub as_tenant: bool,
    /// Calls on the page.
    pub limit: Option<usize>,
    /// The `next` of the page before.
    pub cursor: Option<String>,
}

/// The body of `POST /v1/cdrs/ranks`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CdrIds {
    /// The calls.
    pub ids: Vec<String>,
}

/// A page of CDRs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CdrsReply {
    /// One line for each call, by rising end.
    pub cdrs: Vec<CdrLine>,
    /// Where the next page starts. Even an empty page may have a next one.
    pub next: Option<String>,
    /// The sites whose files were not all read, and why.
    pub missing: BTreeMap<u16, String>,
}

impl CdrLine {
    /// Of the lines of one call, that with the highest rank counts.
    #[must_use]
    pub fn rank(&self) -> impl Ord + use<> {
        let has_timed_out = matches!(self.why.as_str(), "expired" | "lost");
        // An old copy may still ring when it wakes, and knows nothing of the answer.
        let is_answered = self.answered_ms.is_some();
        (
            !has_timed_out,
            is_answered,
            // Such a copy may also outlive the BYE, until an operator or a timer ends it.
            self.why == "bye",
            self.epoch.n,
            Reverse(self.epoch.site),
            Reverse(self.ended_ms),
        )
    }

    /// Takes out the number of an outside caller who has withheld it.
    pub fn honour_privacy(&mut self) {
        // A transfer is the call of its transferor, and shows the party that was moved.
        let is_transfer = self.rest.get("referred_by").is_some_and(|by| !by.is_null());
        let is_withheld = |identity: &&mut serde_json::Value| {
            identity["withheld"] == true && (identity["user"].is_null() || is_transfer)
        };
        let Some(identity) = self.rest.get_mut("identity").filter(is_withheld) else { return };
        let user = identity["user"].clone();
        let asserted = identity["asserted"].take();
        let from = self.rest.insert("from".into(), "<sip:anonymous@anonymous.invalid>".into());
        let caller = format!("{asserted} {}", from.unwrap_or_default());
        if let Some(payer) = self.rest.get_mut("payer")
            && *payer != user
            && payer.as_str().is_some_and(|it| caller.contains(it))
        {
            payer.take();
        }
    }

    /// Its place in the order of pages. Cursors compare as texts.
    #[must_use]
    pub fn cursor(&self) -> String {
        format!("{:020}.{}", self.ended_ms, self.id)
    }
}

impl CdrQuery {
    const LIMIT_MAX: usize = 1_000;

    /// The limit that counts.
    #[must_use]
    pub fn limit(&self) -> usize {
        self.limit.unwrap_or(Self::LIMIT_MAX).clamp(1, Self::LIMIT_MAX)
    }

    /// The end and the id that the cursor names, if it is one.
    #[must_use]
    pub fn after(&self) -> Option<(u64, &str)> {
        let (ended_ms, id) = self.cursor.as_ref()?.split_once('.')?;
        let is_id = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_id.then_some((ended_ms.parse().ok()?, id))
    }

    /// The path and the query of the request.
    #[must_use]
    pub fn path(&self) -> String {
        let mut path = format!("/v1/cdrs?limit={}", self.limit());
        path.extend(self.from_ms.map(|ms| format!("&from_ms={ms}")));
        path.extend(self.to_ms.map(|ms| format!("&to_ms={ms}")));
        if let Some(domain) = &self.tenant {
            path.push_str("&tenant=");
            path.extend(domain.bytes().map(|byte| format!("%{byte:02x}")));
        }
        path.extend(self.cursor.as_ref().map(|cursor| format!("&cursor={cursor}")));
        path
    }
}

impl CdrsReply {
    /// Joins the answers of several processes to one request.
    #[must_use]
    pub fn merge(pages: Vec<Self>, limit: usize) -> Self {
        // Beyond the end of the shortest page, the lines of its process are not known.
        let mut next = pages.iter().filter_map(|page| page.next.clone()).min();
        let missing = pages.iter().flat_map(|page| page.missing.clone()).collect();
        let mut cdrs: Vec<_> = pages.into_iter().flat_map(|page| page.cdrs).collect();
        cdrs.sort_by(|a, b| (&a.id, b.rank()).cmp(&(&b.id, a.rank())));
        cdrs.dedup_by(|worse, better| worse.id == better.id);
        cdrs.retain(|cdr| next.as_ref().is_none_or(|next| cdr.cursor() <= *next));
        cdrs.sort_by_cached_key(CdrLine::cursor);
        if cdrs.len() > limit {
            cdrs.truncate(limit);
            next = cdrs.last().map(CdrLine::cursor);
        }
        Self { cdrs, next, missing }
    }

    /// The question for the ranks of its calls.
    #[must_use]
    pub fn ids(&self) -> CdrIds {
        CdrIds { ids: self.cdrs.iter().map(|cdr| cdr.id.clone()).collect() }
    }

    /// Takes out the calls of which `ranks` has a better line.
    pub fn drop_outranked(&mut self, ranks: Self) {
        let best: BTreeMap<_, _> = ranks.cdrs.iter().map(|cdr| (&cdr.id, cdr.rank())).collect();
        self.cdrs.retain(|cdr| best.get(&cdr.id).is_none_or(|best| *best <= cdr.rank()));
        self.missing.extend(ranks.missing);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line((id, ended_ms, why, n): (&str, u64, &str, u64)) -> CdrLine {
        let epoch = CdrEpoch { n, site: 1 };
        CdrLine { id: id.into(), ended_ms, why: why.into(), epoch, ..CdrLine::default() }
    }

    #[test]
    fn an_old_copy_that_woke_ringing_does_not_hide_the_answered_call() {
        let answered = CdrLine { answered_ms: Some(1), ..line(("a", 9, "bye", 1)) };
        assert!(answered.rank() > line(("a", 20, "failed", 2)).rank());
    }

    #[test]
    fn ending_a_copy_that_missed_the_bye_does_not_lengthen_the_bill() {
        assert!(line(("a", 2, "bye", 1)).rank() > line(("a", 27, "ended", 2)).rank());
    }

    #[test]
    fn pages_of_any_size_give_each_call_once() {
        let sites = [
            [("a", 1, "bye", 1), ("b", 2, "bye", 1), ("c", 3, "bye", 1), ("e", 7, "bye", 1)],
            [("c", 3, "bye", 1), ("d", 3, "lost", 1), ("b", 8, "bye", 2), ("a", 9, "lost", 2)],
        ];
        let after = |cursor: &Option<String>, limit| {
            sites.map(|site| {
                let lines = site.into_iter().map(line).filter(|it| Some(it.cursor()) > *cursor);
                let all = CdrsReply { cdrs: lines.collect(), ..CdrsReply::default() };
                CdrsReply::merge(vec![all], limit)
            })
        };
        for (of_sites, merged) in [(1, 1), (1, 9), (2, 2), (3, 3), (9, 2), (9, 9)] {
            let (mut cursor, mut all) = (Some(String::new()), Vec::new());
            while cursor.is_some() {
                let mut page = CdrsReply::merge(after(&cursor, of_sites).into(), merged);
                after(&None, 9).into_iter().for_each(|ranks| page.drop_outranked(ranks));
                all.extend(page.cdrs.iter().map(|it| format!("{}{}", it.id, it.ended_ms)));
                cursor = page.next;
            }
            assert_eq!(all, ["a1", "c3", "d3", "e7", "b8"]);
        }
    }
}
