//! Dialogs without a call (RFC 6665, 3515): `served`, `notifier` and `notifying` are the notifier,
//! `subscriber` is the subscriber. This module sorts what comes in between the two.
//!
//! Each has a [`Leg`], so that it is reached as the phone of a call is. That leg is not among those
//! of the call, so that accounting, bounds, session timers and sound know nothing of it.
//! Deliberately absent: several subscriptions in one dialog (§4.5.2), and forks of a SUBSCRIBE.

mod notifier;
pub(crate) mod notifying;
pub(crate) mod served;
pub(crate) mod subscriber;
pub(crate) mod terms;

use std::collections::VecDeque;

use sip_message::{Headers, Request, Response};
use vocab::Peer;

use super::resource;
use crate::dialog::leg::Leg;
use crate::message::fields::{from_tag, to_tag};
use crate::message::header_rules;
use crate::message::routing::Outgoing;
use crate::outgoing::{Launch, sips};
use crate::query::Known;
use crate::state::client_transaction::{ClientMachine, ClientTransaction, Purpose};
use crate::state::news::{News, Notable};
use crate::stepper::Stepper;
use crate::transaction::{ServerKey, client};

/// Takes a request if it belongs to a subscription of this record.
pub(crate) fn takes(
    step: &mut Stepper<'_>,
    request: &Request,
    key: &ServerKey,
    source: Peer,
) -> bool {
    served::on_request(step, request, key, source).is_some()
        || subscriber::on_request(step, request, key, source).is_some()
}

/// A response to a request of [`Purpose::Subscription`]; `None` if none came in time.
pub(crate) fn on_response(step: &mut Stepper<'_>, index: usize, response: Option<&Response>) {
    if response.is_some_and(|response| response.status.is_provisional()) {
        return;
    }
    let client_tx = &mut step.call.local.client_txs[index];
    let (leg, cseq) = (client_tx.leg, client_tx.cseq);
    // A repeated response finds no transaction and is dropped, so timer K would only cost a turn.
    abandon(client_tx);
    // The answer to the challenge of a trunk has used a number of its own.
    for (_, dialog) in step.call.crossing.dialogs_mut().filter(|(of, _)| *of == leg) {
        dialog.local_cseq = dialog.local_cseq.max(cseq);
    }
    notifying::on_response(step, leg, response);
    subscriber::on_response(step, leg, response);
}

pub(crate) fn fire(step: &mut Stepper<'_>) {
    notifying::fire(step);
    subscriber::fire(step);
    resource::fire(&mut step.call.crossing.resource, &step.env);
}

pub(crate) fn take_over(step: &mut Stepper<'_>, has_transactions: bool) {
    notifying::take_over(step);
    let clients = &mut step.call.crossing.clients;
    subscriber::take_over(clients, has_transactions, &step.env, &mut step.news);
}

/// Ends what a record has that breaks its engines. A watcher may subscribe again later.
pub(crate) fn tear_down(step: &mut Stepper<'_>) {
    notifying::end_now(step, "probation");
    step.call.crossing.clients.clear();
    step.call.crossing.resource = None;
}

fn abandon(client_tx: &mut ClientTransaction) {
    if let ClientMachine::Other(machine) = &mut client_tx.machine {
        machine.state = client::State::Terminated;
    }
}

fn note(leg: u16, what: Notable, news: &mut VecDeque<News>) {
    news.push_back(News::Subscription { leg, what });
}

/// Whether a request has the identifiers of this leg's dialog, as far as they are known.
fn is_within(known: Known<'_>, leg: &Leg, request: &Request) -> bool {
    let (headers, dialog) = (&request.headers, &leg.dialogs[0]);
    let ours = known.tag(leg.site, dialog.local_tag);
    to_tag(headers).is_some_and(|tag| tag.eq_ignore_ascii_case(ours.as_bytes()))
        && (dialog.remote_tag.is_none() || dialog.remote_tag == from_tag(headers))
        && headers.call_id().is_ok_and(|id| *id == known.call_id(leg))
}

/// Completes the headers of a message that leaves on a leg.
fn edit(leg: &Leg, headers: &mut Headers) {
    header_rules::apply(&leg.edits, headers);
    if leg.dialogs[0].peer_flow.as_ref().is_some_and(|peer_flow| peer_flow.is_sips) {
        sips::raise_contact(headers);
    }
}

/// The transaction of a request with the leg's present CSeq.
fn launch(leg: &Leg, mut outgoing: Outgoing, branch: u16) -> Launch {
    edit(leg, &mut outgoing.request.headers);
    let (dialog, purpose) = (&leg.dialogs[0], Purpose::Subscription);
    let (cseq, is_in_dialog) = (dialog.local_cseq, dialog.remote_tag.is_some());
    Launch { outgoing, branch, cseq, leg: leg.id, fork: 0, purpose, is_in_dialog }
}
