//! The part of the story about calls that are in the middle of a transaction when the site dies.

use std::ops::Range;

use super::{PATIENCE, Story, number};
use crate::demo::agent::{Facts, Side, Stall};
use crate::demo::problem::Problem;
use crate::demo::report::UnderWay;

impl Story<'_> {
    /// `--break-promise` has none, because a lost call that rings would be awaited for long.
    fn under_way(&self) -> [Range<u32>; 3] {
        if self.break_promise { Default::default() } else { self.plan.under_way() }
    }

    /// Brings further calls to a point at which site 1 waits for a 200 or an ACK.
    pub(super) fn begin_transactions(&mut self) -> Result<(), Problem> {
        let [ringing, answering, holding] = self.under_way();
        let all = ringing.start..holding.end;
        self.progress.begin(format!("places {} more calls, and stops them half-way", all.len()));
        ringing.clone().for_each(|call| self.callee.agent().stall(call, Stall::Rings));
        for call in all.rev() {
            self.caller.ask(|agent, now| {
                agent.invite(now, call);
                if answering.contains(&call) {
                    agent.stall(call, Stall::Delayed);
                }
            });
        }
        self.wait_for_each(&holding, Self::is_answered)?;
        for call in holding.clone() {
            self.callee.ask(|agent, now| {
                agent.hold(now, call);
                agent.stall(call, Stall::Delayed);
            });
            self.caller.ask(|agent, now| {
                agent.hold(now, call);
                agent.reinvite(now, call);
            });
        }
        let rings =
            self.wait_for_each(&ringing, |it, call| it.saw(Side::Callee, call, |_| true))?;
        let answers = self.wait_for_each(&answering, |it, call| {
            it.saw(Side::Caller, call, |facts| facts.answered_at.is_some())
        })?;
        let holds = self.wait_for_each(&holding, |it, call| {
            it.saw(Side::Callee, call, |facts| facts.relayed > 0)
        })?;
        // On a busy machine, site 2 may have been too slow a moment ago.
        let one = self.cluster.site(1);
        self.stop.wait_for(PATIENCE, || {
            Ok(one.status()?.protection.filter(|it| it.unprotected().is_none()))
        })?;
        self.progress.done(format!("{rings} ring, {answers} lack their ACK, {holds} go on hold"));
        Ok(())
    }

    /// Lets these calls go on at site 2, and returns those that did.
    pub(super) fn finish_transactions(&mut self) -> Result<Vec<u32>, Problem> {
        let [ringing, _, holding] = self.under_way();
        let all = ringing.start..holding.end;
        self.progress.begin(format!("lets the {} half-way calls go on at site 2", all.len()));
        for line in [&self.caller, &self.callee] {
            line.ask(|agent, now| agent.go_on(now));
        }
        let went_on = |story: &Self, call: u32| {
            let is_held =
                |facts: &Facts| facts.outcomes.first().is_some_and(|it| it.status == Some(200));
            story.is_answered(call)
                && (!holding.contains(&call) || story.saw(Side::Caller, call, is_held))
        };
        self.wait_for_each(&all, went_on)?;
        let up: Vec<u32> = all.filter(|call| went_on(self, *call)).collect();
        self.progress.done(format!("{} answered or on hold", up.len()));
        Ok(up)
    }

    /// Ends the calls that went on, and counts of each kind those that ended well at both ends.
    pub(super) fn end_and_count(&mut self, mut calls: Vec<u32>) -> Result<(), Problem> {
        self.progress.begin(format!("ends the {} half-way calls (BYE)", calls.len()));
        self.hang_up(&calls)?;
        calls.retain(|call| self.ended_well(*call));
        let count = |kind: Range<u32>| UnderWay {
            calls: number(kind.len()),
            survived: number(kind.filter(|call| calls.contains(call)).count()),
        };
        [self.report.ringing, self.report.being_answered, self.report.being_held] =
            self.under_way().map(count);
        self.progress.done(format!("{} ended at both ends", calls.len()));
        Ok(())
    }

    fn saw(&self, side: Side, call: u32, is_so: impl Fn(&Facts) -> bool) -> bool {
        self.line(side).agent().facts(call).is_some_and(is_so)
    }

    fn wait_for_each(
        &mut self,
        calls: &Range<u32>,
        is_so: impl Fn(&Self, u32) -> bool,
    ) -> Result<usize, Problem> {
        self.wait_counting(PATIENCE, number(calls.len()), |story| {
            Ok(calls.clone().filter(|call| is_so(story, *call)).count())
        })
    }
}
