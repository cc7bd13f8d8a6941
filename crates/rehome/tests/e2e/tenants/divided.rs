//! A drawn office has the same lists, explanations and calls however it is divided between the file
//! and objects: at first, after the same edits, and after all of it has become objects.

use admin_api::{DialPlanReply, ObjectSource, ObjectsPage, OfficeObject, TrunksReply};
use serde_json::{Value, json};

use super::provider::Party::{PbxOfA, Shared};
use super::provider::Provider;
use crate::harness::program::rehome;
use crate::harness::sized;

/// Each office, with the block of its public numbers.
const OFFICES: [(&str, &str); 2] = [("-", "+49711222"), ("c.test", "+49711333")];
/// The longest comes first, because objects are tried before the rows of a table.
const PREFIXES: [&str; 3] = ["+491701", "017", "+49"];
const CALLED: [&str; 4] = ["01701234567", "+491751234567", "069123456", "+43112345678"];
const TRUNKS: usize = 3;
const MENUS: usize = 3;

struct Dice(u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963);
        (self.0 >> 33) as usize % count
    }

    fn next_hop(&mut self) -> Value {
        let first = self.below(TRUNKS);
        match self.below(2) {
            0 => json!(format!("t{first}")),
            _ => json!([format!("t{first}"), format!("t{}", (first + 1) % TRUNKS)]),
        }
    }

    fn destination(&mut self, menu: usize) -> String {
        let called = CALLED[self.below(CALLED.len())];
        match self.below(4) {
            0 if menu > 0 => format!("menu:m{}", self.below(menu)),
            1 => format!("trunk:t{}/{called}", self.below(TRUNKS)),
            _ => called.into(),
        }
    }
}

/// An office on its way into a server.
struct Division {
    /// Draws the office.
    content: Dice,
    /// Draws where each entry goes.
    places: Dice,
    /// The file's entries without what they name, because file and objects may name each other.
    bare_file: String,
    file: String,
    objects: Vec<Value>,
}

fn section(heading: &str, fields: &Value) -> String {
    let mut text = format!("{heading}\n");
    for (key, value) in fields.as_object().expect("they are fields") {
        text += &format!("{key} = {value}\n");
    }
    text
}

impl Division {
    fn put(&mut self, path: &str, fields: &Value) {
        self.objects.push(json!({ "verb": "put", "path": path, "fields": fields }));
    }

    fn write(&mut self, text: &str) {
        self.bare_file += text;
        self.file += text;
    }

    /// All trunks lead to one party, which tells them apart by their technical prefixes.
    fn add_trunks(&mut self, all: &Provider) {
        for trunk in 0..TRUNKS {
            let fields = json!({
                "domain": all.at(PbxOfA), "prefix": format!("9{trunk}"), "format": "e164",
                "shared": true, "watch_s": 0,
            });
            if self.places.below(2) == 0 {
                self.write(&section(&format!("[[trunk]]\nname = 't{trunk}'"), &fields));
            } else {
                self.put(&format!("-/trunks/t{trunk}"), &fields);
            }
        }
    }

    fn add_office(&mut self, office: &str, block: &str) {
        let is_filed = office == "-" || self.places.below(2) == 0;
        let within = if office == "-" { "" } else { "tenant." };
        let mut settings = json!({ "numbers": [block], "number": format!("{block}0") });
        let (mut table, rows) = self.add_routes(office);
        if is_filed {
            if office != "-" {
                self.write(&section(&format!("[[tenant]]\ndomain = '{office}'"), &settings));
            }
            self.file += &section(&format!("[{within}b2bua]"), &table);
            for row in &rows {
                self.file += &section(&format!("[[{within}b2bua.routes]]"), row);
            }
        } else {
            table["routes"] = rows.into();
            settings["b2bua"] = table;
            self.put(office, &settings);
        }
        for menu in 0..MENUS {
            let to = self.content.destination(menu);
            let fields = json!({ "number": format!("{block}{menu}"), "otherwise": to });
            if is_filed && self.places.below(2) == 0 {
                self.write(&format!("[[{within}menu]]\nname = 'm{menu}'\n"));
                self.file += &section("", &fields);
            } else {
                self.put(&format!("{office}/menus/m{menu}"), &fields);
            }
        }
    }

    /// Makes some routes objects, and returns the table and its rows with the others.
    fn add_routes(&mut self, office: &str) -> (Value, Vec<Value>) {
        let objects = self.places.below(PREFIXES.len() + 1);
        let mut rows = Vec::new();
        for (place, prefix) in PREFIXES.into_iter().enumerate() {
            let fields = json!({ "user_prefix": prefix, "next_hop": self.content.next_hop() });
            if place < objects {
                self.put(&format!("{office}/routes/{prefix}"), &fields);
            } else {
                rows.push(fields);
            }
        }
        let default = json!({ "next_hop": self.content.next_hop() });
        if self.places.below(2) == 0 {
            return (default, rows);
        }
        self.put(&format!("{office}/routes/default"), &default);
        (json!({}), rows)
    }

    fn edits(&mut self) -> Vec<Value> {
        let patch = |path: String, new| json!({ "verb": "patch", "path": path, "fields": new });
        let dice = &mut self.content;
        let mut edits =
            vec![patch(format!("-/trunks/t{}", dice.below(TRUNKS)), json!({ "prefix": "88" }))];
        for (office, _) in OFFICES {
            let gone = PREFIXES[dice.below(PREFIXES.len())];
            edits.extend([
                json!({ "verb": "delete", "path": format!("{office}/routes/{gone}") }),
                patch(format!("{office}/routes/default"), json!({ "next_hop": dice.next_hop() })),
                patch(format!("{office}/menus/m2"), json!({ "otherwise": dice.destination(2) })),
            ]);
        }
        edits
    }
}

impl Provider {
    #[track_caller]
    fn order(&self, route: &str, body: &Value) {
        self.client("operator").post::<Value>(route, body).expect("it is sound");
    }

    fn drawn_entries(&self) -> Vec<OfficeObject> {
        let operator = self.client("operator");
        let mut entries = operator.get::<TrunksReply>("/v1/trunks").expect("a list").in_force;
        entries.retain(|trunk| trunk.path.starts_with("-/trunks/t"));
        for (office, _) in OFFICES {
            let plan = operator.get::<DialPlanReply>(&format!("/v1/dial-plan?tenant={office}"));
            entries.extend(plan.expect("a plan").in_force.into_iter().map(|it| it.route));
            let menus = operator.get::<ObjectsPage>(&format!("/v1/tenants/{office}/menus"));
            entries.extend(menus.expect("a list").objects);
        }
        entries
    }

    /// The lists, and what `explain` says of each menu. A real call has to agree with that.
    fn outward_form(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        for OfficeObject { path, fields, .. } in self.drawn_entries() {
            lines.push(format!("{path} {}", json!(fields)));
        }
        let file = self.stage.path("site.toml").display().to_string();
        for (_, block) in OFFICES {
            for number in (0..MENUS).map(|menu| format!("{block}{menu}")) {
                let told =
                    rehome(&["explain", "-c", &file, "--from", "shared", &number]).succeeded();
                assert_eq!(self.ask(Shared, &format!("INVITE sip:{number}@far.test"), ""), 486);
                let uri = self.heard[0].1.split(' ').nth(1).expect("it is a request");
                assert!(told.contains(&format!("sent to {uri},")), "{uri}: {told}");
                lines.push(told);
            }
        }
        let carrier = self.at(PbxOfA).to_string();
        lines.iter().map(|line| line.replace(&carrier, "carrier")).collect()
    }
}

/// What can be seen of an office before and after its edits.
fn forms(office: u64, places: u64) -> [Vec<String>; 2] {
    let mut all = Provider::start("tenants_divided", true);
    let base = all.stage.read("site.toml");
    let mut division = Division {
        content: Dice(office),
        places: Dice(places),
        bare_file: base.clone(),
        file: base,
        objects: Vec::new(),
    };
    division.add_trunks(&all);
    for (office, block) in OFFICES {
        division.add_office(office, block);
    }
    all.apply_at_once(&division.bare_file);
    all.order("/v1/batch", &json!({ "edits": division.objects }));
    all.apply_at_once(&division.file);
    let at_first = all.outward_form();
    for edit in division.edits() {
        all.order("/v1/batch?in_place=true", &json!({ "edits": [edit] }));
    }
    let edited = all.outward_form();
    assert_ne!(edited, at_first);
    all.order("/v1/adopt", &json!({}));
    assert!(all.drawn_entries().iter().all(|entry| entry.source == ObjectSource::Directory));
    assert_eq!(all.outward_form(), edited, "office {office}, adopted from division {places}");
    [at_first, edited]
}

#[test]
fn an_office_is_the_same_however_it_is_divided() {
    for office in 1..=sized(2, 20) {
        let first = forms(office, 100 * office);
        for places in [100 * office + 1, 100 * office + 2] {
            assert_eq!(forms(office, places), first, "office {office}, division {places}");
        }
    }
}
