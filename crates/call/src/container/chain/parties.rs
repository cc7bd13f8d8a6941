//! The part of a step that a transfer rearranges. No transaction begins or ends here.

use std::collections::VecDeque;

use super::Chain;
use crate::io::outbox::Outbox;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::chain::Applications;
use crate::state::news::News;

pub(super) struct Parties<'s, 'a> {
    pub(super) all: &'s mut Applications,
    pub(super) call: &'s mut Call,
    pub(super) env: Env<'a>,
    pub(super) news: &'s mut VecDeque<News>,
    pub(super) effects: &'s mut Outbox,
}

impl<'a> Chain<'_, 'a> {
    pub(super) fn parties(&mut self) -> Parties<'_, 'a> {
        Parties {
            all: &mut self.all,
            call: self.step.call,
            env: self.step.env,
            news: &mut self.step.news,
            effects: &mut self.step.effects,
        }
    }
}
