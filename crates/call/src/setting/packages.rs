//! The event packages that an engine knows (RFC 6665 §7).

use interface::Package;

use super::Setting;

/// The package `update` where no other one has that name: any body, and the last one counts.
struct Update;

impl Package for Update {
    fn name(&self) -> &str {
        "update"
    }
}

impl Setting {
    /// The full name of a resource: it is of the package `update` unless it names another one.
    #[must_use]
    pub fn resource_name(&self, name: &str) -> String {
        match self.package_of(name) {
            Some(_) => name.to_owned(),
            None => format!("{}:{name}", Update.name()),
        }
    }

    pub(crate) fn all_packages(&self) -> impl Iterator<Item = &dyn Package> {
        let lacks_update = self.packages.iter().all(|package| package.name() != Update.name());
        let update = lacks_update.then_some::<&dyn Package>(&Update);
        self.packages.iter().map(AsRef::as_ref).chain(update)
    }

    /// The package of a resource, and the name without it.
    pub(crate) fn package_of<'n>(&self, resource: &'n str) -> Option<(&dyn Package, &'n str)> {
        let (package, name) = resource.split_once(':')?;
        Some((self.all_packages().find(|known| known.name() == package)?, name))
    }
}
