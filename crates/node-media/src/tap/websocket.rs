//! Opens WebSockets (RFC 6455), with or without TLS, to mixers and to those who get copies.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use hyper::header::{HeaderMap, HeaderName, HeaderValue, SEC_WEBSOCKET_PROTOCOL};
use interface::Connection;
use node_clients::http::Connections;
use node_config::sections::tap::websocket_url;
use ring::hmac;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

const OPEN_WITHIN: Duration = Duration::from_secs(4);
/// Of a message that comes; a larger one breaks the connection.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

pub(super) type WebSocket = WebSocketStream<Box<dyn Transport>>;

/// A `ws` or `wss` URL, and the certificates that are trusted there.
pub(super) struct Dialler {
    url: String,
    headers: HeaderMap,
    pub(super) way: Connections,
}

impl Dialler {
    /// It reads the certificates from the disk.
    pub(super) fn new(url: &str, ca_file: Option<&Path>) -> Result<Self, String> {
        Ok(Self {
            url: url.into(),
            headers: HeaderMap::new(),
            way: Connections::new(websocket_url(url)?, ca_file)?,
        })
    }

    /// Adds the headers by which a bot knows who connects.
    pub(super) fn proving(mut self, connection: &Connection) -> Result<Self, hyper::http::Error> {
        for (name, value) in &connection.headers {
            self.headers
                .insert(HeaderName::from_bytes(name.as_bytes())?, HeaderValue::from_str(value)?);
        }
        if let Some(secret) = &connection.secret {
            // Twilio signs a URL and the fields of a form, of which a handshake has none.
            let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
            let signature =
                base64::prelude::BASE64_STANDARD.encode(hmac::sign(&key, self.url.as_bytes()));
            self.headers.insert("x-twilio-signature", HeaderValue::from_str(&signature)?);
        }
        Ok(self)
    }

    /// A connection, and the address of its other end. An error does not show the URL's query.
    pub(super) async fn open(
        &self,
        protocol: Option<&'static str>,
    ) -> Result<(WebSocket, SocketAddr), String> {
        let opened = timeout(OPEN_WITHIN, Box::pin(self.handshake(protocol))).await;
        opened.unwrap_or_else(|_| Err("no answer".into())).map_err(|error| {
            format!("no WebSocket to {}: {error}", self.url.split('?').next().unwrap_or_default())
        })
    }

    async fn handshake(
        &self,
        protocol: Option<&'static str>,
    ) -> Result<(WebSocket, SocketAddr), Box<dyn std::error::Error + Send + Sync>> {
        let mut request = self.url.as_str().into_client_request()?;
        request
            .headers_mut()
            .insert("user-agent", HeaderValue::from_static(connector::http::PRODUCT));
        request.headers_mut().extend(self.headers.clone());
        if let Some(name) = protocol {
            request.headers_mut().insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(name));
        }
        let stream = self.way.reach().await?;
        let peer = stream.peer_addr()?;
        let stream: Box<dyn Transport> = match &self.way.tls {
            Some((connector, name)) => Box::new(connector.connect(name.clone(), stream).await?),
            None => Box::new(stream),
        };
        let config = WebSocketConfig::default()
            .read_buffer_size(4096)
            .max_write_buffer_size(MESSAGE_BYTES_MAX)
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        Ok((client_async_with_config(request, stream, Some(config)).await?.0, peer))
    }
}
