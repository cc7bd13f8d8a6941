//! SIP over WebSocket (RFC 7118): the subprotocol `sip`, and one SIP message in each message.
//!
//! Path and Origin are not looked at. No cookie lets anybody in, so the page of a stranger can do
//! no more than the stranger can.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use edge::Closing;
use futures_util::{FutureExt, SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::time::Sleep;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::server::{
    Callback, ErrorResponse, Request, Response,
};
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode, header};
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message, Utf8Bytes};
use tokio_tungstenite::{WebSocketStream, accept_hdr_async_with_config};

use super::fault::Fault;
use super::wire::{Io, Unsent, Wire};

/// Each connection keeps a buffer of this size at least.
const READ_BYTES: usize = 2_048;
/// The library holds one message that is being written, and answers to pings up to this size.
const WRITE_BYTES_MAX: usize = 128 * 1024;
/// Bytes of a client's ping or pong without its payload: the header and the mask (RFC 6455 §5.5).
const CONTROL_BYTES: usize = 6;

/// People open the address in a browser to accept its certificate, and see this.
const NO_WEBSOCKET: &[u8] = b"HTTP/1.1 426 Upgrade Required\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Version: 13\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n\
    This port speaks SIP over WebSocket (RFC 7118).\n";

/// The bounds of one message that is being read.
#[derive(Clone, Copy)]
pub(super) struct Bounds {
    pub(super) bytes_max: usize,
    pub(super) within: Duration,
}

pub(super) struct WebSocket {
    stream: WebSocketStream<Noting>,
    within: Duration,
    /// Runs while a message has begun.
    deadline: Option<Pin<Box<Sleep>>>,
    /// What the closing frame will say, until it is sent.
    code: Option<CloseCode>,
}

/// Answers the opening handshake of a client.
pub(super) async fn accept(mut io: Box<dyn Io>, bounds: Bounds) -> io::Result<WebSocket> {
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BYTES)
        .write_buffer_size(0)
        .max_write_buffer_size(WRITE_BYTES_MAX)
        .max_message_size(Some(bounds.bytes_max))
        .max_frame_size(Some(bounds.bytes_max));
    // The library refuses bytes that follow the request, so none are lost with its stream.
    let shaken = accept_hdr_async_with_config(&mut io, OnlySip, Some(config)).await.map(drop);
    if let Err(error) = shaken {
        let why = match error {
            Error::Http(_) => "the client does not offer the subprotocol `sip`".to_owned(),
            Error::Protocol(ProtocolError::HandshakeIncomplete) => {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            other => {
                io.write_all(NO_WEBSOCKET).await?;
                other.to_string()
            }
        };
        // The client may have gone already, and that is not the reason to tell.
        drop(io.shutdown().await);
        return Err(io::Error::other(why));
    }
    let io = Noting { io, begun: 0 };
    let stream = WebSocketStream::from_raw_socket(io, Role::Server, Some(config)).await;
    Ok(WebSocket { stream, within: bounds.within, deadline: None, code: Some(CloseCode::Away) })
}

/// The client must offer `sip`, and the server must choose it (RFC 7118 §4.1).
struct OnlySip;

impl Callback for OnlySip {
    fn on_request(self, request: &Request, mut yes: Response) -> Result<Response, ErrorResponse> {
        let lines = request.headers().get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
        let mut offered = lines.flat_map(|line| line.to_str().unwrap_or_default().split(','));
        if !offered.any(|name| name.trim() == "sip") {
            let mut no = ErrorResponse::new(Some("Offer the subprotocol `sip`.\n".into()));
            *no.status_mut() = StatusCode::BAD_REQUEST;
            return Err(no);
        }
        yes.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("sip"));
        Ok(yes)
    }
}

impl WebSocket {
    fn fault(&mut self, error: &Error) -> Fault {
        let (code, why) = match error {
            Error::Protocol(ProtocolError::ResetWithoutClosingHandshake) => return Fault::Gone,
            Error::Capacity(_) => (CloseCode::Size, Closing::TooLong),
            Error::Protocol(_) => (CloseCode::Protocol, Closing::Framing),
            Error::Utf8(_) => (CloseCode::Invalid, Closing::Framing),
            _ => return Fault::Gone,
        };
        self.code = Some(code);
        Fault::Failed(why, error.to_string())
    }

    /// Is ready when a message has been incomplete for too long.
    fn overdue(&mut self, cx: &mut Context<'_>) -> Poll<Fault> {
        if self.stream.get_ref().begun > 0 && self.deadline.is_none() {
            self.deadline = Some(Box::pin(tokio::time::sleep(self.within)));
        }
        ready!(self.deadline.as_mut().map_or(Poll::Pending, |deadline| deadline.poll_unpin(cx)));
        self.code = Some(CloseCode::Policy);
        Poll::Ready(Fault::Failed(Closing::SlowMessage, "a message is incomplete".into()))
    }
}

impl Wire for WebSocket {
    fn read(&mut self, cx: &mut Context<'_>, _: &mut [u8]) -> Poll<Result<Bytes, Fault>> {
        let Poll::Ready(next) = self.stream.poll_next_unpin(cx) else {
            return self.overdue(cx).map(Err);
        };
        let begun = &mut self.stream.get_mut().begun;
        Poll::Ready(match next {
            Some(Ok(message @ (Message::Text(_) | Message::Binary(_)))) => {
                (*begun, self.deadline) = (0, None);
                Ok(message.into_data())
            }
            // These may stand between the fragments of a message, whose time goes on.
            Some(Ok(control @ (Message::Ping(_) | Message::Pong(_) | Message::Frame(_)))) => {
                *begun = begun.saturating_sub(CONTROL_BYTES + control.len());
                self.deadline.take_if(|_| *begun == 0);
                Ok(Bytes::new())
            }
            Some(Ok(Message::Close(_))) | None => Err(Fault::Gone),
            Some(Err(error)) => Err(self.fault(&error)),
        })
    }

    fn write(&mut self, cx: &mut Context<'_>, unsent: &mut Unsent) -> Poll<Result<(), Fault>> {
        loop {
            ready!(self.stream.poll_flush_unpin(cx)).map_err(|_| Fault::Gone)?;
            let Some(bytes) = unsent.pop() else { return Poll::Ready(Ok(())) };
            // A browser fails the connection over text that is not UTF-8 (RFC 7118 §4.2).
            let text = Utf8Bytes::try_from(bytes.clone());
            let message = text.map_or(Message::Binary(bytes), Message::Text);
            self.stream.start_send_unpin(message).map_err(|_| Fault::Gone)?;
        }
    }

    fn take_leave(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if let Some(code) = self.code.take() {
            let frame = CloseFrame { code, reason: Utf8Bytes::default() };
            // It fails if the client has closed first, and that has been answered.
            drop(self.stream.start_send_unpin(Message::Close(Some(frame))));
        }
        self.stream.poll_flush_unpin(cx).map(drop)
    }

    fn io(&mut self) -> &mut dyn Io {
        self.stream.get_mut()
    }
}

/// Notes that bytes have come, since the library does not tell that a message has begun.
struct Noting {
    io: Box<dyn Io>,
    /// Bytes that were read since the last whole message, without those of pings and pongs.
    begun: usize,
}

impl AsyncRead for Noting {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        area: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = area.filled().len();
        let read = Pin::new(&mut self.io).poll_read(cx, area);
        self.begun += area.filled().len() - before;
        read
    }
}

impl AsyncWrite for Noting {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
