//! Calls between two SIPp that are answered, held through what the test does, and then hung up.

use std::net::SocketAddr;
use std::time::Duration;

use super::sipp::{Figures, Load, Sipp};
use super::stage::Stage;

/// The caller and the callee of such calls.
pub(crate) struct HeldCalls {
    pub(crate) caller: Sipp,
    callee: Sipp,
    calls: u64,
}

impl HeldCalls {
    /// Starts a callee at `callee`, and a caller that places the load through `edge`.
    pub(crate) fn place(stage: &Stage, callee: SocketAddr, edge: SocketAddr, load: &Load) -> Self {
        let callee = Sipp::callee(stage, "uas_patient", callee, load.calls);
        let caller = Sipp::caller(stage, "uac_hold_logged", stage.address(), edge, load);
        Self { caller, callee, calls: load.calls.into() }
    }

    /// Fails with `why` if a call has ended already.
    #[track_caller]
    pub(crate) fn assert_none_has_ended(&self, why: &str) {
        let so_far = self.caller.figures().expect("SIPp runs");
        assert_eq!(so_far.successful + so_far.failed, 0, "{why}");
    }

    /// Waits until all calls have ended. Returns what the caller counted, and what the callee did.
    pub(crate) fn finish(&mut self, patience: Duration) -> [Figures; 2] {
        [self.caller.finish(patience), self.callee.finish(Duration::from_secs(10))]
    }

    /// Fails unless each call went well at both ends, by the figures of [`Self::finish`].
    #[track_caller]
    pub(crate) fn assert_none_was_lost(&self, [heard, reached]: [Figures; 2]) {
        assert_eq!(heard.successful, self.calls, "a BYE of the caller was not answered");
        assert_eq!(reached.successful, self.calls, "a BYE did not reach the callee");
        assert_eq!(heard.failed + reached.failed, 0);
    }
}
