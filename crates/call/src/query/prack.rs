//! What the transactions of a call say about reliable responses (RFC 3262).

use sip_message::{HeaderName, Method, Request};

use crate::message::fields::{kept_request, to_tag};
use crate::state::call::Call;
use crate::state::local::Local;

impl Call {
    /// Whether any INVITE of the call uses the extension.
    pub(crate) fn is_reliable(&self) -> bool {
        self.local.server_txs.iter().any(|it| it.reliable.is_some())
            || self.local.client_txs.iter().any(|it| !it.reliable.is_empty())
    }

    /// Whether a call that crosses while it rings has used numbers since `before`.
    pub(crate) fn has_new_rseq(&self, before: &Self) -> bool {
        let numbers = |call: &Self| -> Vec<u32> {
            let sent = call.local.server_txs.iter().flat_map(|it| &it.reliable);
            let heard = call.local.client_txs.iter().flat_map(|it| &it.reliable);
            sent.flat_map(|it| &it.series)
                .map(|it| it.rseq)
                .chain(heard.map(|it| it.rseq))
                .collect()
        };
        self.crossing.legs.iter().any(|leg| leg.is_early) && numbers(self) != numbers(before)
    }
}

/// The RSeq and the CSeq that a PRACK names.
pub(crate) fn numbers(prack: &Request) -> Option<(u32, u32)> {
    let rack = str::from_utf8(prack.headers.get(&HeaderName::RAck)?).ok()?;
    let words: Vec<&str> = rack.split_ascii_whitespace().take(4).collect();
    let [rseq, cseq, "INVITE"] = words[..] else { return None };
    Some((rseq.parse().ok().filter(|rseq| *rseq > 0)?, cseq.parse().ok()?))
}

/// Whether the PRACK that this step sends or passes on answers an offer. In any other one, a
/// session description is an offer itself.
pub(crate) fn is_answering(local: &Local) -> bool {
    local.client_txs.iter().rfind(|it| *it.method() == Method::Prack).is_some_and(|client_tx| {
        let Some(prack) = kept_request(&client_tx.request().bytes) else { return false };
        let (rseq, tag) = (numbers(&prack).map(|(rseq, _)| rseq), to_tag(&prack.headers));
        let mut heard = local
            .client_txs
            .iter()
            .filter(|it| it.leg == client_tx.leg)
            .flat_map(|it| &it.reliable);
        heard.any(|it| it.offered_in == rseq && tag.as_ref() == Some(&it.tag))
    })
}
