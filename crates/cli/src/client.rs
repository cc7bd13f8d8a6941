//! A blocking client of the admin API: HTTP over TCP or TLS, one connection for each request.

use std::fmt;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use connector::http::{self, Connection};
use connector::{local_token, tcp};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::local::Local;

/// Bytes of an answer; a longer one is refused.
const ANSWER_BYTES_MAX: usize = 64 * 1024 * 1024;

const WANTS_TOKEN: &str = "the node wants a token: on its machine, run this command with sudo or \
    as the node's account; elsewhere, give the token that `sudo rehome admin-token` prints there \
    with --token or REHOME_TOKEN";

struct Answer {
    status: u16,
    body: Vec<u8>,
    /// The header `rehome-warning`.
    warning: Option<String>,
    etag: Option<String>,
}

/// Asks one node.
#[derive(Clone, Debug)]
pub struct Client {
    host: String,
    tls: Option<Arc<ClientConfig>>,
    token: Option<String>,
    idempotency_key: Option<String>,
    /// The name and the value of a header such as `If-Match`.
    condition: Option<(&'static str, String)>,
    /// The person who makes a change, for its history.
    pub(crate) from: Option<String>,
    wait: Duration,
}

/// Why there is no answer.
#[derive(Debug)]
pub enum ClientError {
    /// The address makes no sense.
    BadUrl(String),
    /// The node cannot be reached, or went silent.
    Unreachable {
        /// Its address.
        host: String,
        /// Why.
        error: io::Error,
    },
    /// The node refused.
    Refused {
        /// HTTP status.
        status: u16,
        /// What it said; for 401, what is amiss with the token.
        error: String,
    },
    /// The answer cannot be read.
    Unreadable(String),
    /// The command itself goes no further, and says what to do.
    Declined(String),
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BadUrl(url) => {
                write!(f, "`{url}` is no admin address; write for example http://127.0.0.1:8080")
            }
            Self::Unreachable { host, error } => {
                if let Some(remedy) = crate::tls::remedy(error) {
                    return write!(f, "TLS with {host} fails: {error}; {remedy}");
                }
                if let Some(folder) = Local::forbidden_folder(host) {
                    let what = format!("you may not read {}", folder.display());
                    write!(
                        f,
                        "{what}: at a host of a deployment, run this with sudo\nOtherwise, "
                    )?;
                }
                write!(
                    f,
                    "no node answers at {host}: {error}; name its `admin.listen` with --admin"
                )
            }
            Self::Refused { status: 401, error } => f.write_str(error),
            Self::Refused { status, error } => write!(f, "the node refused ({status}): {error}"),
            Self::Unreadable(why) => write!(f, "the node's answer cannot be read: {why}"),
            Self::Declined(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for ClientError {}

impl Client {
    /// A client of the node at `url` (`https://host:port`, `http://host:port`, or `host:port`).
    ///
    /// Without a `token`, it presents the one that this machine has for that node, if any.
    ///
    /// # Errors
    /// When the address makes no sense, or the files of TLS cannot be read.
    pub fn new(url: &str, token: Option<String>) -> Result<Self, ClientError> {
        let local = url.strip_prefix("https://").and_then(|it| Local::of(it.trim_end_matches('/')));
        let token = token.filter(|token| !token.is_empty());
        let token = token.or(local.map(|local| local.token.clone()));
        Self::trusting(url, token, local.map(|local| local.ca_file.as_path()))
    }

    /// The same with the CAs that count unless `--ca` or `REHOME_CA` names others.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn trusting(
        url: &str,
        token: Option<String>,
        ca_file: Option<&Path>,
    ) -> Result<Self, ClientError> {
        let secure = url.strip_prefix("https://");
        let host = secure.or(url.strip_prefix("http://")).unwrap_or(url).trim_end_matches('/');
        let is_bad = host.contains('/')
            || host.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err());
        if is_bad {
            return Err(ClientError::BadUrl(url.into()));
        }
        let tls = secure
            .map(|_| crate::tls::config(ca_file))
            .transpose()
            .map_err(ClientError::Declined)?;
        Ok(Self {
            host: host.into(),
            tls,
            token,
            idempotency_key: None,
            condition: None,
            from: None,
            wait: Duration::from_secs(10),
        })
    }

    /// The token that this client presents.
    ///
    /// # Errors
    /// When it was given none, and this machine has none for that node and this account.
    pub fn token(&self) -> Result<String, ClientError> {
        if let Some(token) = &self.token {
            return Ok(token.clone());
        }
        let unreachable = |error| ClientError::Unreachable { host: self.host.clone(), error };
        for address in self.host.to_socket_addrs().map_err(unreachable)? {
            if let Some(token) = local_token::fetch(address, self.wait).map_err(unreachable)? {
                return Ok(token);
            }
        }
        Err(ClientError::Declined(format!(
            "no node at {} gives this account its token: run this command on the node's machine, \
             with sudo or as the node's account, and name its `admin.listen` with --admin",
            self.host
        )))
    }

    /// The same client that waits this long for a connection and as long for the answer.
    #[must_use]
    pub fn waiting(self, wait: Duration) -> Self {
        Self { wait, ..self }
    }

    /// The same client that sends this `Idempotency-Key`.
    #[must_use]
    pub fn with_idempotency_key(self, idempotency_key: Option<String>) -> Self {
        Self { idempotency_key, ..self }
    }

    /// Returns a client that sends `If-Match`, so that the node answers 412 if the resource has
    /// changed since this ETag was read. Without an ETag, it sends none.
    pub(crate) fn if_match(&self, etag: Option<String>) -> Self {
        Self { condition: etag.map(|etag| ("if-match", etag)), ..self.clone() }
    }

    /// Returns a client that sends `If-None-Match: *`, so that the node answers 412 and does not
    /// replace a resource that exists.
    pub(crate) fn if_absent(&self) -> Self {
        Self { condition: Some(("if-none-match", "*".into())), ..self.clone() }
    }

    /// Asks.
    ///
    /// # Errors
    /// When there is no answer, or not the one that is expected.
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        read(&self.text("GET", path, "")?)
    }

    /// Orders.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        let body = serde_json::to_string(body)
            .map_err(|error| ClientError::Unreadable(error.to_string()))?;
        read(&self.text("POST", path, &body)?)
    }

    /// Removes.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        read(&self.text("DELETE", path, "")?)
    }

    /// The answer's text.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub fn text(&self, method: &str, path: &str, body: &str) -> Result<String, ClientError> {
        let answer = self.bytes(method, path, body.as_bytes())?;
        String::from_utf8(answer).map_err(|error| ClientError::Unreadable(error.to_string()))
    }

    /// The same for bodies that are no text.
    pub(crate) fn bytes(
        &self,
        method: &str,
        path: &str,
        body: &[u8],
    ) -> Result<Vec<u8>, ClientError> {
        let Answer { status, body, .. } = self.exchange(method, path, body)?;
        self.body_of_success(status, body)
    }

    /// Makes a change whose answer has no body, and returns what the node warns of.
    pub(crate) fn change(
        &self,
        method: &str,
        path: &str,
        body: &str,
    ) -> Result<Option<String>, ClientError> {
        let Answer { status, body, warning, .. } = self.exchange(method, path, body.as_bytes())?;
        self.body_of_success(status, body)?;
        Ok(warning)
    }

    /// Asks for something that may not exist.
    pub(crate) fn get_if_found<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Option<T>, ClientError> {
        Ok(self.get_with_etag(path)?.map(|(found, _)| found))
    }

    /// Gets a resource with its ETag, or `None` if the node answers 404.
    pub(crate) fn get_with_etag<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Option<(T, Option<String>)>, ClientError> {
        let Answer { status, body, etag, .. } = self.exchange("GET", path, &[])?;
        if status == 404 {
            return Ok(None);
        }
        let body = self.body_of_success(status, body)?;
        Ok(Some((read(&String::from_utf8_lossy(&body))?, etag)))
    }

    /// Asks for something that may be gone, in which case the answer is a `G`.
    pub(crate) fn get_or_gone<T: DeserializeOwned, G: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<Result<T, G>, ClientError> {
        let Answer { status, body, .. } = self.exchange("GET", path, &[])?;
        if status == 410 {
            return read(&String::from_utf8_lossy(&body)).map(Err);
        }
        read(&String::from_utf8_lossy(&self.body_of_success(status, body)?)).map(Ok)
    }

    fn body_of_success(&self, status: u16, body: Vec<u8>) -> Result<Vec<u8>, ClientError> {
        match status {
            200..=299 => Ok(body),
            401 => {
                let error = match self.token {
                    Some(_) => "the token in --token or REHOME_TOKEN is wrong for this request",
                    None => WANTS_TOKEN,
                };
                Err(ClientError::Refused { status, error: error.into() })
            }
            _ => {
                let body = String::from_utf8_lossy(&body);
                let said = serde_json::from_str::<admin_api::ErrorReply>(&body);
                let error = said.map_or_else(|_| body.trim().to_owned(), |reply| reply.error);
                Err(ClientError::Refused { status, error: self.completed(&error) })
            }
        }
    }

    /// Names this node in the commands that `text` recommends.
    pub(crate) fn completed(&self, text: &str) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let ca_file = crate::tls::given_ca().filter(|_| self.tls.is_some());
        crate::address::completed(text, &format!("{scheme}://{}", self.host), ca_file)
    }

    /// The request has a thread of its own, because the caller may be inside another runtime.
    fn exchange(&self, method: &str, path: &str, body: &[u8]) -> Result<Answer, ClientError> {
        let run = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            let answer = runtime.block_on(self.ask(method, path, body));
            // A name that is still being looked up must not hold up the command.
            runtime.shutdown_background();
            answer
        };
        let ended = std::thread::scope(|scope| scope.spawn(run).join());
        let answer = ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        answer.map_err(|error| ClientError::Unreachable { host: self.host.clone(), error })
    }

    /// The token for a connection to `peer`. A node on this machine is asked for its token at each
    /// request, because a restart or a rotation of the secret may have changed it.
    async fn token_for(&self, peer: SocketAddr) -> io::Result<Option<String>> {
        if self.token.is_some() {
            return Ok(self.token.clone());
        }
        let wait = self.wait;
        let fetched = tokio::task::spawn_blocking(move || local_token::fetch(peer, wait));
        timeout(wait, fetched).await??
    }

    async fn ask(&self, method: &str, path: &str, body: &[u8]) -> io::Result<Answer> {
        let stream = timeout(self.wait, tcp::connect(&self.host)).await??;
        let token = self.token_for(stream.peer_addr()?).await?;
        let mut head = http::admin_request(&self.host, token.as_deref()).method(method).uri(path);
        if let Some(key) = &self.idempotency_key {
            head = head.header("idempotency-key", key);
        }
        if let Some((name, value)) = &self.condition {
            head = head.header(*name, value);
        }
        if let Some(person) = &self.from {
            head = head.header("from", person);
        }
        let request = head.body(body.to_owned().into()).map_err(io::Error::other)?;
        let answer = async {
            let Some(tls) = self.tls.clone() else {
                return Connection::over(stream).await?.exchange(request, ANSWER_BYTES_MAX).await;
            };
            let name =
                self.host.rsplit_once(':').map_or("", |(name, _)| name).trim_matches(['[', ']']);
            let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
            let stream = TlsConnector::from(tls).connect(name, stream).await?;
            Connection::over(stream).await?.exchange(request, ANSWER_BYTES_MAX).await
        };
        let response = timeout(self.wait, answer).await?.map_err(crate::tls::uncovered)?;
        let (head, body) = response.into_parts();
        let Some(body) = body else {
            let why = format!("the answer has more than {ANSWER_BYTES_MAX} bytes");
            return Err(io::Error::other(why));
        };
        let header = |name: &str| {
            Some(String::from_utf8_lossy(head.headers.get(name)?.as_bytes()).into_owned())
        };
        Ok(Answer {
            status: head.status.as_u16(),
            body: body.into(),
            warning: header("rehome-warning"),
            etag: header("etag"),
        })
    }
}

fn read<T: DeserializeOwned>(text: &str) -> Result<T, ClientError> {
    serde_json::from_str(text).map_err(|error| ClientError::Unreadable(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    /// A node that gives one answer; returns its address and, once asked, what it was asked.
    fn node(answer: &'static str) -> (String, std::thread::JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let thread = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut area = [0; 4096];
            let read = stream.read(&mut area).unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            String::from_utf8_lossy(&area[..read]).into_owned()
        });
        (address, thread)
    }

    #[test]
    fn an_answer_is_read_and_the_token_is_sent() {
        let (address, asked) = node("HTTP/1.0 200 OK\r\n\r\n{\"error\":\"none\"}");
        let client = Client::new(&format!("http://{address}/"), Some("secret".into())).unwrap();
        let reply: admin_api::ErrorReply = client.get("/v1/status").unwrap();
        assert_eq!(reply.error, "none");
        let asked = asked.join().unwrap();
        assert!(asked.starts_with("GET /v1/status HTTP/1.1\r\n"), "{asked}");
        assert!(asked.contains("\r\nAuthorization: Bearer secret\r\n"), "{asked}");
    }

    #[test]
    fn a_wrong_token_is_told_from_a_missing_one() {
        for (token, words) in [(None, "wants a token"), (Some("old".into()), "is wrong")] {
            let (address, _asked) = node("HTTP/1.0 401 Unauthorized\r\n\r\n");
            let error = Client::new(&address, token).unwrap().text("GET", "/", "").unwrap_err();
            assert!(error.to_string().contains(words), "{error}");
        }
    }

    #[test]
    fn an_account_that_may_not_read_the_hosts_folder_is_told_of_sudo() {
        Local::forbid("/var/lib/rehome/host".into());
        let told = |host: &str| {
            let error = io::ErrorKind::ConnectionRefused.into();
            ClientError::Unreachable { host: host.into(), error }.to_string()
        };
        assert!(told("127.0.0.1:8080").contains("sudo"));
        assert!(!told("192.0.2.1:8080").contains("sudo"));
    }

    #[test]
    fn a_refusal_says_why() {
        let (address, _asked) = node("HTTP/1.0 403 Forbidden\r\n\r\n{\"error\":\"not allowed\"}");
        let client = Client::new(&address, None).unwrap();
        let error = client.get::<admin_api::StatusReply>("/v1/status").unwrap_err();
        assert_eq!(error.to_string(), "the node refused (403): not allowed");
    }

    #[test]
    fn nobody_at_the_address_is_told_with_the_remedy() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        drop(listener);
        let client = Client::new(&address, None).unwrap();
        let error = client.get::<admin_api::StatusReply>("/v1/status").unwrap_err().to_string();
        assert!(error.contains(&address) && error.contains("--admin"), "{error}");
        assert!(Client::new("https://x", None).is_err());
    }
}
