//! An application in Python records both sides of a call, and gets a copy of each.

use std::net::SocketAddr;
use std::path::Path;

use super::SOON;
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::phone::Event::{Incoming, Talking};
use crate::phone::{Outcome, Phone};
use crate::script::{self, Script};
use crate::{office, scenarios};

pub(super) fn serve(stage: &Stage) -> (Script, SocketAddr) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/phones/voice/listener.py");
    let (folder, at) = (stage.path("recordings1"), stage.address());
    (Script::serve(stage, "listener.py", script::python(&file).arg(folder), at), at)
}

pub(super) fn hears_both(listener: &mut Script, caller: &mut Phone, bob: &mut Phone) -> Outcome {
    let mut says = |line: &str| wait_until(line, SOON, || listener.has_said(line));
    let ours = caller.call("600")?;
    let theirs = bob.new_call(Incoming)?;
    bob.tell("answer", theirs)?;
    bob.wait(Talking, theirs)?;
    says("caller is copied");
    says("next is copied");
    says(&format!("the WebSocket has {} Hz", caller.tone));
    says(&format!("RTP has {} Hz", bob.tone));
    office::hear_each_other(caller, bob)?;
    scenarios::hang_up((bob, theirs), (caller, ours))?;
    says("the WebSocket closes with 1000");
    says(&format!("caller.wav has {} Hz", caller.tone));
    says(&format!("next.wav has {} Hz", bob.tone));
    Ok(())
}
