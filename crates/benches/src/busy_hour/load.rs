//! All phones and the carrier of one server, on one thread with one socket for SIP and one for RTP.
//!
//! The thread polls. A server pays for waking the receiver of a datagram on its own machine, and
//! would not for one across a network.

mod agenda;
mod calls;
mod keys;
mod lamps;
mod leg;
mod message;
mod phones;
mod socket;
mod sound;
mod tally;
mod transactions;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use super::provider::{CARRIER, HOSTS};
use calls::Calls;
pub(super) use calls::{Call, Plan};
use keys::Keys;
use message::Message;
use phones::Phones;
pub(super) use sound::PACKET_TIME;
pub(super) use tally::Tally;
use transactions::{Owner, Transactions};

const POLL_EVERY: Duration = Duration::from_micros(400);
/// RTP is sent and read again after so many SIP messages, so that a burst makes no gap in it.
const MESSAGES_A_TURN: usize = 200;
/// The time that a step of the set-up may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// The thread ends when this is dropped.
pub(super) struct Load(Arc<Mutex<Parties>>);

impl Load {
    pub(super) fn start(edge: Ipv4Addr) -> Result<Self, String> {
        let parties = Arc::new(Mutex::new(Parties {
            sip: Transactions::new(SocketAddrV4::new(edge, 5060))?,
            phones: Phones::default(),
            keys: Keys::default(),
            calls: Calls::new()?,
        }));
        let shared = Arc::downgrade(&parties);
        std::thread::spawn(move || {
            let mut buffer = vec![0; 8192];
            while let Some(parties) = shared.upgrade() {
                Self(parties).parties().turn(&mut buffer);
                std::thread::sleep(POLL_EVERY);
            }
        });
        Ok(Self(parties))
    }

    /// The load stands still while this is held.
    pub(super) fn parties(&self) -> MutexGuard<'_, Parties> {
        self.0.lock().expect("the load does not panic")
    }

    /// What has happened since this was last asked.
    pub(super) fn take_tally(&self) -> Tally {
        std::mem::take(&mut self.parties().sip.tally)
    }

    /// `false` if `patience` is over first.
    pub(super) fn wait(&self, patience: Duration, is_so: impl Fn(&Parties) -> bool) -> bool {
        let deadline = Instant::now() + patience;
        while !is_so(&self.parties()) {
            if Instant::now() >= deadline {
                return false;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        true
    }

    /// Waits for a step of the set-up, and names the faults so far if it does not come.
    pub(super) fn require(
        &self,
        what: &str,
        is_so: impl Fn(&Parties) -> bool,
    ) -> Result<(), String> {
        self.require_within(PATIENCE, what, is_so)
    }

    fn require_within(
        &self,
        patience: Duration,
        what: &str,
        is_so: impl Fn(&Parties) -> bool,
    ) -> Result<(), String> {
        if self.wait(patience, is_so) {
            return Ok(());
        }
        Err(format!("waited in vain until {what}; faults: {:?}", self.take_tally().faults))
    }

    pub(super) fn require_logins(&self) -> Result<(), String> {
        let what = "all phones are registered, and a wrong password is refused";
        self.require(what, |parties| parties.phones.have_logged_in())
    }

    /// Gives each phone its BLF keys, and waits until all of them have had a NOTIFY.
    pub(super) fn subscribe(&self, phones: u32, keys_of_phone: u32) -> Result<(), String> {
        let last_begins_after = self.parties().keys.switch_on(phones, keys_of_phone);
        self.require_within(last_begins_after + PATIENCE, "all keys are notified", |parties| {
            parties.keys.lamps.are_notified()
        })
    }
}

pub(super) struct Parties {
    sip: Transactions,
    pub(super) phones: Phones,
    pub(super) keys: Keys,
    pub(super) calls: Calls,
}

impl Parties {
    fn turn(&mut self, buffer: &mut [u8]) {
        for _ in 0..MESSAGES_A_TURN {
            let Some(datagram) = self.sip.socket.receive(buffer) else { break };
            let text = str::from_utf8(&buffer[..datagram.length]).unwrap_or_default();
            if !text.trim().is_empty() {
                self.take(Message(text), datagram.source, datagram.destination);
            }
        }
        let now = Instant::now();
        for owner in self.sip.repeat(now) {
            match owner {
                Owner::Phone(phone) => self.phones.fail(phone, "no answer", &mut self.sip),
                Owner::Key(key) => self.keys.fail(key, "SUBSCRIBE got no answer", &mut self.sip),
                Owner::Request(leg) => {
                    self.calls.fail(leg, "a request got no answer", &mut self.sip)
                }
                Owner::Answer(_) => self.sip.tally.fault("an answer got no ACK"),
            }
        }
        self.phones.fire(now, &mut self.sip);
        self.calls.fire(now, &self.phones, &mut self.sip);
        self.keys.fire(now, &mut self.sip);
        for (user, change) in self.calls.changes.drain(..) {
            self.keys.lamps.expect(user, change, now);
        }
        self.keys.lamps.check(now, &mut self.sip.tally);
        self.calls.sound.turn(now, buffer, &mut self.sip.tally);
    }

    fn take(&mut self, message: Message<'_>, source: SocketAddrV4, own: Ipv4Addr) {
        if let Some(status) = message.status() {
            match message.method() {
                "REGISTER" => self.phones.take_response(message, status, &mut self.sip),
                "SUBSCRIBE" => self.keys.take_response(message, status, &mut self.sip),
                _ => self.calls.take_response(message, status, own, &mut self.sip),
            }
        } else if matches!(message.method(), "INVITE" | "ACK" | "BYE") {
            self.calls.take_request(message, source, own, &mut self.sip);
        } else {
            if message.method() == "OPTIONS" && own != CARRIER {
                self.sip.tally.pings[usize::from(*source.ip() == HOSTS[1])] += 1;
            }
            if message.method() == "NOTIFY" {
                self.keys.take_notify(message, &mut self.sip);
            }
            let response = message.response("200 OK", "", "");
            self.sip.socket.send(own, message.reply_address(source), response.as_bytes());
        }
    }
}
