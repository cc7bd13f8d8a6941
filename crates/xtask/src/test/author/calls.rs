//! Starts the author's program and calls it: once its application, once its servlet.
//!
//! Its one INVITE is written out here, because `xtask` may not import `user-agent` (see
//! `tidy/edges.rs`).

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use super::{at, write};
use crate::ports;
use crate::process::Server;

const PATIENCE: Duration = Duration::from_secs(30);
const OFFER: &str = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\n\
                     m=audio 9 RTP/AVP 0\r\n";

pub(super) fn are_answered(program: &Path, folder: &Path) -> Result<(), String> {
    let sip = ports::address()?;
    let (config, log) = (folder.join("site.toml"), folder.join("site.log"));
    let text = format!(
        "[site]\nid = 1\ndata_dir = {folder:?}\nsecret = \"{}\"\n\
         [sip]\nadvertise = \"{sip}\"\nlisten = \"{sip}\"\n\
         [application.greeting]\nuser = \"hello\"\n",
        "5a".repeat(32)
    );
    write(&config, &text)?;
    let mut serve = Command::new(program);
    serve.args(["serve", "--config"]).arg(config);
    let _server = Server::start_logged("the author's program", serve, &log)?;
    for (user, expected) in [("hello", "200"), ("other", "486")] {
        let status = call(sip, user).map_err(at(&log))?;
        if status != expected {
            return Err(format!("{}: `{user}` answered {status}, not {expected}", log.display()));
        }
    }
    Ok(())
}

/// The final status of an INVITE, which is repeated until the server has started.
fn call(sip: SocketAddr, user: &str) -> io::Result<String> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    socket.set_read_timeout(Some(Duration::from_millis(500)))?;
    let here = socket.local_addr()?;
    let invite = format!(
        "INVITE sip:{user}@{sip} SIP/2.0\r\nVia: SIP/2.0/UDP {here};branch=z9hG4bK{user}\r\n\
         From: <sip:ann@{here}>;tag=1\r\nTo: <sip:{user}@{sip}>\r\nCall-ID: {user}\r\n\
         CSeq: 1 INVITE\r\nMax-Forwards: 70\r\nContact: <sip:ann@{here}>\r\n\
         Content-Type: application/sdp\r\nContent-Length: {}\r\n\r\n{OFFER}",
        OFFER.len()
    );
    let (began, mut buffer) = (Instant::now(), [0; 4096]);
    while began.elapsed() < PATIENCE {
        socket.send_to(invite.as_bytes(), sip)?;
        while let Ok(length) = socket.recv(&mut buffer) {
            match String::from_utf8_lossy(&buffer[..length]).split(' ').nth(1) {
                None | Some("100" | "503") => {}
                Some(status) => return Ok(status.into()),
            }
        }
    }
    Err(io::Error::other(format!("the call to `{user}` was not answered")))
}
