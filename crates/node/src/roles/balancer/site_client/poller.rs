//! Asks one process the same question again and again, without a TLS handshake each time.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use connector::http::{self, Connection};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use super::{ANSWER_BYTES_MAX, ANSWER_WITHIN, read_answer};
use crate::admin::Credential;

/// After this time the process has to show its certificate again, as its host may be shut out.
const KEPT_FOR: Duration = Duration::from_secs(5);

pub(crate) struct Poller {
    address: SocketAddr,
    token: Credential,
    /// The connection of the last answer, and when it was opened.
    kept: Option<(Connection, Instant)>,
}

impl Poller {
    pub(crate) fn new(address: SocketAddr, token: Credential) -> Self {
        Self { address, token, kept: None }
    }

    pub(crate) async fn get<T: DeserializeOwned>(&mut self, path: &str) -> Result<T, String> {
        match timeout(ANSWER_WITHIN, self.exchange(path)).await {
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err("no answer".into()),
        }
    }

    async fn exchange<T: DeserializeOwned>(&mut self, path: &str) -> io::Result<T> {
        let address = node_base::moved::current(self.address);
        let (mut connection, opened_at) = match self.kept.take() {
            Some((kept, at)) if !kept.is_closed() && at.elapsed() < KEPT_FOR => (kept, at),
            _ => {
                let stream = node_tls::own::connect_admin(address).await?;
                (Connection::over(stream).await?, Instant::now())
            }
        };
        let head = crate::admin::host_token::request(address, Some(&self.token)).uri(path);
        let request: http::Request = head.body(Default::default()).map_err(io::Error::other)?;
        let (head, body) = connection.exchange(request, ANSWER_BYTES_MAX).await?.into_parts();
        let body = body.ok_or_else(|| io::Error::other("the answer is too long"))?;
        let answer = read_answer(head.status, &body).map_err(io::Error::other)?;
        self.kept = Some((connection, opened_at));
        Ok(answer)
    }
}
