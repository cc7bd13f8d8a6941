//! What a ping and its pong say beyond the health of one engine: the balancer's verdict about the
//! sites, and the site's report about itself.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use vocab::SiteId;
use wire::{Message, Reader, Writer, message};

use crate::fitness::Advice;
use crate::policy::Fence;
use crate::shedding::Shedding;

/// Entries of one list; further ones are left out.
const LIST_MAX: usize = 64;

const WHOLE: u8 = 1;
const PAUSED: u8 = 2;
const MISSES_BALANCER: u8 = 4;
const STUCK: u8 = 8;
const SLOW: u8 = 16;
const STOPPING: u8 = 32;
const HANDING_OVER: u8 = 64;
const WITH_LEASE: u8 = 128;

/// What a balancer tells an engine with each ping.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The balancer gets no pongs of this engine, so it may get none of its SIP either.
    pub is_missed: bool,
    /// What the balancer says only to an engine that it hears.
    pub sites: Option<SitesSeen>,
}

/// The sites as a balancer sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SitesSeen {
    /// For so long the repetitions of an INVITE wait for a silent site, before they go elsewhere.
    pub dead_after: Duration,
    /// The sites that serve the balancer, and are not fenced.
    pub heard: Vec<SiteId>,
    /// The sites that are fenced.
    pub fences: Vec<(SiteId, Fence)>,
    /// Which edges and relays the sites are to use.
    pub advice: Advice,
    /// What the edge of a deployment has for the site's lease.
    pub lease: Option<LeaseMail>,
}

/// The part of a ping that is for the lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseMail {
    /// The time from which the durations of the lease derive.
    pub failover_after: Duration,
    /// Whether the deployment has a witness.
    pub has_witness: bool,
    /// A voter runs release 0.5, so the sites have to do without the lease.
    pub is_beside_0_5: bool,
    /// The other site answers the edge, whether it is fenced or not.
    pub does_peer_answer: bool,
    /// The requests and replies for this site.
    pub messages: Vec<lease::Message>,
}

// The fields follow those of the advice in one protocol buffer.
message! {
    impl struct LeaseMail {
        failover_after: Duration = 40,
        has_witness: bool = 41,
        is_beside_0_5: bool = 42,
        messages: Vec<lease::Message> = 43,
        does_peer_answer: bool = 44,
    }
}

/// The part of a pong that comes from the lease. It answers only a ping with a [`LeaseMail`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeaseReport {
    /// The site holds the lease on its own calls.
    pub holds_own: bool,
    /// The site has held that lease, and has lost it.
    pub is_lost: bool,
    /// The site holds the lease on the other site's calls.
    pub holds_other: bool,
    /// The witness or the other site is recorded as absent, so this site needs no second vote.
    pub needs_no_vote: bool,
    /// The site acts only under the lease. That is not so beside release 0.5.
    pub is_enforced: bool,
    /// The requests and replies for the other voters.
    pub messages: Vec<lease::Message>,
}

message! {
    impl struct LeaseReport {
        holds_own: bool = 1,
        holds_other: bool = 2,
        needs_no_vote: bool = 3,
        is_enforced: bool = 5,
        messages: Vec<lease::Message> = 6,
        is_lost: bool = 7,
    }
}

/// What a site tells a balancer with each pong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SiteReport {
    /// It has fetched all its calls from the other sites, and is not being evacuated.
    pub is_whole: bool,
    /// An operator has paused its return, so it gives no call back and takes none.
    pub is_return_paused: bool,
    /// Another balancer of its configuration does not ping it.
    pub misses_balancer: bool,
    /// The engine lacks the replicas to commit in some partition, or the way to a relay.
    pub is_stuck: bool,
    /// The engine's link to the replicas loses packets, so other engines of its site go first.
    pub is_slow: bool,
    /// The site is about to stop, and gives its calls to its backup site.
    pub is_stopping: bool,
    /// Calls still need the site or the edge that is about to stop.
    pub is_handing_over: bool,
    /// The sites that other balancers hear.
    pub heard_by_others: Vec<SiteId>,
    /// The fences, by [`Fence::id`], whose site has merged.
    pub merged: Vec<u64>,
    /// The sites that it has taken over from, and has given all their calls back to.
    pub returned: Vec<SiteId>,
    /// The new calls that the engine wants dropped.
    pub shedding: Option<Shedding>,
    /// How the engine's lease stands.
    pub lease: Option<LeaseReport>,
}

impl SitesSeen {
    /// ```text
    /// dead_after (ms, 4)|count|sites (2 each)|count|site (2), by (2), id (8) each|advice, lease
    /// ```
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u32(u32::try_from(self.dead_after.as_millis()).unwrap_or(u32::MAX));
        put_list(&self.heard, out, |site, out| out.put_u16(site.0));
        put_list(&self.fences, out, |(site, fence), out| {
            out.put_u16(site.0);
            out.put_u16(fence.by.0);
            out.put_u64(fence.id);
        });
        out.put(encoded(&self.advice));
        if let Some(lease) = &self.lease {
            out.put(encoded(lease));
        }
    }

    /// The advice is a protocol buffer, to which a later release can add fields. Advice that cannot
    /// be read is passed over, because the rest of the ping still counts.
    pub(crate) fn read(mut from: &[u8]) -> Option<Self> {
        let dead_after = Duration::from_millis(from.try_get_u32().ok()?.into());
        let heard = list(&mut from, site)?;
        let fences = list(&mut from, |from| {
            Some((site(from)?, Fence { by: site(from)?, id: from.try_get_u64().ok()? }))
        })?;
        let rest = Bytes::copy_from_slice(from).into();
        let advice = Advice::read_fields(&Reader::new(&rest)).unwrap_or_default();
        let mail = LeaseMail::read_fields(&Reader::new(&rest)).ok();
        let lease = mail.filter(|mail| !mail.failover_after.is_zero());
        Some(Self { dead_after, heard, fences, advice, lease })
    }
}

impl SiteReport {
    /// ```text
    /// flags|count|sites (2 each)|count|ids (8 each)|count|sites (2 each)|
    /// length (2) and lease, if flagged|shedding, if any
    /// ```
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u8(
            (u8::from(self.is_whole) * WHOLE)
                | (u8::from(self.is_return_paused) * PAUSED)
                | (u8::from(self.misses_balancer) * MISSES_BALANCER)
                | (u8::from(self.is_stuck) * STUCK)
                | (u8::from(self.is_slow) * SLOW)
                | (u8::from(self.is_stopping) * STOPPING)
                | (u8::from(self.is_handing_over) * HANDING_OVER)
                | (u8::from(self.lease.is_some()) * WITH_LEASE),
        );
        put_list(&self.heard_by_others, out, |site, out| out.put_u16(site.0));
        put_list(&self.merged, out, |id, out| out.put_u64(*id));
        put_list(&self.returned, out, |site, out| out.put_u16(site.0));
        if let Some(lease) = self.lease.as_ref().map(encoded) {
            out.put_u16(u16::try_from(lease.len()).expect("the mail of a ping is bounded"));
            out.put(lease);
        }
        if let Some(shedding) = &self.shedding {
            shedding.put(out);
        }
    }

    pub(crate) fn read(mut from: &[u8]) -> Option<Self> {
        let flags = from.try_get_u8().ok()?;
        Some(Self {
            is_whole: flags & WHOLE != 0,
            is_return_paused: flags & PAUSED != 0,
            misses_balancer: flags & MISSES_BALANCER != 0,
            is_stuck: flags & STUCK != 0,
            is_slow: flags & SLOW != 0,
            is_stopping: flags & STOPPING != 0,
            is_handing_over: flags & HANDING_OVER != 0,
            heard_by_others: list(&mut from, site)?,
            merged: list(&mut from, |from| from.try_get_u64().ok())?,
            returned: list(&mut from, site).unwrap_or_default(),
            lease: if flags & WITH_LEASE == 0 { None } else { Some(lease_report(&mut from)?) },
            shedding: Shedding::read(&mut from),
        })
    }
}

fn encoded(message: &impl Message) -> BytesMut {
    let mut bytes = BytesMut::new();
    message.write(&mut Writer::new(&mut bytes));
    bytes
}

fn lease_report(from: &mut &[u8]) -> Option<LeaseReport> {
    let length = usize::from(from.try_get_u16().ok()?);
    let fields = Bytes::copy_from_slice(from.split_off(..length)?).into();
    LeaseReport::read_fields(&Reader::new(&fields)).ok()
}

fn put_list<T>(all: &[T], out: &mut Vec<u8>, put: impl Fn(&T, &mut Vec<u8>)) {
    let all = &all[..all.len().min(LIST_MAX)];
    out.put_u8(u8::try_from(all.len()).expect("it is bounded above"));
    all.iter().for_each(|one| put(one, out));
}

fn list<T>(from: &mut &[u8], read: impl Fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    (0..from.try_get_u8().ok()?).map(|_| read(from)).collect()
}

fn site(from: &mut &[u8]) -> Option<SiteId> {
    from.try_get_u16().ok().map(SiteId)
}
