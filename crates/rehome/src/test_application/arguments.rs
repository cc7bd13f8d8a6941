//! The options of `rehome test-application`.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use interface::EventKind;
use serde::de::DeserializeOwned;
use serde_json::Value;
use testkit::usual::{Course, Opening, check_keys};
use testkit::{Asked, Guarantee};

pub(crate) const EXAMPLES: &str = r#"Examples:
  rehome test-application http://127.0.0.1:8000/ --run 'python3 app.py'
  rehome test-application http://127.0.0.1:8000/ --service 'billing={"seconds": 60}'
  rehome test-application http://127.0.0.1:8000/ --tell '{"to": "sip:bob@example.com"}'
  rehome test-application http://127.0.0.1:8000/ --press '1,4711#' --lose-relay

Exit status: 0 if all guarantees are kept, 1 if one is missed, 2 if nothing could be tested."#;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Where the application's server takes its steps.
    pub(super) url: String,
    /// A shell command that starts the server, so that it can be killed between two steps. It gets
    /// the port of the URL as PORT.
    #[arg(long, value_name = "COMMAND")]
    pub(super) run: Option<String>,
    /// The name of the application in its steps.
    #[arg(long, default_value = "application")]
    pub(super) name: String,
    /// Who calls: a user or a URI.
    #[arg(long, default_value = "alice")]
    caller: String,
    /// Who is called: a user or a URI.
    #[arg(long, default_value = "bob")]
    callee: String,
    /// Phones that register for the callee, who must then be a user of example.com.
    #[arg(long, value_name = "PHONE", value_delimiter = ',')]
    pub(super) registered: Vec<String>,
    /// An event of a program that begins each call, in place of the caller.
    #[arg(long, value_name = "JSON", value_parser = json)]
    pub(super) tell: Option<Value>,
    /// An event of a program that is told to each call once it is answered.
    #[arg(long, value_name = "JSON", value_parser = json)]
    tell_in_call: Option<Value>,
    /// Groups of DTMF digits. Each is sent by the next phone from which the application collects.
    #[arg(long, value_name = "KEYS", value_delimiter = ',', value_parser = keys)]
    press: Vec<String>,
    /// Kills the relay when each call has begun, and again while it is answered.
    #[arg(long)]
    lose_relay: bool,
    /// A service, and what it replies to all questions or to those of one name. May be repeated.
    #[arg(long, value_name = "NAME[.QUESTION]=JSON", value_parser = reply)]
    pub(super) service: Vec<Reply>,
    /// The events that the application hears. By default, those that the server names to a GET,
    /// and `begin` unless --tell is given.
    #[arg(long, value_delimiter = ',', value_parser = named::<EventKind>)]
    pub(super) events: Vec<EventKind>,
    /// A file with the secret by which steps and answers are signed.
    #[arg(long, value_name = "FILE")]
    pub(super) secret_file: Option<PathBuf>,
    /// The certificates by which an https server is checked.
    #[arg(long, value_name = "FILE")]
    pub(super) ca_file: Option<PathBuf>,
    /// Plays these scenarios alone.
    #[arg(long, value_name = "SCENARIO", value_delimiter = ',', value_parser = course())]
    pub(super) only: Vec<Course>,
    /// Guarantees that the application misses on purpose, by their names in --json.
    #[arg(long, value_name = "GUARANTEE", value_delimiter = ',', value_parser = named::<Guarantee>)]
    pub(super) waive: Vec<Guarantee>,
    /// Has no effect, like the key `edition` of a configuration.
    #[arg(long, value_name = "YEAR")]
    pub(super) edition: Option<u16>,
    /// The most kills of engine and site in one scenario.
    #[arg(long, value_name = "NUMBER", default_value_t = 500)]
    pub(super) kills_max: usize,
    /// Shows the ladder of each scenario, and what the command of --run prints.
    #[arg(long, short)]
    pub(super) verbose: bool,
    /// Prints one JSON object.
    #[arg(long)]
    pub(super) json: bool,
}

/// One `--service`.
#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) service: String,
    question: Option<String>,
    body: Value,
}

impl Arguments {
    pub(super) fn opening(&self) -> Result<Opening, String> {
        let mut opening = Opening::new(&self.caller, &self.callee)?;
        opening.registered.clone_from(&self.registered);
        opening.told = self.tell.clone().map(|body| (self.name.clone(), body));
        opening.told_in_call = self.tell_in_call.clone().map(|body| (self.name.clone(), body));
        opening.keys.clone_from(&self.press);
        opening.loses_relay = self.lose_relay;
        Ok(opening)
    }
}

/// The reply for this question, else the one for all questions to the service, else null.
pub(super) fn reply_to(asked: &Asked, replies: &[Reply]) -> Value {
    let find = |name| {
        replies.iter().rfind(|it| it.service == asked.service && it.question.as_ref() == name)
    };
    find(Some(&asked.name)).or_else(|| find(None)).map(|it| it.body.clone()).unwrap_or_default()
}

fn json(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| format!("it is no JSON: {error}"))
}

fn keys(text: &str) -> Result<String, String> {
    check_keys(text).map(|()| text.into())
}

fn reply(text: &str) -> Result<Reply, String> {
    let (name, body) = text.split_once('=').ok_or(r#"write it as billing={"seconds": 60}"#)?;
    let (service, question) = name.split_once('.').map_or((name, None), |(a, b)| (a, Some(b)));
    Ok(Reply { service: service.into(), question: question.map(Into::into), body: json(body)? })
}

fn named<T: DeserializeOwned>(name: &str) -> serde_json::Result<T> {
    serde_json::from_value(name.into())
}

fn course() -> impl TypedValueParser<Value = Course> {
    PossibleValuesParser::new(Course::ALL.iter().map(|course| course.name())).map(|name| {
        *Course::ALL.iter().find(|course| course.name() == name).expect("it is one of the names")
    })
}
