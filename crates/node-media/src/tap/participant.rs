//! A party as a participant of a conference. It follows the room from mixer to mixer, and the
//! phone hears one stream all the while, so a change of mixers needs no SIP.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use call::media::order::Done;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::Failure;
use tokio::net::UdpSocket;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::counters;
use super::mixers::Mixers;
use super::rtp::{self, Frame, PACKET_BYTES_MAX, PACKET_SAMPLES, Stream};
use super::rtp_receiver::{Listener, Mouth, RtpReceiver};
use super::seating::{Seating, Side};
use super::task::{Report, Running};

/// Well within the `session_timeout` of Janus.
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(3);
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(500);
const KNOCK_EVERY: Duration = Duration::from_millis(100);

static LOST_LOG: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);

struct Participant {
    mixers: Arc<Mixers>,
    room: String,
    who: String,
    seating: Arc<Seating>,
    side: Side,
    ear: Listener,
    mouth: Mouth,
    to_party: Stream,
    report: Report,
}

pub(super) fn join(
    mixers: Arc<Mixers>,
    room: String,
    who: String,
    ear: &RtpReceiver,
    seating: Arc<Seating>,
    side: Side,
) -> Running {
    let (ear, mouth, to_party) = (ear.listen(), ear.mouth.clone(), Stream::new());
    Running::start(|report| {
        Participant { mixers, room, who, seating, side, ear, mouth, to_party, report }.run()
    })
}

impl Participant {
    async fn run(mut self) {
        let (mixers, room) = (self.mixers.clone(), self.room.clone());
        let mut health = mixers.health.subscribe();
        loop {
            let chosen = mixers.choose(&room, &health.borrow());
            // While no mixer seems to live, a connection that still works is better than none.
            let moves = |now: &Vec<_>| mixers.choose(&room, now).is_some_and(|m| Some(m) != chosen);
            tokio::select! {
                () = async { drop(health.wait_for(moves).await) } => {}
                () = self.try_at(chosen) => {}
            }
            self.report.send_replace(None);
        }
    }

    async fn try_at(&mut self, mixer: Option<usize>) {
        let Some(mixer) = mixer else { return std::future::pending().await };
        if let Err(why) = self.sit(mixer).await {
            counters::SEATS_LOST.count();
            self.mixers.doubts[mixer].notify_one();
            if let Some(left_out) = LOST_LOG.admit() {
                let (room, mixer) =
                    (node_base::log::redaction::text(&self.room), self.mixers.name(mixer));
                tracing::warn!(?room, mixer, %why, left_out, "a caller has no seat at a mixer");
            }
            self.report.send_replace(Some(Err(Failure::Silent(why))));
        }
        sleep(TRY_AGAIN_AFTER).await;
    }

    async fn sit(&mut self, mixer: usize) -> Result<(), String> {
        let no_way = |error| format!("there is no socket towards the mixer: {error}");
        let mut janus = self.mixers.open(mixer).await?;
        let socket = rtp::socket_to(janus.peer).await.map_err(no_way)?;
        let (id, pin) = self.mixers.unlock(&mut janus, &self.room).await?;
        let here = socket.local_addr();
        let there = janus.join((id, &self.room, &pin), &self.who, here.map_err(no_way)?).await?;
        counters::SEATS_TAKEN.count();
        socket.connect(there).await.map_err(no_way)?;
        let mixer = self.mixers.name(mixer).into();
        self.report.send_replace(Some(Ok(Done { mixer, knows_seats: true, ..Done::default() })));
        let stay = async {
            loop {
                janus.stay(KEEP_ALIVE_EVERY).await?;
            }
        };
        tokio::select! {
            lost = stay => lost,
            () = self.talk(&socket, there) => Ok(()),
        }
    }

    async fn talk(&mut self, socket: &UdpSocket, mixer: SocketAddr) {
        let (mut to_mixer, mut area) = (Stream::new(), vec![0; PACKET_BYTES_MAX]);
        // Janus sends nothing to one who has sent nothing, as a muted phone may.
        let (mut knock, mut is_heard) = (interval(KNOCK_EVERY), false);
        knock.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.ear.catch_up();
        loop {
            tokio::select! {
                frame = self.ear.next() => match frame {
                    Some(frame) => {
                        to_mixer.send(&self.seating.towards(self.side, frame), socket, mixer).await;
                    }
                    None => return,
                },
                read = socket.recv(&mut area) => {
                    let frame = read.ok().and_then(|read| Frame::parse(&area[..read]));
                    is_heard |= frame.is_some();
                    if let Some(frame) = frame.and_then(|it| self.seating.mix(self.side, it)) {
                        self.mouth.pass(frame, &mut self.to_party).await;
                    }
                }
                _ = knock.tick(), if !is_heard => {
                    let (source, samples) = (rtp::random() as u32, [0; PACKET_SAMPLES].into());
                    to_mixer.send(&Frame { source, timestamp: 0, samples }, socket, mixer).await;
                }
            }
        }
    }
}
