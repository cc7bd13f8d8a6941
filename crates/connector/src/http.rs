//! The HTTP/1.1 client (RFC 9112): hyper on a stream that the caller has opened.
//!
//! It uses no proxy, follows no redirection and never repeats a request. A certificate fetch has to
//! stay at the address that was checked, and a write to etcd must not be sent twice.

use std::io;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::Response;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue, USER_AGENT};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::AbortHandle;

/// The value of `User-Agent`. Web application firewalls refuse requests without one.
pub const PRODUCT: &str = concat!("Rehome/", env!("CARGO_PKG_VERSION"));
/// Bytes of the head of a response.
const HEAD_BYTES_MAX: usize = 128 << 10;

/// A request with its whole body.
pub type Request = hyper::Request<Full<Bytes>>;

/// Carries one request at a time, and is closed when it is dropped.
#[derive(Debug)]
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    task: AbortHandle,
}

/// Why a request has no response.
#[derive(Debug)]
pub struct Unanswered {
    /// No byte of the request was written, so the server cannot have acted on it.
    pub is_unsent: bool,
    /// The cause.
    pub error: hyper::Error,
}

impl Connection {
    /// Speaks HTTP over `stream`, with a task on the current runtime.
    pub async fn over(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    ) -> io::Result<Self> {
        let mut builder = http1::Builder::new();
        builder.title_case_headers(true).max_buf_size(HEAD_BYTES_MAX);
        let (sender, driver) =
            builder.handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // The driver's errors come out at the request, too.
        Ok(Self { sender, task: tokio::spawn(driver).abort_handle() })
    }

    /// Whether the connection has ended.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Waits until a connection that was used before takes the next request; false if it ends.
    pub async fn is_ready(&mut self) -> bool {
        self.sender.ready().await.is_ok()
    }

    /// Sends a request, and gives the response as soon as its head has come.
    pub async fn send(&mut self, mut request: Request) -> Result<Response<Incoming>, Unanswered> {
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static(PRODUCT));
        self.sender.try_send_request(request).await.map_err(|mut error| Unanswered {
            // hyper gives a request back of which it wrote nothing.
            is_unsent: error.take_message().is_some(),
            error: error.into_error(),
        })
    }

    /// Sends a request and reads the response. A body of more than `bytes_max` is `None`, and the
    /// connection is of no further use then.
    pub async fn exchange(
        &mut self,
        request: Request,
        bytes_max: usize,
    ) -> io::Result<Response<Option<Bytes>>> {
        let response = self.send(request).await.map_err(|it| io::Error::other(it.error))?;
        let (head, body) = response.into_parts();
        match Limited::new(body, bytes_max).collect().await {
            Ok(body) => Ok(Response::from_parts(head, Some(body.to_bytes()))),
            Err(error) if error.is::<LengthLimitError>() => Ok(Response::from_parts(head, None)),
            Err(error) => Err(io::Error::other(error)),
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The head of a request to the admin API at `host`.
pub fn admin_request(host: &str, token: Option<&str>) -> Builder {
    let head = Builder::new().header(HOST, host).header(CONTENT_TYPE, "application/json");
    match token {
        Some(token) => head.header(AUTHORIZATION, format!("Bearer {token}")),
        None => head,
    }
}

/// One request on a connection of its own. A body of more than `bytes_max` is an error.
pub async fn once(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    head: Builder,
    body: Bytes,
    bytes_max: usize,
) -> io::Result<(hyper::StatusCode, Bytes)> {
    let request = head.body(Full::new(body)).map_err(io::Error::other)?;
    let (head, body) =
        Connection::over(stream).await?.exchange(request, bytes_max).await?.into_parts();
    let too_large = || io::Error::other(format!("the answer has more than {bytes_max} bytes"));
    Ok((head.status, body.ok_or_else(too_large)?))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn a_request_names_the_product_and_only_a_whole_body_counts() {
        for (rest, expected) in [
            ("Transfer-Encoding: chunked\r\n\r\n2\r\n12\r\n0\r\n\r\n", Some("12")),
            ("Transfer-Encoding: chunked\r\n\r\n2\r\n12\r\n", None),
            ("Content-Length: 3\r\n\r\n12", None),
            ("Content-Length: 4\r\n\r\n1234", None),
        ] {
            let (ours, mut theirs) = tokio::io::duplex(1_024);
            let serve = async move {
                let mut asked = Vec::with_capacity(1_024);
                theirs.read_buf(&mut asked).await.unwrap();
                theirs.write_all(format!("HTTP/1.1 200 OK\r\n{rest}").as_bytes()).await.unwrap();
                String::from_utf8(asked).unwrap()
            };
            let ask = once(ours, admin_request("a", None), Bytes::new(), 3);
            let (answer, asked) = tokio::join!(ask, serve);
            assert!(asked.contains("\r\nUser-Agent: Rehome/"), "{asked}");
            assert_eq!(answer.ok().map(|(_, body)| body), expected.map(Bytes::from), "{rest}");
        }
    }
}
