//! Says what each host of a deployment's file would run, without making a deployment.
//!
//! The simulator takes its processes from here, so it runs what `rehome init` would install.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use node_config::Config;
use node_config::sections::applications::Compiled;
use node_config::source::Source;

use crate::Outcome;
use crate::install::Installed;
use crate::proposal::{Proposal, Trial};

/// What one host would run.
#[derive(Debug)]
pub struct HostPreview {
    /// The host's name.
    pub name: String,
    /// The host's site; 0 for a witness.
    pub site: u16,
    /// Where the other hosts reach the host.
    pub private: IpAddr,
    /// Where phones reach the host.
    pub public: IpAddr,
    /// The configuration of each process of Rehome, by the name of the process.
    pub configs: BTreeMap<&'static str, Config>,
    /// Whether the host runs rtpengine.
    pub has_relay: bool,
    /// Whether the host runs BIRD.
    pub has_bird: bool,
}

/// Expands and checks the text of a deployment's file for each of its hosts. `secret` has 64
/// hexadecimal digits.
///
/// The working directory changes during the call, and the files that the configurations name are
/// gone after it.
pub fn preview(text: &str, secret: &str) -> Outcome<Vec<HostPreview>> {
    let file = Path::new(crate::home::WORKING_COPY);
    let proposal = Proposal::read(file, text.into(), &Proposal::default())?;
    let hosts = Trial::with_secret(secret)?.check(&proposal, &Compiled::default())?;
    Ok(hosts.into_iter().map(preview_of).collect())
}

/// Runs a job on what an engine would make of a deployment's file, which need not be applied. At a
/// host, the configuration has that host's users and objects.
pub fn with_engine_of<T>(
    file: &Path,
    compiled: &Compiled,
    job: impl FnOnce(Config) -> Outcome<T>,
) -> Outcome<T> {
    let home = crate::Home::find();
    let store = home.store().ok();
    let known = store.as_ref().map(Proposal::in_force).transpose()?.unwrap_or_default();
    let text = Source::read(file).map_err(|mistake| mistake.to_string())?.text.0;
    let proposal = Proposal::read(file, text, &known)?;
    let trial = Trial::new()?;
    let hosts = trial.check(&proposal, compiled)?;
    let engine = crate::proposal::engine(&hosts).ok_or("no host of this file works on calls")?;
    let config = match store {
        Some(_) => engine.clone().with_directory_in(&home.0),
        None => engine.clone(),
    };
    trial.among_files(|| job(config))
}

fn preview_of(installed: Installed) -> HostPreview {
    let Installed { layout, host, configs, rtpengine, bird, .. } = installed;
    HostPreview {
        site: host.site,
        private: layout.ip(&host.address),
        public: layout.ip(host.public()),
        name: host.name,
        configs,
        has_relay: rtpengine.is_some(),
        has_bird: bird.is_some(),
    }
}
