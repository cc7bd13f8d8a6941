//! Dialogs without a call (RFC 6665, 3515): `served` and `notifying` are the notifier, `client` is
//! the subscriber. This module sorts what comes in between the two.
//!
//! Each has a [`Leg`], so that it is reached as the phone of a call is. That leg is not among those
//! of the call, so that accounting, bounds, session timers and sound know nothing of it.
//! Deliberately absent: several subscriptions in one dialog (§4.5.2), and forks of a SUBSCRIBE.

pub(crate) mod client;
pub(crate) mod notifying;
pub(crate) mod served;
pub(crate) mod state;
pub(crate) mod terms;

use interface::protocol::Happened;
use interface::{RESOURCES, Why};
use sip_message::{Headers, Request, Response};
use vocab::{CallKey, Instant};

use crate::b2bua::Launch;
use crate::call::{from_tag, to_tag};
use crate::chain::News;
use crate::compose::{Answer, Outgoing};
use crate::crossing::{Crossing, Leg};
use crate::local::{Asking, ClientMachine, Purpose};
use crate::step::{Known, Stepper};
use crate::transaction::{self, ServerKey};
use crate::{Call, Peer, headers};

/// What an engine needs to know of a watcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watching<'a> {
    /// The name of its resource.
    pub name: &'a str,
    /// The record of its resource.
    pub resource: CallKey,
    /// The newest version that it has heard of. It sees to it by itself that its phone is told.
    pub version: u64,
    /// It keeps no state, and needs [`Input::News`](crate::Input::News) now, of any version.
    pub wants: bool,
}

/// What the application of such a leg hears.
pub(crate) enum Notable {
    Answered,
    Failed(Box<Answer>),
    /// The final status of a later PUBLISH.
    Published(u16),
    /// A NOTIFY that has yet to be answered.
    Notified {
        serving: u16,
        request: Box<Request>,
    },
    Ended(Why),
    /// It has ended, and no other leg ends because of it.
    Done(Why),
}

impl Call {
    /// What it watches, if this is the record of a subscription.
    #[must_use]
    pub fn watching(&self) -> Option<Watching<'_>> {
        let it = self.crossing.subscription.as_ref()?;
        let (name, version, wants) = (&it.resource, it.known, it.wants_news());
        Some(Watching { name, resource: it.resource_key?, version, wants })
    }

    /// Whether the record holds anything that a version without subscriptions cannot work.
    pub(crate) fn knows_of_events(&self) -> bool {
        let chain = &self.crossing.chain;
        let mut waiting = chain.members.iter().flat_map(|member| &member.waiting);
        self.crossing.is_of_events()
            || self.local.askings.iter().any(|asking| asking.purpose == Purpose::Subscription)
            || chain.questions.iter().any(|open| open.service == RESOURCES)
            || waiting.any(|waiting| {
                matches!(&waiting.event,
                    Happened::Refused { action, .. } if action.is_outside_calls())
            })
    }
}

impl Crossing {
    pub(crate) fn subscription_legs(&self) -> impl Iterator<Item = &Leg> {
        self.subscription.iter().map(|it| &it.leg).chain(self.clients.iter().map(|it| &it.leg))
    }

    pub(crate) fn subscription_legs_mut(&mut self) -> impl Iterator<Item = &mut Leg> {
        let clients = self.clients.iter_mut().map(|it| &mut it.leg);
        self.subscription.iter_mut().map(|it| &mut it.leg).chain(clients)
    }

    /// Whether it has a subscription of either side, or is a resource.
    pub(crate) fn is_of_events(&self) -> bool {
        self.subscription.is_some() || !self.clients.is_empty() || self.resource.is_some()
    }

    pub(crate) fn next_deadline_of_events(&self) -> Option<Instant> {
        let served = self.subscription.as_ref().and_then(|it| it.next_deadline());
        let resource = self.resource.as_ref().and_then(|it| it.next_deadline());
        self.clients.iter().map(state::Client::next_deadline).chain(served).chain(resource).min()
    }
}

/// Takes a request if it belongs to a subscription of this record.
pub(crate) fn takes(
    step: &mut Stepper<'_>,
    request: &Request,
    key: &ServerKey,
    source: Peer,
) -> bool {
    served::on_request(step, request, key, source).is_some()
        || client::on_request(step, request, key, source).is_some()
}

/// A response to a request of [`Purpose::Subscription`]; `None` if none came in time.
pub(crate) fn on_response(step: &mut Stepper<'_>, index: usize, response: Option<&Response>) {
    if response.is_some_and(|response| response.status.is_provisional()) {
        return;
    }
    let asking = &mut step.call.local.askings[index];
    let (leg, cseq) = (asking.leg, asking.cseq);
    // A repeated response finds no transaction and is dropped, so timer K would only cost a turn.
    abandon(asking);
    // The answer to the challenge of a trunk has used a number of its own.
    for (_, dialog) in step.call.crossing.dialogs_mut().filter(|(of, _)| *of == leg) {
        dialog.local_cseq = dialog.local_cseq.max(cseq);
    }
    notifying::on_response(step, leg, response);
    client::on_response(step, leg, response);
}

pub(crate) fn fire(step: &mut Stepper<'_>) {
    notifying::fire(step);
    client::fire(step);
    crate::resource::fire(step);
}

pub(crate) fn take_over(step: &mut Stepper<'_>) {
    notifying::take_over(step);
    client::take_over(step);
}

/// Ends what a record has that breaks its engines. A watcher may subscribe again later.
pub(crate) fn tear_down(step: &mut Stepper<'_>) {
    notifying::end_now(step, "probation");
    step.call.crossing.clients.clear();
    step.call.crossing.resource = None;
}

fn abandon(asking: &mut Asking) {
    if let ClientMachine::Other(machine) = &mut asking.machine {
        machine.state = transaction::client::State::Terminated;
    }
}

fn note(step: &mut Stepper<'_>, leg: u16, what: Notable) {
    step.news.push_back(News::Subscription { leg, what });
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
    headers::apply(&leg.edits, headers);
    if leg.dialogs[0].line.as_ref().is_some_and(|line| line.is_sips) {
        crate::sips::raise_contact(headers);
    }
}

/// The transaction of a request with the leg's present CSeq.
fn launch(leg: &Leg, mut outgoing: Outgoing, branch: u16) -> Launch {
    edit(leg, &mut outgoing.request.headers);
    let (dialog, purpose) = (&leg.dialogs[0], Purpose::Subscription);
    let (cseq, is_in_dialog) = (dialog.local_cseq, dialog.remote_tag.is_some());
    Launch { outgoing, branch, cseq, leg: leg.id, fork: 0, purpose, is_in_dialog }
}
