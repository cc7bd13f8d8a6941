//! Reliable provisional responses and their PRACK (RFC 3262).
//!
//! This module is the outermost layer around a step: `hearing` filters a callee's responses before
//! other code sees them, and `sending` numbers and repeats our responses after a relay has
//! rewritten them. A response that is reliable on both legs is *tied*: the caller's PRACK is passed
//! on to the callee (`prack`). All other responses are acknowledged on their own leg. The state is
//! part of the INVITE's transactions.
//!
//! Deliberately absent: proxied calls, whose phones exchange reliable responses and PRACK end to
//! end.

pub(crate) mod hearing;
pub(crate) mod prack;
pub(crate) mod sending;
pub(crate) mod state;

use std::borrow::Cow;

use sip_message::{HeaderName, Headers, Method, Request, Response};

use crate::crossing::LegState;
use crate::setting::SCHEMA_FLOWS;
use crate::step::{Stepper, kept_request};
use crate::{Call, Input, Setting, chain, media};

/// The option tag.
pub(crate) const TAG: &str = "100rel";

/// Whether all engines could go on with a call that uses the extension.
pub(crate) fn is_spoken(setting: &Setting) -> bool {
    setting.schema_max >= SCHEMA_FLOWS
}

fn requires(headers: &Headers) -> bool {
    headers.has_option_tag(&HeaderName::Require, TAG)
}

fn supports(headers: &Headers) -> bool {
    headers.has_option_tag(&HeaderName::Supported, TAG) || requires(headers)
}

fn rseq_of(headers: &Headers) -> Option<u32> {
    str::from_utf8(headers.get(&HeaderName::RSeq)?).ok()?.trim().parse().ok()
}

/// Adds the option tag to a header. All tags share one line, since some peers read only the first.
pub(crate) fn name_in(headers: &mut Headers, name: HeaderName) {
    let mut tags = headers.option_tags(&name);
    tags.push(TAG.into());
    headers.set(name, tags.join(&b", "[..]));
}

/// A callee is offered the extension if its caller has it. Otherwise it has to ask for it, since
/// it might want a password for the PRACK that only the caller has.
pub(crate) fn pass_support(setting: &Setting, from: &Request, to: &mut Headers) {
    if from.method == Method::Invite && is_spoken(setting) && supports(&from.headers) {
        name_in(to, HeaderName::Supported);
    }
}

/// The header in which an INVITE of ours has to name the extension, if a 421 demands it (RFC 3261
/// §21.4.16). A callee for which Supported was not enough gets Require.
pub(crate) fn demanded(step: &Stepper<'_>, index: usize, refusal: &Response) -> Option<HeaderName> {
    if refusal.status.code() != 421 || !requires(&refusal.headers) || !is_spoken(step.setting) {
        return None;
    }
    let invite = kept_request(&step.call.local.askings[index].request().bytes)?;
    let mut names = [HeaderName::Supported, HeaderName::Require].into_iter();
    names.find(|name| !invite.headers.has_option_tag(name, TAG))
}

/// Runs the SIP work of a step, and the work on its sound.
pub(crate) fn around(
    step: &mut Stepper<'_>,
    input: Input<'_>,
    sip: impl FnOnce(&mut Stepper<'_>, Input<'_>),
) {
    let sifted: Cow<'_, Response>;
    let mut input = input;
    if let Input::Response { response, source } = input {
        let Some(response) = hearing::sift(step, response) else { return };
        sifted = response;
        input = Input::Response { response: &sifted, source };
    }
    let is_due = matches!(input, Input::Due);
    let repeated = if is_due { sending::repeat(step) } else { Vec::new() };
    media::around(step, input, |step| {
        if is_due {
            sending::give_up(step);
        }
        sip(step, input);
        if step.call.is_reliable() {
            if let Input::Response { response, .. } = input {
                hearing::follow(step, response);
            }
            chain::run(step);
            prack::answer_orphans(step);
            offer_news(step);
        }
    });
    if step.call.is_reliable() {
        sending::gate(step);
        repeated.into_iter().for_each(|packet| step.send(packet));
    }
}

/// Where only one leg could exchange descriptions before the answer, a phone is left with an old
/// one. It gets the newest in a re-INVITE, as soon as it may.
fn offer_news(step: &mut Stepper<'_>) -> Option<()> {
    let Call { crossing, local, .. } = &mut *step.call;
    let is_free =
        |leg| local.open_invite_to(leg).is_none() && local.open_invite_from(leg).is_none();
    let is_behind = |leg| {
        local.servings.iter().flat_map(|it| &it.reliable).any(|it| it.behind.contains(&leg))
            || local
                .askings
                .iter()
                .any(|it| it.leg == leg && it.reliable.iter().any(|it| it.is_behind))
    };
    let leg = crossing.legs.iter_mut().find(|leg| {
        leg.state == LegState::Confirmed
            && is_behind(leg.id)
            && is_free(leg.id)
            && leg.peer.is_none_or(is_free)
    })?;
    leg.has_news = true;
    let id = leg.id;
    for sending in local.servings.iter_mut().flat_map(|it| &mut it.reliable) {
        sending.behind.retain(|leg| *leg != id);
    }
    for heard in local.askings.iter_mut().filter(|it| it.leg == id).flat_map(|it| &mut it.reliable)
    {
        heard.is_behind = false;
    }
    step.refresh(id);
    Some(())
}

/// After a take-over, the dead site may have sent and heard numbers that this state lacks.
pub(crate) fn doubt_numbers(step: &mut Stepper<'_>) {
    let local = &mut step.call.local;
    local.askings.iter_mut().flat_map(|it| &mut it.reliable).for_each(|it| it.is_unsure = true);
    for serving in &mut local.servings {
        let invite = serving.request.as_ref().and_then(kept_request);
        let is_possible = is_spoken(step.setting) && invite.is_some_and(|it| supports(&it.headers));
        if is_possible || serving.reliable.is_some() {
            serving.reliable.get_or_insert_default().is_unsure = true;
        }
    }
}

impl Call {
    /// Whether any INVITE of the call uses the extension.
    pub(crate) fn is_reliable(&self) -> bool {
        self.local.servings.iter().any(|it| it.reliable.is_some())
            || self.local.askings.iter().any(|it| !it.reliable.is_empty())
    }

    /// Whether a call that crosses while it rings has used numbers since `before`.
    pub(crate) fn has_new_rseq(&self, before: &Self) -> bool {
        let numbers = |call: &Self| -> Vec<u32> {
            let sent = call.local.servings.iter().flat_map(|it| &it.reliable);
            let heard = call.local.askings.iter().flat_map(|it| &it.reliable);
            sent.flat_map(|it| &it.series)
                .map(|it| it.rseq)
                .chain(heard.map(|it| it.rseq))
                .collect()
        };
        self.crossing.legs.iter().any(|leg| leg.is_early) && numbers(self) != numbers(before)
    }
}
