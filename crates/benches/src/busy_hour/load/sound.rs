//! The RTP of all legs (RFC 3550). Each packet names its leg, so the sound of another call is not
//! taken for the right one. Legs `2n` and `2n + 1` belong to call `n`.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::socket::Socket;
use super::tally::Tally;
use crate::busy_hour::provider::HOSTS;

pub(crate) const PACKET_TIME: Duration = Duration::from_millis(20);
pub(super) const RTP_PORT: u16 = 10_000;
/// A header, and 20 ms of G.711.
const PACKET_BYTES: usize = 172;

struct Stream {
    own: Ipv4Addr,
    every: Duration,
    to: Option<SocketAddrV4>,
    is_stopped: bool,
    sent: u32,
    heard_at: Option<Instant>,
    longest_silence: Duration,
}

pub(crate) struct Sound {
    socket: Socket,
    streams: Vec<Stream>,
    due: Agenda<usize>,
}

impl Sound {
    pub(super) fn new() -> Result<Self, String> {
        Ok(Self { socket: Socket::bind(RTP_PORT)?, streams: Vec::new(), due: Agenda::default() })
    }

    pub(super) fn add_leg(&mut self, own: Ipv4Addr, every: Duration) {
        self.streams.push(Stream {
            own,
            every,
            to: None,
            is_stopped: false,
            sent: 0,
            heard_at: None,
            longest_silence: Duration::ZERO,
        });
    }

    pub(super) fn direct(&mut self, leg: usize, to: SocketAddrV4) {
        if self.streams[leg].to.replace(to).is_none() {
            // Calls begin at an even pace, which must not make all legs send at the same instant.
            let offset = PACKET_TIME * (leg * 37 % 100) as u32 / 100;
            self.due.add(Instant::now() + 10 * PACKET_TIME + offset, leg);
        }
    }

    pub(super) fn stop(&mut self, leg: usize) {
        self.streams[leg].is_stopped = true;
    }

    pub(super) fn turn(&mut self, now: Instant, buffer: &mut [u8], tally: &mut Tally) {
        while let Some(datagram) = self.socket.receive(buffer) {
            let sender = u32::from_be_bytes([buffer[12], buffer[13], buffer[14], buffer[15]]);
            let Some(stream) = self.streams.get_mut(sender as usize ^ 1) else { continue };
            let is_relayed = HOSTS.contains(datagram.source.ip());
            if datagram.length == PACKET_BYTES && is_relayed && stream.own == datagram.destination {
                let silence = now - stream.heard_at.replace(now).unwrap_or(now);
                stream.longest_silence = stream.longest_silence.max(silence);
                tally.packets_heard += 1;
            }
        }
        while let Some((at, leg)) = self.due.take_due(now) {
            let stream = &mut self.streams[leg];
            if let Some(to) = stream.to
                && !stream.is_stopped
            {
                stream.sent += 1;
                self.socket.send(stream.own, to, &packet(leg as u32, stream));
                self.due.add(at + stream.every, leg);
            }
        }
    }

    fn of_call(&self, call: usize) -> &[Stream] {
        &self.streams[2 * call..][..2]
    }

    /// Whether both parties have heard each other through a relay since then.
    pub(crate) fn is_heard(&self, call: usize, since: Instant) -> bool {
        self.of_call(call).iter().all(|stream| stream.heard_at > Some(since))
    }

    /// Whether both parties send to the relay at this address.
    pub(crate) fn is_at(&self, call: usize, relay: Ipv4Addr) -> bool {
        self.of_call(call).iter().all(|stream| stream.to.is_some_and(|to| *to.ip() == relay))
    }

    /// The longest silence of any leg with full RTP since this was last asked.
    pub(crate) fn take_longest_silence(&mut self) -> Duration {
        let mut longest = Duration::ZERO;
        for stream in self.streams.iter_mut().filter(|stream| stream.every == PACKET_TIME) {
            let lasting = stream.heard_at.map_or(Duration::ZERO, |at| at.elapsed());
            longest = longest.max(lasting).max(std::mem::take(&mut stream.longest_silence));
        }
        longest
    }
}

fn packet(leg: u32, stream: &Stream) -> [u8; PACKET_BYTES] {
    let timestamp = stream.sent.wrapping_mul(8 * stream.every.as_millis() as u32);
    let mut packet = [0xd5; PACKET_BYTES];
    packet[..2].copy_from_slice(&[0x80, 8]);
    packet[2..4].copy_from_slice(&(stream.sent as u16).to_be_bytes());
    packet[4..8].copy_from_slice(&timestamp.to_be_bytes());
    packet[8..12].copy_from_slice(&(leg + 1).to_be_bytes());
    packet[12..16].copy_from_slice(&leg.to_be_bytes());
    packet
}
