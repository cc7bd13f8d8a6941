//! What the owner of a site answers to an operator's orders.

mod overload;
mod protection;
mod shared;

use host::{LinkEvent, LinkId, TierConfig};
use node_config::fixtures::state_config;
use test_support::scratch::Scratch;
use tier_protocol::{Course, SiteMessage, SiteState};
use vocab::{ReplicaId, SiteId};

use super::*;
use crate::admin::{Ask, Refusal};

const PEER: SiteId = SiteId(2);

/// A state process of site 1 whose one peer is [`PEER`].
fn site(scratch: &Scratch, peer_settings: &str) -> Site {
    let sites = format!(
        "[sites]\nlisten = '127.0.0.1:9100'\nbackup_to = 2\n\
         [[sites.peer]]\nid = 2\naddress = '127.0.0.1:9200'\n{peer_settings}\n"
    );
    started(state_config(1, scratch.path(), &sites), None)
}

/// A process that has begun, and has found its queue empty. `among`: its id beside other replicas,
/// and their store. It has to be in a runtime, which gets no turn to dial.
fn started(config: Config, among: Option<(ReplicaId, Store)>) -> Site {
    let (clock, (id, store)) = (Clock::start(), among.unzip());
    let mut stores =
        Stores::new(node_stores::queue::Settings::of(&config).unwrap(), crate::event::channel().0);
    stores.coordination = store;
    let (replica, gate) =
        (node_config::cores::replica(&config, 1, id), node_config::cores::gate(&config, 1));
    let replica = replica::Config { saves: replica::Saves::Nothing, ..replica };
    let (site, tier) = (node_config::cores::site(&config), Some(TierConfig { replica, gate }));
    let host = Host::new(clock.now(), host::Config { site, start: 1, engine: None, tier });
    let (links, _) = crate::net::link::tests::links(7);
    let links = OpenLinks::new(links.clone(), links);
    let mut site = Site::new(config, clock, 1, host, (None, Some(stores), links));
    site.begin().unwrap();
    site.take(site.clock.now(), of_queue(node_stores::queue::Answer::Loaded(Vec::new())));
    site.turn(site.clock.now());
    site
}

/// What the queue tells that was opened first.
fn of_queue(answer: node_stores::queue::Answer) -> Event {
    Event::Queue(node_stores::queue::Told { opening: 1, answer })
}

/// The peer's link comes up and it greets.
fn greet(site: &mut Site) -> Instant {
    greet_of(site, PEER)
}

fn greet_of(site: &mut Site, peer: SiteId) -> Instant {
    let now = site.clock.now();
    let message = SiteMessage::Hello {
        site: peer,
        start: 1,
        state: SiteState::Serving,
        dictionary: 1,
        course: Course::default(),
        schema: call::SCHEMA,
        refills: None,
        boot: 0,
        sent_us: 0,
    };
    let (to, from) = (LinkId::ToSite(peer, 0), LinkId::FromSite(peer.0.into()));
    for link in [to, from] {
        site.host.handle_input(now, Input::Site(link, LinkEvent::Up { named: None }));
    }
    site.host.handle_input(now, Input::Site(from, LinkEvent::Frame(message)));
    site.turn(now);
    now
}

fn activate(site: u16) -> admin_api::ActivateOrder {
    admin_api::ActivateOrder { site, force: false }
}

fn refused(site: &mut Site, now: Instant, ask: Ask) -> Refusal {
    site.answer(now, ask).expect_err("it is refused")
}

#[tokio::test(flavor = "current_thread")]
async fn calls_of_a_site_that_answers_are_not_woken_by_order() {
    let scratch = Scratch::new("order-alive");
    let mut site = site(&scratch, "");
    let now = greet(&mut site);
    let refusal = refused(&mut site, now, Ask::Activate(activate(PEER.0)));
    assert_eq!(refusal.status, 409);
    for part in ["site 2 answers", "its calls are its own", "a site that is gone", "silent"] {
        assert!(refusal.error.contains(part), "{part:?} is not in {:?}", refusal.error);
    }
    assert!(!site.has_messages(), "no order was given");
    // It would go by copies that are not there any more.
    let delete = |force| Ask::Delete(admin_api::BackupOrder { site: PEER.0, force });
    let refusal = refused(&mut site, now, delete(false));
    assert!(refusal.status == 409 && refusal.error.contains("unprotected"), "{refusal:?}");
    site.answer(now, delete(true)).expect("by force");

    site.host.handle_input(now, Input::Site(LinkId::ToSite(PEER, 0), LinkEvent::Down));
    site.turn(now);
    site.answer(now, Ask::Activate(activate(PEER.0))).expect("the site is gone");
    assert!(site.has_messages(), "the order was given");
    assert_eq!(refused(&mut site, now, Ask::Activate(activate(7))).status, 400);
}

#[tokio::test(flavor = "current_thread")]
async fn an_order_is_refused_where_the_configuration_refuses() {
    let scratch = Scratch::new("order-refused");
    let mut site = site(&scratch, "activation = \"refuse\"");
    let now = site.clock.now();
    let refusal = refused(&mut site, now, Ask::Activate(activate(PEER.0)));
    assert_eq!(refusal.status, 409);
    for part in ["activation = \"refuse\"", "[[sites.peer]] of site 2", "`operator`"] {
        assert!(refusal.error.contains(part), "{part:?} is not in {:?}", refusal.error);
    }
    assert!(!site.has_messages(), "no order was given");
}

#[tokio::test(flavor = "current_thread")]
async fn an_order_wakes_what_messages_do_not() {
    let scratch = Scratch::new("order-operator");
    let mut site = site(&scratch, "activation = \"operator\"");
    let now = site.clock.now();
    site.answer(now, Ask::Activate(activate(PEER.0))).expect("that is what it is for");
    assert!(site.has_messages(), "the order was given");
}

#[tokio::test(flavor = "current_thread")]
async fn calls_go_to_a_living_site_alone_and_a_forced_activation_holds_the_way_home() {
    let scratch = Scratch::new("order-steer");
    let mut site = site(&scratch, "");
    let now = site.clock.now();
    let evacuate = |from, to| Ask::Evacuate(admin_api::EvacuateOrder { from, to });
    let refusal = refused(&mut site, now, evacuate(1, Some(PEER.0)));
    assert!(refusal.status == 409 && refusal.error.contains("does not answer"), "{refusal:?}");
    let now = greet(&mut site);
    let refusal = refused(&mut site, now, evacuate(2, Some(1)));
    assert!(refusal.status == 400 && refusal.error.contains("ask site 2"), "{refusal:?}");
    assert_eq!(refused(&mut site, now, evacuate(1, Some(7))).status, 400);
    site.answer(now, evacuate(1, Some(PEER.0))).expect("it answers");
    site.turn(now);
    let told = site.host.steered(now).expect("it keeps the gate");
    let on = told.evacuation.expect("it is on");
    assert_eq!((on.to, on.left, on.wanted), (PEER.0, 0, true));
    site.answer(now, evacuate(1, None)).expect("it ends");
    let forced = admin_api::ActivateOrder { site: PEER.0, force: true };
    site.answer(now, Ask::Activate(forced)).expect("by force");
    site.turn(now);
    let told = site.host.steered(now).expect("it keeps the gate");
    assert_eq!((told.evacuation, told.returning.state.as_str()), (None, "paused"));
}

#[tokio::test(flavor = "current_thread")]
async fn a_stopped_sending_is_told() {
    let scratch = Scratch::new("order-stopped");
    let mut site = site(&scratch, "");
    let now = greet(&mut site);
    for on in [false, true] {
        site.answer(now, Ask::Replication(PEER, on)).expect("a peer");
        site.turn(now);
        let told = crate::roles::status::of_site(&site, now);
        assert_eq!(told.at_risk[&PEER.0].stopped, !on);
        let page = crate::admin::metrics::print(&told, None);
        let line = format!("\nrehome_replication_stopped{{site=\"2\"}} {}\n", u8::from(!on));
        assert!(page.contains(&line), "{page}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_queue_that_is_away_is_told() {
    let scratch = Scratch::new("queue-away");
    let mut site = site(&scratch, "[queue]\nurl = \"nats://127.0.0.1:1\"");
    let mut told = |answer: node_stores::queue::Answer| {
        let now = site.clock.now();
        site.take(now, of_queue(answer));
        site.turn(now);
        let told = crate::roles::status::of_site(&site, now);
        assert_eq!(told.state, "serving");
        let page = crate::admin::metrics::print(&told, None);
        let queue = told.queue.expect("it is configured");
        let line = format!("\nrehome_queue_away {}\n", u8::from(queue.away));
        assert!(page.contains(&line), "{page}");
        queue.why
    };
    let why = told(node_stores::queue::Answer::Away { why: "it is not there".into() });
    assert_eq!(why.as_deref(), Some("it is not there"));
    assert_eq!(told(node_stores::queue::Answer::Back), None);
}

#[tokio::test(flavor = "current_thread")]
async fn a_queue_that_was_damaged_is_told_as_long_as_the_process_lives() {
    let scratch = Scratch::new("queue-damaged");
    let mut site = site(&scratch, "");
    let now = site.clock.now();
    let told = crate::roles::status::of_site(&site, now).queue.expect("there are other sites");
    assert_eq!((told.damaged, told.damage), (0, None));
    for (lost, said) in [(Some(3), "3 batches are lost"), (None, "batches may be lost")] {
        let damage = node_stores::queue::Damage {
            why: "bad".into(),
            lost,
            kept: Some("/data/queue.sqlite".into()),
        };
        site.take(now, of_queue(node_stores::queue::Answer::Damaged(damage)));
        let told = crate::roles::status::of_site(&site, now).queue.expect("there are other sites");
        let messages = told.damage.expect("it was told");
        assert_eq!(messages, format!("bad: {said}; it is kept as /data/queue.sqlite"));
    }
    let told = crate::roles::status::of_site(&site, now);
    let page = crate::admin::metrics::print(&told, None);
    for line in ["\nrehome_queue_damaged_total 2\n", "\nrehome_queue_lost_batches_total 3\n"] {
        assert!(page.contains(line), "{page}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn what_crosses_is_told_by_site() {
    let scratch = Scratch::new("statistics");
    let mut site = site(&scratch, "");
    let now = greet(&mut site);
    site.answer(now, Ask::Replication(PEER, false)).expect("a peer");
    site.turn(now);
    let shell = site.host.tier().expect("it keeps calls");
    let told = crate::roles::status::statistics(&site.config, shell, now);
    assert_eq!((told.here, told.backup_to, told.gate_counted), (1, Some(2), true));
    assert!(told.partitions == [0] && told.counted == [0], "{told:?}");
    assert!(told.outbound[&2].stopped, "{told:?}");
    let status = crate::roles::status::of_site(&site, now);
    let page = crate::admin::metrics::print(&status, Some(&told));
    for line in [
        "\nrehome_outbound_batches_total{site=\"2\",outcome=\"acknowledged\"} 0\n",
        "\nrehome_batches_out_total{site=\"2\"} 0\n",
        "\nrehome_calls_out_total{site=\"2\"} 0\n",
        "\nrehome_bytes_out_total{site=\"2\"} 0\n",
        "\nrehome_raw_bytes_out_total{site=\"2\"} 0\n",
    ] {
        assert!(page.contains(line), "{line:?} is not in\n{page}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn statistics_name_the_backup_site_in_force() {
    let scratch = Scratch::new("statistics-retarget");
    let other = "[[sites.peer]]\nid = 3\naddress = \"127.0.0.1:9300\"";
    let mut site = site(&scratch, other);
    let told = |site: &Site, now| {
        let shell = site.host.tier().expect("it keeps calls");
        crate::roles::status::statistics(&site.config, shell, now).backup_to
    };
    let now = greet(&mut site);
    assert_eq!(told(&site, now), Some(2), "as configured");
    greet_of(&mut site, SiteId(3));
    site.answer(now, Ask::Retarget(admin_api::RetargetOrder { to: 3 })).expect("it answers");
    site.turn(now);
    assert_eq!(told(&site, now), Some(3), "as ordered");
    assert_eq!(site.backup_to(now), Some(3), "`rehome sites` says the same");
}
