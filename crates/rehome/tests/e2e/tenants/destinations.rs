//! Whatever sends a call on can send it to every kind of destination, and `explain` foretells it.

use serde_json::{Value, json};
use test_support::servers::rtpengine::Rtpengine;

use super::objects::with_sound_on;
use super::provider::Party::{self, A100, B100, B101, CarrierOfB, Shared};
use super::provider::{PATIENCE, Provider};
use crate::harness::application::Seen;
use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use End::{Answered, Application, Rings};

/// Where a call ends up.
#[derive(Clone, Copy, PartialEq)]
enum End {
    Rings(Party),
    /// Rehome answers the call itself.
    Answered,
    Application,
}

/// Each object has the number N, and sends its calls to TO.
const SOURCES: [&str; 6] = [
    "users/N forward=[TO]",
    "numbers/N to=TO",
    "menus/N number=N otherwise=TO",
    "schedules/N number=N open=TO",
    "groups/N number=N members=[away] otherwise=TO",
    "queues/N agents=[away] wait_s:=1 otherwise=TO",
];

const RINGS_101: &str = "rings sip:101@b.test";

/// Each destination, where its calls end, and what `explain` says of them.
const DESTINATIONS: [(&str, End, &str); 12] = [
    ("user:101", Rings(B101), RINGS_101),
    ("menu:second", Rings(B101), RINGS_101),
    ("schedule:day", Rings(B101), RINGS_101),
    ("group:sales", Rings(B101), RINGS_101),
    ("600", Rings(B101), RINGS_101),
    ("+4969123456", Rings(CarrierOfB), "sent to sip:4969123456@"),
    // The routes would choose the other trunk for each of these two.
    ("trunk:b/+4989123456", Rings(CarrierOfB), "the trunk b."),
    ("trunk:shared/+4969123456", Rings(Shared), "the trunk shared."),
    ("application:watch", Application, "your application watch."),
    ("queue:700", Rings(B101), "answered by rehome.queue"),
    ("room:800", Answered, "answered by rehome.conference"),
    ("voicemail:101", Answered, "answered by rehome.voicemail"),
];

impl Provider {
    pub(super) fn explain(&self, number: &str) -> String {
        let file = self.stage.path("site.toml").display().to_string();
        rehome(&["explain", "-c", &file, "--from", "100@b.test", number]).succeeded()
    }

    fn has_rung(&self, party: Party) -> bool {
        self.heard.iter().any(|(who, request)| *who == party && request.starts_with("INVITE"))
    }

    fn end_calls(&mut self, relay: &Rtpengine) {
        let order = json!({ "user": "100@b.test", "only": "calls" });
        self.client("operator").post::<Value>("/v1/end", &order).expect("the calls end");
        wait_until("the end of the call", PATIENCE, || {
            self.listen();
            relay.sessions().is_empty()
        });
    }
}

#[test]
fn every_kind_of_destination_reaches_every_other() {
    let stage = Stage::new("destinations_all");
    let (seen, application) = Seen::start(&stage);
    let (mut all, relay) = with_sound_on(stage, &(application + "[applications]\norder = []\n"));
    all.make("patch b.test calls_max:=null --adopt");
    for line in [
        "users/away",
        "menus/second otherwise=101",
        "schedules/day open=101",
        "groups/sales number=601 members=[101]",
        "numbers/600 to=101",
        "queues/700 agents=[101]",
        "rooms/800 pin=1234",
    ] {
        all.make(&format!("put b.test/{line}"));
    }
    assert_eq!(all.ask(B100, "INVITE sip:601@b.test", ""), 486, "the mailbox of a member");
    let pairs = SOURCES.iter().flat_map(|source| DESTINATIONS.map(|to| (source, to)));
    for ((source, (to, end, told)), number) in pairs.zip(2_000_u32..) {
        let number = number.to_string();
        let line = source.replace('N', &number).replace("TO", to);
        all.make(&format!("put b.test/{line}"));
        let is_queue = source.starts_with("queues");
        assert_has(&all.explain(&number), &[if is_queue { "rehome.queue" } else { told }]);
        let seen_before = seen.requests().len();
        let status = all.ask(B100, &format!("INVITE sip:{number}@b.test"), "");
        assert!(end != Answered || status == 200, "{line}: {status}");
        wait_until(&line, PATIENCE, || {
            all.listen();
            match end {
                Rings(party) => all.has_rung(party),
                // A queue has answered already, so only the relay shows who answers after it.
                Answered => !is_queue || relay.sessions().len() > 1,
                Application => seen.requests().len() > seen_before,
            }
        });
        all.end_calls(&relay);
        assert_eq!(seen.requests().len() - seen_before, usize::from(end == Application), "{line}");
    }
}

#[test]
fn whatever_calls_out_walks_the_trunks_of_its_route() {
    let stage = Stage::new("destinations_carriers");
    let silent = std::net::UdpSocket::bind("127.0.44.9:0").expect("it is loopback");
    let more = format!(
        "[[trunk]]\nname = 'dead'\ndomain = '{}'\nshared = true\nwatch_s = 1\n\
         [[route_table]]\nname = 'rates'\nprefixes_file = {:?}\n\
         [service.lcr]\nurl = 'sqlite:{}'\n\
         statements.route = \"SELECT 'b' AS trunk WHERE :number = '+4969777777'\"\n",
        silent.local_addr().expect("it is bound"),
        stage.write("rates.csv", "prefix,trunks\n4969,a full shared\n49698,dead shared\n"),
        stage.write("lcr.db", "").display(),
    );
    let (mut all, relay) = with_sound_on(stage, &more);
    all.make("patch b.test calls_max:=null --adopt");
    all.make("put b.test/users/away");
    all.make(&format!("put b.test/trunks/full domain={} move_on=[486] watch_s:=0", all.at(A100)));
    all.make("put b.test/routes/out user_prefix=+496 next_hop=[full,b] table=rates ask=lcr");
    let invited = |all: &Provider| {
        let invites = all.heard.iter().filter(|(_, request)| request.starts_with("INVITE"));
        let mut parties: Vec<_> = invites.map(|(who, _)| *who).filter(|who| *who != B100).collect();
        parties.dedup();
        parties
    };
    // The table also names the trunk of another tenant.
    assert_has(&all.explain("069123456"), &["lcr was not asked", "are: full, shared."]);
    for (source, number) in SOURCES.iter().zip(2_000_u32..) {
        let line = source.replace('N', &number.to_string()).replace("TO", "+4969123456");
        all.make(&format!("put b.test/{line}"));
        all.ask(B100, &format!("INVITE sip:{number}@b.test"), "");
        wait_until(&line, PATIENCE, || {
            all.listen();
            all.has_rung(Shared)
        });
        assert_eq!(invited(&all), [A100, Shared], "{line}");
        all.end_calls(&relay);
    }
    let operator = all.client("operator");
    let status = || operator.get::<admin_api::StatusReply>("/v1/status").expect("it runs");
    wait_until("the dead trunk", PATIENCE, || {
        json!(status().next_hops).to_string().contains("silent")
    });
    for (number, expected) in [
        ("0611234567", &[A100, CarrierOfB][..]),
        ("069777777", &[CarrierOfB]),
        ("069888888", &[Shared]),
    ] {
        assert_eq!(all.ask(B100, &format!("INVITE sip:{number}@b.test"), ""), 486);
        assert_eq!(invited(&all), expected, "{number}");
    }
    let attempts =
        |name| status().trunks.into_iter().find(|it| it.name == name).map(|it| it.attempts);
    assert_eq!(["full", "dead"].map(attempts), [Some(7), Some(0)]);

    all.make("patch b.test/routes/out table:=null");
    all.make("put b.test/menus/help number=2100 otherwise=112");
    for number in ["112", "2100"] {
        all.ask(B100, &format!("INVITE sip:{number}@b.test"), "");
        assert_eq!(invited(&all), [CarrierOfB, A100, Shared], "{number}");
    }
}

#[test]
fn a_caller_of_an_erased_tenant_reaches_nothing_of_the_next_one() {
    let (mut all, _relay) = with_sound_on(Stage::new("destinations_successor"), "");
    all.make("put c.test numbers=[0711333]");
    all.make("put c.test/queues/700 agents=[away] wait_s=3");
    all.make("put c.test/numbers/+497113330 to=queue:700");
    assert_eq!(all.ask(Shared, "INVITE sip:497113330@far.test", ""), 200);
    all.make("patch c.test suspended=true");
    all.make("delete c.test");
    all.make("put c.test numbers=[0711444] b2bua.next_hop=shared");
    all.make("put c.test/queues/700 agents=[away] otherwise=+4969123456");
    wait_until("the end of the call", PATIENCE, || {
        all.listen();
        all.heard.iter().any(|(_, request)| request.starts_with("BYE"))
    });
    assert!(!all.heard.iter().any(|(_, request)| request.contains("4969123456")));
}

#[test]
fn a_loop_of_any_two_kinds_ends_with_a_reason() {
    let mut all = Provider::start("destinations_loops", true);
    all.make("put b.test/users/away");
    let sources = SOURCES.iter().filter(|source| !source.starts_with("queues"));
    let pairs = sources.clone().flat_map(|one| sources.clone().map(move |other| [one, other]));
    for (pair, first) in pairs.zip((2_000_u32..).step_by(2)) {
        let numbers = [first, first + 1].map(|number| number.to_string());
        for (index, source) in pair.iter().enumerate() {
            let line = source.replace('N', &numbers[index]).replace("TO", &numbers[1 - index]);
            all.make(&format!("put b.test/{line}"));
        }
        assert_eq!(all.ask(B100, &format!("INVITE sip:{first}@b.test"), ""), 482, "{pair:?}");
        assert_has(&all.explain(&numbers[0]), &["482 "]);
    }
}

#[test]
fn a_loop_through_a_queue_ends() {
    let (mut all, _relay) = with_sound_on(Stage::new("destinations_queue_loops"), "");
    all.make("patch b.test calls_max:=null --adopt");
    all.make("put b.test/users/away");
    let sources = SOURCES.iter().filter(|source| !source.starts_with("queues"));
    for (source, queue) in sources.zip((2_000_u32..).step_by(2)) {
        let other = (queue + 1).to_string();
        all.make(&format!("put b.test/queues/{queue} agents=[away] wait_s:=1 otherwise={other}"));
        let line = source.replace('N', &other).replace("TO", &format!("queue:{queue}"));
        all.make(&format!("put b.test/{line}"));
        assert_eq!(all.ask(B100, &format!("INVITE sip:{queue}@b.test"), ""), 200, "{line}");
        wait_until(&line, PATIENCE, || {
            all.listen();
            all.heard.iter().any(|(who, request)| *who == B100 && request.starts_with("BYE"))
        });
    }
}

#[test]
fn a_group_rings_all_members_but_the_caller_and_answers_nothing_itself() {
    let mut all = Provider::start("destinations_group", true);
    all.objects("b", "put b.test/groups/all number=+494022225 members=[100,101]").succeeded();
    assert_eq!(all.ask(Shared, "INVITE sip:494022225@far.test", ""), 486);
    assert!(all.has_rung(B100) && all.has_rung(B101));
    assert_eq!(all.ask(B100, "INVITE sip:+494022225@b.test", ""), 486);
    assert!(!all.has_rung(B100) && all.has_rung(B101));
    assert_has(&all.explain("+494022225"), &["A group rings its members"]);
    all.status = sip_message::StatusCode::OK;
    assert_eq!(all.ask(B100, "INVITE sip:+494022225@b.test", ""), 200);
}

#[test]
fn a_number_leads_to_the_trunk_of_a_customer_and_follows_its_changes() {
    let mut all = Provider::start("destinations_trunk", true);
    all.make(&format!("put b.test/trunks/pbx domain={} format=+e164 watch_s:=0", all.at(B101)));
    let number = "put b.test/numbers/+494022226 to=trunk:pbx";
    assert_has(&all.objects("b", number).err, &["403"]);
    all.make(number);
    assert_eq!(all.ask(Shared, "INVITE sip:494022226@far.test", ""), 486);
    assert!(all.has_rung(B101));
    assert_has(&all.heard[0].1, &["INVITE sip:+494022226@"]);
    assert!(!all.heard[0].1.contains("rehome-to"), "{}", all.heard[0].1);

    all.make(&format!("patch b.test/trunks/pbx domain={}", all.at(A100)));
    assert_eq!(all.ask(Shared, "INVITE sip:494022226@far.test", ""), 486);
    assert!(all.has_rung(A100));
    assert_has(&all.objects("operator", "delete b.test/trunks/pbx").err, &["numbers/+494022226"]);
    assert!(all.client("operator").text("DELETE", "/v1/trunks/pbx", "").is_err());
}

#[test]
fn no_caller_chooses_a_kind_of_destination() {
    let mut all = Provider::start("destinations_forged", true);
    all.make("put b.test/numbers/602 to=user:069123456");
    assert_eq!(all.ask(B100, "INVITE sip:602@b.test", ""), 404);
    assert_eq!(all.ask(B100, "INVITE sip:m@b.test;rehome-to=menu", ""), 404);
    all.ask(B100, "INVITE sip:+4969123456@b.test;rehome-to=trunk:shared", "");
    assert!(all.has_rung(CarrierOfB) && !all.has_rung(Shared));
}

#[test]
fn the_operator_and_a_tenant_never_get_the_same_number() {
    let all = Provider::start("destinations_own", true);
    all.make("put own.test/numbers/+497113330 to=user:desk");
    for line in ["put c.test numbers=[0711333]", "put own.test/numbers/+494022229 to=user:desk"] {
        assert_has(&all.objects("operator", line).err, &["409", "both your own office and"]);
    }
}

#[test]
fn the_removal_of_a_tenants_last_queue_strands_no_caller() {
    let (mut all, _relay) = with_sound_on(Stage::new("destinations_removed"), "");
    all.make("put b.test/queues/700 agents=[away] wait_s=3");
    assert_eq!(all.ask(B100, "INVITE sip:700@b.test", ""), 200);
    all.make("delete b.test/queues/700");
    wait_until("the end of the call", PATIENCE, || {
        all.listen();
        all.heard.iter().any(|(who, request)| *who == B100 && request.starts_with("BYE"))
    });
}
