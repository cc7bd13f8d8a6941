//! A phone that numbers its packets in their audio, and times their echoes.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::ops::Range;
use std::time::{Duration, Instant};

const PACKET_TIME: Duration = Duration::from_millis(20);
/// An echo that takes longer counts as lost. The numbers repeat after twice this time.
const ECHO_WITHIN: Duration = Duration::from_secs(1);
const NUMBERS: u32 = 100;

pub(super) fn sleep_until(moment: Instant) {
    std::thread::sleep(moment.saturating_duration_since(Instant::now()));
}

/// Sets a call up, and gives the port that its RTP goes to.
fn call(edge: SocketAddr, callee: &str, port: u16) -> io::Result<u16> {
    let sip = UdpSocket::bind("127.0.0.1:0")?;
    sip.set_read_timeout(Some(Duration::from_secs(10)))?;
    let here = sip.local_addr()?;
    let send = |method: &str, to: &str, sdp: &str| {
        let request = format!(
            "{method} sip:{callee}@{edge} SIP/2.0\r\nTo: {to}\r\nFrom: <sip:a@{here}>;tag=a\r\n\
             Via: SIP/2.0/UDP {here};branch=z9hG4bK{method}{port}\r\nCall-ID: {port}\r\n\
             CSeq: 1 {method}\r\nContact: <sip:a@{here}>\r\nContent-Type: application/sdp\r\n\
             Max-Forwards: 70\r\nContent-Length: {}\r\n\r\n{sdp}",
            sdp.len()
        );
        sip.send_to(request.as_bytes(), edge)
    };
    let head = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0";
    send(
        "INVITE",
        &format!("<sip:{callee}@{edge}>"),
        &format!("{head}\r\nm=audio {port} RTP/AVP 0\r\n"),
    )?;
    let mut area = [0; 4096];
    loop {
        let read = sip.recv(&mut area)?;
        let response = String::from_utf8_lossy(&area[..read]);
        let field = |start| response.lines().find_map(|line| line.strip_prefix(start));
        if !response.starts_with("SIP/2.0 1") {
            send("ACK", field("To: ").unwrap_or_default(), "")?;
            let port = field("m=audio ").and_then(|it| it.split(' ').next()?.parse().ok());
            return port.ok_or_else(|| io::Error::other(format!("{response:.40}")));
        }
    }
}

/// The delays of the packets that are due within `window`.
pub(super) fn talk(
    edge: SocketAddr,
    callee: &str,
    at: Instant,
    window: Range<Instant>,
) -> io::Result<Vec<Duration>> {
    sleep_until(at);
    let rtp = UdpSocket::bind("127.0.0.1:0")?;
    let port = rtp.local_addr()?.port();
    rtp.connect((edge.ip(), call(edge, callee, port)?))?;
    rtp.set_read_timeout(Some(ECHO_WITHIN))?;
    let (began, end) = (Instant::now(), window.end + ECHO_WITHIN);
    let due = |count: u32| began + PACKET_TIME * count;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for count in (0..).take_while(|count| due(*count) < end) {
                let head = [0x8000_0000 | count, 160 * count, port.into()].map(u32::to_be_bytes);
                sleep_until(due(count));
                drop(rtp.send(&[head.as_flattened(), &[(count % NUMBERS) as u8; 160]].concat()));
            }
        });
        let (mut delays, mut packet) = (Vec::new(), [0; 1500]);
        while Instant::now() < end {
            if rtp.recv(&mut packet).is_ok_and(|read| read == 172)
                && u32::from(packet[12]) < NUMBERS
            {
                let newest = began.elapsed().div_duration_f64(PACKET_TIME) as u32;
                let sent = due(
                    newest.saturating_sub((newest + NUMBERS - u32::from(packet[12])) % NUMBERS)
                );
                delays.extend(
                    Some(sent.elapsed()).filter(|it| window.contains(&sent) && *it < ECHO_WITHIN),
                );
            }
        }
        Ok(delays)
    })
}
