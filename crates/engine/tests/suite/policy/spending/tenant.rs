//! A tenant that has every way to a trunk.

use std::sync::Arc;
use std::time::Duration;

use admission::{Bounds, Hashes, Serves, TrustedPeer, User};
use applications::b2bua::{self, B2bua, Domain, TrunkDomains, TrunkList};
use applications::group::{Group, Groups};
use applications::menu::{Goal, Menu, Menus};
use applications::queue::Queues;
use applications::registrar::{self, Registrar};
use applications::ring::Ring;
use applications::transfer::Transfer;
use call::trunk::{CallerProfile, Capacity, Trunk};
use call::{Replied, Told, Whom};
use engine::Input;
use interface::USERS;
use interface::host::Deployed;
use interface::identity::OFFICE;
use interface::{Application, Begin, CALLER, Call, Event, NoSettings, Refused, Target, json};
use servlet::container::ListedTrunk;
use sip_message::{Message, Method, Request};

use crate::policy::office::{ANN, BEN, CARRIER, End, Office, PBX};

pub(super) const ALLOWED: &str = "+4940555555";
pub(super) const BARRED: &str = "+49900123456";
pub(super) const USER: &str = "sip:ann@a.test";
pub(super) const FOREIGN: &str = "+4989777777";
const RINGS: Duration = Duration::from_secs(30);
const SDP: &str = "Content-Type: application/sdp\n|v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\n\
                   c=IN IP4 192.0.2.9\r\nt=0 0\r\nm=audio 4000 RTP/AVP 8\r\n";

/// What makes a leg leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Phone,
    Forward,
    Redirect,
    /// The user's phone redirects the call of a colleague.
    RedirectOfColleague,
    Transfer,
    /// A group rings the user, who forwards.
    ForwardInGroup,
    ApplicationOfUser,
    Menu,
    Group,
    Queue,
    Number,
    ApplicationDials,
    ApplicationNamesTrunk,
    ApplicationRetargets,
    Program,
    Pbx,
}

/// Dials the number in the header `Wish`, or the one that it is told.
struct Agent;

impl Application for Agent {
    const NAME: &'static str = "agent";
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<()>, it: &interface::Request) -> Result<Begin, Refused> {
        let wish = uri(it.header("Wish").unwrap_or_default());
        match it.callee.as_str() {
            "dials" => call.dial("out", wish, RINGS)?,
            "names" => call.dial("out", Target::new(wish).via("carrier"), RINGS)?,
            "retargets" => return call.retarget(&wish).map(|()| Begin::Pass),
            _ => return Ok(Begin::Pass),
        }
        call.link(CALLER, "out").map(|()| Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        if let Event::Told(number) = event {
            call.dial("out", uri(number.as_str().unwrap_or_default()), RINGS)?;
            call.timer("stay", Duration::from_secs(3_600))?;
        }
        Ok(())
    }
}

fn uri(user: &str) -> String {
    format!("sip:{user}@a.test")
}

/// The built-in applications, whose destinations all lead to `number`.
fn destinations(number: &str, rules: admission::Config) -> Vec<Deployed> {
    let domains = vec!["a.test".to_owned()];
    let menu = Menu {
        numbers: vec!["501".into()],
        domain: "a.test".into(),
        prompt: Vec::new(),
        keys: Default::default(),
        invalid: Vec::new(),
        ringing: Vec::new(),
        busy: Vec::new(),
        wait: RINGS,
        tries: 1,
        otherwise: Goal::Onward(uri(number)),
        hours: Default::default(),
        closed_by: None,
        closed_prompt: Vec::new(),
        closed: Goal::Onward(uri(number)),
    };
    let menus = [("night".to_owned(), menu)].into();
    let groups = [("502", number), ("505", "ann")].map(|(own, member)| {
        let members = vec![uri(member)];
        (
            own.to_owned(),
            Group { numbers: vec![own.into()], members, ring: RINGS, ..Group::default() },
        )
    });
    let queues = json!(["a.test", [{ "number": "503", "agents": [number] }]]);
    let queues = Queues::new(serde_json::from_value(queues).expect("they are its settings"));
    let ring = Ring {
        domains: domains.clone(),
        ring_s: 30,
        numbers: [("504".into(), number.into())].into(),
        may_dial: Some(Arc::new(move |dial, to| {
            to.parse().is_ok_and(|to| rules.may_dial(dial, &to))
        })),
        ..Ring::default()
    };
    vec![
        Deployed::of(Menus { menus, domains, ..Menus::default() }),
        Deployed::of(Groups { groups: groups.into(), ..Groups::default() }),
        Deployed::of(queues.expect("any settings do")),
        ring.indexed().deployed(),
        Deployed::of(Transfer::default()),
    ]
}

#[derive(Debug)]
struct Domains;

impl TrunkDomains for Domains {
    fn domain_of(&self, _: &str) -> Option<Domain> {
        Domain::read("carrier.test")
    }

    fn carries_emergency_calls(&self, _: &str) -> bool {
        true
    }
}

fn route_with_detour() -> B2bua {
    let trunks = ["full", "carrier"].map(|name| ListedTrunk { name: name.into(), weight: None });
    let list = TrunkList { trunks: trunks.into(), table: None, service: Some("routes".into()) };
    let config = b2bua::Config { lists: [(0, list)].into(), ..Default::default() };
    B2bua::new(config).with_trunks(Arc::new(Domains))
}

/// The bounds of the user, the tenant and the trunk.
#[derive(Clone, Debug, Default)]
pub(super) struct Terms {
    pub(super) user: User,
    pub(super) tenant: Bounds,
    pub(super) tenant_minutes: Option<u32>,
    pub(super) trunk: Capacity,
    /// The route asks a service, and then tries a trunk without channels before the carrier.
    pub(super) has_detour: bool,
}

pub(super) struct Tenant {
    pub(super) office: Office,
    /// Where every cause leads.
    pub(super) number: &'static str,
    forwards: bool,
    calls: u64,
}

impl Tenant {
    pub(super) fn new(number: &'static str, terms: &Terms) -> Self {
        let mut office = Office::new(CallerProfile::Asserted, None);
        let config = &mut office.world.config;
        let rules = config.admission.as_mut().expect("the office has users");
        let serves = Serves::Tenant("a.test".into());
        let peers = rules.peers.to_vec().into_iter();
        rules.peers = peers.map(|it| TrustedPeer { serves: serves.clone(), ..it }).collect();
        rules.domains = vec!["b.test".into()];
        // The line of a queue, and a call that a program begins, are records of no tenant.
        config.setting.chain = vec![Deployed::of(Agent)];
        config.setting.chain.extend(destinations(number, rules.clone()));
        for engine in [1, 2] {
            office.world.input(engine, Input::Changed(Box::new(office.world.config.clone())));
        }
        let mut tenant = Self { office, number, forwards: false, calls: 0 };
        tenant.set(&Terms::default());
        let mut phone = End { uri: "sip:a.test".into(), ..End::calling(ANN, USER) };
        tenant.office.ask(&mut phone, "REGISTER", "");
        assert_eq!(tenant.office.response_at(ANN).status.code(), 200);
        tenant.set(terms);
        tenant
    }

    pub(super) fn set(&mut self, terms: &Terms) {
        let world = &mut self.office.world;
        let rules = admission::Config {
            domains: vec!["a.test".into()],
            tenant: Some("a.test".into()),
            tenant_bounds: terms.tenant,
            tenant_minutes_per_day: terms.tenant_minutes,
            ..world.config.admission.clone().expect("the office has users")
        };
        let mut setting = Box::new(world.config.setting.clone());
        let domains = rules.domains.clone();
        let registrar = registrar::Config { domains, redirects: false, ..Default::default() };
        setting.applications.push(Arc::new(Registrar::new(registrar)));
        setting.chain.splice(1.., destinations(self.number, rules.clone()));
        setting.dial_of_applications =
            [("agent".into(), Vec::new()), (OFFICE.into(), vec!["*".into()])].into();
        setting.media = Some(call::media::MediaSetting {
            relay: interface::Relay::Never,
            routes: Vec::new(),
            music: None,
            transcodes: false,
            probes_direct_calls: false,
        });
        let trunk = setting.trunks.named("carrier").expect("the office has it");
        let carrier = Trunk { capacity: terms.trunk, ..Trunk::clone(&trunk) };
        let capacity = Capacity { channels: Some(0), calls_per_s: None };
        let full = Trunk { name: "full".into(), capacity, ..carrier.clone() };
        setting.trunks = Arc::new(vec![carrier, full]);
        if terms.has_detour {
            setting.applications[0] = Arc::new(route_with_detour());
        }
        let tenant = engine::Tenant { domain: "a.test".into(), office: Some((setting, rules)) };
        for engine in [1, 2] {
            world.input(engine, Input::Tenants(vec![tenant.clone()]));
        }
        let hashes = Hashes::of("ann", "a.test", "secret");
        let user =
            User { name: "ann".into(), domain: "a.test".into(), hashes, ..terms.user.clone() };
        world.users.insert(user.own_name(), user.into());
        // The engines no longer believe what they knew of the user.
        world.advance(Duration::from_secs(3));
    }

    /// Answers as the service `users`. There is no relay.
    fn serve(&mut self) {
        let world = &mut self.office.world;
        world.advance(Duration::from_millis(20));
        while let Some(question) = world.questions.pop() {
            let mut result = Err("there is no relay".to_owned());
            if matches!(&question.whom, Whom::Service { service, .. } if service == USERS) {
                let is_known = String::from_utf8_lossy(&question.body).contains(USER);
                let forward = if self.forwards { vec![self.number] } else { Vec::new() };
                result = Ok(json!({ "known": is_known, "forward": forward }).to_string().into());
            }
            let replied = Replied { id: question.id, result, affinity: None };
            world.input(2, Input::Replied { key: question.key, replied });
            world.advance(Duration::from_millis(5));
        }
    }

    fn invite_at(&mut self, at: std::net::SocketAddr) -> Option<Request> {
        self.serve();
        let sent = self.office.world.sent.iter().filter(|(to, _)| *to == at);
        let mut all = crate::ua::requests(sent.map(|(_, it)| it.clone()).collect()).into_iter();
        all.find(|it| {
            it.method == Method::Invite && it.headers.to_tag().is_ok_and(|it| it.is_none())
        })
    }

    /// Returns the INVITE that the carrier gets for this cause, and answers it.
    pub(super) fn call(&mut self, cause: Cause) -> Option<Request> {
        self.calls += 1;
        self.forwards = matches!(cause, Cause::Forward | Cause::ForwardInGroup);
        self.office.world.sent.clear();
        let mut caller = self.begin(cause);
        let target = uri(self.number);
        if let Some(ringing) = self.invite_at(ANN) {
            match cause {
                Cause::Redirect | Cause::RedirectOfColleague => {
                    self.office.answer(ANN, &ringing, 302, &format!("Contact: <{target}>"));
                }
                Cause::Transfer => {
                    self.office.answer(ANN, &ringing, 200, "");
                    self.acknowledge(&mut caller);
                    let order = format!("Refer-To: <{target}>\n");
                    self.office.ask(&mut End::called(ANN, &ringing), "REFER", &order);
                }
                _ => self.office.answer(ANN, &ringing, 486, ""),
            }
        }
        self.acknowledge(&mut caller);
        let invite = self.invite_at(CARRIER)?;
        self.office.answer(CARRIER, &invite, 200, "");
        self.acknowledge(&mut caller);
        Some(invite)
    }

    fn begin(&mut self, cause: Cause) -> End {
        let (from, dialled) = match cause {
            Cause::Phone => (ANN, self.number),
            Cause::Pbx | Cause::Program => (PBX, self.number),
            Cause::Forward | Cause::Redirect | Cause::Transfer => (CARRIER, "ann"),
            Cause::RedirectOfColleague => (BEN, "ann"),
            Cause::Menu => (CARRIER, "501"),
            Cause::Group => (CARRIER, "502"),
            Cause::Queue => (CARRIER, "503"),
            Cause::Number => (CARRIER, "504"),
            Cause::ForwardInGroup => (CARRIER, "505"),
            Cause::ApplicationOfUser => (ANN, "dials"),
            Cause::ApplicationDials => (CARRIER, "dials"),
            Cause::ApplicationNamesTrunk => (CARRIER, "names"),
            Cause::ApplicationRetargets => (CARRIER, "retargets"),
        };
        let call_id = format!("call-{}", self.calls);
        let mut caller = End { call_id: call_id.clone(), ..End::calling(from, &uri(dialled)) };
        if cause == Cause::Program {
            let told = Told {
                ticket: self.calls,
                application: "agent".into(),
                key: call_id,
                idempotency_key: String::new(),
                body: json!(self.number).to_string().into(),
            };
            self.office.world.input(1, Input::Told(Box::new(told)));
        } else {
            let claims =
                format!("P-Preferred-Identity: <tel:{FOREIGN}>\nRehome-Payer: sip:x@a.test");
            self.office.ask(
                &mut caller,
                "INVITE",
                &format!("Wish: {}\n{claims}\n{SDP}", self.number),
            );
        }
        caller
    }

    /// Sends the ACK if the caller has just been answered.
    fn acknowledge(&mut self, caller: &mut End) {
        self.serve();
        let is_answer =
            |it: &Message| matches!(it, Message::Response(it) if it.status.code() == 200);
        let sent = &mut self.office.world.sent;
        if let Some(at) = sent.iter().position(|(to, it)| *to == caller.at && is_answer(it)) {
            let (_, answer) = sent.remove(at);
            caller.learn(answer.headers());
            caller.to = crate::policy::office::text(answer.headers(), "To");
            self.office.ask(caller, "ACK", "");
        }
    }

    /// Whether the carrier gets a BYE for the leg of this INVITE within that time.
    pub(super) fn ends_within(&mut self, invite: &Request, seconds: u64) -> bool {
        self.office.world.advance(Duration::from_secs(seconds));
        self.serve();
        let requests = crate::ua::requests(self.office.world.take(CARRIER));
        let is_its = |it: &Request| it.headers.call_id().ok() == invite.headers.call_id().ok();
        requests.iter().any(|it| it.method == Method::Bye && is_its(it))
    }
}
