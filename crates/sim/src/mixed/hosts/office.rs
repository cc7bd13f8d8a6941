//! The objects of each simulated deployment: a second trunk, and a tenant with its applications.
//!
//! The product's own checks accept them, and its catalog lays them over the file. Deliberately
//! absent: changes during a run. `directories` simulates those.

use interface::{Value, json};
use node_config::Config;
use node_config::cores::StirShaken;
use node_config::offices::Catalog;
use office::{Address, Base, Edit, Fields, Kind, OPERATOR, Office, Order, Proposal, Refusal, Verb};
use vocab::{EngineId, Instant};

use super::detour::{Application, KEY, SLOT};
use super::parties::{
    CARRIERS, DIRECT_PREFIX, TENANT_PREFIX, carrier_address, colleague_of, number_of_user, user_of,
};
use super::plan::Shape;
use crate::directories::Disk;
use crate::mixed::layout::DOMAIN;
use crate::mixed::setup::Setup;

/// Judges objects as the admin API does, except that it looks up no user.
struct Checks<'a>(&'a Catalog);

impl office::Judge for Checks<'_> {
    fn inherited(&self, _: &Address) -> Result<Option<Fields>, Refusal> {
        Ok(None)
    }

    fn complete(&self, at: &Address, _: Option<&Fields>, new: &mut Fields) -> Result<(), Refusal> {
        self.0.complete(at, new)
    }

    fn check(&mut self, proposal: &Proposal) -> Result<(), Refusal> {
        self.0.check(proposal, false).map(drop)
    }
}

/// The offices of a process with an engine.
pub(super) fn catalog(config: &Config, shape: Shape) -> Catalog {
    let mut catalog = Catalog::new(config, Vec::new());
    let mut disk = Disk::with_id(1);
    let order = Order { edits: edits(shape), ..Order::default() };
    let Ok(changed) = office::change(&mut disk, catalog.claims(), &mut Checks(&catalog), &order);
    changed.expect("the objects have no mistake");
    for tenant in [OPERATOR, DOMAIN] {
        let Ok(office) = Office::read(&disk, tenant);
        catalog.take(vec![office]);
    }
    // All runs share the table of trunks. Building an engine puts the objects into it.
    catalog.engine(EngineId(0), 0, &StirShaken::default());
    for (carrier, name) in CARRIERS.iter().enumerate() {
        config.trunks.note_addresses(name, Instant(0), &[carrier_address(carrier).ip()]);
    }
    catalog
}

/// The tenant's users for so many calls.
pub(super) fn directory(calls: usize) -> Setup {
    let mut directory = Setup::default();
    for call in 0..calls {
        directory.users.insert(user_of(call), Vec::new());
        directory.users.insert(colleague_of(call), Vec::new());
        directory.numbers.insert(user_of(call), number_of_user(call));
    }
    directory
}

fn edits(shape: Shape) -> Vec<Edit> {
    let user = |application: Application| format!("user:{}", user_of(application.call()));
    let colleague = |application: Application| format!("user:{}", colleague_of(application.call()));
    let mut spare = json!({
        "domain": carrier_address(1).ip(), "format": "+e164", "shared": true, "watch_s": 1,
    });
    if shape.is_tls() {
        spare["transport"] = json!("tls");
        spare["to"] = json!([carrier_address(1)]);
    }
    let direct = json!({ "user_prefix": DIRECT_PREFIX, "next_hop": CARRIERS, "relay": "never" });
    let tenant = json!({
        "numbers": [TENANT_PREFIX],
        "number": format!("{TENANT_PREFIX}99"),
        "b2bua": { "next_hop": CARRIERS, "routes": [direct] },
        "outside_minutes_per_day": 1000,
    });
    let queue = json!({ "agents": [user(Application::Queue)] });
    let group = json!({ "members": [user(Application::Group), colleague(Application::Group)] });
    let menu = json!({ "keys": { KEY: user(Application::Menu) } });
    let mut edits = vec![
        put(OPERATOR, Kind::Trunk, CARRIERS[1], spare),
        put(DOMAIN, Kind::Tenant, "", tenant),
        put(DOMAIN, Kind::Queue, "700", queue),
        put(DOMAIN, Kind::Group, "desk", group),
        put(DOMAIN, Kind::Menu, "main", menu),
        put(DOMAIN, Kind::Parking, "70", json!({ "slots": [SLOT] })),
    ];
    for application in Application::ALL {
        let to = match application {
            Application::Queue => "queue:700".into(),
            Application::Group => "group:desk".into(),
            Application::Menu => "menu:main".into(),
            Application::Parking => colleague(application),
        };
        edits.push(put(DOMAIN, Kind::Number, &application.number(), json!({ "to": to })));
    }
    edits
}

fn put(tenant: &str, kind: Kind, name: &str, fields: Value) -> Edit {
    let fields = serde_json::from_value(fields).expect("the fields are a JSON object");
    Edit { address: Address::new(tenant, kind, name), verb: Verb::Put(fields), base: Base::Absent }
}
