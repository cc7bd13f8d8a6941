//! A CDR as a line of JSON. Every site and every release makes the same line of it, so the fields
//! stay in the order of their names.

use std::borrow::Cow;
use std::net::IpAddr;

use call::Cdr;
use interface::identity::{ATTESTATION, Identity, VERSTAT, word};
use serde::Serialize;
use servlet::EndReason;
use vocab::Epoch;

#[derive(Serialize)]
struct Line<'a> {
    answered_ms: Option<u64>,
    begun_ms: u64,
    call: Option<Cow<'a, str>>,
    call_id: Cow<'a, str>,
    dialled: Option<Cow<'a, str>>,
    ended_by: Option<Cow<'a, str>>,
    ended_ms: u64,
    epoch: LineEpoch,
    from: Cow<'a, str>,
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    identity: Option<LineIdentity<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ims: Option<serde_json::Value>,
    payer: Option<Cow<'a, str>>,
    reached: Option<String>,
    referred_by: Option<Cow<'a, str>>,
    status: Option<u16>,
    #[serde(skip_serializing_if = "str::is_empty")]
    tenant: &'a str,
    to: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    transport: Option<&'a str>,
    #[serde(skip_serializing_if = "str::is_empty")]
    trunk: &'a str,
    why: &'a str,
}

#[derive(Serialize)]
struct LineEpoch {
    n: u64,
    site: u16,
}

#[derive(Serialize)]
struct LineIdentity<'a> {
    asserted: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attestation: Option<&'a str>,
    emergency: bool,
    peer: Option<String>,
    proven: bool,
    source: Option<IpAddr>,
    user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verstat: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    withheld: bool,
}

pub(super) fn line(account: &Cdr, epoch: Epoch) -> String {
    let (why, status) = match account.why {
        EndReason::Bye => ("bye", None),
        EndReason::Cancelled => ("cancelled", None),
        EndReason::Failed(status) => ("failed", Some(status.code())),
        EndReason::Expired => ("expired", None),
        EndReason::Lost => ("lost", None),
        EndReason::Ended => ("ended", None),
    };
    let mut line = Line {
        answered_ms: account.answered_at.map(|at| account.wall_ms(at)),
        begun_ms: account.wall_ms(account.begun_at),
        call: known(account.call.as_bytes()),
        call_id: String::from_utf8_lossy(&account.call_id),
        dialled: known(&account.dialled),
        ended_by: known(&account.ended_by),
        ended_ms: account.wall_ms(account.ended_at),
        epoch: LineEpoch { n: epoch.n, site: epoch.site.0 },
        from: String::from_utf8_lossy(&account.from),
        id: format!("{}-{:06x}-{}", account.key, account.salt, account.leg),
        identity: None,
        ims: None,
        payer: known(&account.payer),
        reached: known(&account.reached).as_deref().map(without_push),
        referred_by: known(&account.referred_by),
        status,
        tenant: &account.tenant,
        to: String::from_utf8_lossy(&account.to),
        transport: account.transport.is_stream().then(|| account.transport.name()),
        trunk: &account.trunk,
        why,
    };
    if !account.identity.is_empty() {
        line.identity = Some(identity(&account.identity));
        line.ims = interface::Ims::read(&account.identity).map(|ims| serde_json::json!(ims));
    }
    serde_json::to_string(&line).expect("a line has only texts as keys") + "\n"
}

fn known(bytes: &[u8]) -> Option<Cow<'_, str>> {
    (!bytes.is_empty()).then(|| String::from_utf8_lossy(bytes))
}

fn without_push(uri: &str) -> String {
    uri.split(';').filter(|it| !it.starts_with("pn-")).collect::<Vec<_>>().join(";")
}

fn identity(words: &[u8]) -> LineIdentity<'_> {
    let identity = Identity::read(words);
    LineIdentity {
        asserted: identity.asserted,
        attestation: word(words, ATTESTATION),
        emergency: identity.is_emergency,
        peer: identity.peer,
        proven: identity.is_proven,
        source: identity.source,
        user: identity.user,
        verstat: word(words, VERSTAT),
        withheld: identity.is_private || identity.is_withheld,
    }
}
