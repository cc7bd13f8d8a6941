//! The state processes of one site, and what tests ask of all of them together.

use std::time::Duration;

use admin_api::StatusReply;

use super::process::Node;
use super::tap::Tap;
use super::wait_for;

/// Patience with a change of view, which takes a few seconds at most.
const SOON: Duration = Duration::from_secs(30);

/// A state process.
pub(crate) struct State {
    pub(crate) node: Node,
    /// A process that the test has killed or stopped is not asked.
    pub(crate) is_up: bool,
    pub(super) tap: Option<Tap>,
}

impl State {
    /// The tap in front of it.
    pub(crate) fn tap(&self) -> &Tap {
        self.tap.as_ref().expect("the site was asked for with taps")
    }
}

/// The state processes of a site, in the order of their start.
#[derive(Default)]
pub(crate) struct Tier {
    pub(crate) states: Vec<State>,
}

impl Tier {
    /// The statuses of the processes that are up.
    pub(crate) fn statuses(&mut self) -> Vec<StatusReply> {
        let up = self.states.iter_mut().filter(|state| state.is_up);
        up.filter_map(|state| state.node.try_status()).collect()
    }

    /// The statuses of the primaries.
    pub(crate) fn led(&mut self) -> Vec<StatusReply> {
        let mut told = self.statuses();
        told.retain(|status| status.view.as_ref().is_some_and(|view| view.role == "primary"));
        told
    }

    /// Calls that live at this site.
    pub(crate) fn active(&mut self) -> u64 {
        self.led().iter().map(|status| status.calls_active).sum()
    }

    /// The sum of a counter over the processes that are up.
    pub(crate) fn counter(&mut self, name: &str) -> u64 {
        self.statuses().iter().filter_map(|status| status.counters.get(name)).sum()
    }

    /// The index of the process that leads a partition.
    pub(crate) fn primary(&mut self, partition: u16) -> usize {
        self.wait_for_role("primary", partition)
    }

    /// The index of a process that follows in a partition.
    pub(crate) fn follower(&mut self, partition: u16) -> usize {
        self.wait_for_role("member", partition)
    }

    fn wait_for_role(&mut self, role: &str, partition: u16) -> usize {
        wait_for(&format!("a {role}"), SOON, || {
            self.states.iter_mut().position(|state| {
                let status = if state.is_up { state.node.try_status() } else { None };
                let view = status.and_then(|status| status.view);
                view.is_some_and(|view| view.role == role && view.partition == partition)
            })
        })
    }

    /// SIGKILL to one process.
    pub(crate) fn kill_state(&mut self, index: usize) {
        self.states[index].node.kill();
        self.states[index].is_up = false;
    }

    /// Starts a process after a kill. It comes back empty, under another id.
    pub(crate) fn start_state(&mut self, index: usize) {
        self.states[index].node.start_again();
        self.states[index].is_up = true;
    }
}
