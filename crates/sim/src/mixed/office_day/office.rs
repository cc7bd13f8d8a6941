//! The tenant of the day: its users, destinations and sounds.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use applications::conference::Conference;
use applications::group::{Group, Groups};
use applications::lamp::Shown;
use applications::menu::{Goal, Menu, Menus};
use applications::notifier::Notifier;
use applications::parking::Parking;
use applications::queue::Queues;
use applications::voicemail::Voicemail;
use interface::host::{Deployed, Part};
use interface::{
    Application, Begin, CALLER, Call, Event, EventKind, NoSettings, Refused, Relay, Reply, Request,
    json,
};
use serde_json::from_value;

use super::Chain;
use crate::mixed::actor::Seat;
use crate::mixed::layout::DOMAIN;
use crate::mixed::setup::Setup;
use crate::mixed::trunk::{Account, add_static};

/// A phone by its extension, or somebody behind the carrier by its number.
pub(super) type Party = &'static str;

pub(super) const CUSTOMER: Party = "+491700000001";
pub(super) const MOBILE: Party = "+491700000002";
/// The customer who finds out whom the queue rings, and whether the tenant has room.
pub(super) const PROBER: Party = "+491700000003";
pub(super) const PLAIN: [Party; 3] = ["11", "12", "14"];
/// The two phones of the user 13.
pub(super) const TWINS: [Party; 2] = ["13", "13b"];
pub(super) const MEMBERS: [Party; 2] = ["21", "22"];
pub(super) const AGENTS: [Party; 2] = ["31", "32"];
/// The phone that never answers, and the one that gets its calls.
pub(super) const ABSENT: Party = "17";
pub(super) const DEPUTY: Party = "15";
/// The phones, whose place in this list is their address. The carrier and the watcher follow.
pub(super) const PHONES: [Party; 12] =
    ["10", "11", "12", "13", "13b", "14", "15", "17", "21", "22", "31", "32"];
pub(super) const CARRIER: usize = PHONES.len();
pub(super) const WATCHER: usize = CARRIER + 1;
pub(super) const BANK: &str = "900";
/// The mobile answers for the emergency service.
pub(super) const EMERGENCY: &str = "112";
/// The slot whose calls wait, and the one whose calls are soon recalled.
pub(super) const SLOTS: [&str; 2] = ["71", "81"];

pub(super) fn user_of(party: Party) -> &'static str {
    party.trim_end_matches('b')
}

pub(super) fn is_phone(party: Party) -> bool {
    PHONES.contains(&party)
}

pub(super) fn uri(user: &str) -> String {
    format!("sip:{user}@{DOMAIN}")
}

/// An author's application, which stays in each call as one that charges for it would.
struct Bystander;

impl Application for Bystander {
    const NAME: &'static str = "bystander";
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Next)
    }
}

/// An author's application that trusts its caller, and so does not ask for `replaced`.
struct Bank;

impl Application for Bank {
    const NAME: &'static str = "bank";
    const PART: Part = Part::Destination;
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        if request.callee != BANK {
            return Ok(Begin::Pass);
        }
        call.answer(CALLER, Reply::new(200))?;
        call.play(CALLER, "tone:balance")?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        if matches!(event, Event::Played(_)) { call.drop_leg(CALLER) } else { Ok(()) }
    }
}

pub(super) fn configure(setup: &mut Setup, seat: Seat, chain: &Chain) {
    setup.is_tenant = true;
    // Beside the guest's call there is room for one more, so a call that counts twice shows.
    setup.tenant_bounds.calls_max = Some(2);
    setup.slots = SLOTS.map(String::from).into();
    setup.user_dial = Some("+49");
    setup.ring_s = Some(20);
    setup.relay = Some(if chain.has("+direct") { Relay::Nat } else { Relay::Always });
    setup.relays.get_or_insert_default().borrow_mut().is_detailed = true;
    setup.shown =
        Some(Shown { lamp_s: 600, in_dialog: true, in_presence: false, for_pickup: true });
    setup.recordings.domain = Some(DOMAIN.into());
    setup.recordings.are_of_all_calls = chain.has("+record");
    setup.recordings.voicemail = Some("*97".into());
    setup.carrier = vec![seat.phone(CARRIER)];
    setup.named_routes.push(("+".into(), "carrier".into()));
    setup.named_routes.push((EMERGENCY.into(), "carrier".into()));
    add_static(setup, "carrier", seat.phone(CARRIER));
    // All parties of an actor share one IP address, by which a phone would pass for the trunk.
    setup.trunks[0].carrier = Arc::new(Account(Ipv4Addr::UNSPECIFIED.into()));
    setup.users.extend(PHONES.map(|phone| (user_of(phone).into(), Vec::new())));
    let has_mobile = chain.actions.iter().any(|action| action.place == "late-mobile");
    let late = if has_mobile { MOBILE } else { "voicemail" };
    for (user, forward) in [("16", MOBILE), (ABSENT, DEPUTY), ("18", "voicemail"), (DEPUTY, late)] {
        setup.users.insert(user.into(), vec![forward.into()]);
    }
    if chain.has("+author") || chain.has("+author-opts-in") {
        let mut bystander = Deployed::of(Bystander);
        bystander.events.extend(chain.has("+author-opts-in").then_some(EventKind::Replaced));
        setup.chain.push(bystander);
    }
    let domains = vec![DOMAIN.to_owned()];
    setup.chain.push(Deployed::of(Notifier {
        packages: vec!["dialog".into()],
        domains: domains.clone(),
        ..Notifier::default()
    }));
    setup.destinations = destinations(setup).expect("the objects have no mistake");
    let sounds = from_value(json!({ "greeting": "tone:greeting" })).expect("it names a sound");
    setup.voicemail = Some(Voicemail { domains, sounds, ..Voicemail::default() });
}

fn destinations(setup: &Setup) -> serde_json::Result<Vec<Deployed>> {
    let queue = json!({
        "number": "700", "agents": AGENTS, "record": true, "music": "tone:queue", "wrap_up_s": 0,
    });
    let queues = Queues {
        queues: vec![from_value(queue)?],
        domain: DOMAIN.into(),
        recordings: setup.recordings.clone(),
        ..Queues::default()
    };
    let parking = Parking {
        lots: from_value(json!([
            { "number": "70", "slots": [SLOTS[0]] },
            { "number": "80", "slots": [SLOTS[1]], "recall_s": 15 },
        ]))?,
        domains: vec![DOMAIN.into()],
        music: Some("tone:parking".into()),
        shown: setup.shown,
        recordings: setup.recordings.clone(),
        language: None,
    };
    let rooms = from_value(json!([{ "number": "800", "pin": "1", "ask_pin": "tone:pin" }]))?;
    Ok(vec![
        Deployed::of(Bank),
        Deployed::of(menus()),
        Deployed::of(groups()),
        Deployed::of(queues),
        Deployed::of(parking),
        Deployed::of(Conference { rooms, plan: Default::default(), suffix: String::new() }),
    ])
}

/// The key of the menu that leads to a number.
pub(super) fn key_for(number: &str) -> &str {
    if number.len() == 2 { &number[1..] } else { &number[..1] }
}

fn menus() -> Menus {
    let numbers = PLAIN.into_iter().chain(["600", "700"]);
    let menu = Menu {
        numbers: vec!["500".into()],
        domain: DOMAIN.into(),
        prompt: vec!["tone:menu".into()],
        keys: numbers.map(|number| (key_for(number).into(), Goal::Onward(uri(number)))).collect(),
        wait: Duration::from_secs(10),
        tries: 3,
        invalid: Vec::new(),
        ringing: Vec::new(),
        busy: Vec::new(),
        closed_prompt: Vec::new(),
        otherwise: Goal::HangUp,
        closed: Goal::HangUp,
        closed_by: None,
        hours: Default::default(),
    };
    Menus {
        menus: [("main".into(), menu)].into(),
        domains: vec![DOMAIN.into()],
        ..Menus::default()
    }
}

fn groups() -> Groups {
    let desk = Group {
        numbers: vec!["600".into()],
        members: MEMBERS.map(uri).into(),
        ring: Duration::from_secs(60),
        ..Group::default()
    };
    let mut duty = Group { numbers: vec!["601".into()], ..desk.clone() };
    duty.members.push(uri(MOBILE));
    let mut confirmed = Group { confirms: true, numbers: vec!["602".into()], ..duty.clone() };
    // This user forwards to the mobile, which must not get a second call without the question.
    confirmed.members.push(uri("16"));
    // This group puts a hairpin between the bank and its caller.
    let bank = Group { numbers: vec!["603".into()], members: vec![uri(BANK)], ..desk.clone() };
    let groups = [("desk", desk), ("duty", duty), ("confirmed", confirmed), ("bank", bank)];
    let groups = groups.map(|(name, group)| (name.into(), group));
    Groups { groups: groups.into(), domain: DOMAIN.into(), ..Groups::default() }
}
