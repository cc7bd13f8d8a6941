//! The examples onboard three customers by API, and real phones play their day. At noon the host
//! dies that runs all their calls, or all hosts are upgraded.

use std::time::Duration;

use serde_json::{Value, json};
use test_support::servers::smtp::Smtp;

use super::SOON;
use super::machine::Fault;
use super::upgrade::replace;
use super::upkeep::{ask, read};
use super::world::{Recipe, World};
use crate::harness::{let_pass, older, wait_for, wait_until};
use crate::lamps::desk::{Desk, Lamp};
use crate::network::{self, Line, TRUNK, sip_at};
use crate::office::{self, hear_each_other};
use crate::phone::{Call, Event, Kind, Outcome, Phone};
use crate::script;

const PRACTICE: &str = "+493066600";
const SUPPORT: &str = "+494022200";
const BEHIND_PBX: &str = "+4989777042";
const LIT: &str = "confirmed";
const DARK: &str = ">terminated<";
const BEEP_HERTZ: u32 = 1_000;

/// What the script of a customer has printed.
struct Customer(Value);

impl Customer {
    fn onboard(world: &World<'_>, script: &str) -> Self {
        let host = &world.hosts[0];
        let mut command = script::example(&format!("customers/{script}"));
        command.env("REHOME_URL", format!("https://{}:8080", host.host.ip));
        command.env("REHOME_CA_FILE", host.home.join("ca.pem"));
        command.env("REHOME_TOKEN", read(host, "admin.token").trim());
        Self(serde_json::from_str(&host.run(&mut command).succeeded()).expect("it prints JSON"))
    }

    fn text(&self, pointer: &str) -> &str {
        self.0.pointer(pointer).and_then(Value::as_str).expect("the script prints it")
    }

    /// Asks the host that stays, with the customer's own token.
    fn api(&self, world: &World<'_>, method: &str, path: &str, body: &Value) -> Outcome<Value> {
        ask(&world.hosts[1], self.text("/token"), (method, path), body)
    }

    fn phone(&self, world: &World<'_>, kind: Kind, user: &str) -> Outcome<Phone> {
        let settings = json!({
            "domain": self.text("/domain"),
            "password": self.text(&format!("/passwords/{user}")),
            "proxy": sip_at(10),
            "resolver": world.stage.path("resolv.conf"),
        });
        let mut phone = office::phone(world.stage, (kind, user, Line::BehindNat), &settings);
        phone.patience = SOON;
        phone.wait_ready()?;
        phone.shows(Event::Registered)?;
        Ok(phone)
    }

    /// BLF keys of a user that watch these numbers.
    fn keys<const N: usize>(&self, user: &'static str, host: u8, numbers: [&str; N]) -> [Lamp; N] {
        let mut desk = Desk::behind(sip_at(10), user, host);
        desk.domain = self.text("/domain").into();
        desk.password = self.text(&format!("/passwords/{user}")).into();
        numbers.map(|number| desk.watch("dialog", number))
    }
}

/// A phone in the carrier's network, with its newest call.
struct Outsider {
    phone: Phone,
    call: Call,
}

impl Outsider {
    fn new(world: &World<'_>) -> Outcome<Self> {
        let mut phone = world.outsider();
        phone.patience = SOON;
        phone.wait_ready()?;
        Ok(Self { phone, call: 0 })
    }

    fn dial(&mut self, number: &str) -> Outcome {
        self.phone.ear.forget();
        self.call = self.phone.call(number)?;
        Ok(())
    }

    /// Waits until a phone rings, which then takes this call.
    fn is_taken_by(&self, phone: &mut Phone) -> Outcome<Call> {
        let call = phone.new_call(Event::Incoming)?;
        phone.tell("answer", call)?;
        phone.wait(Event::Talking, call)?;
        hear_each_other(&self.phone, phone)?;
        Ok(call)
    }

    fn leave_message(&mut self, number: &str) -> Outcome {
        self.dial(number)?;
        self.phone.wait(Event::Talking, self.call)?;
        self.phone.ear.wait(BEEP_HERTZ, 10)?;
        let length_of_message = Duration::from_secs(3);
        let_pass(length_of_message);
        self.hang_up()
    }

    fn hang_up(&mut self) -> Outcome {
        self.phone.tell("hang up", self.call)?;
        self.phone.wait(Event::Ended, self.call)
    }
}

/// Dials a feature code, which is answered with a tone.
fn press(phone: &mut Phone, code: &str) -> Outcome {
    let call = phone.call(code)?;
    phone.wait(Event::Talking, call)?;
    phone.wait(Event::Ended, call)
}

struct Practice {
    desks: [Phone; 2],
    patients: [Outsider; 2],
    /// Those of the slots 71 and 72, and of the night switch.
    lamps: [Lamp; 3],
}

impl Practice {
    /// Two patients are parked, and the practice closes for lunch.
    fn morning(world: &World<'_>) -> Outcome<Self> {
        let customer = Customer::onboard(world, "practice.py");
        let patch = |object: &str, fields: Value| {
            // The answer says that a change is in force only at the host that gives it.
            let path = format!("/v1/tenants/dental.example/{object}");
            ask(&world.hosts[0], customer.text("/token"), ("PATCH", &path), &fields)
        };
        let mut first = customer.phone(world, Kind::Baresip, "11")?;
        let mut second = customer.phone(world, Kind::Pjsip, "12")?;
        let mut patients = [Outsider::new(world)?, Outsider::new(world)?];
        let lamps = customer.keys("13", 31, ["71", "72", "*28"]);
        // The test runs at any hour of any day, and at any speed.
        patch("parkings/70", json!({ "recall_s": 3_600 }))?;
        patch("schedules/day", json!({ "hours": null, "holidays": ["01-01..12-31"] }))?;
        patients[0].leave_message(PRACTICE)?;
        patch("schedules/day", json!({ "holidays": null }))?;

        patients[0].dial(PRACTICE)?;
        let missed = second.new_call(Event::Incoming)?;
        patients[0].phone.wait(Event::Ringing, patients[0].call)?;
        let call = patients[0].is_taken_by(&mut first)?;
        second.wait(Event::Ended, missed)?;
        first.transfer(call, "71")?;
        first.wait(Event::Ended, call)?;
        lamps[0].shows(LIT)?;

        patients[1].dial(PRACTICE)?;
        first.new_call(Event::Incoming)?;
        let call = patients[1].is_taken_by(&mut second)?;
        second.tell("hold", call)?;
        let lot = second.call("70")?;
        second.wait(Event::Talking, lot)?;
        second.connect(call, lot)?;
        second.wait(Event::Ended, lot)?;
        lamps[1].shows(LIT)?;

        lamps[2].shows(DARK)?;
        press(&mut first, "*28")?;
        lamps[2].shows(LIT)?;
        Ok(Self { desks: [first, second], patients, lamps })
    }

    fn afternoon(mut self) -> Outcome {
        for (at, slot) in ["71", "72"].into_iter().enumerate() {
            self.lamps[at].shows(LIT)?;
            let colleague = &mut self.desks[1 - at];
            let call = colleague.call(slot)?;
            colleague.wait(Event::Talking, call)?;
            hear_each_other(colleague, &self.patients[at].phone)?;
            self.lamps[at].shows(DARK)?;
            self.patients[at].hang_up()?;
            colleague.wait(Event::Ended, call)?;
        }
        let patient = &mut self.patients[0];
        self.lamps[2].shows(LIT)?;
        patient.leave_message(PRACTICE)?;
        press(&mut self.desks[1], "*28")?;
        self.lamps[2].shows(DARK)?;
        patient.dial(PRACTICE)?;
        patient.is_taken_by(&mut self.desks[0])?;
        patient.hang_up()
    }
}

struct Support {
    customer: Customer,
    working: Phone,
    pausing: Phone,
    callers: [Outsider; 3],
    pause: Lamp,
}

impl Support {
    /// Of 20 agents, two log in and one of those pauses. One caller talks, and two wait.
    fn morning(world: &World<'_>) -> Outcome<Self> {
        let customer = Customer::onboard(world, "desk.py");
        let mut working = customer.phone(world, Kind::Baresip, "220")?;
        let mut pausing = customer.phone(world, Kind::Baresip, "201")?;
        let [pause] = customer.keys("200", 32, ["*46*201"]);
        press(&mut working, "*45")?;
        press(&mut pausing, "*45")?;
        press(&mut pausing, "*46")?;
        pause.shows(LIT)?;
        let mut callers = [Outsider::new(world)?, Outsider::new(world)?, Outsider::new(world)?];
        callers[0].dial(SUPPORT)?;
        callers[0].is_taken_by(&mut working)?;
        for caller in &mut callers[1..] {
            caller.dial(SUPPORT)?;
            caller.phone.wait(Event::Talking, caller.call)?;
            // This baresip repeats no ACK, so its only one must not die with the host.
            wait_until("a second of the queue's sound", SOON, || caller.phone.ear.packets() >= 50);
        }
        Ok(Self { customer, working, pausing, callers, pause })
    }

    fn afternoon(mut self, world: &World<'_>) -> Outcome {
        let [talking, next, last] = &mut self.callers;
        hear_each_other(&talking.phone, &self.working)?;
        talking.hang_up()?;
        next.is_taken_by(&mut self.working)?;
        self.pause.shows(LIT)?;
        assert_eq!(self.pausing.ear.sip(&["INVITE sip:", "+4940555"]), [""; 0]);
        press(&mut self.pausing, "*46")?;
        self.pause.shows(DARK)?;
        last.is_taken_by(&mut self.pausing)?;
        next.hang_up()?;
        last.hang_up()?;
        let get = |path| self.customer.api(world, "GET", path, &Value::Null).unwrap_or_default();
        wait_until("three recordings", SOON, || {
            get("/v1/tenants/desk.example/files").to_string().matches("-700-").count() == 3
        });
        let waited_ms = wait_for("the figures of three calls", SOON, || {
            let figures = get("/v1/queue-figures");
            let total = &figures["queues"][0]["total"];
            if total["answered"] == 3 { total["answered_wait_ms"].as_u64() } else { None }
        });
        assert!(waited_ms > 3_000, "two callers have waited for a wrap-up, but {waited_ms} ms");
        Ok(())
    }
}

/// A caller whom one user of the support desk has put through to another.
struct Transferred {
    caller: Outsider,
    desks: [Phone; 2],
    call: Call,
}

impl Transferred {
    fn morning(world: &World<'_>, customer: &Customer) -> Outcome<Self> {
        world.hosts[0].rehome("objects put desk.example/numbers/+494022202 to=202").succeeded();
        let mut first = customer.phone(world, Kind::Baresip, "202")?;
        let mut second = customer.phone(world, Kind::Baresip, "203")?;
        let mut caller = Outsider::new(world)?;
        caller.dial("+494022202")?;
        let taken = caller.is_taken_by(&mut first)?;
        first.transfer(taken, "203")?;
        let call = caller.is_taken_by(&mut second)?;
        Ok(Self { caller, desks: [first, second], call })
    }

    fn afternoon(mut self) -> Outcome {
        let [first, second] = &mut self.desks;
        hear_each_other(&self.caller.phone, second)?;
        second.transfer(self.call, "202")?;
        let call = self.caller.is_taken_by(first)?;
        self.caller.hang_up()?;
        first.wait(Event::Ended, call)
    }
}

struct Company {
    pbx: Phone,
    caller: Outsider,
}

impl Company {
    fn morning(world: &World<'_>) -> Outcome<Self> {
        let pbx = Customer::onboard(world, "pbx.py").phone(world, Kind::Pjsip, "pbx")?;
        let mut company = Self { pbx, caller: Outsider::new(world)? };
        company.take_call(BEHIND_PBX)?;
        Ok(company)
    }

    fn take_call(&mut self, number: &str) -> Outcome {
        self.caller.dial(number)?;
        self.pbx.ear.wait_sip(&[&format!("INVITE sip:{number}@")])?;
        self.caller.is_taken_by(&mut self.pbx).map(drop)
    }

    fn afternoon(mut self, world: &World<'_>) -> Outcome {
        hear_each_other(&self.caller.phone, &self.pbx)?;
        self.caller.hang_up()?;
        self.take_call("+4989777099")?;
        self.caller.hang_up()?;
        let settings = json!({ "register": false, "proxy": TRUNK, "tone": 450 });
        let who = (Kind::Pjsip, "+4940777");
        let mut supplier = Phone::start(world.stage, who, (20, Line::Open), &settings);
        supplier.patience = SOON;
        supplier.wait_ready()?;
        self.pbx.call("+4940777")?;
        let call = supplier.new_call(Event::Incoming)?;
        supplier.ear.wait_sip(&["INVITE sip:", "8977700"])?;
        supplier.tell("answer", call)?;
        hear_each_other(&supplier, &self.pbx).map(drop)
    }
}

fn start_provider(world: &mut World<'_>) -> Smtp {
    let stage = world.stage;
    let smtp = Smtp::start_at(stage.folder(), network::server(25));
    let provider =
        format!("[notifier]\n{}starttls = false\n[[trunk]]\nshared = true", smtp.section());
    stage.write("office.toml", &stage.read("office.toml").replace("[[trunk]]", &provider));
    world.run_commands();
    smtp
}

#[test]
fn a_practice_a_desk_and_a_pbx_work_on_when_their_host_dies_at_noon() {
    office::test("deployment_customers", |stage| {
        let mut world = World::new(stage, Recipe::MovingAddress);
        let smtp = start_provider(&mut world);
        let practice = Practice::morning(&world).expect("the practice has its morning");
        let company = Company::morning(&world).expect("the PBX has its morning");
        let support = Support::morning(&world).expect("the desk has its morning");
        wait_until("the mail of the morning", SOON, || smtp.mails().len() == 1);

        world.hosts[0].suffer(Fault::Killed);
        world.wait(1, "route show", |it| it["health"]["1"]["state"] == "dead");

        support.afternoon(&world).expect("the desk has its afternoon");
        company.afternoon(&world).expect("the PBX has its afternoon");
        practice.afternoon().expect("the practice has its afternoon");
        wait_until("the mail of the afternoon", SOON, || smtp.mails().len() == 2);
    });
}

#[test]
#[ignore = "needs the program of release 0.5: it builds that, unless REHOME_OLDER names it"]
fn d42_parked_queued_and_transferred_calls_of_the_last_release_outlive_the_upgrade() {
    let old = older::program();
    office::test("deployment_customers_upgrade", |stage| {
        let mut world = World::new(stage, Recipe::MovingAddress);
        let new = world.hosts[0].program.clone();
        for host in &mut world.hosts {
            host.program.clone_from(&old);
        }
        // Release 0.5 has feature codes only with this line.
        stage.write("office.toml", &format!("edition = 2027\n{}", stage.read("office.toml")));
        let _smtp = start_provider(&mut world);
        let practice = Practice::morning(&world).expect("the practice has its morning");
        let support = Support::morning(&world).expect("the desk has its morning");
        let transferred =
            Transferred::morning(&world, &support.customer).expect("it is put through");

        let group = "objects put desk.example/groups/duty members=[202,203] confirm=true";
        replace(&mut world, 1, &new);
        world.hosts[1].rehome(group).succeeded();
        replace(&mut world, 2, &new);
        replace(&mut world, 0, &new);

        transferred.afternoon().expect("the call is transferred once more");
        support.afternoon(&world).expect("the desk has its afternoon");
        practice.afternoon().expect("the practice has its afternoon");
    });
}
