//! What `rehome check` says of the level of protection. Either level is a choice, so this is no
//! warning.

use node_config::Config;
use node_config::sections::sites::Protection;
use serde::Serialize;

#[derive(Serialize)]
pub(super) struct Summary<'a> {
    level: &'static str,
    exceptions: Vec<&'a str>,
    /// What the death of the site loses.
    loses: &'static str,
    #[serde(skip)]
    is_chosen: bool,
}

impl<'a> Summary<'a> {
    /// `None` for a process that knows no other site.
    pub(super) fn of(config: &'a Config) -> Option<Self> {
        let sites = config.sites.as_ref().filter(|_| config.role.is_of_site())?;
        let loses = match (sites.backup_to, config.protection()) {
            (None, _) => "every call, as there is no `backup_to`",
            (_, Protection::Steady) => {
                "calls that ring or are in set-up, and what was acknowledged in the last 0.25 s"
            }
            (_, Protection::Acknowledged) => "nothing, while the backup site answers in time",
        };
        Some(Self {
            level: config.protection().as_str(),
            exceptions: config.protection_exceptions().collect(),
            loses,
            is_chosen: sites.protection.is_some() || sites.backup_to.is_none(),
        })
    }

    pub(super) fn print(&self) {
        println!("protection `{}`: the death of this site loses {}", self.level, self.loses);
        if !self.exceptions.is_empty() {
            println!("  these applications have the other level: {}", self.exceptions.join(", "));
        }
        if !self.is_chosen {
            println!("  to keep those too, write `protection = \"acknowledged\"` in [sites]");
        }
    }
}
