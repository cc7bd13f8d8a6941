//! The outermost stage of a step: reliable provisional responses (RFC 3262) are filtered before the
//! SIP work, and numbered after the media stage.

use std::borrow::Cow;

use sip_message::Response;

use super::{edges, media};
use crate::container::chain;
use crate::io::input_output::Input;
use crate::roles::b2bua::prack;
use crate::stepper::Stepper;
use crate::ua::prack::{offer_news, uac, uas};

/// Runs the SIP work of a step, and the work on its sound.
pub(crate) fn around(
    step: &mut Stepper<'_>,
    input: Input<'_>,
    sip: impl FnOnce(&mut Stepper<'_>, Input<'_>),
) {
    let sifted: Cow<'_, Response>;
    let mut input = input;
    if let Input::Response { response, source } = input {
        let Some(response) = uac::sift(step, response) else { return };
        sifted = response;
        input = Input::Response { response: &sifted, source };
    }
    let is_due = matches!(input, Input::Due);
    let repeated = if is_due { step.call.local.repeat_reliable(&step.env) } else { Vec::new() };
    media::around(step, input, |step| {
        if is_due {
            uas::give_up(step);
        }
        sip(step, input);
        edges::follow(step, input);
        if step.call.is_reliable() {
            if let Input::Response { response, .. } = input {
                uac::follow(step, response);
            }
            chain::run(step);
            prack::answer_orphans(step);
            offer_news(step);
        }
    });
    if step.call.is_reliable() {
        step.call.local.gate_reliable(&step.env, &mut step.effects);
        repeated.into_iter().for_each(|packet| step.effects.send(packet));
    }
}
