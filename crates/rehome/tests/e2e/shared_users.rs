//! Two sites with a file of users each pass on what is changed by command.

use std::time::Duration;

use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::two_sites::Addresses;
use crate::harness::{config, program, wait_until};

#[test]
fn a_change_reaches_a_site_that_was_dead_and_an_edit_by_hand_is_not_undone() {
    let stage = Stage::new("shared_users");
    let at = Addresses::new(&stage, stage.address());
    let by_hand = |id: u16| stage.write(&format!("users{id}.toml"), "user = [{ name = 'dave' }]");
    let site = |id: u16, data: &str| {
        let text = config::head("all", id, Some(&stage.path(data)), at.admin(id))
            + &at.sip(id)
            + &at.sites(id, "on_message")
            + &format!("[registrar]\ndomains = ['x.test']\n[users]\nfile = {:?}\n", by_hand(id));
        Node::start(&stage, &format!("site{id}"), &text, at.admin(id)).serving()
    };
    let file = stage.path("site2.toml").display().to_string();
    let change = |words: &[&str]| {
        program::rehome(&[&["users"], words, &["--no-wait", "-c", &file]].concat()).succeeded()
    };
    let has = |user: &str| stage.read("users1.toml").contains(user);
    let arrives = |user| wait_until(user, Duration::from_secs(40), || has(user));

    let _two = site(2, "data2");
    change(&["remove", "dave"]);
    change(&["add", "erin", "--generate"]);
    let one = site(1, "data1");
    arrives("erin");
    assert!(!has("dave"));
    change(&["add", "fred", "--generate"]);
    arrives("fred");

    drop(one);
    by_hand(2);
    change(&["add", "gus", "--generate"]);
    let _one = site(1, "new-disk");
    arrives("gus");
    assert!(has("dave") && !has("erin"));
}
