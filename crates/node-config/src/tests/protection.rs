//! `protection` of the site, and of an application.

use super::*;

fn read(site: &str, application: &str) -> Result<call::Protection, String> {
    let text = changed("[sites]\n", &format!("[sites]\n{site}\n"))
        + &format!("[application.hello]\nurl = 'http://127.0.0.1:8001/'\n{application}\n");
    let (config, _) = parse("site.toml", &text, None).map_err(|all| all[0].to_string())?;
    Ok(crate::cores::protection(&config))
}

#[test]
fn an_application_is_an_exception_only_if_its_level_differs() {
    let (steady, acknowledged) = ("protection = 'steady'", "protection = 'acknowledged'");
    for (site, application, is_acknowledged, is_exception) in [
        ("", "", true, false),
        ("", steady, true, true),
        (steady, "", false, false),
        (steady, acknowledged, false, true),
        (acknowledged, "", true, false),
        (acknowledged, acknowledged, true, false),
        (acknowledged, steady, true, true),
    ] {
        let exceptions = is_exception.then(|| call::number_of("hello")).into_iter().collect();
        assert_eq!(read(site, application), Ok(call::Protection { is_acknowledged, exceptions }));
    }
}

#[test]
fn a_misspelt_level_is_told_with_the_right_word() {
    let wrong = "protection = 'acknowleged'";
    for said in [read(wrong, ""), read("", wrong)].map(Result::unwrap_err) {
        assert!(said.contains("`acknowledged`"), "{said}");
    }
}
