//! Work on one tenant while the whole catalog goes on changing.

use super::*;

fn number_to(destination: &str) -> Order {
    let edit = Edit {
        address: Address::parse("a.test/numbers/600").unwrap(),
        verb: Verb::Put(office::Fields::from_iter([("to".into(), destination.into())])),
        base: Base::Any,
    };
    Order { edits: vec![edit], scope: Some("a.test".into()), ..Order::default() }
}

#[test]
fn an_excerpt_judges_by_what_was_stored_after_it_was_made() {
    let mut host = Host::with_customer("excerpt-news");
    let mut excerpt = host.offices.excerpt("a.test").unwrap();
    host.make(json!({ "a.test/schedules/day": null, "a.test/menus/night": {} }));
    excerpt.change(&number_to("schedule:day"), false).unwrap_err();
    excerpt.change(&number_to("menu:night"), false).unwrap();
    host.refusal(None, &json!({ "a.test/menus/night": null }));

    host.make(json!({ "a.test": { "suspended": true } }));
    host.make(json!({ "a.test": null }));
    host.make(json!({ "a.test": {} }));
    let refused = excerpt.change(&number_to("user:11"), false).unwrap_err();
    assert!(format!("{refused:?}").contains("erased meanwhile"), "{refused:?}");
}

#[test]
fn a_check_needs_no_lock_of_the_directory() {
    let mut host = Host::with_customer("excerpt-lock");
    let mut excerpt = host.offices.excerpt("a.test").unwrap();
    let order = Order { is_dry_run: true, ..number_to("menu:main") };
    host.store().change(|_| Ok(excerpt.change(&order, false))).unwrap().unwrap();
}

#[test]
fn a_large_tenant_that_was_built_aside_never_replaces_a_newer_one() {
    let mut host = Host::with_customer("excerpt-order");
    let stir = Default::default();
    while host.offices.catalog.next_update(&stir).is_some() {}
    let built_after = |host: &mut Host, bytes| {
        host.make(json!({ "a.test/switches/large": { "users": ["x".repeat(bytes)] } }));
        let catalog = &mut host.offices.catalog;
        catalog.set_large_aside();
        assert!(catalog.next_update(&stir).is_none());
        catalog.excerpt("a.test").build_excerpt(&stir).unwrap()
    };
    let [first, second, third] = [20_001, 20_002, 20_003].map(|it| built_after(&mut host, it));
    assert!(host.offices.catalog.update_with(second).is_some());
    assert!(host.offices.catalog.update_with(first).is_none());
    assert_eq!(host.offices.catalog.large_outdated(), ["a.test"]);

    host.make(json!({ "a.test": { "suspended": true } }));
    assert!(host.offices.catalog.next_update(&stir).is_some());
    let fourth = built_after(&mut host, 20_004);
    assert!(host.offices.catalog.update_with(third).is_none());
    assert!(host.offices.catalog.update_with(fourth).is_some());
    assert!(host.offices.catalog.large_outdated().is_empty());
}
