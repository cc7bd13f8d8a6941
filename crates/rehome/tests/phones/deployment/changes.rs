//! Changes through the API that follow each other faster than a host writes its files.

use serde_json::{Value, json};

use super::SOON;
use super::machine::Machine;
use super::upkeep::{ask, read};
use crate::harness::program::assert_has;
use crate::harness::wait_until;
use crate::office;

pub(super) const FILE: &str = "
users = {}
registrar.domains = ['x.test']
deployment.hosts = [
  { name = 'a', site = 1, address = '127.0.1.1' },
  { name = 'b', site = 2, address = '127.0.2.1' },
]
";

#[test]
fn each_change_is_checked_against_the_one_before_and_kept() {
    office::test("deployment_changes", |stage| {
        let a = Machine::on_loopback(stage, "a", 1);
        stage.write("d.toml", FILE);
        a.rehome("init d.toml --host a").succeeded();
        let token = read(&a, "admin.token");
        let api = |method, path: &str, body: Value| ask(&a, &token, (method, path), &body);
        let plan = || api("GET", "/v1/dial-plan", Value::Null).map(|reply| reply["plan"].clone());
        wait_until("the site", SOON, || plan().is_ok());

        for number in 0..5 {
            let path = format!("/v1/trunks/t{number}");
            let settings = json!({ "domain": format!("127.0.9.1{number}:5060"), "user": "u" });
            api("PUT", &path, json!({ "settings": settings, "password": "p" })).unwrap();
            let mut longer = plan().unwrap();
            let route =
                json!({ "user_prefix": format!("+49{number}"), "next_hop": format!("t{number}") });
            longer["routes"].as_array_mut().unwrap().push(route);
            api("PUT", "/v1/dial-plan", longer).expect("the new trunk is known at once");
            let refusal = api("DELETE", &path, Value::Null).expect_err("the new route needs it");
            assert_has(&refusal, &[&format!("t{number}")]);
        }
        assert_eq!(plan().unwrap()["routes"].as_array().unwrap().len(), 5);
        wait_until("the file", SOON, || read(&a, "deployment.toml").matches("+49").count() == 5);
    });
}

#[test]
fn a_file_is_in_force_when_apply_says_that_a_host_serves_with_it() {
    office::test("deployment_in_force", |stage| {
        let a = Machine::on_loopback(stage, "a", 1);
        stage.write("d.toml", FILE);
        a.rehome("init d.toml --host a").succeeded();
        let token = read(&a, "admin.token");
        let api = |method, path: &str, body: Value| ask(&a, &token, (method, path), &body);
        let mut text = FILE.to_owned();
        for round in 0..3 {
            for number in 0..300 {
                text += &format!("[[tenant]]\ndomain = 't{round}-{number}.test'\n");
            }
            stage.write("d.toml", &text);
            assert_has(&a.rehome("apply d.toml").printed(), &["a: serves with it"]);
            let user = format!("/v1/users/11@t{round}-0.test");
            let began = std::time::Instant::now();
            api("PUT", &user, json!({ "settings": {} })).expect("the tenant is known at once");
            assert!(began.elapsed().as_secs() >= 2, "the answer waits for host b, which is away");
        }
    });
}
