//! What can be wrong with a `[[tenant]]`, and with what it shares.

use std::collections::BTreeSet;

use admission::Blocks;
use telephone::{Number, Plan};

use super::Tenant;
use crate::Resolved;
use crate::check::Findings;
use crate::sections::registrar;

/// Reads the keys that tell tenants apart. The users are checked against these.
pub(crate) fn read(config: &mut Resolved, findings: &mut Findings<'_>) {
    let mut tenants = std::mem::take(&mut config.tenant);
    let mut taken = Taken::by_operator(config);
    for (index, tenant) in tenants.iter_mut().enumerate() {
        tenant.read(config, &mut taken, &mut |key, what, remedy| {
            findings.mistake(&["tenant", &index.to_string(), key], what, remedy);
        });
    }
    config.tenant = tenants;
}

/// What the operator and the tenants that were read so far have.
#[derive(Default)]
pub(crate) struct Taken {
    domains: BTreeSet<String>,
    blocks: Blocks,
    tokens: BTreeSet<String>,
}

impl Taken {
    pub(crate) fn by_operator(config: &Resolved) -> Self {
        let own = config.registrar.iter().flat_map(|it| &it.domains);
        let edge = config.sip.iter().filter_map(|it| crate::check::split_host_port(&it.advertise));
        let domains = own.map(String::as_str).chain(edge.map(|(host, _)| host));
        Self { domains: domains.map(str::to_ascii_lowercase).collect(), ..Self::default() }
    }
}

impl Tenant {
    /// Does what [`read`] does for one tenant. `wrong` gets key, mistake and remedy.
    pub(crate) fn read(
        &mut self,
        config: &Resolved,
        taken: &mut Taken,
        wrong: &mut impl FnMut(&str, String, &str),
    ) {
        self.domain.make_ascii_lowercase();
        let domain = &self.domain;
        if !registrar::is_host(domain) {
            wrong("domain", format!("{domain:?} is no domain"), "write it like \"acme.example\"");
        } else if !taken.domains.insert(domain.clone()) {
            let remedy = "use one that no other tenant, `registrar.domains` or `sip.advertise` has";
            wrong("domain", format!("the domain {domain} is taken"), remedy);
        }
        self.read_place(config.country.as_ref(), config.plan, wrong);
        self.read_numbers(self.plan(config.plan), &mut taken.blocks, wrong);
        if self.ring.as_ref().is_some_and(|ring| !ring.numbers.is_empty()) {
            wrong("ring", "a tenant has no `ring.numbers`".into(), "give its users `numbers`");
        }
        if self.b2bua.as_ref().is_some_and(|b2bua| b2bua.early) {
            wrong("b2bua", "`early` holds for all tenants".into(), "move it to [b2bua]");
        }
        let Some(hash) = &mut self.token_sha256 else { return };
        hash.make_ascii_lowercase();
        let (what, remedy) = if hash.len() != 64 || !hash.bytes().all(|it| it.is_ascii_hexdigit()) {
            ("this is no SHA-256 hash", "write the digits of `printf %s TOKEN | sha256sum`")
        } else if !taken.tokens.insert(hash.clone()) {
            ("two tenants have this token", "make each with `openssl rand -hex 32`")
        } else {
            return;
        };
        wrong("token_sha256", what.into(), remedy);
    }

    fn read_place(
        &mut self,
        home: Option<&String>,
        usual: Plan,
        wrong: &mut impl FnMut(&str, String, &str),
    ) {
        if let Some(country) = self.country.as_ref().filter(|it| Plan::of(it).is_none()) {
            let what = format!("the dialling plan of {country:?} is not known");
            wrong("country", what, "write it like \"AT\", or a country code like \"+995\"");
        } else if self.is_abroad(home) && self.home_prefixes.is_none() {
            let what = "your `home_prefixes` would mean other numbers in this country".into();
            wrong("country", what, "give the tenant `home_prefixes` of its own");
        }
        if let Some(name) =
            self.time_zone.as_ref().filter(|it| crate::time_zone::named(it).is_none())
        {
            let remedy = "write it like \"Europe/Berlin\"";
            wrong("time_zone", format!("the time zone `{name}` is unknown"), remedy);
        }
        let plan = self.plan(usual);
        let Some(text) = &mut self.area_code else { return };
        match Number::prefix(text, plan).map(|it| it.canonical().into_owned()) {
            Ok(code) if code.starts_with('+') && plan.has_country() => *text = code,
            Ok(_) | Err(_) => {
                let remedy = "write it like \"030\" or \"+4930\", and set `country`";
                wrong("area_code", format!("{text:?} is no area code"), remedy);
            }
        }
    }

    fn read_numbers(
        &mut self,
        plan: Plan,
        blocks: &mut Blocks,
        wrong: &mut impl FnMut(&str, String, &str),
    ) {
        let all = self.numbers.iter_mut().map(|it| ("numbers", it));
        for (key, text) in all.chain(self.number.iter_mut().map(|it| ("number", it))) {
            let read = Number::typed(text, plan).ok().map(|it| it.canonical().into_owned());
            let Some(number) = read.filter(|it| it.starts_with('+') && !it.contains(['*', '#']))
            else {
                let remedy = "write it like \"+4930123\", which includes all that begin so";
                wrong(key, format!("{text:?} is no public number"), remedy);
                continue;
            };
            *text = number;
            if key == "numbers"
                && let Err(other) = blocks.give(text, &self.domain)
            {
                wrong(key, format!("{text} overlaps with numbers of {other}"), "list each once");
            } else if blocks.owner(text) != Some(&self.domain) {
                wrong(key, format!("{text} is no number of this tenant"), "add it to `numbers`");
            }
        }
    }
}

/// Checks the office of each tenant as the operator's was, and keeps what those checks have read.
pub(crate) fn install(config: &mut Resolved, findings: &mut Findings<'_>) {
    if !config.role.has_engine() {
        return;
    }
    sharing(config, findings);
    if config.tenant.is_empty() {
        return;
    } else if config.users.is_none() || config.registrar.is_none() {
        let remedy = "add [users], and [registrar] with a domain of your own";
        return findings.mistake(&["tenant"], "tenants need a place for users".into(), remedy);
    }
    let mut checked = Vec::new();
    for (index, tenant) in config.tenant.iter().enumerate() {
        let mut office = config.office_of(tenant.clone());
        findings.tenant = Some(index.to_string());
        office.check(findings);
        findings.tenant = None;
        crate::sections::trunk::pbx::check_in_file(&office, findings);
        checked.extend(office.into_tenant());
    }
    config.tenant = checked;
}

fn sharing(config: &Resolved, findings: &mut Findings<'_>) {
    if config.users.is_some() && config.registrar.as_ref().is_some_and(|it| it.domains.len() > 1) {
        let what = "these domains share trunks, conferences, menus and admin tokens, and call each \
                    other's extensions: make each customer a [[tenant]]";
        findings.warning(&["registrar", "domains"], what);
    }
    let trunks = config.trunk.iter().map(|it| ("trunk", &it.tenant, it.shared)).enumerate();
    let peers =
        config.peer.iter().map(|it| ("peer", &it.tenant, it.shared || it.login)).enumerate();
    for (index, (section, tenant, is_shared)) in trunks.chain(peers) {
        let Some(domain) = tenant else { continue };
        let path = [section, &index.to_string(), "tenant"];
        if config.lacks_tenant(domain) && config.why_no_objects().is_some() {
            let remedy = "write the `domain` of a [[tenant]]";
            findings.mistake(&path, format!("there is no tenant {domain:?}"), remedy);
        } else if is_shared {
            let what = "with `shared` or `login` it serves all tenants".into();
            findings.mistake(&path, what, "remove that key, or `tenant`");
        }
    }
}
