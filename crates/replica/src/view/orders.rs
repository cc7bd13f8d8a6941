//! An operator's orders about the site map, and what ends an order before it is carried out.
//!
//! An order waits while the coordination store is away, and its reason may vanish meanwhile.
//! Beginning a partition anew loses its calls. So that order ends when the view that it was given
//! for ends, or when a member of that view shows a sign of life.

use vocab::{ReplicaId, ViewNumber};

use crate::context::Context;
use crate::input_output::{Lapse, Order, Output};
use crate::view::View;
use crate::view::change::Change;

/// An order that has yet to be carried out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ordered {
    order: Order,
    change: Change,
    /// The view for which it was given.
    view: Option<ViewNumber>,
}

impl Ordered {
    pub(super) fn order(&self) -> Order {
        self.order
    }

    pub(super) fn change(&self) -> Change {
        self.change
    }
}

impl View {
    /// An operator orders a change of the map.
    pub(crate) fn order(&mut self, cx: &mut Context, order: Order) {
        let change = match order {
            Order::MoveSlots(slots) => Change::Plan(slots),
            Order::CancelMove { from, to } => Change::Cancel { from, to },
            Order::Refound => Change::Refound,
            Order::DropQuarantined(_) | Order::RoundTrip(_) => return,
        };
        let view = self.acting_view(cx);
        let members = view.iter().flat_map(|view| &view.members);
        let heard = members.copied().find(|member| self.hears(cx, cx.now, *member));
        let view = view.map(|view| view.number);
        self.ordered = Some(Ordered { order, change, view });
        match heard {
            Some(member) => self.note_life(cx, member),
            None => self.note_view(cx),
        }
    }

    /// A sign of life of another replica.
    pub(super) fn note_life(&mut self, cx: &mut Context, replica: ReplicaId) {
        if self.is_refounding()
            && self.acting_view(cx).is_some_and(|view| view.members.contains(&replica))
        {
            self.drop_order(cx, Lapse::Heard(replica));
        }
    }

    /// The view may be another one than before.
    pub(super) fn note_view(&mut self, cx: &mut Context) {
        if !self.is_refounding() {
            return;
        }
        let given_for = self.ordered.and_then(|ordered| ordered.view);
        match self.acting_view(cx) {
            // It was carried out, although the store did not say so.
            Some(view) if view.names(cx.config.replica) => self.ordered = None,
            Some(view) if Some(view.number) == given_for => {}
            Some(_) | None => self.drop_order(cx, Lapse::Overtaken),
        }
    }

    fn is_refounding(&self) -> bool {
        self.ordered.is_some_and(|ordered| ordered.change == Change::Refound)
    }

    /// The change was made.
    pub(super) fn forget_order(&mut self, change: Change) {
        self.ordered.take_if(|ordered| ordered.change == change);
    }

    /// The change makes no sense on the newest map, on which it may be made already.
    pub(super) fn give_order_up(&mut self, cx: &mut Context, change: Change) {
        let moves = &self.map.moves;
        let is_made = match change {
            Change::Plan(of) => moves.contains(&of),
            Change::Cancel { from, to } => !moves.iter().any(|of| (of.from, of.to) == (from, to)),
            Change::Settle(life) => self.map.settled >= life,
            Change::Sit
            | Change::Found
            | Change::Refound
            | Change::Join
            | Change::Complete
            | Change::Remove(_)
            | Change::Divide
            | Change::Unseat(_) => false,
        };
        if is_made {
            self.forget_order(change);
        } else if self.ordered.is_some_and(|ordered| ordered.change == change) {
            self.drop_order(cx, Lapse::Overtaken);
        }
    }

    fn drop_order(&mut self, cx: &mut Context, why: Lapse) {
        if let Some(Ordered { order, .. }) = self.ordered.take() {
            cx.out.push_back(Output::Dropped { order, why });
        }
    }
}
