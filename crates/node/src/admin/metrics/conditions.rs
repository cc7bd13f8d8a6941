//! The findings of the console as a metric.

use admin_api::{Finding, Level};

use super::Page;
use crate::admin::conditions::Condition;

/// Titles have names that the operator has chosen, and a balancer has them from other processes.
pub(super) fn escaped(text: &str) -> String {
    text.replace('\\', r"\\").replace('"', r#"\""#).replace(char::is_control, " ")
}

pub(crate) fn print(findings: &[Finding]) -> String {
    let mut page = Page(String::new());
    page.family("condition", "gauge", "Something that is wrong now, as the console shows it.");
    for Finding { condition, level, site, title, .. } in findings {
        let (name, title) = (escaped(condition), escaped(title));
        let level = if *level == Level::Alarm { "alarm" } else { "warning" };
        let own_rule = Condition::WITH_OWN_RULE.contains(&name.as_str());
        let kind = format!(r#"condition="{name}",level="{level}",own_rule="{own_rule}""#);
        page.sample("condition", &format!(r#"{{{kind},site="{site}",title="{title}"}}"#), 1);
    }
    page.0
}
