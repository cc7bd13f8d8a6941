//! What is said of regions.

use super::*;

const BALANCER: &str = include_str!("../../../../docs/operating/examples/regions-balancer.toml");

fn with(more: &str) -> String {
    BALANCER.replace("secret_file = \"secret.hex\"", &format!("secret = \"{SECRET}\"")) + more
}

#[test]
fn the_example_has_two_regions_and_no_warning() {
    let (config, warnings) = parse("site.toml", &with(""), None).unwrap();
    let regions = crate::sections::regions::resolved(&config);
    let sizes: Vec<_> = regions.iter().map(|it| (it.home.0, it.patterns.len())).collect();
    assert_eq!((sizes, warnings), (vec![(1, 4), (2, 4)], vec![]));
}

#[test]
fn mistakes_of_regions_are_told_with_their_lines() {
    let wrong = r#"
[[region]]
name = "west"
home = 3
numbers = [
  "1500-2500",
  "+4930",
  "+4930123",
  "+4930-123",
]
domains = ["EAST.example.com", "sip:north.example.com"]
networks = ["10.1.2.3/16", "10.1.2.0/24", "10.3.0.0/33"]

[[region]]
name = "far \"north\""
home = 1
"#;
    check_golden("regions_wrong", &with(wrong), None);
}

#[test]
fn regions_that_would_not_do_what_they_say_are_warned_of() {
    let third = "[[balancer.site]]\nid = 3\nengines = [\"127.0.3.1:6060\"]\nweight = 0\n\
                 [[region]]\nname = \"north\"\nhome = 3\nnumbers = [\"3\"]\n";
    check_golden("regions_odd", &with(third).replace("auto_failover = true", ""), None);
    let misplaced = whole() + "[[region]]\nname = \"north\"\nhome = 1\n";
    let (_, warnings) = parse("site.toml", &misplaced, None).unwrap();
    assert!(warnings.iter().any(|it| it.what.contains("only a balancer")), "{warnings:?}");
}
