//! What arrives at an address of the test's own network: SIP as text, and the tones in RTP packets
//! of G.711 (RFC 3550, RFC 3551).
//!
//! A raw socket gets a copy of each datagram that the NAT has let in. Sound counts only at a port
//! that is open, and is timed by the kernel, so that a busy test does not hear gaps of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::f64::consts::TAU;
use std::io::IoSliceMut;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::{Duration, SystemTime};

use audio_codec_algorithms::{decode_alaw, decode_ulaw};
use nix::sys::socket::{
    AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockProtocol, SockType,
    SockaddrStorage, bind, recvmsg, setsockopt, socket, sockopt,
};
use nix::sys::time::{TimeSpec, TimeVal};

use crate::harness::try_wait_for;
use crate::phone::Outcome;

const PATIENCE: Duration = Duration::from_secs(20);

/// Listens until it is dropped. The default one hears nothing.
#[derive(Default)]
pub(crate) struct Ear(Arc<Mutex<Memory>>);

/// What has arrived of one tone since [`Ear::forget`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Heard {
    pub(crate) packets: usize,
    /// Between two of these packets, or between `forget` and the first one.
    pub(crate) longest_gap: Duration,
    /// Who sent the last one.
    pub(crate) from: Option<SocketAddr>,
    /// When that arrived.
    pub(crate) last_at: Option<SystemTime>,
}

#[derive(Default)]
struct Memory {
    since: Option<SystemTime>,
    sip: Vec<(SystemTime, String)>,
    sound: Vec<(SystemTime, SocketAddr, Vec<i16>)>,
    /// The sequence numbers of these packets.
    numbers: Vec<u16>,
    /// The RTP timestamp and the code of each DTMF event.
    keys: Vec<([u8; 4], u8)>,
    open_ports: BTreeSet<u16>,
    /// For each tone that was asked for: how many packets were examined, and the result.
    tones: BTreeMap<u32, (usize, Heard)>,
}

impl Ear {
    /// Listens at an address of this thread's network.
    pub(crate) fn at(ip: IpAddr) -> Self {
        let flags = SockFlag::SOCK_CLOEXEC;
        let raw = socket(AddressFamily::Inet, SockType::Raw, flags, SockProtocol::Udp);
        let raw = raw.expect("the tests run as root");
        bind(raw.as_raw_fd(), &SockaddrStorage::from(SocketAddr::new(ip, 0)))
            .and_then(|()| setsockopt(&raw, sockopt::ReceiveTimestampns, &true))
            .and_then(|()| setsockopt(&raw, sockopt::ReceiveTimeout, &TimeVal::new(1, 0)))
            .expect("the address is one of this network");
        let ear = Self::default();
        let memory = Arc::downgrade(&ear.0);
        std::thread::spawn(move || listen(&raw, &memory));
        ear
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.0.lock().expect("listening does not panic")
    }

    /// Begins to count anew.
    pub(crate) fn forget(&self) {
        *self.memory() = Memory { since: Some(SystemTime::now()), ..Memory::default() };
    }

    /// The packets that have this tone, alone or among others.
    pub(crate) fn heard(&self, hertz: u32) -> Heard {
        let Memory { since, sound, tones, .. } = &mut *self.memory();
        let (examined, heard) = tones.entry(hertz).or_default();
        for (at, from, _) in sound[*examined..].iter().filter(|it| has_tone(&it.2, hertz)) {
            let gap = heard.last_at.or(*since).and_then(|last| at.duration_since(last).ok());
            heard.longest_gap = heard.longest_gap.max(gap.unwrap_or_default());
            heard.packets += 1;
            (heard.from, heard.last_at) = (Some(*from), Some(*at));
        }
        *examined = sound.len();
        *heard
    }

    /// How many packets had anything but silence.
    pub(crate) fn loud_packets(&self) -> usize {
        let is_loud = |samples: &[i16]| samples.iter().any(|sample| *sample > 1_000);
        self.memory().sound.iter().filter(|(_, _, samples)| is_loud(samples)).count()
    }

    /// Waits until so many packets have had this tone.
    pub(crate) fn wait(&self, hertz: u32, packets: usize) -> Outcome<Heard> {
        let enough = || Some(self.heard(hertz)).filter(|heard| heard.packets >= packets);
        try_wait_for(PATIENCE, enough).ok_or_else(|| {
            let heard = self.heard(hertz);
            let all = self.memory().sound.len();
            format!("of {all} packets, fewer than {packets} had {hertz} Hz: {heard:?}")
        })
    }

    /// How many packets have come, whatever they sound like.
    pub(crate) fn packets(&self) -> usize {
        self.memory().sound.len()
    }

    /// How many packets are missing between those that have come, if all are of one stream. Unlike
    /// a gap, this does not grow when a busy machine delays the sender.
    pub(crate) fn lost(&self) -> usize {
        let numbers = &self.memory().numbers;
        let places: BTreeSet<i16> =
            numbers.iter().map(|it| it.wrapping_sub(numbers[0]).cast_signed()).collect();
        let ends = places.first().zip(places.last());
        ends.map_or(0, |(first, last)| usize::from(last.abs_diff(*first)) + 1 - places.len())
    }

    /// The DTMF that has come by RFC 4733.
    pub(crate) fn keys(&self) -> String {
        let name = |(_, code): &(_, u8)| "0123456789*#".chars().nth((*code).into());
        self.memory().keys.iter().filter_map(name).collect()
    }

    /// The SIP messages that have all of these texts.
    pub(crate) fn sip(&self, texts: &[&str]) -> Vec<String> {
        self.timed_sip(texts).into_iter().map(|(_, message)| message).collect()
    }

    /// The same, each with the time of its arrival.
    pub(crate) fn timed_sip(&self, texts: &[&str]) -> Vec<(SystemTime, String)> {
        let has_all = |(_, message): &&(_, String)| texts.iter().all(|text| message.contains(text));
        self.memory().sip.iter().filter(has_all).cloned().collect()
    }

    /// Waits for such a message.
    pub(crate) fn wait_sip(&self, texts: &[&str]) -> Outcome<String> {
        try_wait_for(PATIENCE, || self.sip(texts).pop())
            .ok_or_else(|| format!("no message had {texts:?}; the last: {:?}", self.sip(&[]).pop()))
    }
}

fn listen(raw: &OwnedFd, memory: &Weak<Mutex<Memory>>) {
    let mut packet = vec![0; 65_536];
    while let Some(memory) = memory.upgrade() {
        if let Some((length, at)) = receive(raw, &mut packet) {
            memory.lock().expect("counting does not panic").note(at, &packet[..length]);
        }
    }
}

fn receive(raw: &OwnedFd, packet: &mut [u8]) -> Option<(usize, SystemTime)> {
    let (mut parts, mut control) = ([IoSliceMut::new(packet)], nix::cmsg_space!(TimeSpec));
    let got = recvmsg::<()>(raw.as_raw_fd(), &mut parts, Some(&mut control), MsgFlags::empty());
    let got = got.ok()?;
    let ControlMessageOwned::ScmTimestampns(at) = got.cmsgs().ok()?.next()? else { return None };
    Some((got.bytes, SystemTime::UNIX_EPOCH + Duration::from(at)))
}

impl Memory {
    /// Takes an IP packet with its header.
    fn note(&mut self, at: SystemTime, packet: &[u8]) -> Option<()> {
        let (udp, data) = packet.get(usize::from(packet[0] & 15) * 4..)?.split_at_checked(8)?;
        let [source, port] = [0, 2].map(|at| u16::from_be_bytes([udp[at], udp[at + 1]]));
        if self.since.is_some_and(|since| at < since) {
            return None;
        } else if let [0x80, _, _, _, a, b, c, d, _, _, _, _, code, _, _, _] = *data {
            self.keys.push(([a, b, c, d], code));
            self.keys.dedup();
        } else if port == 5060 {
            self.sip.push((at, String::from_utf8_lossy(data).into_owned()));
            return None;
        }
        let samples = samples_of(data)?;
        if !self.open_ports.contains(&port) {
            // linphone takes IPv4 on a socket of IPv6.
            let read = |table| std::fs::read_to_string(format!("/proc/thread-self/net/{table}"));
            let sockets: String = ["udp", "udp6"].into_iter().flat_map(read).collect();
            sockets.find(&format!(":{port:04X} "))?;
            self.open_ports.insert(port);
        }
        let from = SocketAddr::from((*packet[12..].first_chunk::<4>()?, source));
        self.sound.push((at, from, samples));
        self.numbers.push(u16::from_be_bytes([data[2], data[3]]));
        Some(())
    }
}

fn samples_of(rtp: &[u8]) -> Option<Vec<i16>> {
    let &[first, second] = rtp.first_chunk()?;
    let decode = match (first >> 6, second & 127) {
        (2, 0) => decode_ulaw,
        (2, 8) => decode_alaw,
        _ => return None,
    };
    let mut payload = rtp.get(12 + 4 * usize::from(first & 15)..)?;
    let has_extension = first & 16 != 0;
    if has_extension {
        payload = payload.get(4 + 4 * usize::from(*payload.get(3)?)..)?;
    }
    Some(payload.iter().copied().map(decode).collect())
}

/// Whether the tone is audible and has a fifth of the power, by Goertzel's algorithm.
pub(crate) fn has_tone(samples: &[i16], hertz: u32) -> bool {
    let factor = 2.0 * (TAU * f64::from(hertz) / 8_000.0).cos();
    let (mut last, mut before, mut energy) = (0.0, 0.0, 0.0);
    for sample in samples.iter().copied().map(f64::from) {
        (last, before) = (sample + factor * last - before, last);
        energy += sample * sample;
    }
    let count = samples.len() as f64;
    let of_tone = 2.0 * (last * last + before * before - factor * last * before) / count;
    of_tone > energy / 5.0 && (of_tone / count).sqrt() > 300.0
}
