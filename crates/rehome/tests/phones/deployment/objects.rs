//! Eight clients change objects and the file at all hosts, while one is cut off and one is killed.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::SOON;
use super::machine::{Fault, Machine};
use super::upkeep::{ask, read};
use super::world::{Recipe, World};
use crate::harness::program::assert_has;
use crate::harness::wait_until;
use crate::office;

fn api(at: &Machine, method: &str, path: &str, body: &Value) -> Result<Value, String> {
    ask(at, &read(at, "admin.token"), (method, path), body)
}

/// Each client writes an object of its own, and one that all write, in one batch. Returns the ETags
/// that were acknowledged for the common one, and whether a second host had each.
fn round(name: &str, hosts: [&Machine; 2]) -> Vec<(String, bool)> {
    let client = |number: usize| {
        let fields = json!({ "otherwise": format!("{name}{number}") });
        let edits = ["common".to_owned(), format!("{name}{number}")].map(
            |it| json!({ "verb": "put", "path": format!("t.test/menus/{it}"), "fields": fields }),
        );
        let reply = api(hosts[number % 2], "POST", "/v1/batch", &json!({ "edits": edits }));
        let reply = reply.expect("any living host takes a change");
        (reply["objects"][0]["etag"].to_string(), reply["replicated"] == true)
    };
    std::thread::scope(|scope| {
        let clients: Vec<_> = (0..8).map(|number| scope.spawn(move || client(number))).collect();
        clients.into_iter().map(|it| it.join().expect("it has its answer")).collect()
    })
}

#[test]
fn no_acknowledged_change_is_lost_to_a_cut_or_a_kill() {
    office::test("deployment_objects", |stage| {
        let mut world = World::as_printed(stage, Recipe::Dns);
        let [a, b, w] = &world.hosts;
        w.rehome("objects put t.test").succeeded();
        wait_until("the tenant", SOON, || {
            api(b, "GET", "/v1/tenants/t.test", &Value::Null).is_ok()
        });
        let opened = read(a, "deployment.toml");
        let mut made = round("calm", [a, b]);
        assert!(made.iter().any(|(_, is_replicated)| *is_replicated));

        world.hosts[1].suffer(Fault::CutOff);
        let [a, b, _] = &world.hosts;
        let behind_cut = round("cut", [a, b]);
        assert!(behind_cut.iter().skip(1).step_by(2).all(|(_, is_replicated)| !is_replicated));
        made.extend(behind_cut);
        for at in [a, b] {
            at.rehome(&format!("objects put {}.test numbers=[+49711]", at.name)).succeeded();
            let trunk = json!({ "settings": { "domain": "198.51.100.2:5060", "watch_s": 0 } });
            api(at, "PUT", &format!("/v1/trunks/of-{}", at.name), &trunk).expect("it is sound");
        }
        world.hosts[1].suffer(Fault::Killed);
        made.extend(round("dead", [&world.hosts[0], &world.hosts[0]]));
        world.hosts[1].recover(Fault::Killed);

        let [a, b, _] = &world.hosts;
        let get = |at: &Machine, what: &str| {
            api(at, "GET", &format!("/v1/tenants/t.test/{what}"), &Value::Null)
        };
        wait_until("the same objects", SOON, || get(a, "changes") == get(b, "changes"));
        let menus = get(a, "menus").expect("it answers");
        assert_eq!(menus["objects"].as_array().map(Vec::len), Some(25));
        assert_eq!(Ok(menus), get(b, "menus"));
        let changes = get(b, "changes").expect("it answers")["changes"].take();
        let changes = changes.as_array().expect("it is a list");
        let shown: BTreeSet<_> = changes.iter().map(|it| it["etag"].to_string()).collect();
        assert!(made.iter().all(|(etag, _)| shown.contains(etag)));
        assert!(changes.iter().filter(|it| it["overruled"] == true).count() >= 4);
        world.wait(2, "watch --once", |it| {
            it.to_string().contains("b.test, `numbers`: +49711 overlaps")
        });

        let has_both = |at: &Machine| {
            ["of-a", "of-b"].iter().all(|it| read(at, "deployment.toml").contains(it))
        };
        wait_until("both trunks", SOON, || world.hosts.iter().all(has_both));
        stage.write("a/deployment.toml", &(opened + "[[user]]\nname = 'late'\n"));
        assert_has(&a.rehome("apply a/deployment.toml").printed(), &["both changes are merged"]);
        wait_until("the user", SOON, || read(b, "deployment.toml").contains("'late'"));
        assert!(has_both(b));
    });
}
