//! The sound of a phone without its SIP: it sends a tone as G.711 µ-law (RFC 3551) and keys
//! (RFC 4733), and counts the packets in which it hears a tone.

use std::collections::VecDeque;
use std::f32::consts::TAU;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use audio_codec_algorithms::{decode_alaw, decode_ulaw, encode_ulaw};

const PACKET: Duration = Duration::from_millis(20);
/// Samples of a packet, and of a second.
const SAMPLES: u32 = 160;
const RATE: u32 = 8_000;
/// The payload type of keys.
const KEYS: u8 = 101;
/// Packets for which a key is held. Its end is then sent three times.
const HELD: u32 = 5;
const PATIENCE: Duration = Duration::from_secs(30);

/// It ends when this is dropped. Tones are told apart if they differ by 100 Hz or more.
pub struct Endpoint {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    hertz: u32,
    to: Option<SocketAddr>,
    /// For each of the next packets: a key and which of its packets it is, or sound.
    keys: VecDeque<Option<(u8, u32)>>,
    heard: Vec<(Instant, Vec<i16>)>,
}

/// What came of one tone.
#[derive(Clone, Copy, Debug)]
pub struct Heard {
    pub packets: usize,
    /// The longest time between two of them.
    pub longest_gap: Duration,
}

impl Endpoint {
    /// One on loopback, whose tone has so many hertz; 0 is silence.
    pub fn new(hertz: u32) -> Self {
        Self::at(Ipv4Addr::LOCALHOST.into(), hertz)
    }

    pub fn at(ip: IpAddr, hertz: u32) -> Self {
        let socket = UdpSocket::bind((ip, 0)).expect("the address is one of this host");
        let address = socket.local_addr().expect("it is bound");
        let state = Arc::new(Mutex::new(State { hertz, ..State::default() }));
        let weak = Arc::downgrade(&state);
        std::thread::spawn(move || run(&socket, address.port().into(), &weak));
        Self { address, state }
    }

    /// Its offer or its answer.
    pub fn sdp(&self) -> String {
        let (ip, port) = (self.address.ip(), self.address.port());
        format!(
            "v=0\r\no=- {port} 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio {port} RTP/AVP 0 {KEYS}\r\na=rtpmap:0 PCMU/8000\r\n\
             a=rtpmap:{KEYS} telephone-event/8000\r\na=sendrecv\r\n"
        )
    }

    /// From here on it sends to where this description of the other side says.
    pub fn send_to(&self, sdp: impl AsRef<[u8]>) {
        lock(&self.state).to = address_in(&String::from_utf8_lossy(sdp.as_ref()));
    }

    pub fn set_tone(&self, hertz: u32) {
        lock(&self.state).hertz = hertz;
    }

    /// Presses keys, five in a second. It does not wait for that.
    pub fn press(&self, keys: &str) {
        for key in keys.chars() {
            let event = "0123456789*#ABCD".find(key).expect("a key of a phone") as u8;
            let packets = (0..HELD + 3).map(|index| Some((event, index)));
            lock(&self.state).keys.extend(packets.chain([None; 2]));
        }
    }

    /// Forgets all that it has heard.
    pub fn forget(&self) {
        lock(&self.state).heard.clear();
    }

    /// How many packets it has heard, silent ones too.
    pub fn packets(&self) -> usize {
        lock(&self.state).heard.len()
    }

    /// The packets with this tone, also in a mix of several.
    pub fn heard(&self, hertz: u32) -> Heard {
        let all = lock(&self.state).heard.clone();
        let with_tone = all.iter().filter(|(_, samples)| has_tone(samples, hertz));
        let times: Vec<Instant> = with_tone.map(|(at, _)| *at).collect();
        let longest_gap = times.windows(2).map(|two| two[1] - two[0]).max().unwrap_or_default();
        Heard { packets: times.len(), longest_gap }
    }

    /// Waits until it has heard so many packets with this tone.
    #[track_caller]
    pub fn wait(&self, hertz: u32, packets: usize) -> Heard {
        let began = Instant::now();
        loop {
            let heard = self.heard(hertz);
            if heard.packets >= packets {
                return heard;
            }
            let all = lock(&self.state).heard.len();
            let is_late = began.elapsed() > PATIENCE;
            assert!(!is_late, "{} of {all} packets had {hertz} Hz, not {packets}", heard.packets);
            std::thread::sleep(3 * PACKET);
        }
    }
}

/// Where a session description wants its sound.
pub fn address_in(sdp: &str) -> Option<SocketAddr> {
    let after = |text| sdp.split_once(text)?.1.split_whitespace().next();
    let ip = after("c=IN IP4 ")?.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified())?;
    Some(SocketAddr::new(ip, after("m=audio ")?.parse().ok()?))
}

/// Whether a fifth of the power of these samples is at this frequency (Goertzel's algorithm).
pub fn has_tone(samples: &[i16], hertz: u32) -> bool {
    let factor = 2.0 * (TAU * hertz as f32 / RATE as f32).cos();
    let (mut last, mut before, mut all) = (0.0, 0.0, 0.0);
    for sample in samples.iter().copied().map(f32::from) {
        (last, before) = (sample + factor * last - before, last);
        all += sample * sample;
    }
    let count = samples.len() as f32;
    let of_tone = 2.0 * (last * last + before * before - factor * last * before) / count;
    all > 10_000.0 * count && of_tone > all / 5.0
}

fn run(socket: &UdpSocket, source: u32, state: &Weak<Mutex<State>>) {
    let (began, mut number, mut buffer) = (Instant::now(), 0, [0; 2_048]);
    while let Some(state) = state.upgrade() {
        let left = (PACKET * number).saturating_sub(began.elapsed());
        if left.is_zero() {
            let mut state = lock(&state);
            if let Some(to) = state.to {
                // rtpengine takes a key with the timestamp 0 for one that it has seen.
                let _lost = socket.send_to(&state.packet(source, number + 1), to);
            }
            number += 1;
            continue;
        }
        socket.set_read_timeout(Some(left)).expect("the time is not zero");
        let Ok(length) = socket.recv(&mut buffer) else { continue };
        let decode = match buffer[1] & 0x7f {
            0 => decode_ulaw,
            8 => decode_alaw,
            _ => continue,
        };
        let mut start = 12 + 4 * usize::from(buffer[0] & 0x0f);
        if buffer[0] & 0x10 != 0 {
            start += 4 + 4 * usize::from(buffer[start + 3]);
        }
        let samples = buffer[..length].iter().skip(start).copied().map(decode).collect();
        lock(&state).heard.push((Instant::now(), samples));
    }
}

impl State {
    fn packet(&mut self, source: u32, number: u32) -> Vec<u8> {
        let (kind, began, payload) = match self.keys.pop_front().flatten() {
            Some((event, index)) => {
                let [.., high, low] = ((index.min(HELD) + 1) * SAMPLES).to_be_bytes();
                let (marker, end) = (u8::from(index == 0) << 7, u8::from(index >= HELD) << 7);
                (marker | KEYS, number - index, vec![event, end | 10, high, low])
            }
            None => {
                let sample = |index| {
                    let phase = (number * SAMPLES + index) % RATE * self.hertz % RATE;
                    encode_ulaw(((TAU * phase as f32 / RATE as f32).sin() * 8_000.0) as i16)
                };
                (0, number, (0..SAMPLES).map(sample).collect())
            }
        };
        let [.., high, low] = number.to_be_bytes();
        let head = [[0x80, kind, high, low], (began * SAMPLES).to_be_bytes(), source.to_be_bytes()];
        [head.as_flattened(), &payload].concat()
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
