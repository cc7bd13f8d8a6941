//! An open connection, whatever its transport: reading, writing and closing without waiting.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::IoSlice;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

use super::fault::Fault;

/// Messages in one system call.
const WRITE_BATCH: usize = 16;
/// Bytes that are read and thrown away while a connection closes.
const DISCARD_BYTES_MAX: u64 = 1 << 20;

/// TCP, with or without TLS, or SCTP.
pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// Messages that the socket has not taken yet.
#[derive(Default)]
pub(super) struct Unsent {
    messages: VecDeque<Bytes>,
    bytes: usize,
}

impl Unsent {
    pub(super) fn push(&mut self, message: Bytes) {
        self.bytes += message.len();
        self.messages.push_back(message);
    }

    pub(super) fn pop(&mut self) -> Option<Bytes> {
        let message = self.messages.pop_front()?;
        self.bytes -= message.len();
        if self.messages.is_empty() {
            self.messages.shrink_to(4);
        }
        Some(message)
    }

    pub(super) fn first(&self) -> Option<&Bytes> {
        self.messages.front()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn advance(&mut self, mut written: usize) {
        while let Some(first) = self.messages.front_mut() {
            if written < first.len() {
                first.advance(written);
                self.bytes -= written;
                return;
            }
            written -= first.len();
            self.pop();
        }
    }
}

pub(super) trait Wire: Send {
    /// What has come: a piece of a stream, or one message of a WebSocket. It is empty if that was
    /// not for SIP. All connections read through the same `area`.
    fn read(&mut self, cx: &mut Context<'_>, area: &mut [u8]) -> Poll<Result<Bytes, Fault>>;

    /// Is ready when the kernel has all of `unsent`.
    fn write(&mut self, cx: &mut Context<'_>, unsent: &mut Unsent) -> Poll<Result<(), Fault>>;

    /// Tells the other end that no message follows, if the transport can say so.
    fn take_leave(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }

    fn io(&mut self) -> &mut dyn Io;
}

/// Writes what is left, and waits for the other end to close. To close a socket with unread bytes
/// resets the connection, and the other end could lose the response that says why.
pub(super) async fn close(mut wire: Box<dyn Wire>, mut unsent: Unsent) -> Result<(), Fault> {
    poll_fn(|cx| wire.write(cx, &mut unsent)).await?;
    poll_fn(|cx| wire.take_leave(cx)).await;
    wire.io().shutdown().await?;
    tokio::io::copy(&mut wire.io().take(DISCARD_BYTES_MAX), &mut tokio::io::sink()).await?;
    Ok(())
}

/// Messages follow each other as they are (RFC 3261 §18.3).
pub(super) struct Plain(pub(super) Box<dyn Io>);

impl Wire for Plain {
    fn read(&mut self, cx: &mut Context<'_>, area: &mut [u8]) -> Poll<Result<Bytes, Fault>> {
        let mut area = ReadBuf::new(area);
        ready!(Pin::new(&mut self.0).poll_read(cx, &mut area))?;
        Poll::Ready(match area.filled() {
            [] => Err(Fault::Gone),
            read => Ok(Bytes::copy_from_slice(read)),
        })
    }

    fn write(&mut self, cx: &mut Context<'_>, unsent: &mut Unsent) -> Poll<Result<(), Fault>> {
        while unsent.bytes > 0 {
            let mut slices = [IoSlice::new(&[]); WRITE_BATCH];
            for (slice, message) in slices.iter_mut().zip(&unsent.messages) {
                *slice = IoSlice::new(message);
            }
            let slices = &slices[..unsent.messages.len().min(WRITE_BATCH)];
            match ready!(Pin::new(&mut self.0).poll_write_vectored(cx, slices))? {
                0 => return Poll::Ready(Err(Fault::Gone)),
                written => unsent.advance(written),
            }
        }
        Pin::new(&mut self.0).poll_flush(cx).map_err(Fault::from)
    }

    fn io(&mut self) -> &mut dyn Io {
        &mut *self.0
    }
}
