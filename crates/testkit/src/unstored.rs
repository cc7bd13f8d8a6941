//! An application whose state stays in memory from one step to the next. Where it acts otherwise
//! than the real one, something of the state is lost in JSON. States cannot be compared directly,
//! because they need not implement `PartialEq`.

use std::any::Any;
use std::cell::Cell;

use interface::{Application, Begin, Call, Event, Refused, Request};

thread_local! {
    /// An application must be `Sync` and its state need not be, so this cannot be a field.
    static KEPT: Cell<Option<Box<dyn Any>>> = const { Cell::new(None) };
}

/// Lets the next step begin with the state that it is given.
pub(crate) fn forget() {
    KEPT.set(None);
}

pub(crate) struct Unstored<A>(pub(crate) A);

impl<A: Application> Unstored<A> {
    fn with_kept<T>(call: &mut Call<A::State>, step: impl FnOnce(&mut Call<A::State>) -> T) -> T {
        if let Some(kept) = KEPT.take().and_then(|kept| kept.downcast().ok()) {
            *call.state() = *kept;
        }
        let result = step(call);
        let copy = serde_json::to_value(call.state()).and_then(serde_json::from_value);
        KEPT.set(Some(Box::new(std::mem::replace(call.state(), copy.unwrap_or_default()))));
        result
    }
}

impl<A: Application> Application for Unstored<A> {
    const NAME: &'static str = A::NAME;
    type Settings = A::Settings;
    type State = A::State;

    fn new(settings: A::Settings) -> Result<Self, String> {
        A::new(settings).map(Self)
    }

    fn on_begin(&self, call: &mut Call<A::State>, request: &Request) -> Result<Begin, Refused> {
        Self::with_kept(call, |call| self.0.on_begin(call, request))
    }

    fn on_event(&self, call: &mut Call<A::State>, event: Event) -> Result<(), Refused> {
        Self::with_kept(call, |call| self.0.on_event(call, event))
    }
}
