//! A real phone as a person uses it: presses a key, then looks at what the phone shows.
//!
//! Each runs behind a driver (see `drivers/`) that takes commands and tells events as lines of
//! JSON, the same for all kinds.

use std::fmt::{self, Display};
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};

use crate::ear::Ear;
use crate::harness::stage::Stage;
use crate::harness::{let_pass, netns};
use crate::network::{self, EDGE, Line, PhoneHost};
use crate::script;

/// A driver that has not ended so long after its input is killed. That of baresip can hang then.
const ENDS_WITHIN: Duration = Duration::from_secs(20);

/// The host in the addresses of all users; no resolver knows it, as all goes through the edge.
pub(crate) const DOMAIN: &str = "example.net";
/// What a phone does not show within this time it never will; several repetitions over UDP fit.
const PATIENCE: Duration = Duration::from_secs(8);
/// A phone is done with one offer before people make it send the next.
const SETTLED: Duration = Duration::from_millis(250);

/// What went wrong, for the table.
pub(crate) type Outcome<T = ()> = Result<T, String>;

/// Whose phone it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Baresip,
    /// The program, which has presence and the voicemail lamp.
    BaresipProgram,
    Linphone,
    Pjsip,
    /// SIP.js in Node.js, without sound.
    SipJs,
    /// Sofia-SIP, without sound.
    Sofia,
    /// The page in `sdk/browser-phone`, in Chromium.
    Browser,
}

impl Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Baresip => "baresip",
            Self::BaresipProgram => "baresip_program",
            Self::Linphone => "linphone",
            Self::Pjsip => "pjsip",
            Self::SipJs => "SIP.js",
            Self::Sofia => "sofia",
            Self::Browser => "JsSIP",
        })
    }
}

/// What a phone shows; `drivers/common.py` says when.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Event {
    Ready,
    Registered,
    Rejected,
    Text,
    Presence,
    Voicemail,
    Heard,
    Calling,
    Incoming,
    Ringing,
    Talking,
    Holding,
    Held,
    Transferred,
    Refused,
    Ended,
    /// The phone could not do what it was told.
    Failed,
}

/// One call of one phone, by the phone's own count.
pub(crate) type Call = u32;

#[derive(Clone, Debug, Deserialize)]
struct Shown {
    event: Event,
    call: Option<Call>,
    why: Option<String>,
}

/// A running phone on a host of its own.
pub(crate) struct Phone {
    pub(crate) kind: Kind,
    /// The user part of its address.
    pub(crate) user: String,
    /// What it sends in every call, in hertz; 0 if it was given no tone.
    pub(crate) tone: u32,
    /// What arrives for it, if it has a tone.
    pub(crate) ear: Ear,
    /// How long it may take to show something of a call.
    pub(crate) patience: Duration,
    settings: Value,
    home: PhoneHost,
    errors: PathBuf,
    running: Option<Running>,
    /// All that it has shown since it was started, and what of it nobody has waited for.
    story: Vec<Shown>,
    unseen: Vec<Shown>,
}

struct Running {
    child: Child,
    keys: ChildStdin,
    shown: Receiver<Shown>,
}

impl Phone {
    /// Starts a phone on the host with this number. `more` is what its driver is told besides.
    pub(crate) fn start(
        stage: &Stage,
        (kind, user): (Kind, &str),
        (number, line): (u8, Line),
        more: &Value,
    ) -> Self {
        let home = network::connect(number, line);
        let mut settings = json!({
            "user": user,
            "domain": DOMAIN,
            "address": home.host.ip,
            "proxy": EDGE,
            "log": stage.path(&format!("{user}-{kind}-{number}.log")),
            "folder": stage.path(&format!("{user}-{kind}-{number}")),
        });
        let more = more.as_object().into_iter().flatten();
        for (key, value) in more {
            settings[key] = value.clone();
        }
        let errors = stage.path(&format!("{user}-{kind}-{number}.err"));
        let (story, unseen, running) = (Vec::new(), Vec::new(), None);
        let user = user.to_owned();
        let tone = serde_json::from_value(settings["tone"].clone()).unwrap_or(0);
        let ear = match tone {
            0 => Ear::default(),
            _ => netns::on(Some(&home.host), || Ear::at(home.host.ip)),
        };
        let patience = PATIENCE;
        let mut phone = Self {
            kind,
            user,
            tone,
            ear,
            patience,
            settings,
            home,
            errors,
            running,
            story,
            unseen,
        };
        phone.turn_on();
        phone
    }

    /// Starts it again, without any call.
    pub(crate) fn restart(&mut self) {
        self.turn_off();
        self.turn_on();
    }

    fn driver(&self) -> Command {
        let driver = match self.kind {
            Kind::Browser => script::node("test/phone.mjs"),
            Kind::SipJs => node("sipjs_driver.mjs"),
            kind => script::python(&drivers().join(format!("{kind}_driver.py"))),
        };
        let Some(resolver) = self.settings["resolver"].as_str() else { return driver };
        // Only this phone sees the other file.
        let mount = r#"mount --bind "$0" /etc/resolv.conf && exec "$@""#;
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", mount, resolver]);
        command.arg(driver.get_program()).args(driver.get_args());
        command
    }

    fn turn_on(&mut self) {
        self.story.clear();
        self.unseen.clear();
        let errors = File::options().create(true).append(true).open(&self.errors);
        let mut command = self.driver();
        command
            .arg(self.settings.to_string())
            .env("PYTHONPATH", libraries())
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(errors.expect("the test's folder is writable"));
        let child = netns::on(Some(&self.home.host), || command.spawn());
        let mut child = child.expect("the interpreter is installed");
        let keys = child.stdin.take().expect("it is piped");
        let screen = BufReader::new(child.stdout.take().expect("it is piped"));
        let (tell, shown) = channel();
        thread::spawn(move || watch(screen, &tell));
        self.running = Some(Running { child, keys, shown });
    }

    fn turn_off(&mut self) {
        if let Some(Running { mut child, keys, .. }) = self.running.take() {
            // The driver ends with its input, and takes the programs along that it started.
            drop(keys);
            let began = std::time::Instant::now();
            while matches!(child.try_wait(), Ok(None)) && began.elapsed() < ENDS_WITHIN {
                std::thread::sleep(Duration::from_millis(10));
            }
            let _killed_or_ended = child.kill();
            let _ended = child.wait();
        }
    }

    /// Waits until it can be used.
    pub(crate) fn wait_ready(&mut self) -> Outcome {
        self.look(Event::Ready, None, script::PATIENCE).map(drop)
    }

    /// Waits until it shows `Registered`, `Rejected` or `Text`; returns the words beside that.
    pub(crate) fn shows(&mut self, event: Event) -> Outcome<String> {
        Ok(self.look(event, None, Duration::from_secs(30))?.why.unwrap_or_default())
    }

    /// Waits until a browser plays this tone. Its sound is encrypted, so an [`Ear`] is of no use.
    pub(crate) fn plays(&mut self, hertz: u32) -> Outcome {
        self.press(&json!({"do": "listen", "hertz": hertz}))?;
        self.look(Event::Heard, None, self.patience).map(drop)
    }

    /// Presses keys in a call: by RFC 4733, or by INFO on a baresip with `"digits": "info"`.
    pub(crate) fn digits(&mut self, call: Call, digits: &str) -> Outcome {
        self.press(&json!({"do": "digits", "call": call, "digits": digits}))
    }

    /// Sends a text to a user, which only linphone can.
    pub(crate) fn text(&mut self, user: &str, text: &str) -> Outcome {
        self.press(&json!({"do": "text", "to": user, "text": text}))
    }

    /// Calls a user.
    pub(crate) fn call(&mut self, user: &str) -> Outcome<Call> {
        self.press(&json!({"do": "call", "to": user}))?;
        self.new_call(Event::Calling)
    }

    /// The call that the phone shows next: `Incoming` or `Calling`.
    pub(crate) fn new_call(&mut self, event: Event) -> Outcome<Call> {
        let shown = self.look(event, None, self.patience)?;
        shown.call.ok_or_else(|| format!("{self}: {event:?} without a call"))
    }

    /// Does one of these to a call: `answer`, `refuse`, `hang up`, `hold` or `resume`.
    pub(crate) fn tell(&mut self, what: &str, call: Call) -> Outcome {
        if matches!(what, "hold" | "resume") {
            let_pass(SETTLED);
        }
        self.tell_now(what, call)
    }

    /// The same, in a call that has been quiet for a while.
    pub(crate) fn tell_now(&mut self, what: &str, call: Call) -> Outcome {
        self.press(&json!({"do": what, "call": call}))
    }

    /// Sends the other end of a call to a user.
    pub(crate) fn transfer(&mut self, call: Call, user: &str) -> Outcome {
        let_pass(SETTLED);
        self.press(&json!({"do": "transfer", "call": call, "to": user}))
    }

    /// Connects the other ends of two calls with each other.
    pub(crate) fn connect(&mut self, call: Call, with: Call) -> Outcome {
        let_pass(SETTLED);
        self.press(&json!({"do": "connect", "call": call, "with": with}))
    }

    /// Waits until the phone shows this of a call.
    pub(crate) fn wait(&mut self, event: Event, call: Call) -> Outcome {
        self.look(event, Some(call), self.patience).map(drop)
    }

    /// Waits until a call has ended; returns what the phone shows as the reason.
    pub(crate) fn why_ended(&mut self, call: Call) -> Outcome<String> {
        Ok(self.look(Event::Ended, Some(call), self.patience)?.why.unwrap_or_default())
    }

    /// Whether the phone has ever shown this of a call.
    pub(crate) fn has_shown(&self, event: Event, call: Call) -> bool {
        self.story.iter().any(|shown| shown.event == event && shown.call == Some(call))
    }

    /// Waits until the last event of this kind has these words.
    pub(crate) fn ends_with(&mut self, event: Event, words: &str) -> Outcome {
        loop {
            let last =
                self.story.iter().rfind(|it| it.event == event).and_then(|it| it.why.clone());
            if last.as_ref().is_some_and(|last| last.contains(words)) {
                return Ok(());
            }
            self.shows(event).map_err(|why| format!("{why}; {last:?} is not {words:?}"))?;
        }
    }

    /// Gives its driver a command.
    pub(crate) fn press(&mut self, command: &Value) -> Outcome {
        let running = self.running.as_mut().expect("it is used while it runs");
        writeln!(running.keys, "{command}").map_err(|error| format!("{self} is gone: {error}"))
    }

    fn look(&mut self, event: Event, call: Option<Call>, patience: Duration) -> Outcome<Shown> {
        let until = Instant::now() + patience;
        let is_wanted =
            |shown: &Shown| shown.event == event && (call.is_none() || shown.call == call);
        loop {
            if let Some(at) = self.unseen.iter().position(is_wanted) {
                return Ok(self.unseen.remove(at));
            }
            let left = until.saturating_duration_since(Instant::now());
            let running = self.running.as_mut().expect("it is used while it runs");
            match running.shown.recv_timeout(left) {
                Ok(shown) => {
                    self.story.push(shown.clone());
                    if shown.event == Event::Failed {
                        return Err(self.complain(event, call, ""));
                    }
                    self.unseen.push(shown);
                }
                Err(RecvTimeoutError::Timeout) => return Err(self.complain(event, call, "")),
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(self.complain(event, call, " and has ended"));
                }
            }
        }
    }

    fn complain(&self, event: Event, call: Option<Call>, ended: &str) -> String {
        let call = call.map(|call| format!(" of call {call}")).unwrap_or_default();
        let mut story = Vec::new();
        for shown in self.story.iter().rev().take(6).rev() {
            let call = shown.call.map(|call| format!(" {call}")).unwrap_or_default();
            let is_outcome = matches!(shown.event, Event::Ended | Event::Refused | Event::Failed);
            let why = shown.why.as_ref().filter(|_| is_outcome);
            let why = why.map(|why| format!(" ({why})")).unwrap_or_default();
            story.push(format!("{:?}{call}{why}", shown.event));
        }
        format!("{self} did not show {event:?}{call}{ended}; it showed {}", story.join(", "))
    }
}

impl Display for Phone {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind, self.user)
    }
}

impl Drop for Phone {
    fn drop(&mut self) {
        self.turn_off();
    }
}

fn watch(screen: BufReader<impl std::io::Read>, tell: &Sender<Shown>) {
    for line in screen.lines().map_while(Result::ok) {
        let shown = serde_json::from_str(&line);
        let shown = shown.unwrap_or_else(|error| panic!("a driver told {line}: {error}"));
        if tell.send(shown).is_err() {
            return;
        }
    }
}

fn drivers() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/phones/drivers")
}

/// Runs a driver that is written in JavaScript.
pub(crate) fn node(file: &str) -> Command {
    let has_stacks = drivers().join("node_modules").is_dir();
    assert!(has_stacks, "no phones: run `cargo xtask test --only install`");
    let mut command = Command::new("node");
    command.arg(drivers().join(file));
    command
}

/// The folder to which `cargo xtask test` installs the libraries of the phones.
fn libraries() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("crates/rehome");
    let folder = root.join("target/tools/phones");
    assert!(folder.is_dir(), "no phones: run `cargo xtask test --only install`");
    folder
}
