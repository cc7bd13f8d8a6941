//! One session with the daemon (RFC 2741 §7): it is opened, registers the columns of the process,
//! and then answers requests and hands over notifications. One request of ours is open at a time.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use agentx::encodings::{ID, VarBindList};
use agentx::pdu::{self, Header, Response, Type};
use bytes::BytesMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep_until, timeout};

use super::alarms::{Notice, Watched};
use super::mib::{Mib, Objects};
use super::rows::{self, Told};
use super::{Master, requests};
use crate::admin::Inside;

const HEADER_BYTES: usize = 20;
/// Where a response has its error and its index, two bytes each.
const ERROR_AT: usize = HEADER_BYTES + 4;
/// The errors `notWritable` of RFC 3416, which the library has no name for, and
/// `duplicateRegistration`.
const NOT_WRITABLE: u16 = 17;
const DUPLICATE: u16 = 263;
/// A longer message ends the session.
const PAYLOAD_BYTES_MAX: usize = 256 * 1024;
/// The daemon is asked whether it lives after so long, and given up if it takes so long again.
const PATIENCE: Duration = Duration::from_secs(15);
/// How long the daemon waits for an answer of ours; its own default is one second.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The tables are made at most so often, however fast somebody walks them.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// The priority of a registration that has no reason for another (§6.2.3).
const PRIORITY: u8 = 127;

/// A request of ours.
enum Asked {
    Open,
    Register(ID),
    Notify(Notice),
    Ping,
}

pub(super) struct Session<'a> {
    mib: &'a Mib,
    inside: &'a Inside,
    watched: &'a Watched,
    /// Given by the daemon.
    id: Option<u32>,
    unregistered: Vec<ID>,
    has_served: bool,
    packet: u32,
    asked: Option<Asked>,
    /// When `asked` is overdue; without one, when a ping is due.
    due_at: Instant,
    /// The tables, and when they were made.
    objects: Option<(Objects, Instant)>,
}

impl<'a> Session<'a> {
    pub(super) fn new(mib: &'a Mib, inside: &'a Inside, watched: &'a Watched) -> Self {
        Self {
            mib,
            inside,
            watched,
            id: None,
            unregistered: mib.subtrees(),
            has_served: false,
            packet: 0,
            asked: None,
            due_at: Instant::now(),
            objects: None,
        }
    }

    /// Whether all columns were registered.
    pub(super) fn has_served(&self) -> bool {
        self.has_served
    }

    /// Ends only with the reason why the daemon is lost.
    pub(super) async fn run(&mut self, mut master: Box<dyn Master>) -> io::Result<Infallible> {
        let mut read = BytesMut::new();
        loop {
            while let Some((header, pdu)) = split_off(&mut read)? {
                if let Some(answer) = self.take(&header, &pdu).await? {
                    timeout(PATIENCE, master.write_all(&answer)).await??;
                }
                // Calls go first, also while a long walk is answered.
                tokio::task::yield_now().await;
            }
            if let Some(request) = self.next_request()? {
                timeout(PATIENCE, master.write_all(&request)).await??;
            }
            read.reserve(4_096);
            tokio::select! {
                biased;
                count = master.read_buf(&mut read) => if count? == 0 {
                    return Err(io::Error::other("it has closed the connection"));
                },
                () = self.watched.has_notices.notified() => {}
                () = sleep_until(self.due_at) => if self.asked.is_some() {
                    return Err(io::Error::other("it does not answer"));
                },
            }
        }
    }

    fn next_request(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.asked.is_some() {
            return Ok(None);
        }
        let asked = if self.id.is_none() {
            Asked::Open
        } else if let Some(subtree) = self.unregistered.pop() {
            Asked::Register(subtree)
        } else if let Some(notice) = self.watched.alarms().next_notice() {
            Asked::Notify(notice)
        } else if self.due_at <= Instant::now() {
            Asked::Ping
        } else {
            return Ok(None);
        };
        self.packet = self.packet.wrapping_add(1);
        let (session_id, packet_id) = (self.id.unwrap_or(0), self.packet);
        let header = |kind| Header { session_id, packet_id, ..Header::new(kind) };
        let bytes = match &asked {
            Asked::Open => {
                let open = pdu::Open::new(self.mib.root(), &format!("Rehome {}", self.mib.process));
                pdu::Open { header: header(Type::Open), timeout: ANSWER_WITHIN, ..open }.to_bytes()
            }
            Asked::Register(subtree) => {
                let (header, usual) = (header(Type::Register), pdu::Register::new(subtree.clone()));
                pdu::Register { header, priority: PRIORITY, timeout: ANSWER_WITHIN, ..usual }
                    .to_bytes()
            }
            Asked::Notify(notice) => {
                let vb = VarBindList(rows::notification(self.mib, notice));
                pdu::Notify { header: header(Type::Notify), context: None, vb }.to_bytes()
            }
            Asked::Ping => pdu::Ping { header: header(Type::Ping), context: None }.to_bytes(),
        };
        (self.asked, self.due_at) = (Some(asked), Instant::now() + PATIENCE);
        bytes.map(Some)
    }

    /// Takes a message of the daemon, and returns the answer if it wants one.
    async fn take(&mut self, header: &Header, pdu: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let mut response = Response::from_header(header);
        match &header.ty {
            Type::Response => return self.take_response(header, pdu).map(|()| None),
            Type::Close => return Err(io::Error::other("it has ended the session")),
            Type::CleanupSet => return Ok(None),
            Type::TestSet => {
                response.res_index = 1;
                let mut bytes = response.to_bytes()?;
                // Our messages do not have the flag of the network's byte order.
                bytes[ERROR_AT..ERROR_AT + 2].copy_from_slice(&NOT_WRITABLE.to_le_bytes());
                return Ok(Some(bytes));
            }
            kind @ (Type::Get | Type::GetNext | Type::GetBulk) => {
                match requests::answer(self.objects().await, kind, pdu) {
                    Ok(found) => response.vb = Some(VarBindList(found)),
                    Err(_) => response.res_error = pdu::ResError::ParseError,
                }
            }
            _ => response.res_error = pdu::ResError::ProcessingError,
        }
        response.to_bytes().map(Some)
    }

    /// Only the error is read: the library overflows on the uptime of a daemon after 49 days.
    fn take_response(&mut self, header: &Header, pdu: &[u8]) -> io::Result<()> {
        let error = pdu.get(ERROR_AT..).and_then(<[u8]>::first_chunk).copied();
        let error = error.ok_or_else(|| io::Error::other("its response is too short"))?;
        let error = match header.flags & (1 << pdu::NETWORK_BYTE_ORDER) {
            0 => u16::from_le_bytes(error),
            _ => u16::from_be_bytes(error),
        };
        let name = &self.mib.process;
        let Some(asked) = self.asked.take_if(|_| header.packet_id == self.packet) else {
            return Ok(());
        };
        match (asked, error) {
            (Asked::Open, 0) => self.id = Some(header.session_id),
            (Asked::Register(_), 0) if self.unregistered.is_empty() => {
                self.has_served = true;
                tracing::info!(name, "snmpd shows this process");
            }
            (Asked::Register(_) | Asked::Notify(_) | Asked::Ping, 0) => {}
            (Asked::Register(_), DUPLICATE) => {
                let what = format!("another process is called `{name}` there: set `snmp.name`");
                return Err(io::Error::other(what));
            }
            // To send it again would keep all later ones waiting.
            (Asked::Notify(_), error) => {
                self.watched.alarms().dropped += 1;
                tracing::warn!(error, "snmpd refuses a notification");
            }
            (_, error) => return Err(io::Error::other(format!("it answers with error {error}"))),
        }
        Ok(())
    }

    async fn objects(&mut self) -> &Objects {
        let fresh = match self.objects.take().filter(|(_, at)| at.elapsed() < FRESH_FOR) {
            Some(fresh) => fresh,
            None => {
                let inside = self.inside;
                let (status, statistics, metrics) =
                    tokio::join!(inside.status(), inside.statistics(), inside.metrics());
                let told = Told { status, statistics, metrics };
                (rows::all(self.mib, &told, &self.watched.alarms()), Instant::now())
            }
        };
        &self.objects.insert(fresh).0
    }
}

impl Drop for Session<'_> {
    fn drop(&mut self) {
        if let Some(Asked::Notify(notice)) = self.asked.take() {
            self.watched.alarms().put_back(notice);
        }
    }
}

/// The first message, once it is whole.
fn split_off(read: &mut BytesMut) -> io::Result<Option<(Header, BytesMut)>> {
    if read.len() < HEADER_BYTES {
        return Ok(None);
    }
    let is_sound = |it: &Header| it.version == 1 && it.payload_length as usize <= PAYLOAD_BYTES_MAX;
    let header = Header::from_bytes(read).ok().filter(is_sound);
    let header = header.ok_or_else(|| io::Error::other("its message is no AgentX, or too long"))?;
    let length = HEADER_BYTES + header.payload_length as usize;
    Ok((read.len() >= length).then(|| (header, read.split_to(length))))
}
