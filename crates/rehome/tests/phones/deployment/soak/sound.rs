//! The media of one end of a call: its SDP (RFC 3264), and RTP that names its sender.
//!
//! It sends ten packets a second, which is enough to time a gap and spares the machine.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use super::srtp::{HEADER_BYTES, SUITE, Srtp};

pub(super) const PACKET_EVERY: Duration = Duration::from_millis(100);
const PAYLOAD_BYTES: usize = 160;
/// A phone has sent so many packets after an hour, and its sequence number has wrapped twice.
const INDEX_AFTER_AN_HOUR: u64 = 180_000;
/// A receiver follows a jump of the sequence number below 3,000 (RFC 3550 §A.1).
const AGEING_STEP: u64 = 2_900;

pub(super) struct Sound {
    /// Fills each packet, so that neither a prompt nor another call passes for the partner.
    voice: u32,
    /// When the partner was last heard.
    pub(super) heard_at: Option<Duration>,
    /// The sequence number hurries until it is that of a call of an hour.
    pub(super) ages: bool,
    socket: UdpSocket,
    claimed_ip: IpAddr,
    far: Option<SocketAddr>,
    /// The direction that answers the last description of the far end.
    direction: &'static str,
    index: u64,
    version: u32,
    described: String,
    crypto_tag: String,
    sending: Option<Srtp>,
    receiving: Option<Srtp>,
}

impl Sound {
    /// The voices of two partners differ in their last bit.
    pub(super) fn new(ip: IpAddr, claimed_ip: IpAddr, voice: u32, is_secure: bool) -> Self {
        let socket = UdpSocket::bind((ip, 0)).expect("the address is ours");
        socket.set_nonblocking(true).expect("a socket can be made non-blocking");
        Self {
            voice,
            heard_at: None,
            ages: false,
            socket,
            claimed_ip,
            far: None,
            direction: "sendrecv",
            index: 0,
            version: 0,
            described: String::new(),
            crypto_tag: "1".into(),
            sending: is_secure.then(|| Srtp::new(&format!("{voice:040}"))),
            receiving: None,
        }
    }

    pub(super) fn offer(&mut self) -> String {
        self.describe("sendrecv")
    }

    pub(super) fn answer(&mut self) -> String {
        self.describe(self.direction)
    }

    fn describe(&mut self, direction: &str) -> String {
        let ip = self.claimed_ip;
        let port = self.socket.local_addr().expect("it is bound").port();
        let profile = if self.sending.is_some() { "SAVP" } else { "AVP" };
        let mut media = format!(
            "m=audio {port} RTP/{profile} 0 101\r\na=rtpmap:0 PCMU/8000\r\n\
             a=rtpmap:101 telephone-event/8000\r\na={direction}\r\n"
        );
        if let Some(srtp) = &self.sending {
            media += &format!("a=crypto:{} {SUITE} inline:{}\r\n", self.crypto_tag, srtp.inline);
        }
        if media != self.described {
            self.version += 1;
            self.described = media;
        }
        format!(
            "v=0\r\no=- {port} {} IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n{}",
            self.version, self.described
        )
    }

    /// Takes the description of the far end, if the body is one.
    pub(super) fn take(&mut self, body: &[u8]) {
        let sdp = String::from_utf8_lossy(body);
        let value = |start: &str| sdp.lines().rev().find_map(|line| line.strip_prefix(start));
        let (Some(ip), Some(media)) = (value("c=IN IP4 "), value("m=audio ")) else { return };
        let port = media.split(' ').next().unwrap_or_default();
        self.far = format!("{ip}:{port}").parse().ok();
        let answers =
            [("a=sendonly", "recvonly"), ("a=recvonly", "sendonly"), ("a=inactive", "inactive")];
        let found = answers.into_iter().find(|(offered, _)| sdp.contains(offered));
        self.direction = found.map_or("sendrecv", |(_, answer)| answer);
        let suite = format!(" {SUITE} inline:");
        let mut keys = sdp.lines().filter_map(|line| line.strip_prefix("a=crypto:"));
        if let Some((tag, key)) = keys.find_map(|line| line.split_once(&suite)) {
            self.crypto_tag = tag.into();
            let key = &key[..40];
            if self.receiving.as_ref().is_none_or(|srtp| srtp.inline != key) {
                self.receiving = Some(Srtp::new(key));
            }
        }
    }

    pub(super) fn speak(&mut self, now: Duration) {
        let Some(far) = self.far else { return };
        if !self.direction.starts_with("send") {
            return;
        }
        let hurries = self.ages && self.heard_at.is_some() && self.index < INDEX_AFTER_AN_HOUR;
        self.index += if hurries { AGEING_STEP } else { 1 };
        let mut packet = vec![0x80, 0];
        packet.extend((self.index as u16).to_be_bytes());
        packet.extend(((8 * now.as_millis()) as u32).to_be_bytes());
        packet.extend((!self.voice).to_be_bytes());
        packet.extend(payload(self.voice));
        if let Some(srtp) = &self.sending {
            srtp.protect(&mut packet, self.index);
        }
        // What cannot be sent shows as silence at the partner.
        drop(self.socket.send_to(&packet, far));
    }

    pub(super) fn listen(&mut self, now: Duration) {
        let mut area = [0; 1_500];
        while let Ok((length, source)) = self.socket.recv_from(&mut area) {
            let packet = match (&self.sending, &mut self.receiving) {
                (None, _) => Some(&area[..length]),
                (Some(_), Some(srtp)) => srtp.unprotect(&mut area[..length]),
                (Some(_), None) => None,
            };
            let heard = packet.and_then(|packet| packet.get(HEADER_BYTES..));
            // A NAT admits only what comes from where the phone sends to.
            if Some(source) == self.far && heard == Some(&payload(self.voice ^ 1)[..]) {
                self.heard_at = Some(now);
            }
        }
    }
}

fn payload(voice: u32) -> Vec<u8> {
    voice.to_be_bytes().repeat(PAYLOAD_BYTES / 4)
}
