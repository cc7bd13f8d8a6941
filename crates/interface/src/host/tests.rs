//! A state passes between versions of an application without loss.

use serde_json::{Map, json};

use super::*;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct State {
    old: u32,
    added: u32,
}

#[test]
fn a_missing_field_has_its_default_and_an_unknown_one_is_kept() {
    let stored = json!({ "old": 1, "newer": true });
    let state = read_state::<State>(&stored).unwrap();
    assert_eq!(state, State { old: 1, added: 0 });
    let written = write_state(&state, &stored).unwrap();
    assert_eq!(written, json!({ "old": 1, "added": 0, "newer": true }));
}

#[test]
fn the_entries_of_a_map_are_not_taken_for_unknown_fields() {
    let stored = json!({ "a": 1, "b": 2 });
    let mut state = read_state::<Map<String, Value>>(&stored).unwrap();
    state.remove("a");
    assert_eq!(write_state(&state, &stored).unwrap(), json!({ "b": 2 }));
}

#[test]
fn a_field_of_another_type_is_not_guessed() {
    assert!(read_state::<State>(&json!({ "old": "one" })).is_err());
}

struct Page;

impl Application for Page {
    const NAME: &'static str = "page";
    type Settings = ();
    type State = ();

    fn new((): ()) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<crate::Begin, Refused> {
        Ok(crate::Begin::Pass)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        let Event::Web(request) = event else { return Ok(()) };
        call.respond_http(&crate::WebResponse::new(201, "text/html", &request.path))
    }
}

impl Container for Vec<Action> {
    fn act(&mut self, action: Action) -> Result<(), Refused> {
        self.push(action);
        Ok(())
    }
}

#[test]
fn an_application_in_rust_answers_http_as_the_packages_do() {
    let request = crate::WebRequest { path: "/a".into(), ..crate::WebRequest::default() };
    let step = json!({
        "application": "page", "version": "", "call": "", "now_ms": 0, "state": null, "legs": {},
        "event": Happened::of_told(request.to_told()),
    });
    let mut actions: Vec<Action> = Vec::new();
    Page.run(&serde_json::from_value(step).unwrap(), &mut actions);
    let body = json!({ "status": 201, "content_type": "text/html", "headers": [], "text": "/a" });
    assert_eq!(actions, [Action::Respond { body }]);
}
