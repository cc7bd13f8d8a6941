//! `[web]`: turns an HTTP request for `/NAME/...` into an event of that application, and what the
//! application responds into the response.
//!
//! This server shares only code with the admin API. It has no route of that, takes no token, and
//! runs on a thread of its own, so that the handshakes of strangers hold up no SIP.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::{Query, Request, State};
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Redirect, Response};
use interface::{WebRequest, WebResponse};
use node_base::log::limiter::LogLimiter;
use node_config::Config;
use node_tls::sip::{Files, Renewed};
use rustls::ServerConfig;
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use super::stream::AdminStream;
use super::{ANSWER_WITHIN, Owner, Posted, Refusal, bounded, tell};

/// Bytes of a request with its headers, as JSON.
const REQUEST_BYTES_MAX: usize = 24 * 1024;
const SESSION_BYTES_MAX: usize = 255;
/// These headers frame a response, which is the server's business.
const OF_THE_SERVER: [HeaderName; 4] =
    [header::CONNECTION, header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::UPGRADE];

struct Pages {
    owner: Owner,
    config: Config,
}

/// Serves for ever, if this process has an engine and the section.
pub(crate) fn start(config: &Config, owner: &Owner) -> io::Result<()> {
    let Some(web) = &config.web else { return Ok(()) };
    if !config.role.has_engine() {
        return Ok(());
    }
    let listener = std::net::TcpListener::bind(web.listen)?;
    listener.set_nonblocking(true)?;
    let tls =
        web.identity().map(|it| Renewed::new(Files { identities: vec![it], ..Files::default() }));
    let pages = Arc::new(Pages { owner: owner.clone(), config: config.clone() });
    let router = Router::new().fallback(serve).with_state(pages);
    std::thread::Builder::new().name("web".into()).spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let served = runtime.and_then(|runtime| {
            runtime.block_on(async {
                let listener = TcpListener::from_std(listener)?;
                let opener = |stream| open(stream, tls.as_deref());
                bounded::serve_with(listener, router, bounded::OF_PAGES, &opener).await;
                Ok(())
            })
        });
        if let Err(error) = served {
            tracing::error!(%error, "[web] is not served");
        }
    })?;
    Ok(())
}

fn open(stream: TcpStream, tls: Option<&Renewed<ServerConfig>>) -> AdminStream {
    drop(stream.set_nodelay(true));
    match tls.map(Renewed::current) {
        None => AdminStream::Open(Box::new(stream)),
        Some(Err(_)) => AdminStream::Refused,
        Some(Ok(tls)) => AdminStream::Opening(Box::pin(async move {
            let secured = TlsAcceptor::from(tls).accept(stream).await?;
            Ok(Box::new(secured) as Box<dyn node_tls::own::Io>)
        })),
    }
}

async fn serve(State(pages): State<Arc<Pages>>, request: Request) -> Response {
    let mut response = pages.answer(request).await.unwrap_or_else(|status| {
        if status == StatusCode::PAYLOAD_TOO_LARGE {
            bounded::WEB_TOO_LARGE.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        }
        // The reason of a failure is in the log, and is not for a stranger.
        (status, format!("{status}\n")).into_response()
    });
    let headers = response.headers_mut();
    for (name, value) in [
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        headers.entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

impl Pages {
    async fn answer(&self, request: Request) -> Result<Response, StatusCode> {
        static LOG: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
        let whole = request.uri().path().trim_start_matches('/').to_owned();
        let (application, path) = whole.split_at(whole.find('/').unwrap_or(whole.len()));
        let is_served = self.config.with_current(|config| {
            config.web.iter().flat_map(|web| &web.applications).any(|name| name == application)
        });
        if !is_served {
            return Err(StatusCode::NOT_FOUND);
        }
        if path.is_empty() {
            // The relative links of a page need the slash.
            let query = request.uri().query().map(|it| format!("?{it}")).unwrap_or_default();
            return Ok(Redirect::permanent(&format!("{application}/{query}")).into_response());
        }
        let posted = event_of(request, path).await?;
        let answer = tell::answer_of_step(&self.owner, application, posted).await;
        match answer.map_err(|refusal| status_of(&refusal))? {
            Value::Null => Err(StatusCode::NOT_FOUND),
            answer => response_of(answer).map_err(|why| {
                if let Some(left_out) = LOG.admit() {
                    tracing::warn!(application, left_out, "its HTTP response is not valid: {why}");
                }
                StatusCode::BAD_GATEWAY
            }),
        }
    }
}

fn status_of(refusal: &Refusal) -> StatusCode {
    // The call and the request wait equally long for a server, so either may give up first.
    if refusal.error.ends_with(call::SERVER_IS_SILENT) {
        return StatusCode::GATEWAY_TIMEOUT;
    }
    match StatusCode::from_u16(refusal.status) {
        Ok(StatusCode::UNPROCESSABLE_ENTITY) | Err(_) => StatusCode::INTERNAL_SERVER_ERROR,
        Ok(status) => status,
    }
}

/// The name of a session is all that guards it, so nobody may be able to guess a new one. It is
/// longer than the key of a call, and so is never taken for one.
fn new_session() -> Result<String, StatusCode> {
    let random = ring::rand::generate::<[u8; 32]>(&ring::rand::SystemRandom::new());
    let random = random.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?.expose();
    Ok(admission::hex(&random[..20]))
}

async fn event_of(request: Request, path: &str) -> Result<Posted, StatusCode> {
    let (head, body) = request.into_parts();
    let Query(query) = Query::<BTreeMap<String, String>>::try_from_uri(&head.uri)
        .map_err(|_| StatusCode::BAD_REQUEST)?;
    let session = query.get("session").cloned().map_or_else(new_session, Ok)?;
    if !(1..=SESSION_BYTES_MAX).contains(&session.len()) {
        return Err(StatusCode::BAD_REQUEST);
    }
    let body = tokio::time::timeout(ANSWER_WITHIN, axum::body::to_bytes(body, REQUEST_BYTES_MAX));
    let body = body.await.map_err(|_| StatusCode::REQUEST_TIMEOUT)?;
    let body = body.map_err(|_| StatusCode::PAYLOAD_TOO_LARGE)?;
    let lines = head.headers.iter().map(|(name, value)| {
        (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned())
    });
    let source = head.extensions.get::<bounded::Source>();
    let request = WebRequest {
        method: head.method.to_string(),
        path: path.into(),
        query,
        headers: lines.collect(),
        body: String::from_utf8(body.into()).map_err(|_| StatusCode::UNSUPPORTED_MEDIA_TYPE)?,
        session,
        source: source.map(|source| source.0.to_string()).unwrap_or_default(),
    };
    let told = request.to_told().to_string();
    if told.len() > REQUEST_BYTES_MAX {
        return Err(StatusCode::PAYLOAD_TOO_LARGE);
    }
    Ok(Posted { key: request.session, idempotency_key: None, body: told.into() })
}

/// Whether an event carries the request of a stranger.
pub(crate) fn is_request(posted: &Posted) -> bool {
    let first_field = posted.body.strip_prefix(b"{\"").unwrap_or_default();
    first_field.starts_with(interface::WEB_FIELD.as_bytes())
}

fn response_of(answer: Value) -> Result<Response, Box<dyn std::error::Error>> {
    let WebResponse { status, mut content_type, headers, text } = serde_json::from_value(answer)?;
    if !(200..600).contains(&status) {
        return Err(format!("{status} is no final status").into());
    }
    if content_type.starts_with("text/") && !content_type.contains(';') {
        content_type += "; charset=utf-8";
    }
    let mut response = Response::builder().status(status);
    if headers.iter().all(|(name, _)| !name.eq_ignore_ascii_case("content-type")) {
        response = response.header(header::CONTENT_TYPE, content_type);
    }
    for (name, value) in headers {
        let name = HeaderName::try_from(name)?;
        if !OF_THE_SERVER.contains(&name) {
            response = response.header(name, value);
        }
    }
    Ok(response.body(text.into())?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_application_sets_status_and_headers_but_not_the_framing() {
        let headers = [["Location", "next"], ["Content-Length", "1"]];
        let response = response_of(json!({ "status": 303, "headers": headers })).unwrap();
        assert_eq!(response.status(), 303);
        assert_eq!(response.headers()["location"], "next");
        assert_eq!(response.headers()["content-type"], "text/plain; charset=utf-8");
        assert!(!response.headers().contains_key("content-length"));
        for wrong in [
            json!({ "status": 101 }),
            json!({ "content_type": "a\r\nb: c" }),
            json!({ "headers": [["a b", "c"]] }),
            json!({ "body": "text" }),
        ] {
            assert!(response_of(wrong.clone()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_silent_server_is_told_from_a_failing_handler() {
        let failed =
            |why: &str| Refusal { status: 422, error: format!("the step has failed: {why}") };
        assert_eq!(status_of(&failed(call::SERVER_IS_SILENT)), 504);
        assert_eq!(status_of(&failed("KeyError")), 500);
    }

    #[tokio::test]
    async fn a_request_names_its_session_or_gets_a_new_one_and_is_bounded() {
        let event = |uri: &str, body: &[u8]| {
            let request = Request::builder().uri(uri).body(body.to_vec().into()).unwrap();
            event_of(request, "/")
        };
        let named = event("/a/?session=x%20y", b"").await.unwrap();
        assert!(named.key == "x y" && is_request(&named));
        assert_ne!(event("/a/", b"").await.unwrap().key, event("/a/", b"").await.unwrap().key);
        assert_eq!(event("/a/?session=", b"").await.unwrap_err(), 400);
        assert_eq!(event("/a/", &[0xff]).await.unwrap_err(), 415);
        assert_eq!(event("/a/", &[0; REQUEST_BYTES_MAX / 2]).await.unwrap_err(), 413);
    }
}
