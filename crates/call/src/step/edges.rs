//! Ends the SIP work of a step with what the loss of an edge asks of the record (decision 56).

use sip_message::Method;

use crate::io::input_output::Input;
use crate::records::trunk::registration;
use crate::state::client_transaction::Purpose;
use crate::stepper::Stepper;
use crate::ua::ring_recovery::Next;

pub(super) fn follow(step: &mut Stepper<'_>, input: Input<'_>) {
    let edges = &step.env.setting.edges;
    let recovers = step.call.local.client_txs.iter().any(|it| it.lost_ring.is_some())
        || step.call.crossing.legs.iter().any(|leg| leg.is_changing_edge());
    if !edges.are_fixed() && edges.lost.is_empty() && !recovers {
        return;
    }
    let wakes = matches!(input, Input::Activate | Input::Resume { .. });
    let is_nudged = wakes || matches!(input, Input::Nudged);
    if is_nudged {
        step.call.suspect_lost_rings(wakes, &step.env);
        step.call.seek_other_edge(&step.env, &mut step.effects);
        let trunk = step.call.crossing.registration.as_ref();
        let is_idle = trunk.is_some_and(|it| it.attempt.is_none() && it.failures == 0);
        if is_idle && step.call.way_to_trunk().is_some_and(|way| edges.has_lost(way)) {
            registration::drive(step, |it| it.refresh());
        }
    }
    for index in 0..step.call.local.client_txs.len() {
        match step.call.recover_ring(index, &step.env, &mut step.effects) {
            Some(Next::Launch(launch, lost_ring)) => {
                step.launch(*launch);
                let launched = step.call.local.client_txs.last_mut();
                launched.expect("a launch adds a transaction").lost_ring = lost_ring;
            }
            Some(Next::Bye { leg, fork }) => {
                step.ask_within(leg, fork, &Method::Bye, Purpose::Ending, |_, _| {});
            }
            None => {}
        }
    }
    step.call.plan_to_replace_other_answer(&step.env);
    step.call.forget_needless_answers(&step.env);
    if let Some(leg) = step.call.leg_to_retarget(is_nudged, &step.env) {
        step.refresh(leg);
    }
    step.call.hold_stopping_edge(&step.env, &mut step.effects);
}
