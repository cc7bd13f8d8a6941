//! The indexes of the resolver find what a comparison with every number finds.

use super::*;

const TEXTS: &str = "sales,Sales,11,1-1,011,*28,#5,112,000,030111222,+4930111222,004930111222,\
                     4930111222,+49-30-111222,(030)111222,030 111222,+442071234567,\
                     00442071234567,2125550100,12125550100,+12125550100,555-0100,5550100";

#[test]
fn a_number_has_the_same_owners_in_every_spelling() {
    let mut extensions = Vec::new();
    for text in TEXTS.split(',') {
        let numbers = vec![text.to_owned(); 2];
        extensions.push(Extension { kind: Kind::Group, name: text.into(), numbers, domain: None });
    }
    let plans = ["DE", "US", "IT", "AU"].map(|country| Plan::of(country).unwrap());
    for plan in plans.into_iter().chain([Plan::default()]) {
        let resolver = Resolver::new(plan, extensions.clone());
        for dialled in TEXTS.split(',').chain(["11;a=b", "12", ""]) {
            let mut expected: Vec<_> = TEXTS.split(',').collect();
            expected.retain(|known| Number::is_same(dialled, known, plan));
            let owners: Vec<_> = resolver.owners_of(dialled).map(|it| it.name.as_str()).collect();
            assert_eq!(owners, expected, "{dialled}");

            let first = expected.first().map(|name| Destination::Object(Kind::Group, name));
            assert_eq!(resolver.resolve(Destination::Object(Kind::Group, dialled), ""), first);
            assert_eq!(resolver.resolve(Destination::Object(Kind::Menu, dialled), ""), None);
        }
    }
}
