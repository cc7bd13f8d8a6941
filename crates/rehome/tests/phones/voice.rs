//! Real phones use voicemail and menus, at two sites that each have a relay, a tap and a folder.

mod agent;
mod authors;
mod dev;
mod example;
mod hearing;
mod listener;
mod menu;
mod patience;
mod transfers;
mod voicemail;

use std::net::SocketAddr;
use std::time::Duration;

use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::network;
use crate::office::Office;
use crate::phone::{Call, Event, Outcome, Phone};

const SOON: Duration = Duration::from_secs(60);
/// So many packets of a tone are no accident.
const PACKETS: usize = 8;

/// Starts the sites, which both get the sections in `more`, and their relays.
pub(crate) fn office(
    stage: &Stage,
    users: &[(&str, &str)],
    more: &str,
) -> (Office, [Rtpengine; 2]) {
    let taps = [4, 5].map(|host| SocketAddr::new(network::server(host), 2226));
    let relays = [("one", taps[0]), ("two", taps[1])].map(|(name, tap)| {
        let keys = [&format!("--dtmf-log-dest={tap}"), "--dtmf-no-suppress"];
        Rtpengine::start_at(stage.folder(), name, tap.ip(), &keys)
    });
    let [one, two] = [0, 1]
        .map(|at| format!("{}site = {}\ntap = \"{}\"\n", relays[at].section(), at + 1, taps[at]));
    let folders = [stage.address(), stage.address()];
    let office = Office::two_sites(stage, users, |site| {
        let at = usize::from(site - 1);
        format!(
            "[media]\ndead_after_ms = 20000\n{one}{two}\n[tap]\nlisten = \"{}\"\nrelay = \"{}\"\n\n\
             [storage]\nfolder = {:?}\nlisten = \"{}\"\nmirror = \"{}\"\n\n{more}",
            taps[at],
            relays[at].control,
            stage.path(&format!("recordings{site}")),
            folders[at],
            folders[1 - at],
        )
    });
    (office, relays)
}

/// Kills site 1 with its relay, once site 2 has just so many calls and registrations. A call whose
/// end had not crossed would wake there, and keep a session until its phone is given up.
fn lose_site_1(office: &mut Office, relay: &mut Rtpengine, records: u64) {
    office.sites.wait_crossed(records);
    office.lose_site_1();
    relay.kill();
}

#[track_caller]
fn hears(phone: &Phone, hertz: u32) -> Outcome {
    let place = std::panic::Location::caller();
    phone.ear.wait(hertz, PACKETS).map(drop).map_err(|why| format!("{place}: {phone}: {why}"))
}

/// Dials, and waits until Rehome has answered.
fn dial(phone: &mut Phone, number: &str) -> Outcome<Call> {
    phone.ear.forget();
    let call = phone.call(number)?;
    phone.wait(Event::Talking, call).map(|()| call)
}

/// Presses keys, and listens anew.
fn press(phone: &mut Phone, call: Call, keys: &str) -> Outcome {
    phone.ear.forget();
    phone.digits(call, keys)
}

/// Answers the next call.
fn pick_up(phone: &mut Phone) -> Outcome<Call> {
    let call = phone.new_call(Event::Incoming)?;
    phone.ear.forget();
    phone.tell("answer", call)?;
    phone.wait(Event::Talking, call).map(|()| call)
}

/// Runs a Python file of this folder.
fn script(name: &str) -> std::process::Command {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/phones/voice");
    let mut command = crate::script::python(&folder.join(name));
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

fn hang_up(phone: &mut Phone, call: Call) -> Outcome {
    phone.tell("hang up", call)?;
    phone.wait(Event::Ended, call)
}
