//! Tells a step what it needs to judge an outside leg: its user, and the counts of its labels.
//!
//! Only the step knows that a leg leaves, and who pays. Where the engine cannot answer at once, it
//! notes what was lacking and throws the step away. The turn keeps its lock while the directory or
//! the partitions answer, and is then worked again (`counting`).

use std::cell::RefCell;
use std::sync::Arc;

use admission::{Admission, Name, Question, Reached, Stop, User};
use call::{DirectoryAway, Meter};
use sip_message::Uri;
use tier_protocol::RecordHeader;
use vocab::{Instant, Label};

use crate::bounds::Bounds;

/// What a step has lacked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Lack {
    /// This user, who is waited for until then.
    User(Name, Instant),
    /// The present counts of these labels.
    Counts(Vec<Label>),
}

/// What a turn has found out for its step so far.
#[derive(Debug)]
pub(crate) struct Metered {
    /// When the step first lacked something.
    pub(crate) since: Instant,
    /// The labels that the partitions were asked for. No turn asks twice.
    pub(crate) counted: Vec<Label>,
}

/// The meter of one step.
pub(crate) struct Gauge<'a> {
    now: Instant,
    bounds: &'a Bounds,
    admission: Option<&'a Admission>,
    /// The labels of the call's own record, which the partitions have counted too.
    stored: &'a [Label],
    metered: Option<&'a Metered>,
    lack: RefCell<Option<Lack>>,
}

impl<'a> Gauge<'a> {
    pub(crate) fn new(
        now: Instant,
        bounds: &'a Bounds,
        admission: Option<&'a Admission>,
        header: Option<&'a RecordHeader>,
        metered: Option<&'a Metered>,
    ) -> Self {
        let stored = header.map_or(&[][..], |header| &header.labels);
        Self { now, bounds, admission, stored, metered, lack: RefCell::new(None) }
    }

    /// What the step has lacked. If there is anything, the step rests on a guess.
    pub(crate) fn take_lack(&self) -> Option<Lack> {
        self.lack.take()
    }
}

impl Meter for Gauge<'_> {
    fn user(&self, uri: &Uri) -> Result<Option<Arc<User>>, DirectoryAway> {
        let Some(admission) = self.admission else { return Ok(None) };
        let since = self.metered.map_or(self.now, |metered| metered.since);
        match admission.payer(uri, since, self.now) {
            Ok(user) => Ok(user),
            Err(Stop::Waits(Question::WhoIs(name), until)) => {
                self.lack.replace(Some(Lack::User(name, until)));
                Ok(None)
            }
            Err(Stop::Waits(..) | Stop::Refused(_)) => Err(DirectoryAway),
        }
    }

    fn reached(&self, label: Label, bounds: admission::Bounds, own: usize) -> Option<Reached> {
        let is_counted = self.metered.is_some_and(|metered| metered.counted.contains(&label));
        if is_counted || self.bounds.is_good(self.now, label, bounds) {
            let stored = self.stored.iter().filter(|stored| **stored == label).count();
            return self.bounds.reached(label, bounds, stored, own);
        }
        if let Lack::Counts(labels) = self.lack.borrow_mut().get_or_insert(Lack::Counts(Vec::new()))
            && !labels.contains(&label)
        {
            labels.push(label);
        }
        None
    }
}
