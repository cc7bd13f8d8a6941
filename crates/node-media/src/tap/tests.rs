//! Taps beside real relays and mixers, asked as engines ask them.

mod conferences;
mod parts;
mod pieces;
mod streams;
mod verbs;

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use call::media::order::{Done, Order, Party, Task};
use node_clients::failure::Failure;
use node_config::Config;
use serde_json::{Value, json};
use test_support::rtp::Endpoint;
use test_support::scratch::Scratch;
use test_support::servers::free_port;
use test_support::servers::rtpengine::Rtpengine;
use tokio::time::{sleep, timeout};

use crate::ng::Ng;
use crate::tap_protocol::Client;

const PATIENCE: Duration = Duration::from_secs(60);
/// Half a second of sound.
const PACKETS: usize = 25;
/// What engines make the far side of a lone phone.
const NOBODY: &str = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\n\
                      m=audio 9 RTP/AVP 0 101\r\na=rtpmap:101 telephone-event/8000\r\n";

/// A relay and its tap.
struct Tapped {
    relay: Rtpengine,
    config: Config,
    client: Client,
}

fn head(role: &str) -> String {
    format!("role = {role:?}\n[site]\nsecret = {:?}\n", "5a".repeat(32))
}

impl Tapped {
    /// `more` follows the keys of `[tap]`.
    fn start(scratch: &Scratch, name: &str, more: &str) -> Self {
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let arguments = [&format!("--dtmf-log-dest={listen}"), "--dtmf-no-suppress"];
        let relay = Rtpengine::start_at(scratch.path(), name, listen.ip(), &arguments);
        let tap = format!("[tap]\nlisten = \"{listen}\"\nrelay = \"{}\"\n{more}", relay.control);
        let storage = format!("[storage]\nfolder = {:?}\n", scratch.path().join("storage"));
        let relays = format!(
            "[[media.relays]]\nname = 'r'\ncontrol = '{}'\ntap = '{listen}'\n",
            relay.control
        );
        let config = node_config::fixtures::node_config(&(storage + &relays + &tap));
        super::start(&config).unwrap();
        Self { relay, client: Client::new(listen, config.keyring()), config }
    }

    async fn ng(&self, command: Value) -> Value {
        Ng::new(self.relay.control).ask(&command).await.unwrap()
    }

    /// Gives what the relay says to the parties A and B.
    async fn negotiate(&self, session: &str, offer: &str, answer: &str) -> [String; 2] {
        let say = async |command: &str, sdp: &str| {
            let command = json!({
                "command": command, "call-id": session, "from-tag": "a", "to-tag": "b", "sdp": sdp,
                "flags": ["port-latching"],
            });
            self.ng(command).await["sdp"].as_str().unwrap().to_owned()
        };
        let to_b = say("offer", offer).await;
        [say("answer", answer).await, to_b]
    }

    async fn alone(&self, session: &str, hertz: u32) -> Endpoint {
        let phone = Endpoint::new(hertz);
        phone.send_to(&self.negotiate(session, &phone.sdp(), NOBODY).await[0]);
        phone
    }

    /// Repeats an order until it has a reply, as a call does.
    async fn order(&self, session: &str, party: Party, task: Task) -> Result<Done, String> {
        let order = Order {
            relay: String::new(),
            session: session.into(),
            party,
            task,
            verb: None,
            renews_dtls: false,
            avoids: Vec::new(),
            trunks: Vec::new(),
            unheard: None,
            sound_check: None,
            ends: Default::default(),
        };
        until(&format!("{order:?}"), async || match self.client.carry(&order).await {
            Ok(done) => Some(Ok(done)),
            Err(Failure::Rejected(why)) => Some(Err(why)),
            Err(Failure::Silent(_)) => None,
        })
        .await
    }

    async fn done(&self, session: &str, task: Task) -> Done {
        self.order(session, Party::A, task).await.unwrap()
    }

    async fn rejects(&self, session: &str, task: Task, why: &str) {
        let said = self.order(session, Party::A, task).await.unwrap_err();
        assert!(said.contains(why), "{said}");
    }
}

async fn until<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let found = async {
        loop {
            match look().await {
                Some(found) => break found,
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    };
    timeout(PATIENCE, found).await.unwrap_or_else(|_| panic!("waited in vain for {what}"))
}

#[tokio::test]
async fn a_storage_that_cannot_be_opened_is_an_error_and_no_panic() {
    let scratch = Scratch::new("tap_no_storage");
    let storage = format!("[storage]\nfolder = {:?}\n", scratch.write("file", ""));
    let tap = format!("[tap]\nlisten = '127.0.0.1:{}'\nrelay = '127.0.0.1:2223'\n", free_port());
    let config = node_config::fixtures::node_config(&(storage + &tap));
    let error = super::start(&config).unwrap_err().to_string();
    assert!(error.contains("file"), "{error}");
}
