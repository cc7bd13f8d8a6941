//! The transactions of a call that wakes at another site. Nobody retransmitted or listened while
//! the call slept, so that time counts against no peer.

use sip_message::Method;
use vocab::Instant;

use crate::dialog::leg::LegState;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::client_transaction::{Cancel, ClientMachine, ClientTransaction};
use crate::state::local::Local;
use crate::state::next_hop::FALLBACK_T1;
use crate::state::server_transaction::{ServerMachine, ServerTransaction};
use crate::transaction::{Repeat, client, invite_client, invite_server, server};

impl ClientTransaction {
    /// Its peer has given it up by now, or the old home has completed it after its last copy.
    /// Returns whether the caller has to fail it, which does not end an answered call.
    pub(super) fn give_up_overdue(&mut self, now: Instant) -> bool {
        self.is_acknowledged |= self.is_accepted();
        if self.is_in_dialog && self.is_pending() && *self.method() != Method::Bye {
            return true;
        }
        if let ClientMachine::Invite(machine) = &mut self.machine
            && matches!(machine.state, invite_client::State::Calling { .. })
        {
            // The callee may ring, so the INVITE is cancelled like one that has rung for too long.
            machine.state = invite_client::State::Proceeding;
            (self.give_up_at, self.fallback, self.cancel) = (Some(now), None, Cancel::No);
        }
        false
    }
}

impl Call {
    /// No ACK comes for a 2xx this old, and its absence must not end an answered call.
    pub(super) fn forget_overdue_answers(&mut self) {
        for server_tx in &mut self.local.server_txs {
            let leg = server_tx.leg.and_then(|leg| self.crossing.leg(leg));
            let is_confirmed = leg.is_some_and(|it| it.state == LegState::Confirmed);
            server_tx.unacknowledged.take_if(|_| is_confirmed);
        }
    }

    /// A callee may have answered while no site listened. It retransmits its 2xx within T2, so
    /// until then no phone counts as having rung in vain.
    pub(super) fn await_lost_answers(&mut self, env: &Env<'_>) {
        let rings = |it: &ClientTransaction| it.is_invite() && it.is_pending() && !it.is_in_dialog;
        if !self.local.client_txs.iter().any(rings) {
            return;
        }
        let ends = self.crossing.chain.members.iter_mut().flat_map(|member| &mut member.ends);
        let invites = self.local.client_txs.iter_mut().map(|it| &mut it.give_up_at);
        for until in ends.map(|end| &mut end.until).chain(invites).flatten() {
            *until = (*until).max(env.now + env.setting.timers.t2);
        }
    }
}

impl Local {
    /// Starts the timers of open transactions anew, as if their messages were sent now.
    pub(super) fn restart_timers(&mut self, env: &Env<'_>) {
        self.server_txs.iter_mut().for_each(|it| restart_server(it, env));
        self.client_txs.iter_mut().for_each(|it| restart_client(it, env));
    }
}

fn restart(repeat: &mut Repeat, give_up_at: &mut Instant, env: &Env<'_>) {
    let timers = &env.setting.timers;
    *repeat = Repeat { at: repeat.at.map(|_| env.now + timers.t1), interval: timers.t1 };
    *give_up_at = env.now + timers.patience();
}

fn restart_server(server_tx: &mut ServerTransaction, env: &Env<'_>) {
    let end = env.now + env.setting.timers.patience();
    match &mut server_tx.machine {
        ServerMachine::Invite(machine) => {
            if let invite_server::State::Completed { repeat, give_up_at, .. } = &mut machine.state {
                restart(repeat, give_up_at, env);
            }
        }
        ServerMachine::Other(machine) => {
            if let server::State::Trying { end_at, .. } | server::State::Proceeding { end_at, .. } =
                &mut machine.state
            {
                *end_at = end;
            }
        }
    }
    if let Some(answer) = &mut server_tx.unacknowledged {
        restart(&mut answer.repeat, &mut answer.give_up_at, env);
    }
    let series = server_tx.reliable.iter_mut().flat_map(|it| &mut it.series);
    for repeating in series.filter_map(|it| it.repeating.as_mut()) {
        (repeating.at, repeating.give_up_at) = (env.now + env.setting.timers.t1, end);
        repeating.count = 0;
    }
}

fn restart_client(client_tx: &mut ClientTransaction, env: &Env<'_>) {
    let timers = &env.setting.timers;
    match &mut client_tx.machine {
        ClientMachine::Invite(machine) => {
            if let invite_client::State::Calling { repeat, give_up_at } = &mut machine.state {
                restart(repeat, give_up_at, env);
            } else if let invite_client::State::Accepted { end_at } = &mut machine.state
                && !client_tx.is_acknowledged
            {
                *end_at = env.now + timers.patience();
            }
        }
        ClientMachine::Other(machine) => {
            if let client::State::Trying { repeat, give_up_at }
            | client::State::Proceeding { repeat, give_up_at } = &mut machine.state
            {
                restart(repeat, give_up_at, env);
            }
        }
    }
    if let Some(fallback) = &mut client_tx.fallback {
        fallback.at = fallback.at.max(env.now + timers.t1 * FALLBACK_T1);
    }
    client_tx.tried.iter_mut().for_each(|tried| tried.since = env.now);
}
