//! Two engines are compared by the files that they would run with.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use admin_api::{ProcessOverview, StatusReply};
use futures_util::FutureExt;
use node_config::live::values::shared_now;
use node_config::sections::users::entries;
use test_support::scratch::Scratch;
use vocab::TokenSecret;

use super::digests::Digests;
use super::*;

fn engine(more: &str) -> Digests {
    static FILES: AtomicU32 = AtomicU32::new(0);
    let text = format!("[registrar]\ndomains = ['x.test']\n[users]\n{more}");
    let scratch = Scratch::new(&format!("settings-{}", FILES.fetch_add(1, Ordering::Relaxed)));
    let file = scratch.write("site.toml", node_config::fixtures::node_text(&text));
    let (config, _) = node_config::load(&file, None, &Default::default()).unwrap();
    let users = entries::accounts(config.user.clone(), &node_config::fixtures::domains("x.test"))
        .ok()
        .unwrap();
    Digests::of(&TokenSecret::new([7; 32]), &shared_now(&config), &[Arc::new(users)])
}

/// What is said of two sites, and how many digests were sent for that.
fn compared(files: [&str; 2]) -> (String, usize) {
    let (engines, sent) = (files.map(engine), Cell::new(0));
    let of = |site: u16| &engines[usize::from(site) - 1];
    let sites = [1, 2].map(|site| {
        let status = Some(StatusReply { settings: Some(of(site).whole()), ..Default::default() });
        let process = ProcessOverview { address: format!("e{site}"), status, ..Default::default() };
        SiteOverview { site, processes: vec![process], ..Default::default() }
    });
    let ask = |(site, _), path: String| {
        let reply = of(site).reply(path.split_once('=').map(|it| it.1));
        sent.set(sent.get() + reply.digests.len());
        std::future::ready(Ok(reply))
    };
    let findings = compare(&sites, ask).now_or_never().unwrap();
    (findings.into_iter().map(|it| it.detail).collect(), sent.get())
}

fn user(name: &str, password: &str) -> String {
    format!("[[user]]\nname = '{name}'\npassword = '{password}'\n")
}

#[test]
fn one_password_among_thousands_is_named_without_sending_them_all() {
    let many: String = (0..3_000).map(|it| user(&format!("u{it}"), "p")).collect();
    let (said, sent) =
        compared([&(user("ann", "old") + &many), &(many.clone() + &user("ann", "new"))]);
    assert_eq!(said, "`user.ann@x.test` differs between e1 and e2.");
    assert!(sent < 600, "{sent}");
    let (said, _) = compared([&(many + "[ring]\nring_s = 9"), ""]);
    assert!(
        said.starts_with("e2 lacks `ring.ring_s`. ") && said.ends_with("There is more."),
        "{said}"
    );
}

#[test]
fn each_site_may_have_its_own_addresses_but_needs_the_same_entries() {
    let group = "[[next_hops]]\nname = 'out'\nto = ['192.0.2.1:5060']\n";
    let elsewhere = group.replace(".1:", ".2:").replace('\'', "\"") + "[limits]\ncalls_max = 9999";
    assert_eq!(compared([group, &elsewhere]), (String::new(), 0));
    let lists = ["'112', '110'", "'110', '112'", "'112'"];
    let [one, same, other] = lists.map(|it| format!("[admission]\nemergency = [{it}]"));
    assert_eq!(compared([&one, &same]).0, "");
    assert_eq!(compared([&one, &other]).0, "`admission.emergency` differs between e1 and e2.");
    assert_eq!(compared(["", group]).0, "e1 lacks `next_hops.out`.");
}
