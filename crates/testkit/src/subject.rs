//! An application under test, and the notes that are taken of each of its steps.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use interface::host::{Container, Deployed, Hosted, Ran, Runs, said};
use interface::protocol::{Action, Outcome, Step};
use interface::{Refused, RefusedKind, Request};
use serde_json::Value;

use crate::ladder::{brief, printable};
use crate::remote::Server;

/// Makes an application anew, as a process does when it starts.
pub(crate) type Make = Box<dyn Fn() -> Arc<dyn Hosted>>;

pub(crate) struct Subject {
    pub(crate) deployed: Deployed,
    pub(crate) code: Code,
}

pub(crate) enum Code {
    /// `unstored` makes the same application with a state that never passes through JSON.
    Rust {
        make: Make,
        unstored: Make,
    },
    Server(Rc<dyn Server>),
}

impl Subject {
    /// The application for a new engine. It sends a note of each step that it takes there.
    pub(crate) fn deploy(&self, notes: &Sender<Taken>) -> Deployed {
        let mut deployed = self.deployed.clone();
        if let Code::Rust { make, .. } = &self.code {
            deployed.runs = Runs::Here(Arc::new(Watched { inner: make(), notes: notes.clone() }));
        }
        deployed
    }
}

/// One step, and what the application made of it.
#[derive(Clone, Debug)]
pub(crate) struct Taken {
    pub(crate) step: Step,
    pub(crate) made: Made,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Made {
    pub(crate) state: Value,
    pub(crate) actions: Vec<Action>,
    /// What the container said to each action. A server does not learn that within the step.
    pub(crate) results: Vec<Result<(), Refused>>,
    pub(crate) error: Option<String>,
}

impl Made {
    /// Runs a callback. A panic is noted and returned.
    pub(crate) fn by_callback(
        application: &dyn Hosted,
        step: &Step,
        container: &mut dyn Container,
    ) -> (Self, std::thread::Result<Ran>) {
        let mut noting = Noting { container, made: Self::default() };
        let ran = catch_unwind(AssertUnwindSafe(|| application.run(step, &mut noting)));
        let (state, error) = match &ran {
            Ok(Ran::Through(state, result)) => {
                let mistake = result.as_ref().err().filter(|it| it.kind != RefusedKind::TooLate);
                (state, mistake.map(Refused::to_string))
            }
            Ok(Ran::Unreadable(why)) => {
                (&step.state, Some(format!("the state cannot be read from JSON: {why}")))
            }
            Err(panic) => (&step.state, Some(format!("it panicked: {}", said(&**panic)))),
        };
        (Self { state: state.clone(), error, ..noting.made }, ran)
    }

    /// Reads the answer of a server.
    pub(crate) fn by_server(step: &Step, answer: &Result<Vec<u8>, String>) -> Self {
        let outcome = match answer {
            Ok(body) if body.is_empty() => Ok(Outcome::default()),
            Ok(body) => serde_json::from_slice(body)
                .map_err(|error| format!("its answer is no outcome: {error}")),
            Err(why) => Err(why.clone()),
        };
        let error = outcome.as_ref().err().map(|why| printable(why));
        let Outcome { state, actions, .. } = outcome.unwrap_or_default();
        let state = if state.is_null() { step.state.clone() } else { state };
        Self { state, actions, results: Vec::new(), error }
    }

    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.actions == other.actions
            && self.error.is_some() == other.error.is_some()
            && sorted(&self.state) == sorted(&other.state)
    }

    /// What it did, and its state if only that tells it from the other one.
    pub(crate) fn beside(&self, other: &Self) -> String {
        let is_state = self.actions == other.actions && self.error == other.error;
        printable(&if is_state { format!("the state {}", self.state) } else { self.to_string() })
    }
}

impl fmt::Display for Made {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let error = self.error.iter().map(|error| format!("an error ({error})"));
        let all: Vec<String> = self.actions.iter().map(brief).chain(error).collect();
        if all.is_empty() { f.write_str("no action") } else { f.write_str(&all.join(", ")) }
    }
}

/// A hash set is written as a list in any order, so the order of lists is no difference of states.
fn sorted(value: &Value) -> Value {
    match value {
        Value::Array(items) => {
            let mut items: Vec<Value> = items.iter().map(sorted).collect();
            items.sort_by_cached_key(Value::to_string);
            items.into()
        }
        Value::Object(fields) => fields.iter().map(|(name, it)| (name, sorted(it))).collect(),
        other => other.clone(),
    }
}

struct Noting<'a> {
    container: &'a mut dyn Container,
    made: Made,
}

impl Container for Noting<'_> {
    fn act(&mut self, action: Action) -> Result<(), Refused> {
        let result = self.container.act(action.clone());
        self.made.actions.push(action);
        self.made.results.push(result.clone());
        result
    }
}

struct Watched {
    inner: Arc<dyn Hosted>,
    notes: Sender<Taken>,
}

impl Hosted for Watched {
    fn shared_key(&self, request: &Request) -> Option<String> {
        self.inner.shared_key(request)
    }

    fn run(&self, step: &Step, container: &mut dyn Container) -> Ran {
        let (made, ran) = Made::by_callback(&*self.inner, step, container);
        self.notes.send(Taken { step: step.clone(), made }).expect("a run outlives its engines");
        ran.unwrap_or_else(|panic| resume_unwind(panic))
    }
}
