//! The applications that a program was built with, and how each is made from its section.

use std::sync::Arc;

use interface::Application;
use interface::host::Deployed;
use serde::Deserialize;
use serde::de::value::UnitDeserializer;

use super::Kind;
use super::section::{COMMON_KEYS, Section};
use crate::check::Findings;
use crate::mistake::nearest;

/// The applications that a program was built with.
#[derive(Clone, Default)]
pub struct Compiled {
    applications: Vec<(&'static str, Make, Reads)>,
    servlets: Vec<Arc<dyn servlet::Application>>,
    pub(crate) packages: Vec<Arc<dyn interface::Package>>,
}

type Make = fn(&Section<'_>) -> Result<Kind, Unmade>;
type Reads = fn(&Section<'_>, &str) -> bool;

/// Why an application could not be made.
enum Unmade {
    /// The section does not have the type of its settings.
    Type(toml::de::Error),
    /// It reads none of these keys, each given by its path in the section.
    Unknown(Vec<String>),
    /// It gave this reason itself.
    Refused(String),
}

impl Compiled {
    /// Adds an application at the end of the chain.
    pub fn add<A: Application>(&mut self) {
        self.applications.push((A::NAME, make::<A>, reads::<A>));
    }

    /// Adds an application that is written on `servlet`.
    pub fn add_servlet(&mut self, servlet: Arc<dyn servlet::Application>) {
        self.servlets.push(servlet);
    }

    /// Adds an event package, in place of any other one with its name.
    pub fn add_package(&mut self, package: Arc<dyn interface::Package>) {
        self.packages.push(package);
    }

    /// The names of all, servlets last.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.applications().chain(self.servlets())
    }

    pub(super) fn applications(&self) -> impl Iterator<Item = &str> {
        self.applications.iter().map(|(name, ..)| *name)
    }

    pub(super) fn servlets(&self) -> impl Iterator<Item = &str> {
        self.servlets.iter().map(|servlet| servlet.name())
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    /// Whether a key of the section is one of the settings of an application in Rust.
    pub(super) fn reads(&self, section: &Section<'_>, key: &str) -> bool {
        self.applications
            .iter()
            .any(|(name, _, reads)| *name == section.name && reads(section, key))
    }

    /// Makes the application that `section` is named after.
    pub(super) fn make(
        &self,
        section: &Section<'_>,
        is_retired: bool,
        findings: &mut Findings<'_>,
    ) -> Option<Kind> {
        let name = section.name;
        let made = match self.applications.iter().find(|(known, ..)| *known == name) {
            Some((_, make, _)) => make(section),
            None if section.table.get_ref().is_empty() => {
                let servlet = self.servlets.iter().find(|servlet| servlet.name() == name)?;
                Ok(Kind::Servlet(servlet.clone()))
            }
            None => {
                let keys = section.table.get_ref().keys();
                Err(Unmade::Unknown(keys.map(|key| key.get_ref().to_string()).collect()))
            }
        };
        match made {
            Ok(kind) => return Some(kind),
            Err(_) if is_retired && !section.is_written => {
                let what = format!(
                    "`{name}` is not in `order` and lacks its settings, so it does not run: calls \
                     that still have it get no service"
                );
                findings.warning(&["applications", "order"], &what);
            }
            Err(unmade) => report(section, unmade, findings),
        }
        None
    }
}

/// Serde names no fields of a type, so the settings are offered this one key.
fn reads<A: Application>(section: &Section<'_>, key: &str) -> bool {
    let mut alone = section.table.clone();
    for other in section.table.get_ref().keys() {
        let other: &str = other.get_ref();
        if other != key {
            alone.get_mut().remove(other);
        }
    }
    let mut is_ignored = false;
    let read: Result<A::Settings, _> =
        serde_ignored::deserialize(toml::de::Deserializer::from(alone), |_| is_ignored = true);
    let is_unknown = read.is_err_and(|error| error.message().starts_with("unknown field"));
    !is_ignored && !is_unknown && size_of::<A::Settings>() > 0
}

fn make<A: Application>(section: &Section<'_>) -> Result<Kind, Unmade> {
    // A mistyped key is a mistake even where the author forgot `deny_unknown_fields`.
    let mut unknown = Vec::new();
    let note = |path: serde_ignored::Path<'_>| unknown.push(path.to_string().replace("?.", ""));
    let settings = serde_ignored::deserialize(section.deserializer(), note).or_else(|error| {
        // TOML has no way to write `()`, so an empty section stands for it.
        let unit = A::Settings::deserialize(UnitDeserializer::<toml::de::Error>::new());
        unit.ok().filter(|_| section.table.get_ref().is_empty()).ok_or(Unmade::Type(error))
    });
    if !unknown.is_empty() {
        return Err(Unmade::Unknown(unknown));
    }
    A::new(settings?).map(Deployed::of).map(Kind::Rust).map_err(Unmade::Refused)
}

fn report(section: &Section<'_>, unmade: Unmade, findings: &mut Findings<'_>) {
    let name = section.name;
    let path = ["application", name];
    let remedy = match section.is_written {
        true => format!("mend its settings in [application.{name}]"),
        false => format!("add [application.{name}], or leave it out of `applications.order`"),
    };
    match unmade {
        Unmade::Type(error) if section.is_written => findings.wrong_type(&error),
        Unmade::Type(error) => {
            let what = format!("`{name}` needs settings: {}", error.message().trim());
            findings.mistake(&path, what, &remedy);
        }
        Unmade::Refused(reason) => {
            findings.mistake(&path, format!("`{name}` cannot start: {reason}"), &remedy);
        }
        Unmade::Unknown(keys) => {
            for key in keys {
                let path: Vec<&str> = path.into_iter().chain(key.split('.')).collect();
                let remedy = match nearest(&key, &COMMON_KEYS) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => "remove it, or spell it as the application does".into(),
                };
                findings.mistake(&path, format!("`{name}` has no setting `{key}`"), &remedy);
            }
        }
    }
}
