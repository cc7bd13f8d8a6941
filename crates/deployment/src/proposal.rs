//! A deployment's file on its way into the directory: read with its files, and checked as each
//! host would check it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use node_base::files::private::create_folder;
use node_config::Config;
use node_config::offices::Catalog;
use node_config::sections::applications::Compiled;
use node_config::sections::users::domains::Domains;
use node_stores::directory::{Contents, Settings, Store};
use office::{Edit, Kind, Office, Verb};

use crate::expand::{DERIVED, SECRET, bird};
use crate::home::{CAS, FILES, Home};
use crate::install::{self, Installed};
use crate::layout::{Layout, mistake, names, port};
use crate::{About as _, Outcome, attachments, identity, told};

#[derive(Clone, Default)]
pub(crate) struct Proposal {
    /// What messages call the file.
    pub(crate) name: String,
    pub(crate) settings: Settings,
    pub(crate) contents: Contents,
    /// The edits that bring objects of an export back with the file, which may name them.
    pub(crate) restored: Vec<Edit>,
}

/// A home that exists only for checks.
pub(crate) struct Trial(Home);

impl Trial {
    pub(crate) fn new() -> Outcome<Self> {
        Self::with_secret(&identity::random()?)
    }

    pub(crate) fn with_secret(secret: &str) -> Outcome<Self> {
        let name = format!("rehome-check-{:.16}", identity::random()?);
        let trial = Self(Home(std::env::temp_dir().join(name)));
        trial.0.write(CAS, identity::make(&trial.0)?.ca)?;
        trial.0.write(SECRET, secret)?;
        Ok(trial)
    }

    pub(crate) fn home(&self) -> &Home {
        &self.0
    }

    /// Lets this process act as an engine of the last check would at a real host: it finds that
    /// file's attachments, and has the host's directory and certificate.
    pub(crate) fn act_as_engine(&self, hosts: &[Installed], home: &Home) -> Outcome<Config> {
        let config = engine(hosts).ok_or("no host of this file works on calls")?;
        let mut tls = config.tls.clone();
        if let Some(tls) = &mut tls {
            for file in [&mut tls.cert_file, &mut tls.key_file, &mut tls.ca_file] {
                if let Ok(name) = file.strip_prefix(&self.0.0) {
                    *file = home.path(name);
                }
            }
        }
        node_tls::own::adopt(tls.as_ref()).about("the certificate of this host")?;
        std::env::set_current_dir(self.0.path(FILES)).about("the working directory")?;
        Ok(config.clone().with_directory_in(&home.0))
    }

    /// Runs a job in the working directory of a host's processes. Offices are built anew with their
    /// objects, and must find the sounds of the checked files then.
    pub(crate) fn among_files<T>(&self, job: impl FnOnce() -> Outcome<T>) -> Outcome<T> {
        let before = std::env::current_dir().unwrap_or_else(|_| "/".into());
        let files = self.0.path(FILES);
        create_folder(&files).about(files.display())?;
        std::env::set_current_dir(&files).about(files.display())?;
        let outcome = job();
        std::env::set_current_dir(before).about("the working directory")?;
        outcome
    }

    /// What each host would run.
    pub(crate) fn check(
        &self,
        proposal: &Proposal,
        compiled: &Compiled,
    ) -> Outcome<Vec<Installed>> {
        let Proposal { name, settings, contents, .. } = proposal;
        let layout = Layout::of(settings)?;
        let all = layout.hosts().map(|host| {
            let installed =
                install::settings(&self.0, (&host.name, name), (settings, contents), compiled)?;
            if installed.bird.is_some() {
                bird::check(&self.0.path(install::BIRD))
                    .about(format!("{name}, host {}", host.name))?;
            }
            Ok(installed)
        });
        self.among_files(|| all.collect())
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0.0));
    }
}

/// The domains of the users.
pub(crate) fn domains<'a>(mut configs: impl Iterator<Item = &'a Config>) -> Domains {
    configs.find(|it| it.users.is_some()).map(|it| Domains::of(it)).unwrap_or_default()
}

/// The configuration by which users and objects are checked.
pub(crate) fn engine(hosts: &[Installed]) -> Option<&Config> {
    hosts.iter().flat_map(|host| host.configs.values()).find(|config| config.role.has_engine())
}

/// Makes the tenants that are objects known to that configuration.
pub(crate) fn add_offices(hosts: &[Installed], offices: Vec<Office>) -> Option<Catalog> {
    engine(hosts).map(|config| Catalog::new(config, offices))
}

impl Proposal {
    pub(crate) fn in_force(store: &Store) -> Outcome<Self> {
        let settings = store.settings()?;
        Ok(Self {
            name: crate::home::WORKING_COPY.into(),
            contents: store.contents(&settings)?,
            settings,
            ..Self::default()
        })
    }

    /// A file that `text` names is sought beside `file`, and then in what is `known`.
    pub(crate) fn read(file: &Path, text: String, known: &Self) -> Outcome<Self> {
        let name = file.display().to_string();
        let layout = Layout::resolve(&name, &text, &known.settings)?;
        names::refuse_loopback(&layout, &known.settings).about(&name)?;
        let addresses = layout.addresses().clone();
        refuse_derived(&name, &text)?;
        let values = toml::from_str(&text).about(&name)?;
        refuse_own_ports(&values).about(&name)?;
        let (mut settings, mut contents) =
            (Settings { text, addresses, ..Settings::default() }, Contents::new());
        let folder = file.parent().unwrap_or(file);
        for (_, path) in attachments::named(&values).into_iter().filter(|it| !it.1.starts_with('/'))
        {
            attachments::check_path(path)?;
            for (path, digest) in
                known.settings.files.iter().filter(|it| Path::new(it.0).starts_with(path))
            {
                settings.files.insert(path.clone(), digest.clone());
                contents.extend(known.contents.get(digest).map(|it| (digest.clone(), it.clone())));
            }
            if folder.join(path).exists() {
                attachments::attach(folder, path, &mut settings, &mut contents)?;
            }
        }
        Ok(Self { name, settings, contents, ..Self::default() })
    }

    /// The offices that the file will meet.
    pub(crate) fn offices(&self, store: &Store) -> Outcome<Vec<Office>> {
        let mut all = BTreeMap::new();
        for office in store.offices()? {
            all.insert(office.tenant.clone(), office);
        }
        for Edit { address, verb, .. } in &self.restored {
            if address.kind != Kind::User
                && let Verb::Return(comeback) = verb
            {
                let empty = Office { tenant: address.tenant.clone(), ..Office::default() };
                let office = all.entry(address.tenant.clone()).or_insert(empty);
                let place = (address.kind, address.name.clone());
                office.objects.insert(place, comeback.object.clone().into());
            }
        }
        Ok(all.into_values().collect())
    }

    /// Refuses an unsafe file, with which hosts would start only by closing a part of it. The flaws
    /// that the hosts in `tolerated` have already are let pass.
    pub(crate) fn refuse_flaws(&self, hosts: &[Installed], tolerated: &[Installed]) -> Outcome {
        let flaws_of = |hosts: &[Installed]| -> BTreeSet<String> {
            let warnings = hosts.iter().flat_map(|host| &host.warnings);
            let flaws = warnings.filter_map(|warning| Some((&warning.what, warning.remedy?)));
            flaws
                .map(|(what, remedy)| format!("{}: {what}\n  remedy: {remedy}", self.name))
                .collect()
        };
        let flaws: Vec<_> = flaws_of(hosts).difference(&flaws_of(tolerated)).cloned().collect();
        if flaws.is_empty() { Ok(()) } else { Err(flaws.join("\n")) }
    }

    pub(crate) fn warnings(&self, hosts: &[Installed]) -> BTreeSet<String> {
        let of_file = hosts.iter().flat_map(|it| &it.warnings).map(|it| it.what.clone());
        let mut all: BTreeSet<_> = of_file.collect();
        let values = toml::from_str(&self.settings.text).unwrap_or_default();
        for (_, path) in attachments::named(&values).into_iter().filter(|it| it.1.starts_with('/'))
        {
            all.insert(format!("each host needs its own {path}: only a relative path travels"));
        }
        if domains(hosts.iter().flat_map(|it| it.configs.values())).own.is_empty() {
            all.insert("no drill can pass without [users] and [registrar]".into());
        }
        all.extend(hosts.first().into_iter().flat_map(|it| of_families(&it.layout)));
        if hosts.iter().all(|it| it.host.site != 0) {
            all.insert("failover needs a witness: add a third host, without `site`".into());
        }
        all
    }
}

fn of_families(layout: &Layout) -> Vec<String> {
    let mut all = Vec::new();
    let names = layout.hosts().flat_map(|host| [host.address.as_str(), host.public()]);
    let ips: Vec<_> = names.chain(layout.address.as_deref()).map(|it| layout.ip(it)).collect();
    if ips.iter().any(IpAddr::is_ipv4) && ips.iter().any(IpAddr::is_ipv6) {
        all.push("hosts cannot probe each other across IPv4 and IPv6: use one of them".into());
    }
    if let Some(name) = layout.address.as_ref().filter(|name| layout.ip_v6(name).is_some()) {
        all.push(format!("only the IPv4 address of {name} moves: remove its AAAA record"));
    }
    all
}

fn refuse_own_ports(file: &serde_json::Value) -> Outcome {
    let listeners = file["listener"].as_array().into_iter().flatten().chain([&file["web"]]);
    let mut all = listeners.filter_map(|it| it["listen"].as_str()?.parse::<SocketAddr>().ok());
    match all.find(|listen| port::is_taken(listen.port())) {
        Some(at) => Err(format!("the hosts need the port of the listener {at}: choose another")),
        None => Ok(()),
    }
}

fn refuse_derived(file: &str, text: &str) -> Outcome {
    let document = toml_edit::Document::parse(text).about(file)?;
    let found = DERIVED.iter().filter_map(|key| {
        let item = key.split('.').try_fold(document.as_item(), |item, word| item.get(word))?;
        let remedy = match *key {
            "coordination" | "queue" => "move it to [deployment.site.1] or [deployment.site.2]",
            _ => {
                "remove it; after `rehome init`, edit the deployment.toml that `rehome hosts` names"
            }
        };
        let what = format!("`{key}` follows from [deployment]");
        Some(mistake(file, text, item.span().map_or(0, |span| span.start), what, remedy))
    });
    let found: Vec<_> = found.collect();
    if found.is_empty() { Ok(()) } else { Err(told(found)) }
}
