//! The two test phones of a drill, on real sockets. They say yes to every request.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{HeaderName, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::wire::Wire;
use crate::home::Home;
use crate::link::DrillCall;
use crate::{About as _, Outcome, identity, nat};

/// The phones claim a private address, so that they are served as most real ones are: on the flow
/// of their REGISTER, and through a relay.
fn behind_nat(family_of: IpAddr) -> IpAddr {
    match family_of {
        IpAddr::V4(_) => Ipv4Addr::new(192, 168, 255, 254).into(),
        IpAddr::V6(_) => Ipv6Addr::new(0xfdff, 0, 0, 0, 0, 0, 0, 0xfffe).into(),
    }
}

const ANSWER_WITHIN: Duration = Duration::from_secs(6);
const PACKET_EVERY: Duration = Duration::from_millis(20);

struct Phone {
    agent: UserAgent,
    sip: Wire,
    rtp: UdpSocket,
    /// Where the last SDP wants its RTP.
    relay: Option<SocketAddr>,
}

pub(super) struct Phones<'a> {
    order: &'a DrillCall,
    both: [Phone; 2],
    began: Instant,
    /// Whether the second phone has rung; an application or voicemail could answer in its place.
    pub(super) has_rung: bool,
}

fn media_address(sdp: &[u8]) -> Option<SocketAddr> {
    let word = |start, index| {
        str::from_utf8(sdp).ok()?.lines().rfind(|it| it.starts_with(start))?.split(' ').nth(index)
    };
    let ip: IpAddr = word("c=", 2)?.parse().ok()?;
    if ip == behind_nat(ip) {
        return None;
    }
    Some((ip, word("m=", 1)?.parse().ok()?).into())
}

impl<'a> Phones<'a> {
    pub(super) fn new(home: &Home, ip: IpAddr, order: &'a DrillCall) -> Outcome<Self> {
        let bind = || -> std::io::Result<_> {
            let socket = UdpSocket::bind((ip, 0))?;
            socket.set_nonblocking(true)?;
            Ok((socket.local_addr()?.port(), socket))
        };
        let phone = |name: &str| -> Outcome<Phone> {
            let (sip, port) = Wire::open(home, ip, order)?;
            let (media_port, rtp) = bind().about(ip)?;
            let mut agent = UserAgent::new(name, (behind_nat(ip), port).into(), order.edge);
            (agent.seed, agent.media_port) = (format!("{:.8}", identity::random()?), media_port);
            let over = order.listener.as_ref().map(|it| it.transport.as_str());
            let known = ["tcp", "tls", "ws", "wss"].into_iter().find(|it| Some(*it) == over);
            agent.transport = known.unwrap_or("udp");
            Ok(Phone { agent, sip, rtp, relay: None })
        };
        let both = [phone(&order.users[0])?, phone(&order.users[1])?];
        Ok(Self { order, both, began: Instant::now(), has_rung: false })
    }

    pub(super) fn dialog(&mut self, from: usize, to: usize) -> Dialog {
        let uri = |who: usize| format!("sip:{}@{}", self.order.users[who], self.order.domain);
        Dialog::outgoing(&mut self.both[from].agent, &uri(from), &uri(to))
    }

    /// Sends and receives once. Returns a final response, if one has come.
    pub(super) fn turn(&mut self) -> Option<Response> {
        let now = self.began.elapsed();
        let mut found = None;
        for Phone { agent, sip, relay, .. } in &mut self.both {
            while let Some(message) = sip.receive() {
                match agent.receive(now, &message.into()) {
                    Received::Request(request) if request.method != Method::Ack => {
                        self.has_rung |= request.method == Method::Invite;
                        *relay = media_address(&request.body).or(*relay);
                        agent.respond(now, &request, &agent.answer(&request, StatusCode::OK));
                    }
                    Received::Response { response, is_awaited: true }
                        if response.status.code() >= 200 =>
                    {
                        *relay = media_address(&response.body).or(*relay);
                        found = Some(response);
                    }
                    _ => {}
                }
            }
            agent.wake(now);
            // What cannot be sent shows as a request without an answer.
            agent.take_outputs().iter().for_each(|(_, it)| drop(sip.send(it)));
        }
        std::thread::sleep(PACKET_EVERY);
        found
    }

    fn exchange(&mut self, who: usize, request: &Request) -> Outcome<Response> {
        let asked_at = self.began.elapsed();
        self.both[who].agent.ask(asked_at, request);
        while self.began.elapsed() < asked_at + ANSWER_WITHIN {
            if let Some(response) = self.turn() {
                return Ok(response);
            }
        }
        let edge = self.order.edge;
        let is_first = request.method == Method::Register && self.order.listener.is_none();
        let hint = if is_first { ": is that UDP port closed?" } else { "" };
        Err(format!("{} gets no answer from {edge}{hint}", request.method))
    }

    /// Sends a request, with the password if that is asked for, and wants a 2xx.
    pub(super) fn ask(&mut self, who: usize, dialog: &mut Dialog, method: &Method) -> Outcome {
        let mut login: Option<(HeaderName, String)> = None;
        loop {
            let mut request = dialog.request(&mut self.both[who].agent, method.clone());
            login
                .iter()
                .for_each(|(name, value)| request.headers.push(name.clone(), value.clone()));
            let response = self.exchange(who, &request)?;
            let (asks, answers) = match response.status.code() {
                200..300 if *method == Method::Invite => {
                    let ack = dialog.acknowledge(&mut self.both[who].agent, &response);
                    self.both[who].agent.ask(self.began.elapsed(), &ack);
                    return Ok(());
                }
                200..300 => return Ok(()),
                401 if login.is_none() => (HeaderName::WwwAuthenticate, HeaderName::Authorization),
                407 if login.is_none() => {
                    (HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization)
                }
                code => {
                    return Err(format!("{method} gets {code} {}", response.reason.escape_ascii()));
                }
            };
            let challenge = response.headers.get(&asks).and_then(|it| str::from_utf8(it).ok());
            let (DrillCall { users, password, .. }, uri) = (self.order, request.uri.to_string());
            let answer =
                |it| admission::answer(it, &users[who], password, &method.to_string(), &uri, 1);
            login =
                Some((answers, challenge.and_then(answer).ok_or("the challenge is unreadable")?));
        }
    }

    /// Sends RTP until each phone has had some. Says whether the call is relayed at all.
    pub(super) fn hear_each_other(&mut self) -> Outcome<bool> {
        let [Some(one), Some(other)] = self.both.each_ref().map(|it| it.relay) else {
            return Ok(false);
        };
        let edge = self.order.edge.ip();
        if nat::is_private(one.ip()) && !nat::is_private(edge) && !edge.is_loopback() {
            let remedy = "give the relay's host its `public`";
            return Err(format!("the SDP names the private address {}: {remedy}", one.ip()));
        }
        let (since, mut heard, mut area) = (Instant::now(), [false; 2], [0; 2_048]);
        while since.elapsed() < ANSWER_WITHIN {
            let count = (self.began.elapsed().as_millis() / PACKET_EVERY.as_millis()) as u16;
            for (who, relay) in [(0, one), (1, other)] {
                // One packet of A-law silence (RFC 3550 §5.1).
                let (time, source) = ((160 * u32::from(count)).to_be_bytes(), [1 + who as u8; 4]);
                let packet = [&[0x80, 8][..], &count.to_be_bytes(), &time, &source, &[0xd5; 160]];
                drop(self.both[who].rtp.send_to(&packet.concat(), relay));
                heard[who] |= self.both[who].rtp.recv(&mut area).is_ok();
            }
            if heard == [true; 2] {
                return Ok(true);
            }
            self.turn();
        }
        Err(format!("no RTP comes through the relay at {one}: are its UDP ports closed?"))
    }
}
