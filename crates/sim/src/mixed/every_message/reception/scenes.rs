//! The scenes in which the site fails after each message.

use std::time::Duration;

use applications::group::{Group, Groups};
use applications::lamp::Shown;
use applications::notifier::Notifier;
use applications::parking::{Lot, Parking};
use applications::team::Strategy;
use interface::host::Deployed;

use super::Step::{Answer, Bye, Connect, Dial, Is, Lamp, Pass, Talk, Transfer};
use super::{ALICE, BOB, CAROL, CUSTOMER, NAMES, Reception, SLOT, Step, uri};
use crate::mixed::actor::Seat;
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::State;
use crate::mixed::setup::Setup;

/// A transaction that was left open has timed out after so many seconds, and a lease has run out.
const LONG_S: u64 = 36;
pub(super) const ALICE_TALKS: &[Step] =
    &[Lamp(false), Dial(CUSTOMER, "alice"), Answer(ALICE), Talk(CUSTOMER, ALICE)];

/// How alice parks a customer, and what becomes of that call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parked {
    /// She transfers it to a slot, and bob fetches it.
    Blind,
    /// She calls the lot first, and bob fetches it.
    Attended,
    /// Nobody fetches it, so her phone rings.
    Recalled,
}

pub(super) fn add_lot(setup: &mut Setup, recall_s: u16, otherwise: Option<&str>) {
    let domains = vec![DOMAIN.to_owned()];
    let packages = vec!["dialog".into()];
    let notifier = Notifier { packages, domains: domains.clone(), ..Notifier::default() };
    let lot = Lot {
        number: "70".into(),
        slots: vec![SLOT.into(), "72".into()],
        recall_s,
        music: None,
        otherwise: otherwise.map(Into::into),
    };
    let parking = Parking {
        lots: vec![lot],
        domains,
        shown: Some(Shown { lamp_s: 600, in_dialog: true, in_presence: false, for_pickup: false }),
        recordings: setup.recordings.clone(),
        ..Parking::default()
    };
    setup.chain.extend([Deployed::of(notifier), Deployed::of(parking)]);
}

/// Alice, bob and carol have the number 600, and each rings for 12 s.
pub(super) fn group(strategy: Strategy) -> Groups {
    let group = Group {
        numbers: vec!["600".into()],
        members: NAMES[ALICE..=CAROL].iter().copied().map(uri).collect(),
        strategy,
        ring: Duration::from_secs(12),
        ..Group::default()
    };
    Groups { groups: [("all".into(), group)].into(), domain: DOMAIN.into(), ..Groups::default() }
}

impl Reception {
    pub(in crate::mixed) fn of_parking(setup: &mut Setup, seat: Seat, how: Parked) -> Self {
        add_lot(setup, if how == Parked::Recalled { 15 } else { 120 }, None);
        let mut steps = ALICE_TALKS.to_vec();
        if how == Parked::Attended {
            steps.extend([Dial(ALICE, "70"), Is(ALICE, &State::Up), Pass(2), Connect(ALICE, "70")]);
        } else {
            steps.push(Transfer(ALICE, SLOT));
        }
        steps.extend([Lamp(true), Is(ALICE, &State::Over)]);
        let taker = if how == Parked::Recalled {
            steps.push(Answer(ALICE));
            ALICE
        } else {
            steps.extend([Pass(12), Lamp(true), Dial(BOB, SLOT)]);
            BOB
        };
        let talk = Talk(taker, CUSTOMER);
        steps.extend([talk, Lamp(false), Pass(LONG_S), talk, Lamp(false), Bye(taker)]);
        Self::new(setup, seat, &steps)
    }

    /// Alice lets the group's call ring, and bob takes it. So the next one is for carol.
    pub(in crate::mixed) fn of_group_in_turn(setup: &mut Setup, seat: Seat) -> Self {
        setup.chain.push(Deployed::of(group(Strategy::LongestIdle)));
        let mut steps = vec![Dial(CUSTOMER, "600"), Is(ALICE, &State::Ringing), Answer(BOB)];
        steps.extend([Talk(BOB, CUSTOMER), Pass(LONG_S), Talk(BOB, CUSTOMER), Bye(CUSTOMER)]);
        steps.extend([Dial(CUSTOMER, "600"), Answer(CAROL), Talk(CAROL, CUSTOMER), Bye(CAROL)]);
        Self::new(setup, seat, &steps)
    }
}
