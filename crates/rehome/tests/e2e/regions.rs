//! Two working sites, each the home of a region: where registrations and calls begin on an ordinary
//! day, under orders, after a change of the regions, and when a site is dead.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use admin_api::{CallsReply, HealthState, RegistrationsReply, RouteReply, StatusReply};
use sip_message::{HeaderName, Message, Method, Request, Response};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::program::rehome_at;
use crate::harness::stage::Stage;
use crate::harness::stream::Stream;
use crate::harness::two_sites::Addresses;
use crate::harness::{config, wait_until};
use crate::harness::{let_pass, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);
const PASSWORD: &str = "a long one for tests";
const REGIONS: &str = "
[[region]]
name = 'east'
home = 1
numbers = ['1000-1999']
networks = ['127.0.1.0/24']

[[region]]
name = 'west'
home = 2
numbers = ['+49221']
domains = ['west.test']
networks = ['127.0.2.0/24']
";

/// The phones, by their place in [`Rig::phones`]. The first is in the network of the other region.
const BY_NUMBER: usize = 0;
const BY_DOMAIN: usize = 1;
const BY_NETWORK: usize = 2;
const CARRIER: usize = 3;
const USERS: [&str; 4] =
    ["sip:1001@d.test", "sip:bob@west.test", "sip:carol@d.test", "sip:+1555@carrier.test"];

struct Rig {
    balancer: Node,
    sites: [Node; 2],
    phones: [Agent; 4],
}

/// Who called whom, with the halves of both.
type Talk = [(usize, Dialog); 2];

impl Rig {
    fn start(stage: &Stage) -> Self {
        let [tcp, carrier] = stage.addresses();
        let at = Addresses::new(stage, carrier);
        let text = config::with_balancer_keys(&at.balancer(1), "down_after_ms = 4000\n");
        let text = at.judging(&text, true, [Duration::from_millis(4_100); 2])
            + &format!("[[listener]]\ntransport = 'tcp'\nlisten = '{tcp}'\n{REGIONS}");
        let balancer = Node::start(stage, "balancer", &text, at.balancer_admin);
        let users = ["'1001'", "'bob'\ndomain = 'west.test'", "'carol'"]
            .map(|name| format!("[[user]]\nname = {name}\npassword = '{PASSWORD}'\n"));
        let office = format!(
            "[registrar]\ndomains = ['d.test', 'west.test']\nkeep_alive = 'never'\n\
             [users]\nhome_prefixes = ['+1']\ncalls_max = 20\n\
             [ring]\nnumbers = {{ '+492217' = 'bob@west.test' }}\n\
             [[peer]]\nname = 'carrier'\naddress = '{carrier}'\n{}",
            users.concat()
        );
        let sites = [1, 2].map(|id: u16| {
            let peer = config::patient_with_peers(&at.sites(id, "on_message"));
            at.start_site(stage, id, &(peer + &office))
        });
        let in_the_west = |name, host| {
            Agent::new(name, SocketAddr::from((Ipv4Addr::new(127, 0, 2, host), 0)), at.edge)
        };
        wait_for("healthy sites", PATIENCE, || {
            let route: RouteReply = balancer.admin().get("/v1/route").ok()?;
            route.health.values().all(|it| it.state == HealthState::Healthy).then_some(())
        });
        let phones = [
            in_the_west("1001", 11),
            Agent::over("bob", Stream::tcp(tcp)),
            in_the_west("carol", 12),
            Agent::new("carrier", carrier, at.edge),
        ];
        Self { balancer, sites, phones }
    }

    fn hears<T>(&mut self, who: usize, what: &Method, find: impl Fn(&Message) -> Option<T>) -> T {
        wait_for(&format!("{what} at {}", USERS[who]), PATIENCE, || {
            for phone in &mut self.phones {
                phone.turn();
            }
            find(&self.phones[who].take(|heard| find(&heard.message).is_some())?.message)
        })
    }

    fn request(&mut self, who: usize, method: &Method) -> Request {
        self.hears(who, method, |message| match message {
            Message::Request(it) if it.method == *method => Some(it.clone()),
            _ => None,
        })
    }

    fn answer(&mut self, who: usize, method: &Method) -> Response {
        self.hears(who, method, |message| match message {
            Message::Response(it) if it.status.is_final() => Some(it.clone()),
            _ => None,
        })
    }

    /// Sends a request outside a call. A user logs in for it.
    fn begin(&mut self, who: usize, method: &Method, to: &str) -> Dialog {
        let mut dialog = Dialog::outgoing(&mut self.phones[who], USERS[who], to);
        let mut compose = |phone: &mut Agent| {
            let mut request = dialog.request(phone, method.clone());
            if *method == Method::Register {
                let contact = format!("<sip:{};transport={}>", phone.local, phone.transport);
                request.headers.set(HeaderName::Contact, contact);
            }
            request
        };
        let mut request = compose(&mut self.phones[who]);
        if who != CARRIER {
            self.phones[who].ask(&request);
            let (asks, proves) = match method {
                Method::Register => (HeaderName::WwwAuthenticate, HeaderName::Authorization),
                _ => (HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization),
            };
            let refusal = self.answer(who, method);
            let challenge =
                String::from_utf8_lossy(refusal.headers.get(&asks).expect("a challenge"));
            let name = self.phones[who].name.clone();
            let proof = admission::answer(&challenge, &name, PASSWORD, &method.as_str(), to, 1);
            request = compose(&mut self.phones[who]);
            request.headers.push(proves, proof.expect("it is a digest"));
        }
        self.phones[who].ask(&request);
        dialog
    }

    fn register(&mut self, who: usize) {
        self.begin(who, &Method::Register, USERS[who]);
        assert_eq!(self.answer(who, &Method::Register).status.code(), 200);
    }

    /// A call that is answered, and lives at this site.
    fn call(&mut self, caller: usize, callee: usize, to: &str, site: u16) -> Talk {
        let before = self.calls_at(site);
        let mut outgoing = self.begin(caller, &Method::Invite, to);
        let invite = self.request(callee, &Method::Invite);
        let incoming = Dialog::incoming(&invite, &self.phones[callee].respond(&invite, 200));
        let ok = self.answer(caller, &Method::Invite);
        self.phones[caller].acknowledge(&mut outgoing, &ok);
        self.request(callee, &Method::Ack);
        assert_eq!(self.calls_at(site), before + 1, "from {} to {to}", USERS[caller]);
        [(caller, outgoing), (callee, incoming)]
    }

    fn hang_up(&mut self, [(caller, mut dialog), (callee, _)]: Talk) {
        self.phones[caller].ask_in(&mut dialog, Method::Bye);
        let there = self.request(callee, &Method::Bye);
        self.phones[callee].respond(&there, 200);
        assert_eq!(self.answer(caller, &Method::Bye).status.code(), 200);
    }

    /// Calls that have begun at a site and were answered. None ends before the last one begins.
    fn calls_at(&self, site: u16) -> usize {
        let admin = self.sites[usize::from(site) - 1].admin();
        let all: CallsReply = wait_for("the calls", PATIENCE, || admin.get("/v1/calls").ok());
        let is_talk = |phase: &Option<String>| phase.as_deref() == Some("talking");
        all.calls.iter().filter(|call| call.origin == site && is_talk(&call.phase)).count()
    }

    /// Waits until each site has the newest copies of all that lives at the other.
    fn wait_crossed(&mut self, dormant: [u64; 2]) {
        for (site, copies) in self.sites.iter_mut().zip(dormant) {
            site.wait_until("has its copies", PATIENCE, |status: &StatusReply| {
                has_nothing_at_risk(status) && status.calls_dormant.values().sum::<u64>() >= copies
            });
        }
    }

    /// Waits until `rehome route show` prints this.
    fn shows(&self, text: &str) {
        wait_until(text, PATIENCE, || {
            let_pass(Duration::from_millis(200));
            rehome_at(&self.balancer.admin(), &["route", "show"]).out.contains(text)
        });
    }
}

fn subscribers_meet_at_their_homes(rig: &mut Rig) -> Vec<Talk> {
    [BY_NUMBER, BY_DOMAIN, BY_NETWORK].into_iter().for_each(|who| rig.register(who));
    let mut talks = vec![
        rig.call(BY_NUMBER, BY_DOMAIN, USERS[BY_DOMAIN], 2),
        rig.call(BY_DOMAIN, BY_NUMBER, USERS[BY_NUMBER], 1),
        rig.call(BY_NUMBER, CARRIER, "sip:+1555@d.test", 1),
        rig.call(BY_DOMAIN, CARRIER, "sip:+1555@west.test", 2),
        rig.call(BY_NETWORK, CARRIER, "sip:+1555@d.test", 2),
        rig.call(CARRIER, BY_DOMAIN, "sip:+492217@d.test", 2),
    ];
    // Her name says nothing of her region, so the call begins at the caller's site.
    talks.push(rig.call(BY_NUMBER, BY_NETWORK, USERS[BY_NETWORK], 1));
    rig.wait_crossed([6, 4]);
    let listed: RegistrationsReply =
        wait_for("the phones", PATIENCE, || rig.sites[0].admin().get("/v1/registrations").ok());
    let mut homes: Vec<_> = listed.phones.iter().map(|it| (it.user.as_deref(), it.site)).collect();
    homes.sort_unstable();
    let expected = [("1001@d.test", 1), ("bob@west.test", 2), ("carol@d.test", 2)];
    assert_eq!(homes, expected.map(|(user, site)| (Some(user), site)));

    rig.begin(BY_NUMBER, &Method::Message, USERS[BY_DOMAIN]);
    let message = rig.request(BY_DOMAIN, &Method::Message);
    rig.phones[BY_DOMAIN].respond(&message, 200);
    assert_eq!(rig.answer(BY_NUMBER, &Method::Message).status.code(), 200);
    talks
}

/// The regions are read again, but not from a file with a mistake.
fn a_range_moves(stage: &Stage, rig: &mut Rig) {
    let text = stage.read("balancer.toml");
    stage.write("balancer.toml", &text.replace("'+49221'", "'1500-2500'"));
    rig.balancer.signal("-HUP");
    stage.wait_logged("balancer.log", "overlaps", PATIENCE);
    rig.shows("+49221, west.test, 127.0.2.0/24");
    stage.write("balancer.toml", &text.replace("'+49221'", "'+49221', '1000-1099'"));
    rig.balancer.signal("-HUP");
    rig.shows("+49221, 1000-1099, west.test");
}

#[test]
fn regions_begin_at_their_homes_and_at_the_backup_when_it_is_dead() {
    let stage = Stage::new("regions");
    let mut rig = Rig::start(&stage);
    let mut talks = subscribers_meet_at_their_homes(&mut rig);

    rig.balancer.admin().route(2, 2, &[(1, 1), (2, 0)]);
    rig.shows("AWAY, at site 1: site 2 has no share of new calls");
    talks.push(rig.call(CARRIER, BY_DOMAIN, USERS[BY_DOMAIN], 1));
    rig.balancer.admin().route(2, 2, &[(1, 1), (2, 1)]);
    rig.shows("region west        at home at site 2");

    a_range_moves(&stage, &mut rig);
    rig.register(BY_NUMBER);
    talks.push(rig.call(CARRIER, BY_NUMBER, USERS[BY_NUMBER], 2));

    rig.wait_crossed([7, 5]);
    rig.sites[1].kill();
    // The region does not wait for the verdict, and nobody has to register again.
    rig.shows("AWAY, at site 1");
    talks.push(rig.call(CARRIER, BY_DOMAIN, USERS[BY_DOMAIN], 1));
    rig.shows("AWAY, at site 1: the calls of site 2 are routed away");
    rig.register(BY_DOMAIN);
    talks.push(rig.call(BY_DOMAIN, BY_NETWORK, USERS[BY_NETWORK], 1));
    talks.into_iter().for_each(|talk| rig.hang_up(talk));

    let page = wait_for("the metrics", PATIENCE, || rig.balancer.admin().metrics().ok());
    for line in [
        r#"rehome_region_at_home{region="east"} 1"#,
        r#"rehome_region_at_home{region="west"} 0"#,
        r#"rehome_region_requests_total{region="east",to="elsewhere"} 0"#,
    ] {
        assert!(page.contains(line), "{line} in {page}");
    }
    assert!(!page.contains(r#"{region="west",to="elsewhere"} 0"#), "{page}");
}
