//! An HTTP request on a connection of its own, so that it is always known whether anything was
//! sent.
//!
//! A compare-and-set that may have been carried out must not count as refused. If the connection
//! could not be made, nothing was sent; in every other case, the change may have happened.

use std::time::Duration;
use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use connector::http::Connection;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Request, Response, header};
use node_tls::own;
use tokio::time::{Instant, timeout_at};

/// Bytes of an answer, or of a line of a watch; etcd takes no document beyond 1.5 MiB, and a line
/// may hold several versions of it.
const ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;

/// What etcd says for all its members: it did nothing, and no other one would. Errors are known by
/// their words, as etcd's own client knows them: the codes of gRPC differ between its versions.
const REFUSALS: [&str; 7] = [
    "request is too large",
    "permission denied",
    // Of a user that is configured: its name, its password, its token.
    "authentication failed",
    "authentication is not enabled",
    "user name is empty",
    INVALID_TOKEN,
    OLD_TOKEN,
];
const INVALID_TOKEN: &str = "invalid auth token";
/// Users or roles were changed since a token was made that says which ones it knows (JWT).
const OLD_TOKEN: &str = "revision of auth store is old";
/// What one member says of itself before it does anything. Another one may do it.
const OF_ONE_MEMBER: [&str; 4] = [
    "rpc not supported for learner",
    // It has just started.
    "not capable",
    // It is cut off from the others.
    "no leader",
    // It is behind the others.
    "too many requests",
];

/// Why there is no answer.
#[derive(Clone, Debug)]
pub(super) enum Failure {
    /// Nothing was sent.
    Unsent(String),
    /// It was sent, or begun to be, and the answer did not come, or makes no sense.
    Unanswered(String),
    /// etcd answered with an error: a code of gRPC, and its words.
    Refused { code: u32, message: String },
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unsent(why) | Self::Unanswered(why) => f.write_str(why),
            Self::Refused { code, message } => write!(f, "etcd refuses: {message} (code {code})"),
        }
    }
}

impl Failure {
    /// What was asked for is done, or may yet be. So it is with "database space exceeded", too:
    /// etcd may say that of a transaction that it has just carried out.
    pub(super) fn may_have_happened(&self) -> bool {
        match self {
            Self::Unsent(_) => false,
            Self::Unanswered(_) => true,
            Self::Refused { .. } => !self.is_final() && !self.says(&OF_ONE_MEMBER),
        }
    }

    /// Another endpoint would say the same.
    pub(super) fn is_final(&self) -> bool {
        self.says(&REFUSALS)
    }

    /// The user has to be authenticated anew: the token is over, or older than a change of roles.
    pub(super) fn is_of_token(&self) -> bool {
        self.says(&[INVALID_TOKEN, OLD_TOKEN])
    }

    /// Whether etcd refused with one of these.
    fn says(&self, words: &[&str]) -> bool {
        let Self::Refused { message, .. } = self else { return false };
        words.iter().any(|words| message.contains(words))
    }
}

/// Where a member of etcd takes requests of clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Endpoint {
    /// `host:port`, with brackets around an IPv6 address.
    authority: String,
    is_https: bool,
}

/// What to ask for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ask<'a> {
    pub(super) path: &'static str,
    pub(super) body: &'a Bytes,
    /// etcd's token, once the user is authenticated.
    pub(super) token: Option<&'a str>,
    /// For the connection and for the answer (of a watch: for its beginning).
    pub(super) timeout: Duration,
}

impl Endpoint {
    /// Of `http(s)://host:port`, which the configuration's check made sure of.
    pub(super) fn new(url: &str) -> Self {
        let authority = url.split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/');
        Self { authority: authority.into(), is_https: url.starts_with("https://") }
    }

    /// Asks and reads the whole answer.
    pub(super) async fn post(&self, ask: Ask<'_>) -> Result<Bytes, Failure> {
        let deadline = Instant::now() + ask.timeout;
        let (response, _connection) = self.send(ask, deadline).await?;
        let is_success = response.status().is_success();
        let status = response.status().as_u16();
        let collect = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect();
        let body = match timeout_at(deadline, collect).await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(error)) => return Err(self.unanswered(error)),
            Err(_) => return Err(self.unanswered(late(ask.timeout))),
        };
        if is_success { Ok(body) } else { Err(super::json::refusal(status, &body)) }
    }

    /// Asks and reads the answer line by line, for as long as it lasts.
    pub(super) async fn stream(&self, ask: Ask<'_>) -> Result<Lines, Failure> {
        let deadline = Instant::now() + ask.timeout;
        let (response, connection) = self.send(ask, deadline).await?;
        let status = response.status();
        let mut lines = Lines {
            endpoint: self.clone(),
            body: response.into_body(),
            buffer: BytesMut::new(),
            _connection: connection,
        };
        let first = match timeout_at(deadline, lines.next()).await {
            Ok(first) => first?,
            Err(_) => return Err(self.unanswered(late(ask.timeout))),
        };
        if !status.is_success() {
            return Err(super::json::refusal(status.as_u16(), &first));
        }
        // What a stream begins with is read by the caller like the rest.
        let rest = lines.buffer.split();
        lines.buffer.extend_from_slice(&first);
        lines.buffer.extend_from_slice(b"\n");
        lines.buffer.extend_from_slice(&rest);
        Ok(lines)
    }

    async fn send(
        &self,
        ask: Ask<'_>,
        deadline: Instant,
    ) -> Result<(Response<Incoming>, Connection), Failure> {
        let unsent = |error: &dyn fmt::Display| Failure::Unsent(self.name(error));
        let mut request = Request::post(ask.path)
            .header(header::HOST, &self.authority)
            .header(header::CONTENT_TYPE, "application/json")
            // A member that is cut off from the others ends a watch, and does not leave it silent.
            .header("Grpc-Metadata-hasleader", "true");
        if let Some(token) = ask.token {
            request = request.header(header::AUTHORIZATION, token);
        }
        let request = request.body(Full::new(ask.body.clone())).map_err(|error| unsent(&error))?;
        let mut connection = match timeout_at(deadline, self.connect()).await {
            Ok(connected) => connected.map_err(|error| unsent(&error))?,
            Err(_) => return Err(unsent(&late(ask.timeout))),
        };
        let sent = timeout_at(deadline, connection.send(request)).await;
        match sent {
            Ok(Ok(response)) => Ok((response, connection)),
            Ok(Err(it)) if it.is_unsent => Err(unsent(&it.error)),
            Ok(Err(it)) => Err(self.unanswered(it.error)),
            Err(_) => Err(self.unanswered(late(ask.timeout))),
        }
    }

    async fn connect(&self) -> io::Result<Connection> {
        let stream = connector::tcp::connect(self.authority.clone()).await?;
        if !self.is_https {
            return Connection::over(stream).await;
        }
        let host = self.authority.rsplit_once(':').map_or("", |(host, _)| host);
        Connection::over(own::secure(host.trim_matches(['[', ']']), stream).await?).await
    }

    fn unanswered(&self, error: impl fmt::Display) -> Failure {
        Failure::Unanswered(self.name(&error))
    }

    fn name(&self, error: &dyn fmt::Display) -> String {
        format!("{}: {error}", self.authority)
    }
}

fn late(timeout: Duration) -> String {
    format!("no answer within {} ms", timeout.as_millis())
}

/// An answer that goes on and on.
#[derive(Debug)]
pub(super) struct Lines {
    endpoint: Endpoint,
    body: Incoming,
    /// What came and is not handed out yet.
    buffer: BytesMut,
    _connection: Connection,
}

impl Lines {
    /// The next line that is not empty. Nothing is lost when the future is dropped.
    pub(super) async fn next(&mut self) -> Result<Bytes, Failure> {
        loop {
            if let Some(end) = end_of_line(&self.buffer) {
                let mut line = self.buffer.split_to(end + 1);
                line.truncate(end);
                if !line.is_empty() {
                    return Ok(line.freeze());
                }
                continue;
            }
            if self.buffer.len() > ANSWER_BYTES_MAX {
                return Err(self.endpoint.unanswered("a line that is too long"));
            }
            match self.body.frame().await {
                Some(Ok(frame)) => {
                    let data = frame.into_data().unwrap_or_default();
                    self.buffer.extend_from_slice(&data);
                }
                Some(Err(error)) => return Err(self.endpoint.unanswered(error)),
                // The last line may lack its end.
                None if !self.buffer.is_empty() => return Ok(self.buffer.split().freeze()),
                None => return Err(self.endpoint.unanswered("the stream ended")),
            }
        }
    }
}

fn end_of_line(bytes: &[u8]) -> Option<usize> {
    bytes.iter().position(|byte| *byte == b'\n')
}
