//! The bytes between a server and `ldap3`.
//!
//! `ldap3` reads a message of any size and depth, the latter by recursion. So it gets one end of a
//! pair of sockets, and only messages within our bounds are passed to it. That also lets it run
//! over the TLS that all other connections of the process use.

use std::future::pending;
use std::io;
use std::sync::{Arc, OnceLock};

use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, StdStream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpStream, UnixStream};
use tokio::task::AbortHandle;

/// Bytes of one message, and so of one entry.
const MESSAGE_BYTES_MAX: usize = 1024 * 1024;
/// The values of an entry are at the sixth level.
const DEPTH_MAX: usize = 16;
const SEQUENCE: u8 = 0x30;
const CONSTRUCTED: u8 = 0x20;
const EXTENDED_RESPONSE: u8 = 0x78;
/// Message 1, an ExtendedRequest with the name of StartTLS (RFC 4511 §4.14.1).
const START_TLS: &[u8] = b"\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037";

pub(super) const NO_LDAP: &str = "what it sends is no LDAP: mend the scheme or the port in `url`";

/// One connection. It is closed when this is dropped.
pub(super) struct Wire {
    pub(super) ldap: Ldap,
    /// Why nothing more comes from the server.
    ended: Arc<OnceLock<String>>,
    task: AbortHandle,
}

impl Wire {
    pub(super) async fn over(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
    ) -> Result<Self, String> {
        let pair = UnixStream::pair().and_then(|(ours, its)| Ok((ours, its.into_std()?)));
        let (ours, its) = pair.map_err(|error| format!("no socket can be made: {error}"))?;
        let settings = LdapConnSettings::new().set_std_stream(StdStream::Unix(its));
        let made = LdapConnAsync::with_settings(settings, "ldapi://pair").await;
        let (driver, ldap) = made.map_err(|error| error.to_string())?;
        let ended = Arc::new(OnceLock::new());
        let why_ended = ended.clone();
        let task = tokio::spawn(async move {
            let (from_server, mut to_server) = tokio::io::split(stream);
            let (mut from_client, mut to_client) = ours.into_split();
            let inward = async move {
                let mut from_server = BufReader::new(from_server);
                loop {
                    match message(&mut from_server).await {
                        Ok(message) if to_client.write_all(&message).await.is_ok() => {}
                        Ok(_) => break,
                        Err(why) => break drop(why_ended.set(why)),
                    }
                }
                // The driver ends when it has read what came before.
                drop(to_client);
                pending::<()>().await;
            };
            tokio::select! {
                _ = driver.drive() => {}
                _ = tokio::io::copy(&mut from_client, &mut to_server) => {}
                () = inward => {}
            }
        });
        Ok(Self { ldap, ended, task: task.abort_handle() })
    }

    /// The best reason for an error of `ldap3`, which sees no more than that its socket is closed.
    pub(super) fn why_broken(&self, said: String) -> String {
        self.ended.get().filter(|_| said != NO_LDAP).cloned().unwrap_or(said)
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Asks the server to go on in TLS. Not a byte is read beyond its answer.
pub(super) async fn start_tls(stream: &mut TcpStream) -> Result<(), String> {
    stream.write_all(START_TLS).await.map_err(broken)?;
    let answer = message(stream).await?;
    let operation = || element(element(element(&answer)?.1)?.2);
    match operation().and_then(|(tag, result, _)| Some((tag, element(result)?.1))) {
        Some((EXTENDED_RESPONSE, [0])) => Ok(()),
        _ => Err("the server refuses StartTLS: give it a certificate".into()),
    }
}

fn broken(error: io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => "the server has closed the connection".into(),
        _ => format!("the connection broke ({error})"),
    }
}

/// The next message, whose length is given in the definite form (RFC 4511 §5.1).
async fn message(from: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>, String> {
    let mut bytes = vec![0; 2];
    from.read_exact(&mut bytes).await.map_err(broken)?;
    let head = head_bytes(bytes[1]).filter(|_| bytes[0] == SEQUENCE).ok_or(NO_LDAP)?;
    bytes.resize(head, 0);
    from.read_exact(&mut bytes[2..]).await.map_err(broken)?;
    let length = length(&bytes);
    if length > MESSAGE_BYTES_MAX {
        return Err(format!(
            "an entry has more than {MESSAGE_BYTES_MAX} bytes: ask for less of it"
        ));
    }
    bytes.resize(head + length, 0);
    from.read_exact(&mut bytes[head..]).await.map_err(broken)?;
    if is_within(&bytes, DEPTH_MAX) { Ok(bytes) } else { Err(NO_LDAP.into()) }
}

/// Bytes of the tag and the length together, by the first byte of the length.
fn head_bytes(first: u8) -> Option<usize> {
    match first {
        0..=0x7f => Some(2),
        0x81..=0x84 => Some(2 + usize::from(first - 0x80)),
        _ => None,
    }
}

fn length(head: &[u8]) -> usize {
    let digits = &head[if head.len() == 2 { 1 } else { 2 }..];
    digits.iter().fold(0, |length, digit| (length << 8) | usize::from(*digit))
}

/// The tag and the contents of the first element, and what follows it.
fn element(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (head, rest) = bytes.split_at_checked(head_bytes(*bytes.get(1)?)?)?;
    let (contents, rest) = rest.split_at_checked(length(head))?;
    Some((head[0], contents, rest))
}

/// Whether these are whole elements with at most so many levels.
fn is_within(mut bytes: &[u8], levels: usize) -> bool {
    while !bytes.is_empty() {
        let Some((tag, contents, rest)) = element(bytes).filter(|_| levels > 0) else {
            return false;
        };
        if tag & CONSTRUCTED != 0 && !is_within(contents, levels - 1) {
            return false;
        }
        bytes = rest;
    }
    true
}
