//! What a step has to know of other calls and of the directory before an outside leg may leave.
//!
//! A meter answers at once. If it has to guess, its engine throws the step away, finds the truth
//! out, and runs the step again. So no call has a state in which it waits for its bounds.

use std::sync::Arc;

use admission::{Bounds, Reached, User};
use sip_message::Uri;
use vocab::Label;

/// The engine's knowledge of payers and their calls.
pub trait Meter {
    /// The user with this address, if there is one.
    ///
    /// # Errors
    /// When the directory has never said.
    fn user(&self, uri: &Uri) -> Result<Option<Arc<User>>, DirectoryAway>;

    /// The bound that has no room for one more leg with this label. The call that is stepped has
    /// `own` such legs at this moment.
    fn reached(&self, label: Label, bounds: Bounds, own: usize) -> Option<Reached>;
}

/// The directory has not answered in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DirectoryAway;
