//! The file and the objects as two sources of one office.

use office::OPERATOR;

use super::*;

impl Host {
    fn judge(&mut self, more: &str) -> Result<Vec<String>, Objection> {
        self.offices.judge_file(&config(&self.folder, &[FILE, more].concat()))
    }

    fn take_file(&mut self, more: &str) {
        self.offices.set_file(&config(&self.folder, &[FILE, more].concat())).unwrap();
    }

    fn own_next_hops(&self) -> Vec<String> {
        let office = self.offices.catalog.built(OPERATOR).office.unwrap();
        office.b2bua.unwrap().next_hop.unwrap().texts().to_vec()
    }
}

#[test]
fn the_file_names_an_object_once_that_exists_and_then_it_cannot_be_removed() {
    let trunk = json!({ "domain": "spare.test" });
    let menu = json!({ "number": "500" });
    let tenant = json!({ "suspended": true });
    for (line, path, fields) in [
        ("b2bua.next_hop = ['carrier', 'spare']", "-/trunks/spare", &trunk),
        ("b2bua.routes = [{ user_prefix = '+1', next_hop = 'spare' }]", "-/trunks/spare", &trunk),
        ("menu = [{ name = 'day', otherwise = 'trunk:spare/11' }]", "-/trunks/spare", &trunk),
        ("menu = [{ name = 'day', closed = 'menu:night' }]", "-/menus/night", &menu),
        ("ring.last = 'menu:night'", "-/menus/night", &menu),
        ("peer = [{ name = 'p', address = '192.0.2.1', tenant = 'b.test' }]", "b.test", &tenant),
    ] {
        let mut host = Host::new("open-names");
        let objection = host.judge(line).unwrap_err();
        assert_eq!(
            objection.line,
            node_text(&[FILE, line].concat()).lines().position(|it| it == line).unwrap() + 1,
            "{objection}"
        );
        host.make(json!({ path: fields }));
        host.judge(line).unwrap();
        host.take_file(line);
        host.refusal(None, &json!({ path: null }));
    }
}

#[test]
fn a_trunk_that_a_merge_takes_from_the_file_blocks_nothing() {
    let mut a = Host::with_customer("merged-name-a");
    let mut b = Host::new("merged-name-b");
    a.make(json!({ "-/trunks/spare": { "domain": "spare.test" } }));
    a.meet(&mut b);
    let route = "b2bua.next_hop = ['spare', 'carrier']\n";
    a.take_file(route);
    assert_eq!(a.own_next_hops(), ["spare", "carrier"]);
    b.make(json!({ "-/trunks/spare": null }));
    a.meet(&mut b);
    assert_eq!(a.own_next_hops(), ["carrier"]);
    assert!(a.offices.catalog.built(OPERATOR).mistakes[0].what.contains("`spare`"));
    a.judge(&[route, "ring.ring_s = 9"].concat()).unwrap();
    a.make(json!({ "-/menus/main": { "number": "500" } }));
}

#[test]
fn a_default_route_can_be_an_object_and_a_hidden_route_is_told_of() {
    let mut host = Host::with_customer("default-route");
    host.make(json!({
        "-/routes/default": { "next_hop": ["second", "carrier"] },
        "-/routes/home": { "user_prefix": "+49", "next_hop": "second" },
    }));
    assert_eq!(host.own_next_hops(), ["second", "carrier"]);
    let (_, why) = host.refusal(None, &json!({ "-/routes/a": { "next_hop": "second" } }));
    assert!(why.contains("are default routes"), "{why}");
    let table = "b2bua.next_hop = 'carrier'
        b2bua.routes = [{ user_prefix = '0170', next_hop = 'carrier' }]";
    let warnings = host.judge(table).unwrap();
    assert_eq!(warnings.iter().filter(|it| it.contains("never used")).count(), 2, "{warnings:?}");
    host.take_file(table);
    let listed = host.offices.routes(OPERATOR).into_iter();
    assert_eq!(
        json!(Vec::from_iter(listed.map(|it| (it.route.path, it.hidden_by)))),
        json!([
            ["-/routes/home", null],
            ["-/routes/0170", "-/routes/home"],
            ["-/routes/default", null],
            ["-/routes/default~2", "-/routes/default"],
        ])
    );
}

#[test]
fn a_file_locks_no_user_out_and_a_user_who_is_out_blocks_no_file() {
    let mut host = Host::new("file-users");
    host.make(json!({ "filed.test/users/11": { "numbers": ["+494011"] } }));
    let [second, third] = ["+4941", "+4942"].map(|block| FILE.replace("+4940", block));
    let second = config(&host.folder, &second);
    assert!(host.offices.judge_file(&second).unwrap_err().what.contains("11@filed.test"));
    host.offices.set_file(&second).unwrap();
    host.offices.judge_file(&config(&host.folder, &third)).unwrap();
}

#[test]
fn a_new_route_takes_no_calls_from_a_longer_prefix_in_a_table() {
    let mut host = Host::new("route-placed");
    let route = |prefix| json!({ "user_prefix": prefix, "next_hop": "carrier" });
    host.make(
        json!({ "a.test": { "b2bua": { "routes": [route("+1"), route("0170"), route("+")] } } }),
    );
    let edit = Edit {
        address: Address::parse("a.test/routes/+49").unwrap(),
        verb: Verb::Put(serde_json::from_value(route("+49")).unwrap()),
        base: Base::Absent,
    };
    let model_of = |tenant: &str| host.offices.catalog.model(tenant);
    let placed = office::placing::place(&[edit], model_of, office::Source::Directory).unwrap();
    host.offices.change(&Order { edits: placed.of_objects, ..Order::default() }, false).unwrap();
    let names = host.offices.catalog.routes("a.test").into_iter().map(|(route, _)| route.name);
    assert_eq!(Vec::from_iter(names), ["+1", "0170", "+49", "+"]);
}

#[test]
fn a_mistyped_field_is_answered_with_the_fields_of_an_object() {
    let edits = json!({ "-/trunks/two": { "pasword": "x" } });
    let (_, why) = Host::new("mistyped").refusal(None, &edits);
    assert!(why.contains("did you mean `password`") && !why.contains("`tenant`"), "{why}");
}
