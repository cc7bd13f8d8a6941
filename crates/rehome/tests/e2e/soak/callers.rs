//! Who calls in a soak: SIPp at a rate, and real phones that make one call after the other.
//!
//! Each call is answered, held, changed by a re-INVITE, held again, and ended by its caller.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::plan::Plan;
use crate::harness::child::Owned;
use crate::harness::deployment::Deployment;
use crate::harness::ground::phone;
use crate::harness::sipp::{Sipp, Steps, clock};
use crate::harness::stage::Stage;
use crate::harness::{let_pass, netns, wait_for};

const SCENARIO: &str = "uac_soak";
const PHONES: usize = 2;
/// A person whose call has failed does not dial again at once.
const REDIAL_AFTER: Duration = Duration::from_secs(1);

/// A call as its caller knows it.
#[derive(Clone, Debug, Default)]
pub(super) struct Call {
    /// The user that was dialled: `s` begins that of SIPp, `p` of a phone, `l` of a long call.
    pub(super) name: String,
    /// `asked` is when it hung up.
    pub(super) steps: Steps,
    /// What the caller says of a call that failed.
    pub(super) complaint: Option<String>,
}

pub(super) struct Callers {
    sipp: Sipp,
    /// The programs, and the threads that press their keys.
    phones: Vec<(Baresip, JoinHandle<Vec<Call>>)>,
    is_over: Arc<AtomicBool>,
    /// No call takes longer.
    longest: Duration,
}

impl Callers {
    pub(super) fn start(ground: &Deployment, plan: &Plan) -> Self {
        let (stage, edge) = (&ground.stage, ground.edge);
        let (hold, patience) = (plan.hold(), plan.patience());
        let is_over = Arc::new(AtomicBool::new(false));
        let start = |number| {
            let (program, keys) = Baresip::start(stage, number);
            let (tell, events) = channel();
            let screen = keys.try_clone().expect("a socket can be shared");
            thread::spawn(move || listen(screen, &tell));
            let mut person = Person { keys, events, edge, hold, patience };
            let is_over = Arc::clone(&is_over);
            (program, thread::spawn(move || person.call_until(number, &is_over)))
        };
        let phones = (0..PHONES).map(start).collect();
        let arguments = format!(
            "{edge} -r {} -l 1000000 -d {} -recv_timeout {} -aa -cid_str soak-%u-",
            plan.rate,
            hold.as_millis(),
            patience.as_millis()
        );
        let sipp = Sipp::with(stage, SCENARIO, phone(stage), &arguments);
        Self { sipp, phones, is_over, longest: 2 * hold + 3 * patience }
    }

    /// The calls of SIPp that have ended well so far, and those that have not.
    pub(super) fn progress(&self) -> (u64, u64) {
        let figures = self.sipp.figures().unwrap_or_default();
        (figures.successful, figures.failed)
    }

    /// Places no more calls, and waits for the end of those that there are.
    pub(super) fn finish(mut self, stage: &Stage) -> Vec<Call> {
        self.is_over.store(true, Ordering::Relaxed);
        self.sipp.wind_down();
        self.sipp.finish(self.longest);
        let errors = std::fs::read(stage.path(&format!("sipp-{SCENARIO}.log"))).unwrap_or_default();
        let errors = String::from_utf8_lossy(&errors);
        let of_sipp = |(number, steps): (u32, Steps)| {
            let complaint = steps.ended.is_none().then(|| complaint(&errors, number));
            Call { name: format!("s{number}"), steps, complaint }
        };
        let mut calls: Vec<Call> = self.sipp.steps().into_iter().map(of_sipp).collect();
        for (_program, person) in self.phones {
            calls.extend(person.join().expect("a person only presses keys and waits"));
        }
        calls
    }
}

/// Why SIPp gave up a call, out of its log of errors.
fn complaint(errors: &str, number: u32) -> String {
    let call_id = format!("soak-{number}-");
    let is_end = |line: &&str| line.contains("Aborting") || line.contains("timeout");
    // Its entries have tabs in their date, and no end of line between them.
    let line = errors.split(['\n', '\t']).filter(|line| line.contains(&call_id)).find(is_end);
    match line.and_then(|line| line.split_once("received '")) {
        Some((_, first_line)) => format!("SIPp got {}", first_line.trim()),
        None => "SIPp got no answer".to_owned(),
    }
}

/// The program, killed when this is dropped.
struct Baresip {
    _child: Owned,
}

impl Baresip {
    /// Returns it with the connection on which it takes commands.
    fn start(stage: &Stage, number: usize) -> (Self, TcpStream) {
        // It takes the port after that of SIP too.
        let [sip, _, control] = [(); 3].map(|()| phone(stage));
        let (name, ip) = (format!("phone{number}"), sip.ip());
        std::fs::create_dir_all(stage.path(&name)).expect("the test's folder is writable");
        let config = format!(
            "sip_listen {sip}\nnet_interface {ip}\nctrl_tcp_listen {control}\n\
             rtp_ports 40000-41000\naudio_source aubridge,nowhere\n\
             audio_player aubridge,nowhere\naudio_alert aubridge,bell\n\
             module_path /usr/lib/baresip/modules\nmodule g711.so\nmodule aubridge.so\n\
             module_tmp account.so\nmodule_app menu.so\nmodule_app ctrl_tcp.so\n"
        );
        stage.write(&format!("{name}/config"), &config);
        let account = format!("<sip:{name}@{ip}>;regint=0;audio_codecs=PCMA\n");
        stage.write(&format!("{name}/accounts"), &account);
        let mut command = Command::new("baresip");
        command.args(["-4", "-f"]).arg(stage.path(&name));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = netns::on(stage.host(), || command.spawn());
        let child = child.expect("baresip is installed: apt-get install baresip-core");
        let program = Self { _child: Owned(child) };
        let keys = wait_for("baresip", Duration::from_secs(60), || {
            netns::on(stage.host(), || TcpStream::connect(control)).ok()
        });
        (program, keys)
    }
}

/// Tells what baresip says, which comes as netstrings of JSON, until it ends.
fn listen(screen: TcpStream, tell: &Sender<Value>) -> Option<()> {
    let mut screen = BufReader::new(screen);
    loop {
        let mut length = Vec::new();
        screen.read_until(b':', &mut length).ok()?;
        let length: usize = std::str::from_utf8(length.strip_suffix(b":")?).ok()?.parse().ok()?;
        let mut text = vec![0; length + 1];
        screen.read_exact(&mut text).ok()?;
        tell.send(serde_json::from_slice(&text[..length]).ok()?).ok()?;
    }
}

/// Somebody at a phone.
struct Person {
    keys: TcpStream,
    events: Receiver<Value>,
    edge: SocketAddr,
    hold: Duration,
    patience: Duration,
}

impl Person {
    fn call_until(&mut self, phone: usize, is_over: &AtomicBool) -> Vec<Call> {
        let mut calls = Vec::new();
        while !is_over.load(Ordering::Relaxed) {
            let mut call = Call { name: format!("p{phone}n{}", calls.len()), ..Call::default() };
            call.complaint = self.talk(&call.name, &mut call.steps).err();
            if call.complaint.is_some() {
                self.press("hangup", "");
                let_pass(REDIAL_AFTER);
            }
            calls.push(call);
        }
        calls
    }

    fn talk(&mut self, name: &str, steps: &mut Steps) -> Result<(), String> {
        let uri = format!("sip:{name}@{}", self.edge);
        let silence = || "baresip got no answer".to_owned();
        steps.invited = Some(clock());
        self.press("dial", &uri);
        steps.answered =
            Some(self.see(&uri, "CALL_ESTABLISHED", self.patience)?.ok_or_else(silence)?);
        self.see(&uri, "", self.hold)?;
        self.press("hold", "");
        steps.changed =
            Some(self.see(&uri, "CALL_REMOTE_SDP", self.patience)?.ok_or_else(silence)?);
        self.see(&uri, "", self.hold)?;
        steps.asked = Some(clock());
        self.press("hangup", "");
        // It does not show the answer to its BYE: the callee says whether that arrived.
        steps.ended = steps.asked;
        Ok(())
    }

    /// When the phone shows this event of the call, if within `time`; an error if the call ends.
    fn see(&self, uri: &str, wanted: &str, time: Duration) -> Result<Option<f64>, String> {
        let until = Instant::now() + time;
        let left = || until.saturating_duration_since(Instant::now());
        while let Ok(event) = self.events.recv_timeout(left()) {
            if event["peeruri"] == uri && event["type"] == wanted {
                return Ok(Some(clock()));
            }
            if event["peeruri"] == uri && event["type"] == "CALL_CLOSED" {
                return Err(format!("baresip showed {}", event["param"]));
            }
        }
        Ok(None)
    }

    fn press(&mut self, command: &str, params: &str) {
        let text = json!({ "command": command, "params": params }).to_string();
        let netstring = format!("{}:{text},", text.len());
        // A phone that has ended shows nothing, so its call counts as lost.
        let _ended = self.keys.write_all(netstring.as_bytes());
    }
}
