//! Schema 1 of the section that crosses. Field numbers are never used again for something else.
//!
//! The addresses of a linked leg are those of its peer turned round: they are written once.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use servlet::{Hint, Phone, Side};
use vocab::{Flow, Instant, SiteId};
use wire::{
    DecodeError, Form, Reader, Rest, UnlessDefault, Value, Writer, choice, message, read_each,
    write_each,
};

use super::outbox::{Address, ByEdge};
use crate::dialog::admitted::Admitted;
use crate::dialog::cdr::CdrData;
use crate::dialog::leg::{Leg, LegState};
use crate::dialog::paid::Paid;
use crate::dialog::refer::Refer;
use crate::dialog::session_timer::{Refresher, SessionTimer};
use crate::dialog::walk::Walk;
use crate::dialog::{Dialog, StaleTarget};
use crate::message::flow::PeerFlow;
use crate::message::header_rules::Edit;
use crate::state::binding::{self, Binding, Connected, SecondFlow};
use crate::state::chain::Applications;
use crate::state::crossing::Crossing;
use crate::state::journal::Journal;
use crate::state::media::MediaState;
use crate::state::proxy::Proxied;
use crate::state::resource::Resource;
use crate::state::servlet::ApplicationState;
use crate::state::subscription::{Client, Subscription};
use crate::state::trunk::Registration;

message! {
    impl struct Crossing {
        salt: u32 = 1,
        next_ordinal: u16 = 2,
        begun_at: Instant = 3,
        legs: Vec<Leg> = 4 as Legs,
        applications: Vec<ApplicationState> = 5,
        // 6 has the transactions of legs that ring and may cross, as the local section has them.
        chain: Applications = 7 as UnlessDefault,
        proxied: Vec<Proxied> = 8,
        sound: Option<Box<MediaState>> = 9,
        registration: Option<Box<Registration>> = 40,
        subscription: Option<Box<Subscription>> = 48,
        clients: Vec<Client> = 49,
        resource: Option<Box<Resource>> = 50,
        signing_key: u32 = 72 as UnlessDefault,
        tenant: String = 73,
        journal: Journal = 74 as UnlessDefault,
        joins_emergency: bool = 75,
        newer: Bytes = 76 as Rest,
    }
}

message! {
    impl struct Dialog {
        fork: u16 = 1,
        local_tag: u16 = 2,
        remote_tag: Option<Bytes> = 3,
        local_cseq: u32 = 4,
        remote_cseq: Option<u32> = 5,
        target: Bytes = 6,
        routes: Vec<Bytes> = 7,
        at: Option<SocketAddr> = 8 as Address,
        flow: Option<Flow> = 9 as ByEdge,
        features: Bytes = 10,
        peer_flow: Option<Box<PeerFlow>> = 24,
        ignores_routes: bool = 72,
        accepted_refer: Option<u32> = 73,
        stale_target: Option<Box<StaleTarget>> = 74,
        may_have_other_answer: bool = 75,
        newer: Bytes = 76 as Rest,
    }
}

message! {
    impl struct SessionTimer {
        interval: Duration = 1,
        refresher: Refresher = 2,
        refresh_at: Option<Instant> = 3,
        expire_at: Instant = 4,
    }
}

message! {
    impl struct Refer { came: u32 = 1, sent: u32 = 2 }
}

message! {
    impl struct ApplicationState {
        index: u16 = 1,
        hint: Option<Hint> = 2 as Hinted,
        attributes: BTreeMap<String, Bytes> = 3,
        timers: BTreeMap<String, Instant> = 4,
        name: String = 5,
        phones: Vec<Binding> = 6,
        newer: Bytes = 7 as Rest,
    }
}

message! {
    impl struct Binding {
        phone: Phone = 1 as Described,
        source: Option<SocketAddr> = 2 as Address,
        flow: Option<Flow> = 3 as ByEdge,
        is_at_source: bool = 4,
        since_ms: u64 = 5,
        ping_at: Option<Instant> = 6,
        unanswered: u8 = 7,
        behind_peer: Option<SocketAddr> = 8 as Address,
        made_by: u64 = 9,
        connected: Option<Box<Connected>> = 24,
        fingerprint: u32 = 72,
        second: Option<Box<SecondFlow>> = 73,
        refreshes: u8 = 74 as UnlessDefault,
        rest: Option<binding::Rest> = 75,
        newer: Bytes = 76 as Rest,
    }
}

/// A phone as its application describes it.
struct Described;

impl Form<Phone> for Described {
    fn write(value: &Phone, number: u32, out: &mut Writer<'_>) {
        let Phone { timer, user, contact, instance, agent, path, is_silent } = value;
        out.message(number, |out| {
            write_each!(
                0, out,
                timer: String = 1, user: Bytes = 2, contact: Bytes = 3, instance: Bytes = 4,
                agent: Bytes = 5, path: Vec<Bytes> = 6, is_silent: bool = 7
            );
        });
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Phone, DecodeError> {
        let from = &from.within(value)?;
        read_each!(
            from,
            timer: String = 1, user: Bytes = 2, contact: Bytes = 3, instance: Bytes = 4,
            agent: Bytes = 5, path: Vec<Bytes> = 6, is_silent: bool = 7
        );
        Ok(Phone { timer, user, contact, instance, agent, path, is_silent })
    }

    fn absent() -> Result<Phone, DecodeError> {
        Err(DecodeError::Missing { what: "phone" })
    }
}

choice! { impl Refresher { Peer = 0, Us = 1 } }
choice! { impl LegState { Confirmed = 0, Opening = 1, Leaving = 2 } }

message! {
    impl struct CdrData {
        origin: Option<u32> = 1,
        begun_at: Option<Instant> = 2,
        payer: Bytes = 3,
        dialled: Bytes = 4,
        reached: Bytes = 5,
        referred_by: Bytes = 6,
        identity: Admitted = 7 as Words,
        is_unbilled: bool = 72,
        trunk: String = 73,
    }
}

/// 0 for nothing said, 1 for steady, 2 for busy.
struct Hinted;

impl Form<Option<Hint>> for Hinted {
    fn write(value: &Option<Hint>, number: u32, out: &mut Writer<'_>) {
        match value {
            None => {}
            Some(Hint::Steady) => out.number(number, 1),
            Some(Hint::Busy) => out.number(number, 2),
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Option<Hint>, DecodeError> {
        match value.number()? {
            0 => Ok(None),
            1 => Ok(Some(Hint::Steady)),
            2 => Ok(Some(Hint::Busy)),
            _ => Err(DecodeError::Missing { what: "hint" }),
        }
    }

    fn absent() -> Result<Option<Hint>, DecodeError> {
        Ok(None)
    }
}

/// Legs in the order in which they were opened. Each is read with those before it at hand.
struct Legs;

impl Form<Vec<Leg>> for Legs {
    fn write(value: &Vec<Leg>, number: u32, out: &mut Writer<'_>) {
        for (at, leg) in value.iter().enumerate() {
            let peer = value[..at].iter().rfind(|other| Some(other.id) == leg.peer);
            out.message(number, |out| write_leg(leg, peer, out));
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<Leg>, DecodeError> {
        read_leg(&from.within(value)?, &[]).map(|leg| vec![leg])
    }

    fn absent() -> Result<Vec<Leg>, DecodeError> {
        Ok(Vec::new())
    }

    fn take(
        slot: &mut Option<Vec<Leg>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        let legs = slot.get_or_insert_default();
        legs.push(read_leg(&from.within(value)?, legs)?);
        Ok(())
    }
}

/// Writes a leg. Its addresses are left out if `peer`, which stands before it, has them.
pub(super) fn write_leg(leg: &Leg, peer: Option<&Leg>, out: &mut Writer<'_>) {
    let Leg { id, site, side, state, peer: linked, application, call_id, local, remote, .. } = leg;
    let Leg { dialogs, sdp, sdp_offset, is_update_allowed, min_se_s, timer, is_early, .. } = leg;
    let Leg { answered_at, is_challenging, has_news, refers, newer, .. } = leg;
    let Leg { cdr, is_steered, keeps_origin, has_sound, glare_until, edits, streams, .. } = leg;
    let Leg { trunk, is_routed, duration_max_s, lacks_refer, remote_sdp, spares_peer, .. } = leg;
    let Leg { demands_offer, walk, paid, connected, .. } = leg;
    let is_ours = &(*side == Side::Uac);
    let hides_caller = &leg.hides_caller;
    write_each!(
        0, out,
        id: u16 = 1, site: SiteId = 2, is_ours: bool = 3, state: LegState = 4,
        linked: Option<u16> = 5, application: u16 = 6, call_id: Option<Bytes> = 7
    );
    if peer.is_none_or(|peer| peer.remote != *local) {
        out.bytes(8, local);
    }
    if peer.is_none_or(|peer| peer.local != *remote) {
        out.bytes(9, remote);
    }
    write_each!(
        0, out,
        dialogs: Vec<Dialog> = 10,
        sdp: Bytes = 11, sdp_offset: u64 = 12, is_update_allowed: bool = 13, min_se_s: u32 = 14,
        timer: Option<SessionTimer> = 15, is_early: bool = 16, answered_at: Option<Instant> = 17,
        is_challenging: bool = 18, has_news: bool = 19, refers: Vec<Refer> = 20,
        cdr: Option<Box<CdrData>> = 21, is_steered: bool = 22, keeps_origin: bool = 23,
        has_sound: bool = 24, glare_until: Option<Instant> = 25, edits: Vec<Edit> = 26,
        streams: u8 = 27, trunk: String = 40, is_routed: bool = 72, duration_max_s: u32 = 73,
        lacks_refer: bool = 74, remote_sdp: Bytes = 75, spares_peer: bool = 76,
        demands_offer: bool = 77, walk: Option<Box<Walk>> = 78, paid: Option<Box<Paid>> = 90,
        hides_caller: bool = 95, connected: Bytes = 96
    );
    out.put(newer);
}

pub(super) fn read_leg(from: &Reader<'_>, earlier: &[Leg]) -> Result<Leg, DecodeError> {
    read_each!(
        from,
        id: u16 = 1, site: SiteId = 2, is_ours: bool = 3, state: LegState = 4,
        peer: Option<u16> = 5, application: u16 = 6, call_id: Option<Bytes> = 7,
        local: Option<Bytes> = 8, remote: Option<Bytes> = 9, dialogs: Vec<Dialog> = 10,
        sdp: Bytes = 11, sdp_offset: u64 = 12, is_update_allowed: bool = 13, min_se_s: u32 = 14,
        timer: Option<SessionTimer> = 15, is_early: bool = 16, answered_at: Option<Instant> = 17,
        is_challenging: bool = 18, has_news: bool = 19, refers: Vec<Refer> = 20,
        cdr: Option<Box<CdrData>> = 21, is_steered: bool = 22, keeps_origin: bool = 23,
        has_sound: bool = 24, glare_until: Option<Instant> = 25, edits: Vec<Edit> = 26,
        streams: u8 = 27, trunk: String = 40, is_routed: bool = 72, duration_max_s: u32 = 73,
        lacks_refer: bool = 74, remote_sdp: Bytes = 75, spares_peer: bool = 76,
        demands_offer: bool = 77, walk: Option<Box<Walk>> = 78, paid: Option<Box<Paid>> = 90,
        hides_caller: bool = 95, connected: Bytes = 96, newer: Bytes = 97 as Rest
    );
    if dialogs.is_empty() {
        return Err(DecodeError::Missing { what: "dialog of a leg" });
    }
    let missing = DecodeError::Missing { what: "address of a leg" };
    let twin = peer.and_then(|peer| earlier.iter().find(|other| other.id == peer));
    let local = local.or_else(|| twin.map(|twin| twin.remote.clone())).ok_or(missing.clone())?;
    let remote = remote.or_else(|| twin.map(|twin| twin.local.clone())).ok_or(missing)?;
    Ok(Leg {
        side: if is_ours { Side::Uac } else { Side::Uas },
        id,
        site,
        state,
        peer,
        application,
        call_id,
        local,
        remote,
        dialogs,
        sdp,
        sdp_offset,
        is_update_allowed,
        min_se_s,
        is_challenging,
        trunk,
        walk,
        has_news,
        is_early,
        timer,
        answered_at,
        duration_max_s,
        refers,
        cdr,
        paid,
        is_steered,
        keeps_origin,
        has_sound,
        glare_until,
        edits,
        streams,
        is_routed,
        hides_caller,
        lacks_refer,
        remote_sdp,
        spares_peer,
        demands_offer,
        connected,
        newer,
    })
}

/// An identity as the value of `Rehome-Identity`.
struct Words;

impl Form<Admitted> for Words {
    fn write(value: &Admitted, number: u32, out: &mut Writer<'_>) {
        wire::Plain::write(value.stored(), number, out);
    }

    fn write_unless_absent(value: &Admitted, number: u32, out: &mut Writer<'_>) {
        wire::Plain::write_unless_absent(value.stored(), number, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Admitted, DecodeError> {
        wire::Plain::read(value, from).map(Admitted::from_stored)
    }

    fn absent() -> Result<Admitted, DecodeError> {
        Ok(Admitted::default())
    }
}
