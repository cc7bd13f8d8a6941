//! One copy: what a party says goes to an RTP address or a WebSocket, and a bot's audio comes back.
//!
//! The phone's side and the server's side run side by side, so that each outlives a change of the
//! other: a new session, or a new connection.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use call::media::order::{Done, Flow, Verb};
use futures_util::{SinkExt, StreamExt};
use interface::Connection;
use node_clients::failure::Failure;
use tokio::sync::{Notify, broadcast, mpsc, watch};
use tokio::time::{Instant, interval, sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use super::breaks::{Breaks, Verdict};
use super::counters;
use super::playout::Playout;
use super::rtp::{self, Frame, PACKET_SAMPLES};
use super::rtp_receiver::{Listener, Mouth, RtpReceiver};
use super::stream_format::{Format, Said};
use super::task::{Report, Running, lock};
use super::watchdog::Watchdog;
use super::websocket::{Dialler, WebSocket};

const PACKET_TIME: Duration = Duration::from_millis(20);
const DIAL_AGAIN_AFTER: Duration = Duration::from_millis(500);
/// How long a server whose host lives may take nothing, or leave pings unanswered.
const PATIENCE: Duration = Duration::from_secs(30);
const CLOSE_WITHIN: Duration = Duration::from_secs(5);
const PING_EVERY: Duration = Duration::from_secs(1);
/// How long servers are dialled in vain. A caller waits in silence for a bot, so that has less.
const AWAY_MAX: Duration = Duration::from_secs(15);
const BOT_AWAY_MAX: Duration = Duration::from_secs(5);
/// How long a copy waits for its next session. Its call looks for a relay for 15 s.
const HOMELESS_MAX: Duration = Duration::from_secs(20);
/// A bot finds the end of a sentence by silence, which a phone may leave out.
const FILL_AFTER: Duration = Duration::from_millis(200);

/// A party in one session.
pub(super) struct Phone {
    ear: Listener,
    keys: broadcast::Receiver<char>,
    mouth: Mouth,
}

impl Phone {
    pub(super) fn of(party: &RtpReceiver) -> Self {
        Self { ear: party.listen(), keys: party.keys.subscribe(), mouth: party.mouth.clone() }
    }
}

/// What the two sides share.
struct Stream {
    verb: Verb,
    report: Report,
    playout: Mutex<Playout>,
    played: Notify,
}

/// What the phone has said in any session.
struct Heard {
    frames: Listener,
    keys: mpsc::Receiver<char>,
}

pub(super) fn start(
    to: String,
    verb: Verb,
    ca_file: Option<PathBuf>,
    phones: mpsc::UnboundedReceiver<Phone>,
    flow: watch::Receiver<Flow>,
) -> Running {
    Running::start(|report| async move {
        let stream = Stream { verb, report, playout: Mutex::default(), played: Notify::new() };
        let ((said, frames), (pressed, keys)) = (Listener::channel(), mpsc::channel(32));
        let server = async {
            let ended = match to.strip_prefix("rtp://") {
                Some(address) => stream.copy_to_address(address, frames).await,
                None => stream.copy_to_servers(to, ca_file, Heard { frames, keys }).await,
            };
            stream.report.send_replace(Some(ended.map_err(Failure::Rejected)));
            // The end is kept for the call, whose next order must not dial again.
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = server => {}
            () = stream.follow_phone(phones, flow, (said, pressed)) => {}
        }
    })
}

impl Stream {
    async fn follow_phone(
        &self,
        mut phones: mpsc::UnboundedReceiver<Phone>,
        flow: watch::Receiver<Flow>,
        (said, pressed): (broadcast::Sender<Frame>, mpsc::Sender<char>),
    ) {
        let (mut to_phone, source, began) =
            (rtp::Stream::new(), rtp::random() as u32, Instant::now());
        while let Ok(Some(mut phone)) = timeout(HOMELESS_MAX, phones.recv()).await {
            let mut tick = interval(PACKET_TIME);
            loop {
                tokio::select! {
                    biased;
                    Some(next) = phones.recv() => phone = next,
                    frame = phone.ear.next() => match frame {
                        Some(frame) => drop(said.send(frame)),
                        None => break,
                    },
                    Ok(key) = phone.keys.recv() => {
                        if pressed.try_send(key).is_err() && !pressed.is_closed() {
                            counters::KEYS_DROPPED.count();
                        }
                    }
                    at = tick.tick() => {
                        let flow = *flow.borrow();
                        if flow == Flow::On {
                            let samples = lock(&self.playout).packet().into();
                            let timestamp = ((at - began).as_micros() / 125) as u32;
                            let frame = Frame { source, timestamp, samples };
                            phone.mouth.say(frame, &mut to_phone).await;
                        } else if flow == Flow::Off {
                            lock(&self.playout).clear();
                        }
                        self.played.notify_one();
                    }
                }
            }
        }
    }

    async fn copy_to_address(&self, address: &str, mut frames: Listener) -> Result<Done, String> {
        let wrong =
            |error| format!("the address of a copy cannot be used ({error}): give HOST:PORT");
        let to = (tokio::net::lookup_host(address).await.map_err(wrong)?)
            .find(|to| !to.ip().is_multicast() && !to.ip().is_unspecified() && to.port() != 0)
            .ok_or("the address of a copy must name one host and a port")?;
        let (socket, mut stream) = (rtp::socket_to(to).await.map_err(wrong)?, rtp::Stream::new());
        self.report.send_replace(Some(Ok(Done::default())));
        while let Some(frame) = frames.next().await {
            stream.send(&frame, &socket, to).await;
        }
        Ok(Done::default())
    }

    /// Dials the servers in turn. At first each gets one try.
    async fn copy_to_servers(
        &self,
        to: String,
        ca_file: Option<PathBuf>,
        mut heard: Heard,
    ) -> Result<Done, String> {
        let urls = [vec![to], self.verb.options.fallback.clone()].concat();
        let away_max = if self.verb.options.speak { BOT_AWAY_MAX } else { AWAY_MAX };
        let mut away_since = self.verb.has_begun.then(Instant::now);
        let (mut tries, mut why) = (0, String::new());
        let connection = self.verb.connection.clone().unwrap_or_default();
        let patience = connection.patience_ms.map_or(PATIENCE, Duration::from_millis);
        let mut breaks = Breaks::new(self.verb.options.speak, urls.len());
        for url in urls.iter().cycle() {
            match open(url.clone(), ca_file.clone(), &connection).await {
                Ok((socket, server)) => {
                    let (instance, opened) = (rtp::random().max(1), Instant::now());
                    let done = Done { instance, url: url.clone(), ..Done::default() };
                    self.report.send_replace(Some(Ok(done.clone())));
                    let watchdog = Watchdog::default();
                    let format = Format::new(&self.verb, instance);
                    let mut open = Open { socket: Some(socket), format, watchdog: &watchdog };
                    let is_resumed = away_since.is_some();
                    let is_closed = tokio::select! {
                        end = self.talk(&mut open, is_resumed, &mut heard) => end.is_some(),
                        () = watchdog.wait_for_death(server, patience) => false,
                    };
                    if is_closed {
                        drop(open);
                        // The last words of a bot are heard before its call learns of the end.
                        while !lock(&self.playout).is_empty() {
                            self.played.notified().await;
                        }
                        return Ok(Done { has_ended: true, ..done });
                    }
                    // A bot that only froze must not read `stop` of a call that goes on.
                    open.socket = None;
                    counters::COPIES_BROKEN.count();
                    *lock(&self.playout) = Playout::default();
                    let shown = url.split('?').next().unwrap_or_default();
                    why = format!("the WebSocket to {shown} breaks again and again");
                    match breaks.note(opened.elapsed(), is_resumed) {
                        Verdict::Resume => {
                            away_since = Some(Instant::now());
                            tries = 0;
                            continue;
                        }
                        Verdict::GiveUp => {
                            why += "; a bot that is done has to call `close()`";
                            break;
                        }
                        Verdict::StillAway => {}
                    }
                }
                Err(error) => why = error,
            }
            tries += 1;
            if tries % urls.len() == 0 {
                if away_since.is_none_or(|since| since.elapsed() >= away_max) {
                    break;
                }
                sleep(DIAL_AGAIN_AFTER).await;
            }
        }
        counters::COPIES_GIVEN_UP.count();
        Err(why)
    }

    /// `None` when the connection breaks, and `Some` when the server closes it in good form.
    async fn talk(&self, open: &mut Open<'_>, is_resumed: bool, heard: &mut Heard) -> Option<()> {
        for message in open.format.start(&self.verb, is_resumed) {
            open.send(Some(message)).await?;
        }
        let pings = self.verb.options != interface::CopyOptions::default()
            || self.verb.connection.is_some();
        let (mut ping, mut spoke_at) = (interval(PING_EVERY), Instant::now());
        ping.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let message = tokio::select! {
                frame = heard.frames.next() => {
                    spoke_at = Instant::now();
                    open.format.media(&frame?.samples)
                }
                key = heard.keys.recv() => open.format.dtmf(key?),
                () = self.played.notified(), if open.format.is_twilio => {
                    let is_silent = spoke_at.elapsed() > FILL_AFTER;
                    is_silent.then(|| open.format.media(&[0; PACKET_SAMPLES])).flatten()
                }
                _ = ping.tick(), if pings => Some(Message::Ping(bytes::Bytes::new())),
                message = open.socket.as_mut()?.next() => {
                    let message = message?.ok()?;
                    if let Message::Close(frame) = message {
                        return frame.is_none_or(|it| it.code == CloseCode::Normal).then_some(());
                    }
                    open.watchdog.note_message(pings && message.is_pong());
                    self.take(&message, &mut open.format);
                    None
                }
            };
            open.send(message).await?;
            let due_mark = || lock(&self.playout).due_mark();
            while let Some(name) = due_mark() {
                let mark = open.format.mark(&name);
                open.send(mark).await?;
            }
        }
    }

    fn take(&self, message: &Message, format: &mut Format) {
        if !self.verb.options.speak || message.is_ping() || message.is_pong() {
            return;
        }
        match format.read(message) {
            Some(Said::Audio(samples)) => lock(&self.playout).push(&samples),
            Some(Said::Mark(name)) => lock(&self.playout).mark(name),
            Some(Said::Clear) => lock(&self.playout).clear(),
            None => counters::MESSAGES_UNREAD.count(),
        }
    }
}

async fn open(
    url: String,
    ca_file: Option<PathBuf>,
    connection: &Connection,
) -> Result<(WebSocket, SocketAddr), String> {
    let made = tokio::task::spawn_blocking(move || Dialler::new(&url, ca_file.as_deref())).await;
    let dialler = (made.map_err(|error| error.to_string()).flatten())
        .map_err(|why| format!("the URL of a copy cannot be used: {why}"))?;
    dialler.proving(connection).map_err(|error| error.to_string())?.open(None).await
}

/// A connection that is closed in good form when it is dropped.
struct Open<'a> {
    socket: Option<WebSocket>,
    format: Format,
    watchdog: &'a Watchdog,
}

impl Open<'_> {
    /// An error is left to the reading side, which may still find the server's Close.
    async fn send(&mut self, message: Option<Message>) -> Option<()> {
        let Some(message) = message else { return Some(()) };
        self.watchdog.note_sending(true);
        drop(self.socket.as_mut()?.send(message).await);
        self.watchdog.note_sending(false);
        Some(())
    }
}

impl Drop for Open<'_> {
    fn drop(&mut self) {
        let (Some(mut socket), stop) = (self.socket.take(), self.format.stop()) else { return };
        let normal = CloseFrame { code: CloseCode::Normal, reason: "".into() };
        tokio::spawn(timeout(CLOSE_WITHIN, async move {
            if let Some(stop) = stop {
                drop(socket.send(stop).await);
            }
            drop(socket.close(Some(normal)).await);
            while let Some(Ok(_)) = socket.next().await {}
        }));
    }
}
