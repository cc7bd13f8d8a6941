//! The way from a [`File`](crate::file::File) to a [`Config`]: every check, in its order.

use std::ops::Deref;

use crate::reading::Reading;
use crate::secrets::{self, Secret};
use crate::sections::applications::Compiled;
use crate::sections::{
    admission, applications, capture, country, emergency, listeners, menu, notifier, regions,
    registrar, services, site, sites, snmp, stir_shaken, storage, tap, tenant, tls, trunk,
};
use crate::{Checked, Resolved, Role, check, mistake};

/// A configuration that has passed every check. Other crates can neither make nor change one.
///
/// ```compile_fail,E0596
/// let mut config = node_config::fixtures::node_config("");
/// config.site.id = 0;
/// ```
#[derive(Clone, Debug)]
pub struct Config(pub(crate) Resolved);

impl Deref for Config {
    type Target = Resolved;

    fn deref(&self) -> &Resolved {
        &self.0
    }
}

impl Config {
    pub(crate) fn check<'a>(
        name: &'a str,
        text: &'a str,
        reading: Reading<'a>,
        role: Option<Role>,
        compiled: &Compiled,
    ) -> Checked {
        let Reading { config: file, table, mistakes, unsure } = reading;
        let mut config = Resolved::new(file);
        if let Some(role) = role {
            config.role = role;
        }
        if !config.user.is_empty() {
            config.users.get_or_insert_default();
        }
        site::failover::derive(&mut config, &table);
        let lines = mistake::Lines::of_table(name, text, table);
        let mut findings = check::Findings::new(&lines).after(mistakes, unsure);
        secrets::files::secret(&mut config, &mut findings);
        secrets::files::password(&mut config, &mut findings);
        secrets::files::database_password(&mut config, &mut findings);
        secrets::files::queue_secrets(&mut config, &mut findings);
        tls::read_tokens(&mut config, &mut findings);
        country::read(&mut config, &mut findings);
        tenant::check::read(&mut config, &mut findings);
        crate::sections::route_table::read(&mut config, &mut findings);
        services::check(&mut config, &mut findings);
        storage::check(&mut config, &mut findings);
        config.application_names = applications::names(&config, compiled);
        config.installed = applications::install(&config, compiled, &mut findings);
        registrar::complete(&mut config);
        config.packages = notifier::install(&config, compiled, &mut findings);
        config.menus = menu::install(&config.office(), &mut findings);
        check::check(&config, &mut findings);
        site::failover::check(&config, &mut findings);
        capture::check(&config, &mut findings);
        regions::check(&config, &mut findings);
        snmp::check(&config, &mut findings);
        crate::sections::web::check(&config, &mut findings);
        tap::check(&config, &mut findings);
        listeners::check::check(&config, &mut findings);
        sites::tls::check(&config, &mut findings);
        tls::check(&config, &mut findings);
        admission::check(&config, &mut findings);
        trunk::install(&mut config, &mut findings);
        tenant::check::install(&mut config, &mut findings);
        emergency::check(&config, &mut findings);
        stir_shaken::check(&config, &mut findings);
        config.open_names = crate::sections::open_names::of(&config, &lines);
        config.trunks.fill(&config);
        let warnings = findings.into_result()?;
        config.flaws = warnings.iter().filter(|it| it.remedy.is_some()).cloned().collect();
        Ok((Self(config), warnings))
    }

    /// Lets a deployment's file that is only tried out read the directory of a real host.
    #[must_use]
    pub fn with_directory_in(mut self, home: &std::path::Path) -> Self {
        if let Some(member) = &mut self.0.member {
            member.home = home.into();
        }
        self
    }

    /// Adds the secret that a lone node generates at its first start.
    #[must_use]
    pub fn with_generated_secret(mut self, secret: Secret) -> Self {
        self.0.site.secret.get_or_insert(secret);
        self
    }
}
