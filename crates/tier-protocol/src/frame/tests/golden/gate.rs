//! The messages about gatekeepers, sweeps and takeovers.

use super::*;
use crate::Condition;

pub(super) fn of_gatekeepers_and_sweeps() -> Vec<(&'static str, TierFrame)> {
    let (ask, site, partition, view) = (11, SiteId(2), PARTITION, VIEW);
    let swept = Sweep { slots_left: 9, done: 8, found: 7, repaired: 6, unanswered: 5, ended_ms: 4 };
    let progress = Progress { swept: vec![(site, swept)], ..Progress::default() };
    let message = SweepMessage::Same { slot: vocab::Slot(5) };
    let status = SiteInput::Status {
        view,
        here: SiteState::Serving,
        alive: Vec::new(),
        waiting: Vec::new(),
        steering: Steering::default(),
    };
    let standing = Standing {
        number: 7,
        activating: [site].into(),
        forced: [(site, 3)].into(),
        deleting: [SiteId(3)].into(),
        stopped: [site, SiteId(3)].into(),
    };
    let ordered = SiteInput::Status {
        view,
        here: SiteState::Serving,
        alive: Vec::new(),
        waiting: Vec::new(),
        steering: Steering { standing, ..Steering::default() },
    };
    let going = Progress {
        heard: Some(7),
        activating: vec![site],
        deleting: vec![SiteId(3)],
        ..Progress::default()
    };
    let to = [
        ("status_in_view", status),
        ("status_of_standing_orders", ordered),
        ("link_down_in_view", SiteInput::LinkDown { view, site }),
        ("keeper_ask", SiteInput::GatekeeperAsk { gatekeeper: ReplicaId(1000), ask }),
        ("compare", SiteInput::Order(SiteOrder::Sweep { site })),
        ("sweep_word", SiteInput::Sweep { site, ask, message: message.clone() }),
    ];
    let from = [
        ("gate_progress_swept", GateBound::Progress(Box::new(progress))),
        ("gate_progress_of_orders", GateBound::Progress(Box::new(going))),
        ("gate_sweep_word", GateBound::Sweep { site, ask, message }),
        ("gate_keeper", GateBound::Gatekeeper { ask, is_confirmed: true }),
    ];
    let to = to.into_iter().map(|(name, message)| (name, TierFrame::ToPartition(message)));
    to.chain(
        from.into_iter().map(|(name, message)| (name, TierFrame::ToGate { partition, message })),
    )
    .collect()
}

#[test]
fn reports_of_takeovers_keep_their_bytes() {
    let sites = |told| {
        let mut message = gate_sites();
        if let GateMessage::Sites { condition, .. } = &mut message {
            *condition = Some(Box::new(told));
        }
        TierFrame::Gate(message)
    };
    let merging = Condition {
        is_merging: true,
        merged: vec![7],
        is_return_paused: true,
        evacuates: true,
        silent_after_ms: 600,
        ..Condition::default()
    };
    let taken_over = Condition {
        activated: vec![SiteId(2)],
        outranks: vec![SiteId(3)],
        returned: vec![SiteId(4)],
        restarts: vec![Epoch::of_start(SiteId(5), 2)],
        ..Condition::default()
    };
    let progress = Progress { returned: vec![SiteId(2)], ..Progress::default() };
    let message = GateBound::Progress(Box::new(progress));
    let frames = vec![
        ("gate_sites_merging", sites(merging)),
        ("gate_sites_taken_over", sites(taken_over)),
        ("gate_progress_returned", TierFrame::ToGate { partition: PARTITION, message }),
    ];
    check("takeover.txt", frames, TierFrame::encode_into);
}
