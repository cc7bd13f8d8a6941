//! Receives the sound of one party from the relay, and passes it to that party's recording, copy
//! and conference.
//!
//! Receiving ends when none of these three uses the sound, or when the relay no longer has the
//! session. So a call that never sends the order `Delete` leaves nothing behind here.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use call::media::order::Done;
use node_clients::failure::Failure;
use tokio::net::UdpSocket;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::{broadcast, watch};
use tokio::time::{Instant, sleep};

use super::counters;
use super::relay::AtRelay;
use super::rtp::{self, Frame, PACKET_BYTES_MAX};
use super::task::{Report, Running};
use crate::ng::Error;

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A relay that says nothing for this long has lost its sessions.
const RELAY_SILENT_MAX: Duration = Duration::from_secs(10);
/// Packets that wait for a slow listener; the oldest are dropped.
const FRAMES_MAX: usize = 128;
const KEYS_MAX: usize = 32;

/// The way by which sound reaches the party, while it is there.
#[derive(Clone)]
pub(super) struct Mouth {
    way: watch::Receiver<Option<(Arc<UdpSocket>, SocketAddr)>>,
    sent: broadcast::Sender<Frame>,
    /// The payload type of RFC 4733, if the party has one.
    pub(super) dtmf: watch::Receiver<Option<u8>>,
    /// Whether the party hears its room now, and not a sound that the relay plays.
    pub(super) hears_room: watch::Sender<bool>,
}

impl Mouth {
    /// Says a frame of the party's room, or of the early media that stands for one.
    pub(super) async fn pass(&self, frame: Frame, stream: &mut rtp::Stream) {
        if *self.hears_room.borrow() {
            self.say(frame, stream).await;
        }
    }

    pub(super) async fn say(&self, frame: Frame, stream: &mut rtp::Stream) {
        for packet in stream.push(&frame) {
            self.send(&packet).await;
        }
        // It fails while no recording listens.
        drop(self.sent.send(frame));
    }

    /// Sound that cannot be sent is lost, as on any other part of its way.
    pub(super) async fn send(&self, packet: &[u8]) {
        let way = self.way.borrow().clone();
        if let Some((socket, to)) = way {
            drop(socket.send_to(packet, to).await);
        }
    }

    /// What a bot or a conference says to the party from now on.
    pub(super) fn listen(&self) -> Listener {
        Listener(self.sent.subscribe())
    }
}

pub(super) struct RtpReceiver {
    pub(super) running: Running,
    pub(super) mouth: Mouth,
    pub(super) keys: broadcast::Sender<char>,
    frames: broadcast::Sender<Frame>,
}

/// What the party says from now on.
pub(super) struct Listener(broadcast::Receiver<Frame>);

impl Listener {
    pub(super) fn channel() -> (broadcast::Sender<Frame>, Self) {
        let (sender, receiver) = broadcast::channel(FRAMES_MAX);
        (sender, Self(receiver))
    }

    /// `None` when the ear is gone.
    pub(super) async fn next(&mut self) -> Option<Frame> {
        loop {
            match self.0.recv().await {
                Ok(frame) => return Some(frame),
                Err(RecvError::Lagged(_)) => counters::SOUND_DROPPED.count(),
                Err(RecvError::Closed) => return None,
            }
        }
    }

    /// Forgets what waits.
    pub(super) fn catch_up(&mut self) {
        self.0 = self.0.resubscribe();
    }
}

impl RtpReceiver {
    pub(super) fn open(relay: AtRelay, silent_max: Duration) -> Self {
        counters::PARTIES_BEGUN.count();
        let (frames, (way, mouth)) = (broadcast::Sender::new(FRAMES_MAX), watch::channel(None));
        let (keys, (dtmf, known)) = (broadcast::Sender::new(KEYS_MAX), watch::channel(None));
        let mouth = Mouth {
            way: mouth,
            sent: broadcast::Sender::new(FRAMES_MAX),
            dtmf: known,
            hears_room: watch::Sender::new(true),
        };
        let running = Running::start(|report| {
            Hearing {
                relay,
                silent_max,
                frames: frames.clone(),
                keys: keys.clone(),
                dtmf,
                way,
                report,
            }
            .run()
        });
        Self { running, mouth, keys, frames }
    }

    pub(super) fn listen(&self) -> Listener {
        Listener(self.frames.subscribe())
    }
}

impl Drop for RtpReceiver {
    fn drop(&mut self) {
        counters::PARTIES_ENDED.count();
    }
}

struct Hearing {
    relay: AtRelay,
    silent_max: Duration,
    frames: broadcast::Sender<Frame>,
    way: watch::Sender<Option<(Arc<UdpSocket>, SocketAddr)>>,
    keys: broadcast::Sender<char>,
    dtmf: watch::Sender<Option<u8>>,
    report: Report,
}

impl Hearing {
    async fn run(self) {
        let Err(error) = self.hear().await else { return };
        self.report.send_replace(Some(match error {
            error if error.is_unknown_session() => Ok(Done { is_gone: true, ..Done::default() }),
            Error::Refused(why) => Err(Failure::Rejected(format!("the relay refuses: {why}"))),
            Error::Silent(why) => Err(Failure::Silent(format!("`tap.relay`: {why}"))),
        }));
    }

    async fn hear(&self) -> Result<(), Error> {
        let socket = Arc::new(rtp::socket_to(self.relay.look().await?.near).await.map_err(no_way)?);
        let receive = async {
            let (mut area, mut last_key) = (vec![0; PACKET_BYTES_MAX], None);
            loop {
                let Ok(read) = socket.recv(&mut area).await else { continue };
                // That nobody listens is noticed below.
                if let Some(frame) = Frame::parse(&area[..read]) {
                    drop(self.frames.send(frame));
                } else if let Some(packet) =
                    self.dtmf.borrow().and_then(|it| rtp::KeyPacket::parse(&area[..read], it))
                    && !last_key.replace(packet).is_some_and(|last| packet.continues(last))
                {
                    self.keys.send(packet.key).ok();
                }
            }
        };
        tokio::select! {
            ended = self.follow(&socket) => ended,
            never = receive => never,
        }
    }

    /// Keeps the subscription in step with the session, which engines change without telling.
    async fn follow(&self, socket: &Arc<UdpSocket>) -> Result<(), Error> {
        let mut known = Known { form: (None, false), packets: 0, spoke_at: Instant::now() };
        let mut answered_at = Instant::now();
        loop {
            match self.adjust(socket, &mut known).await {
                Ok(()) => answered_at = Instant::now(),
                Err(Error::Silent(_)) if answered_at.elapsed() < RELAY_SILENT_MAX => {}
                // A phone may take its sound away, and offer it again.
                Err(error @ Error::Refused(_))
                    if !error.is_unknown_session() && self.report.borrow().is_some() => {}
                Err(error) => return Err(error),
            }
            sleep(LOOK_EVERY).await;
            if self.frames.receiver_count() == 0 {
                self.report.send_replace(None);
                self.relay.unsubscribe().await?;
                // An order may have come meanwhile.
                if self.frames.receiver_count() == 0 {
                    return Ok(());
                }
            }
        }
    }

    async fn adjust(&self, socket: &Arc<UdpSocket>, known: &mut Known) -> Result<(), Error> {
        let mut seen = self.relay.look().await?;
        // A subscription that is there at first is of the tap's last life.
        let is_first = self.report.borrow().is_none();
        if is_first || seen.copy.is_none() || seen.form != known.form {
            self.dtmf
                .send_replace(self.relay.subscribe(socket.local_addr().map_err(no_way)?).await?);
            known.form = seen.form;
            seen = self.relay.look().await?;
        }
        let copy = seen.copy.ok_or_else(|| Error::Refused("it makes no copy".into()))?;
        socket.connect(copy).await.map_err(no_way)?;
        if std::mem::replace(&mut known.packets, seen.packets) != seen.packets {
            known.spoke_at = Instant::now();
        }
        // The sound of a conference would keep the session of a dead phone alive for ever.
        let far = seen.far.filter(|_| known.spoke_at.elapsed() < self.silent_max);
        self.way.send_replace(far.map(|far| (socket.clone(), far)));
        self.report.send_replace(Some(Ok(Done::default())));
        Ok(())
    }
}

struct Known {
    /// What the subscription was made for.
    form: (Option<String>, bool),
    packets: u64,
    spoke_at: Instant,
}

fn no_way(error: std::io::Error) -> Error {
    Error::Silent(format!("there is no socket for the relay's media: {error}"))
}
