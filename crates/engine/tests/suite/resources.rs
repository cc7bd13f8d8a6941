//! Watchers hear of their resource at whichever site either lives, and storms of them are shed.

use std::time::Duration;

use call::{Heard, Told};
use engine::{Input, Limits};
use interface::host::Deployed;
use interface::{Application, Begin, Body, Call, NoSettings, RESOURCES, Refused, Request, json};
use sip_message::{HeaderName, Message, Response, StatusCode};
use tier_protocol::resource::{Edition, resource_id};
use tier_protocol::{Command, Entry, Reply, SiteStatus, Steering};
use vocab::{EngineId, SiteId, ViewNumber};

use crate::inbox::apply;
use crate::outside::exchange;
use crate::ua::responses;
use crate::world::{ALICE, World, b2bua, secret, serving, setting};

const NAME: &str = "update:it";
const SECOND: Duration = Duration::from_secs(1);

pub(crate) struct Open;

impl Application for Open {
    const NAME: &'static str = "open";
    const METHODS: &'static [&'static str] = &["SUBSCRIBE", "PUBLISH"];
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        let begin = if request.method == "PUBLISH" { Begin::Publish } else { Begin::Watch };
        Ok(begin(NAME.into()))
    }
}

fn site(number: u16) -> World {
    let mut setting = setting(SiteId(number), vec![b2bua()]);
    setting.chain.push(Deployed::of(Open));
    World::of_setting(Limits { subscriptions_per_s: 40, ..Limits::default() }, setting)
}

fn send(world: &mut World, method: &str, number: u32, body: &str) {
    let request = format!(
        "{method} sip:it@home.test SIP/2.0\r\nVia: SIP/2.0/UDP {ALICE};branch=z9hG4bK{number}\r\n\
         From: <sip:box@home.test>;tag=1\r\nTo: <sip:it@home.test>\r\nCall-ID: {number}\r\n\
         CSeq: 1 {method}\r\nMax-Forwards: 70\r\nContact: <sip:box@{ALICE}>\r\nEvent: update\r\n\
         Content-Type: text/plain\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    world.deliver(1, ALICE, request.into());
}

fn put(world: &mut World, text: &str) {
    let body = json!({ "body": Body::new("text/plain", text) }).to_string().into();
    let (application, key) = (RESOURCES.into(), NAME.into());
    let told = Told { ticket: 7, application, key, idempotency_key: String::new(), body };
    world.input(1, Input::Told(Box::new(told)));
}

/// The statuses and the bodies of the NOTIFYs that have come. These are answered.
fn heard(world: &mut World) -> Vec<String> {
    let all = world.take(ALICE).into_iter().map(|message| match message {
        Message::Response(response) => response.status.code().to_string(),
        Message::Request(notify) => {
            world.deliver(1, ALICE, Response::to_request(&notify, StatusCode::OK).print());
            String::from_utf8_lossy(&notify.body).into_owned()
        }
    });
    all.collect()
}

#[test]
fn a_resource_is_changed_and_watched_at_a_site_that_has_no_copy_of_it() {
    let mut worlds = [1, 2].map(|number| {
        let mut world = site(number);
        world.sites(&[3 - number], &[3 - number], 0);
        world.kill(2);
        world
    });
    let other = SiteStatus { dictionary: 1, ..serving(SiteId(2), 1) };
    worlds[0].tell_status(vec![other], Steering::default());
    put(&mut worlds[0], "one");
    exchange(&mut worlds);
    send(&mut worlds[1], "SUBSCRIBE", 1, "");
    exchange(&mut worlds);
    assert_eq!(heard(&mut worlds[1]), ["200", "one"]);
    put(&mut worlds[1], "two");
    exchange(&mut worlds);
    assert!(matches!(worlds[1].heard[..], [(7, Heard::Taken { .. })]));
    assert_eq!(heard(&mut worlds[1]), ["two"]);
    send(&mut worlds[1], "PUBLISH", 2, "three");
    exchange(&mut worlds);
    assert_eq!(heard(&mut worlds[1]), ["200", "three"]);
    assert!(!worlds[1].holds(call::resource_key(&secret(), NAME)));
}

#[test]
fn of_two_states_that_meet_the_later_one_stays_at_whichever_site_it_was_made() {
    for numbers in [[1, 2], [2, 1]] {
        let [mut early, mut late] = numbers.map(site);
        early.advance(SECOND * 100);
        late.advance(SECOND * 101);
        let records = [(&mut early, "early"), (&mut late, "late")].map(|(world, text)| {
            put(world, text);
            let record = world.last_put().trimmed();
            send(world, "SUBSCRIBE", 1, "");
            assert_eq!(heard(world), ["200", text]);
            Entry::Record(record)
        });
        apply(&mut early, 1, &records[1..]);
        apply(&mut late, 1, &records[..1]);
        assert_eq!([heard(&mut early), heard(&mut late)], [vec!["late"], vec![]]);
    }
}

#[test]
fn a_watcher_whose_resource_cannot_be_read_is_told_later_and_never_that_it_is_empty() {
    let mut world = site(1);
    put(&mut world, "one");
    world.intercept = Some(Box::new(|command| match *command {
        Command::Get { key, turn, .. } => Some(Reply::Busy { key, turn }),
        _ => None,
    }));
    send(&mut world, "SUBSCRIBE", 1, "");
    world.advance(SECOND * 5);
    assert_eq!(heard(&mut world), ["200"]);
    assert!(world.count(|stats| stats.resources_unread) > 0);
    world.intercept = None;
    world.advance(SECOND * 2);
    assert_eq!(heard(&mut world)[0], "one");
}

#[test]
fn a_version_that_no_site_has_is_asked_for_once() {
    let mut world = site(1);
    put(&mut world, "one");
    send(&mut world, "SUBSCRIBE", 1, "");
    assert_eq!(heard(&mut world), ["200", "one"]);
    let key = call::resource_key(&secret(), NAME);
    let editions = vec![Edition { resource: resource_id(key), version: u64::MAX }];
    let command = Command::Announce { view: ViewNumber(1), key, editions };
    world.tell_replica(replica::Input::Command { engine: EngineId(1), command });
    world.advance(SECOND * 30);
    assert_eq!(world.site.replica.stats(world.site.now).counts.watchers_handed, 2);
    put(&mut world, "two");
    assert_eq!(heard(&mut world), ["two"]);
}

#[test]
fn a_storm_of_subscribes_is_spread_and_calls_go_on() {
    let mut world = site(1);
    (0..400).for_each(|number| send(&mut world, "SUBSCRIBE", number, ""));
    let answers = responses(world.take(ALICE));
    let pauses = answers.iter().filter_map(|it| it.headers.get(&HeaderName::RetryAfter));
    assert_eq!(world.count(|stats| stats.refused_subscriptions), 390);
    assert!(pauses.collect::<std::collections::BTreeSet<_>>().len() >= 10);
    assert_eq!(world.calls(), 10, "those that are sent away leave nothing behind");
    crate::basic::answered(&mut world, "call");
}

#[test]
fn a_storm_of_refreshes_is_spread_and_costs_no_subscription() {
    let (mut world, mut refreshes) = (site(1), Vec::new());
    for number in 0..50 {
        let mut phone = crate::ua::Ua::caller("box", ALICE, &format!("box-{number}"));
        world.deliver(1, ALICE, with_event(&phone.request("SUBSCRIBE")));
        for message in world.take(ALICE) {
            match message {
                Message::Response(response) => phone.learn(&response),
                Message::Request(notify) => world.deliver(1, ALICE, phone.answer(&notify, 200)),
            }
        }
        refreshes.push(with_event(&phone.request("SUBSCRIBE")));
        world.advance(SECOND);
    }
    refreshes.into_iter().for_each(|refresh| world.deliver(1, ALICE, refresh));
    let answers = heard(&mut world);
    let count = |status| answers.iter().filter(|it| *it == status).count();
    assert_eq!([count("200"), count("503")], [10, 40]);
    put(&mut world, "one");
    world.advance(SECOND / 4);
    assert_eq!(heard(&mut world), ["one"; 50]);
}

fn with_event(request: &[u8]) -> sip_message::Bytes {
    String::from_utf8_lossy(request).replacen("\r\n", "\r\nEvent: update\r\n", 1).into()
}

#[test]
fn subscriptions_leave_room_for_calls() {
    let mut setting = setting(SiteId(1), vec![b2bua()]);
    setting.chain.push(Deployed::of(Open));
    let mut world = World::with_room(Limits::default(), setting, 20);
    for number in 0..25 {
        send(&mut world, "SUBSCRIBE", number, "");
        assert_eq!(heard(&mut world)[0], if number < 18 { "200" } else { "503" });
    }
    put(&mut world, "one");
    world.advance(SECOND / 4);
    assert_eq!(heard(&mut world), ["one"; 18]);
    crate::basic::answered(&mut world, "call");
}
