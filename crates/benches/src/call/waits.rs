//! The wait for the backup site at the level `acknowledged`, as the site itself counts it.
//!
//! The site has only a sum, so there is a mean and no percentile.

use super::rig::Admin;

/// The waits in a set-up: that of the onward INVITE, and that of the 200.
pub(super) const IN_A_SET_UP: f64 = 2.0;

/// The counters of a site at one moment.
#[derive(Clone, Copy)]
pub(super) struct Waits {
    pub(super) protected: u64,
    pub(super) unprotected: u64,
    pub(super) waited_ms: u64,
}

impl Waits {
    pub(super) fn of(admin: &Admin) -> Result<Self, String> {
        let status = admin.status()?;
        let count = |name: &str| {
            let count = status["protection"]["link"][name].as_u64();
            count.ok_or_else(|| format!("the status of site 1 lacks `{name}`"))
        };
        Ok(Self {
            protected: count("protected_puts")?,
            unprotected: count("unprotected_puts")?,
            waited_ms: count("waited_ms")?,
        })
    }

    /// The mean wait of a put since then. A site that has stopped waiting looks quicker than its
    /// level is, so that is an error.
    pub(super) fn mean_ms_since(self, earlier: Self) -> Result<f64, String> {
        let protected = self.protected.saturating_sub(earlier.protected);
        let unprotected = self.unprotected.saturating_sub(earlier.unprotected);
        if unprotected * 100 >= protected {
            return Err(format!("{protected} puts waited for the backup, and {unprotected} not"));
        }
        Ok(self.waited_ms.saturating_sub(earlier.waited_ms) as f64 / protected as f64)
    }
}
