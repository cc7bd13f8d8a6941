//! The far end of all trunks, at every address of loopback. It answers each request with 200.

use std::net::{Ipv4Addr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use xtask::ports;

const COPIED: [&str; 8] =
    ["Via:", "From:", "To:", "Contact:", "Call-ID:", "CSeq:", "Expires:", "Content-"];

pub(crate) struct Carrier {
    pub(super) port: u16,
    registers: AtomicU32,
}

/// Starts a thread that lasts as long as the bench.
pub(crate) fn start() -> Result<Arc<Carrier>, String> {
    let port = ports::port()?;
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port));
    let socket = socket.map_err(|error| format!("the carrier's port: {error}"))?;
    let carrier = Arc::new(Carrier { port, registers: AtomicU32::new(0) });
    let of_thread = carrier.clone();
    std::thread::spawn(move || {
        let mut buffer = [0; 8_192];
        while let Ok((length, from)) = socket.recv_from(&mut buffer) {
            if from.ip().is_loopback()
                && let Some(answer) = of_thread.answer(&String::from_utf8_lossy(&buffer[..length]))
            {
                // SIP repeats a request whose answer is lost.
                drop(socket.send_to(answer.as_bytes(), from));
            }
        }
    });
    Ok(carrier)
}

impl Carrier {
    /// How many REGISTERs have come.
    pub(super) fn registers(&self) -> u32 {
        self.registers.load(Ordering::Relaxed)
    }

    fn answer(&self, request: &str) -> Option<String> {
        let (head, body) = request.split_once("\r\n\r\n")?;
        if head.starts_with("ACK ") || head.starts_with("SIP/2.0 ") {
            return None;
        }
        let is_register = head.starts_with("REGISTER ");
        self.registers.fetch_add(is_register.into(), Ordering::Relaxed);
        let mut lines = vec!["SIP/2.0 200 OK".to_owned()];
        for line in head.lines() {
            if line.starts_with("To:") && !line.contains(";tag=") {
                lines.push(format!("{line};tag=carrier"));
            } else if line.starts_with("Contact:") && !is_register {
                lines.push(format!("Contact: <sip:127.0.0.1:{}>", self.port));
            } else if COPIED.iter().any(|name| line.starts_with(name)) {
                lines.push(line.into());
            }
        }
        Some(format!("{}\r\n\r\n{body}", lines.join("\r\n")))
    }
}
