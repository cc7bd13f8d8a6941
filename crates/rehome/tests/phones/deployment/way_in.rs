//! Port 8080 of a host takes the token of an application, for that application's routes alone.

use super::SOON;
use super::changes::FILE;
use super::machine::Machine;
use crate::harness::program::assert_has;
use crate::harness::{netns, wait_until};
use crate::office;

#[test]
fn the_edge_passes_on_events_and_recordings_and_no_other_route() {
    office::test("deployment_way_in", |stage| {
        let a = Machine::on_loopback(stage, "a", 1);
        let section = "application.own = { url = 'http://127.0.0.1:9/', token = 'its-token' }";
        stage.write("d.toml", &format!("{FILE}{section}"));
        a.rehome("init d.toml --host a").succeeded();
        let edge = format!("https://{}:8080", a.host.ip);
        let ca = a.home.join("ca.pem");
        let ask = |token: &str, method: &str, path: &str| {
            let client =
                cli::Client::trusting(&edge, Some(token.into()), Some(&ca)).expect("it has a CA");
            let said = netns::on(Some(&a.host), || client.text(method, path, "{}"));
            said.unwrap_or_else(|refusal| refusal.to_string())
        };
        let missing = "/v1/recordings/applications/own/1.wav";
        wait_until("the site", SOON, || ask("its-token", "GET", missing).contains("has nothing"));
        assert_has(&ask("its-token", "POST", "/v1/applications/own/k?wait=99"), &["up to 25"]);
        for (token, method, path) in [
            ("another", "POST", "/v1/applications/own/k"),
            ("another", "GET", missing),
            ("its-token", "GET", "/v1/recordings/applications/other/1.wav"),
            ("its-token", "GET", "/v1/applications"),
        ] {
            let said = ask(token, method, path);
            assert!(said.contains("token"), "{path}: {said}");
        }
    });
}
