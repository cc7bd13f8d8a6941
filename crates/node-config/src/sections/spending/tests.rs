//! What the keys and their defaults come to in an engine.

use crate::cores;
use crate::fixtures::{node_config, node_text};
use crate::tests::assert_mistake;

const APPLICATION: &str = "b2bua.next_hop = '127.0.8.1:5060'
application.own.url = 'http://127.0.0.1:1/'
";
const USERS: &str = "registrar.domains = ['d.test']
user = [{ name = '100' }]
tenant = [{ domain = 't.test', outside_minutes_per_day = 600 }]
";

#[test]
fn calls_and_applications_are_bounded_and_a_written_key_wins() {
    let written = "timers.call_max_s = 0\napplication.own.dial = ['+43 1']";
    for (keys, call_max_s, dial) in [("", 14_400, Some("")), (written, 0, Some("+431"))] {
        let config = node_config(&[APPLICATION, USERS, keys].concat());
        let view = cores::view(&config, 1);
        let engine = cores::engine(&config, vocab::EngineId(1), 1, view, Default::default());
        for setting in [&engine.setting, &engine.setting.tenants["t.test"]] {
            assert_eq!(setting.limits.duration_max_s, call_max_s);
            let list = setting.dial_of_applications.get("own").map(|list| list.concat());
            assert_eq!(list.as_deref(), dial);
        }
        assert_eq!(engine.admission.unwrap().tenants["t.test"].tenant_minutes_per_day, Some(600));
    }
}

#[test]
fn a_dial_that_could_bar_nothing_is_a_mistake() {
    let text = node_text(&[APPLICATION, "application.own.dial = ['+43']"].concat());
    assert_mistake(&text, 5, "this file has none");
}
