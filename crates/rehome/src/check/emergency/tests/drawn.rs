//! Draws an office with whatever could be in the way of an emergency call.

use std::collections::BTreeMap;
use std::fmt;

use interface::call_back::EmergencyCall;
use node_config::offices::Catalog;
use node_config::secrets::Secret;
use node_config::source::Source;
use office::{Kind, Object};
use serde_json::{Value, json};

pub(super) const PASSWORD: &str = "correct-horse-battery-7";
/// The number of the location at which the caller is.
pub(super) const LOCATED: &str = "+49305550001";
const OPERATOR: &str = "own.test";
/// The caller IDs that an emergency call can show, but for the user's own number.
const SHOWN: [&str; 2] = [LOCATED, "+49305550000"];
/// Night mode and a forward lead to this outside number.
pub(super) const MOBILE: &str = "+491711234567";
const TENANT: &str = "acme.test";

/// A linear congruential generator, with the constants of Knuth's MMIX.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % count
    }

    pub(super) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    /// Gives a table some of these keys, each with one of its values.
    fn sprinkle(&mut self, table: &mut Value, keys: &Value) {
        for (key, values) in keys.as_object().unwrap() {
            if self.one_in(3) {
                table[key] = self.pick(values.as_array().unwrap());
            }
        }
    }
}

pub(super) struct Drawn {
    pub(super) file: Value,
    /// The fields of the caller's tenant, if that is an object.
    object: Option<Value>,
    pub(super) emergency_calls: Vec<EmergencyCall>,
    /// The schedules, groups and other objects of the caller's office.
    pub(super) objects: Vec<(Kind, &'static str, Value)>,
    /// The fields of the switches, by their names.
    pub(super) switches: BTreeMap<String, Value>,
    pub(super) domain: &'static str,
    /// The status of the first carrier; `None` if it is dead.
    pub(super) first_answers: Option<u16>,
    pub(super) is_located: bool,
    pub(super) notifies: bool,
    pub(super) registers: bool,
    pub(super) is_anonymous: bool,
}

impl Drawn {
    pub(super) fn new(seed: u64, country: &str) -> Self {
        let dice = &mut Dice(seed);
        let domain = dice.pick(&[OPERATOR, TENANT, TENANT]);
        let mut drawn = Self {
            file: file(dice, country, domain),
            object: None,
            emergency_calls: Vec::new(),
            objects: way_back(dice),
            switches: switches(dice),
            domain,
            first_answers: dice.pick(&[Some(200), None, None, Some(503), Some(403), Some(404)]),
            is_located: dice.one_in(2),
            notifies: dice.one_in(2),
            registers: dice.one_in(2),
            is_anonymous: dice.one_in(4),
        };
        let mut own = json!({});
        if drawn.is_located {
            own["location"] = locations(dice);
        }
        if drawn.notifies {
            own["emergency_notify"] = json!("desk");
        }
        let schedule = json!([{
            "name": "night", "number": extension(dice, country), "otherwise": "al", "closed": "al",
            "hours": ["mon 09:00-10:00"], "time_zone": "UTC",
        }]);
        if domain == OPERATOR {
            drawn.file["admission"] = own;
            drawn.file["b2bua"] = routes(dice);
            drawn.file["menu"] = schedule;
            return drawn;
        }
        own["numbers"] = json!(["+4930555"]);
        own["number"] = json!("+49305550000");
        if country != "DE" || !dice.one_in(4) {
            own["b2bua"] = routes(dice);
        }
        dice.sprinkle(&mut own, &bounds());
        dice.sprinkle(&mut own, &json!({ "suspended": [true] }));
        if dice.one_in(2) {
            drawn.object = Some(std::mem::replace(&mut own, json!({ "numbers": ["+4930555"] })));
        }
        own["domain"] = json!(TENANT);
        own["menu"] = schedule;
        if drawn.object.is_none() && dice.one_in(2) {
            own["country"] = std::mem::replace(&mut drawn.file["country"], json!("DE"));
            own["home_prefixes"] = json!(["+49"]);
            for trunk in drawn.file["trunk"].as_array_mut().unwrap() {
                trunk["format"] = json!("+e164");
            }
        }
        drawn.file["tenant"] = json!([own]);
        drawn
    }

    pub(super) fn is_locked(&self) -> bool {
        self.file["user"][0]["locked"] == true
    }

    /// Takes the lock, the bounds and the application away, behind which few calls get far.
    pub(super) fn clear_the_way(&mut self) {
        let clear = |fields: &mut Value| {
            let bounds = bounds();
            fields.as_object_mut().unwrap().retain(|key, _| {
                bounds[key].is_null() && !["locked", "suspended", "application"].contains(&&**key)
            });
        };
        for path in ["", "/user/0", "/tenant/0"] {
            self.file.pointer_mut(path).into_iter().for_each(clear);
        }
        self.object.iter_mut().for_each(clear);
    }

    /// Whether the office may pay for no outside call at all.
    pub(super) fn pays_nothing(&self) -> bool {
        let tenant = self.object.as_ref().unwrap_or(&self.file["tenant"][0]);
        tenant["suspended"] == true
            || tenant["calls_max"] == 0
            || tenant["outside_minutes_per_day"] == 0
    }

    /// Whether the caller or the tenant has a bound that ends calls in progress.
    pub(super) fn has_minutes(&self) -> bool {
        let mut payers =
            [&self.file["user"][0], &self.file["tenant"][0]].into_iter().chain(&self.object);
        payers.any(|payer| payer["outside_minutes_per_day"].is_number())
    }

    /// The offices, unless `rehome check` refuses them.
    pub(super) fn checked(&self) -> Option<Catalog> {
        let text = node_config::fixtures::node_text(&toml::to_string(&self.file).unwrap());
        let (config, _) =
            match node_config::examine_source(Source { text: Secret(text), ..Source::default() }) {
                Ok(checked) => checked,
                Err(mistakes) => {
                    assert!(
                        mistakes.iter().any(|it| it.what.contains("emergency")),
                        "{mistakes:?}\n{self}"
                    );
                    return None;
                }
            };
        let mut stored = office::Office { tenant: TENANT.into(), ..Default::default() };
        if let Some(Value::Object(fields)) = self.object.clone() {
            stored.objects.insert((Kind::Tenant, String::new()), Object::with(fields).into());
        }
        let mut own = office::Office { tenant: office::OPERATOR.into(), ..Default::default() };
        let office = if self.domain == TENANT { &mut stored } else { &mut own };
        office.emergency_calls.clone_from(&self.emergency_calls);
        let objects = &mut office.objects;
        let mut add = |kind, name: &str, fields: &Value| {
            let fields = fields.as_object().unwrap().clone();
            objects.insert((kind, name.to_owned()), Object::with(fields).into());
        };
        self.objects.iter().for_each(|(kind, name, fields)| add(*kind, name, fields));
        self.switches.iter().for_each(|(name, fields)| add(Kind::Switch, name, fields));
        Some(Catalog::new(&config, vec![stored, own]))
    }
}

impl fmt::Display for Drawn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, object, first_answers, registers, is_anonymous, .. } = self;
        writeln!(f, "{file}\nobject: {}", json!(object))?;
        writeln!(f, "{}\n{}", json!(self.objects), json!(self.switches))?;
        write!(
            f,
            "first carrier: {first_answers:?}, registers: {registers}, anonymous: {is_anonymous}"
        )
    }
}

fn way_back(dice: &mut Dice) -> Vec<(Kind, &'static str, Value)> {
    let open = dice.pick(&["user:al", "group:all"]);
    let schedule = json!({ "number": SHOWN, "open": open, "closed": MOBILE, "closed_by": "night" });
    vec![(Kind::Schedule, "back", schedule), (Kind::Group, "all", json!({ "members": ["al"] }))]
}

/// Each kind of switch is drawn, so a new one is tested without a change here.
fn switches(dice: &mut Dice) -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    all.insert("night".to_owned(), json!({ "on": dice.one_in(3), "number": "*28" }));
    for feature in office::switch::PERSONAL {
        let mut fields = json!({ "on": dice.one_in(3) });
        if *feature == office::switch::FORWARD {
            fields["to"] = json!(MOBILE);
        }
        all.insert(format!("{}.al", feature.word), fields);
    }
    all
}

fn bounds() -> Value {
    json!({ "calls_max": [0, 1], "calls_per_minute": [1], "outside_minutes_per_day": [0, 1] })
}

/// Now and then an extension has an emergency number.
fn extension(dice: &mut Dice, country: &str) -> String {
    let numbers: Vec<_> = telephone::emergency_numbers(country).chain(["112"]).collect();
    if dice.one_in(8) {
        dice.pick(&numbers).into()
    } else {
        (7_000 + dice.below(1_000)).to_string()
    }
}

fn file(dice: &mut Dice, country: &str, domain: &str) -> Value {
    let mut user = json!({ "name": "al", "domain": domain, "password": PASSWORD });
    dice.sprinkle(&mut user, &bounds());
    let rights = json!({
        "locked": [true], "dial": [["!0", "!1", "!9", "!helpline"]], "numbers": [["+49305550011"]],
    });
    dice.sprinkle(&mut user, &rights);
    let colleague =
        json!({ "name": extension(dice, country), "domain": domain, "password": PASSWORD });
    let trunks = [("first", "127.0.8.1:5060"), ("second", "127.0.8.2:5060")].map(|(name, at)| {
        let mut trunk = json!({
            "name": name, "domain": at, "from": [at], "shared": true, "number": "+49307770000",
        });
        let keys = json!({
            "format": ["+e164", "e164", "national"], "channels": [1], "calls_per_s": [1],
            "emergency": [true, false], "watch_s": [0],
        });
        dice.sprinkle(&mut trunk, &keys);
        trunk
    });
    let mut file = json!({
        "country": country,
        "admin": { "listen": "127.0.0.1:8080", "token": PASSWORD },
        "registrar": { "domains": [OPERATOR] },
        "users": { "home_prefixes": ["+49"] },
        "user": [user, colleague],
        "trunk": trunks,
        "service": { "desk": { "url": "http://127.0.0.1:1/" } },
    });
    dice.sprinkle(
        &mut file,
        &json!({ "application": [{ "own": { "url": "http://127.0.0.1:1/" } }] }),
    );
    file
}

fn routes(dice: &mut Dice) -> Value {
    let route = |prefix: &str, trunk: &str| json!({ "user_prefix": prefix, "next_hop": trunk });
    dice.pick(&[
        json!({ "next_hop": ["first", "second"] }),
        json!({ "next_hop": "second" }),
        json!({ "next_hop": "second", "routes": [route("1", "first")] }),
        json!({ "routes": [route("+49", "first"), route("+", "second")] }),
        json!({ "next_hop": "first", "routes": [route("+44", "second")] }),
        json!({ "routes": [route("+44", "127.0.8.3:5060")] }),
    ])
}

/// The caller is `al` at 198.51.100.7, and each pair has to put that caller `here`.
fn locations(dice: &mut Dice) -> Value {
    let pairs = [
        json!([{}, { "users": ["al"] }]),
        json!([{ "networks": ["192.0.2.0/24"] }, {}]),
        json!([{ "users": ["al"] }, { "networks": ["198.51.100.0/24"] }]),
        json!([{ "networks": ["198.51.0.0/16"] }, { "networks": ["198.51.100.7"] }]),
        json!([{ "networks": ["198.0.0.0/8"] }, { "networks": ["198.0.0.0/8"], "users": ["al"] }]),
    ];
    let mut pair = dice.pick(&pairs);
    for (place, name, number) in [(0, "there", "+49305550002"), (1, "here", LOCATED)] {
        pair[place]["name"] = json!(name);
        pair[place]["number"] = json!(number);
    }
    pair
}
