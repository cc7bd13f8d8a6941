//! The part of the story about the set-top boxes.

use super::{PATIENCE, Story, number};
use crate::demo::boxes::BOXES;
use crate::demo::problem::Problem;

/// What each box is to hear: no state when it subscribes, an update from site 2, and one at home.
const STATES: [&str; 3] = ["", r#"{"release":"4.1"}"#, r#"{"release":"4.2"}"#];

impl Story<'_> {
    /// Returns the bytes that have crossed for them.
    pub(super) fn subscribe_boxes(&mut self) -> Result<u64, Problem> {
        self.progress.begin(format!("lets {BOXES} set-top boxes subscribe at site 1"));
        self.report.boxes = number(BOXES);
        let subscribed = self.wait_until_told(0)?;
        let (one, two) = (self.cluster.site(1), self.cluster.site(2));
        self.wait_counting(PATIENCE, number(subscribed), |_| {
            let copies = two.status()?.subscriptions.dormant.get(&1).copied().unwrap_or(0);
            Ok(usize::try_from(copies).unwrap_or(usize::MAX))
        })?;
        self.progress.done(format!("{subscribed} subscribed"));
        Ok(one.status()?.crossing.bytes_out)
    }

    /// Sets the first or the second update at a site.
    pub(super) fn push_update(&mut self, update: usize, site: u16) -> Result<(), Problem> {
        self.progress.begin(format!("pushes an update to the boxes at site {site} (HTTP)"));
        // A site answers 503 while it looks for the resource at the other one.
        let set = || self.cluster.site(site).set_firmware(STATES[update]);
        if self.stop.wait_for(PATIENCE, || Ok(set().ok()))?.is_none() {
            set()?;
        }
        let told = self.wait_until_told(update)?;
        self.progress.done(format!("{told} told"));
        Ok(())
    }

    pub(super) fn count_boxes(&mut self) {
        self.boxes.work();
        self.report.boxes_told_once = number(self.boxes.with(&STATES));
    }

    fn wait_until_told(&mut self, update: usize) -> Result<usize, Problem> {
        self.wait_counting(PATIENCE, number(BOXES), |story| {
            Ok(story.boxes.with(&STATES[..=update]))
        })
    }
}
