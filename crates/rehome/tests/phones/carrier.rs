//! A PBX calls through Rehome to a carrier, which Kamailio plays.
//!
//! The carrier asks for the password with every request, and counts its calls in progress: a call
//! whose end does not reach the carrier would be billed until somebody notices.

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::harness::config::{self, Intake};
use crate::harness::kamailio::Kamailio;
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::try_wait_for;
use crate::harness::two_sites::whole_site;
use crate::network::{CARRIER, Line, TRUNK, sip_at};
use crate::phone::{Kind, Outcome, Phone};
use crate::scenarios::{hang_up, hold_and_resume, talk};
use crate::trio::{Cast, Played};

/// The PBX refreshes a session after half of this: nobody else has the password.
const SESSION_S: u32 = 4;
const PATIENCE: Duration = Duration::from_secs(10);
/// Hosts of the PBX and of the callee.
const PBX: u8 = 81;
const CALLEE: u8 = 82;
/// The number that is dialled.
const NUMBER: &str = "+4930123";

/// The carrier's server.
struct Carrier<'a> {
    stage: &'a Stage,
    kamailio: Kamailio,
}

impl<'a> Carrier<'a> {
    fn start(stage: &'a Stage) -> Self {
        let folder = stage.folder().to_str().expect("a plain path");
        let text = include_str!("carrier.cfg")
            .replace("CALLEE", &sip_at(CALLEE).ip().to_string())
            .replace("ADDRESS", &CARRIER.to_string())
            .replace("FOLDER", folder);
        let kamailio = Kamailio::start(stage, "carrier", &text, &["-w", folder]);
        let carrier = Self { stage, kamailio };
        let up = try_wait_for(PATIENCE, || carrier.calls().ok());
        assert_eq!(up, Some(0), "the carrier did not start: see carrier.log");
        carrier
    }

    /// How many calls go on, by its own count.
    fn calls(&self) -> Outcome<u32> {
        let socket = format!("unix:{}", self.stage.path("carrier.ctl").display());
        let asked = Command::new("kamcmd").args(["-s", &socket, "dlg.stats_active"]).output();
        let told = asked.map_err(|error| format!("kamcmd: {error}"))?.stdout;
        let told = String::from_utf8_lossy(&told);
        let all = told.lines().find_map(|line| line.trim().strip_prefix("all: "));
        all.and_then(|all| all.parse().ok()).ok_or_else(|| format!("kamcmd told {told:?}"))
    }

    fn wait_for_calls(&self, count: u32) -> Outcome {
        let found = try_wait_for(PATIENCE, || (self.calls() == Ok(count)).then_some(()));
        found.ok_or_else(|| format!("the carrier has {:?} calls, not {count}", self.calls()))
    }

    /// Refreshes and changes of sessions that came with the password.
    fn offers(&self) -> usize {
        let log = std::fs::read(&self.kamailio.log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let took = log.lines().filter_map(|line| line.split_once("took the password: "));
        took.filter(|(_, what)| what.starts_with("INVITE") || what.starts_with("UPDATE")).count()
    }
}

/// Who hangs up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Pbx,
    Callee,
}

/// All that is done with the carrier.
pub(crate) fn calls_through(stage: &Stage) -> Vec<Played> {
    let carrier = Carrier::start(stage);
    let _site = site(stage);
    let more = json!({"proxy": TRUNK, "password": "secret", "session": SESSION_S});
    let mut pbx = Phone::start(stage, (Kind::Pjsip, "pbx"), (PBX, Line::Open), &more);
    let proxy = json!({"proxy": CARRIER});
    let mut callee = Phone::start(stage, (Kind::Baresip, NUMBER), (CALLEE, Line::Open), &proxy);
    let mut play = |scenario, end| {
        let ready = pbx.wait_ready().and_then(|()| callee.wait_ready());
        let outcome = ready.and_then(|()| one_call(&carrier, &mut pbx, &mut callee, end));
        pbx.restart();
        callee.restart();
        let kinds = vec![Kind::Pjsip, Kind::Baresip];
        Played { scenario, cast: Cast { kinds, caller: Line::Open }, outcome }
    };
    vec![play("2 refreshes, PBX ends", End::Pbx), play("2 refreshes, callee ends", End::Callee)]
}

/// Rehome between the PBX and the carrier.
fn site(stage: &Stage) -> Node {
    let sip = config::sip(TRUNK, &Intake::Listen(TRUNK), CARRIER, 500);
    let text = sip + &config::session_timer(SESSION_S);
    whole_site(stage, 8, stage.address(), &text, "").serving()
}

fn one_call(carrier: &Carrier<'_>, pbx: &mut Phone, callee: &mut Phone, end: End) -> Outcome {
    let [ours, theirs] = talk(pbx, callee)?;
    carrier.wait_for_calls(1)?;
    hold_and_resume((pbx, ours), (callee, theirs))?;
    let before = carrier.offers();
    let refreshed = try_wait_for(PATIENCE, || (carrier.offers() >= before + 2).then_some(()));
    refreshed.ok_or("the session was not refreshed twice")?;
    match end {
        End::Pbx => hang_up((pbx, ours), (callee, theirs))?,
        End::Callee => hang_up((callee, theirs), (pbx, ours))?,
    }
    carrier.wait_for_calls(0)
}
