//! The web server of `rehome dev`: the page with the phones, the way of the steps, and speech.

use std::io;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse as _, Response};
use axum::routing::{any, get, post};
use axum::{Json, Router};
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};

use super::layout::{Layout, USERS};
use super::{LOOK_EVERY, print};

/// Above what a node takes, which then says so itself.
const ANSWER_BYTES_MAX: usize = 1 << 20;

pub(super) fn start(listener: std::net::TcpListener, layout: Arc<Layout>) -> io::Result<()> {
    let script = |text: &'static str| get(([(header::CONTENT_TYPE, "text/javascript")], text));
    let settings = json!({ "users": USERS, "domain": layout.sip.ip(), "edge": layout.websocket });
    let router = Router::new()
        .route("/", get(Html(include_str!("index.html"))))
        .route("/page.js", script(include_str!("page.js")))
        .route("/phone.js", script(include_str!("phone.js")))
        .route("/settings", get(Json(settings)))
        .route("/credentials", post(credentials))
        .route("/step", any(step))
        .route("/say", post(say))
        .route("/log", post(async |Json(body): Json<Value>| println!("log {body}")))
        .layer(middleware::from_fn(admit))
        .with_state(layout);
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let serve = async { axum::serve(TcpListener::from_std(listener)?, router).await };
    std::thread::spawn(move || runtime.block_on(serve));
    Ok(())
}

/// No page from elsewhere may log in or post a step, also not by a name that leads here.
async fn admit(request: Request, next: Next) -> Response {
    let headers = request.headers();
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok());
    let host = text(header::HOST).unwrap_or_default();
    let is_own = (host.starts_with("127.0.0.1:") || host.starts_with("localhost:"))
        && text(header::ORIGIN).is_none_or(|it| it.strip_prefix("http://") == Some(host));
    if is_own { next.run(request).await } else { StatusCode::FORBIDDEN.into_response() }
}

/// Answers a digest challenge for the page, because browsers have no MD5.
async fn credentials(State(layout): State<Arc<Layout>>, Json(asked): Json<[String; 4]>) -> String {
    let [challenge, user, method, uri] = &asked;
    admission::answer(challenge, user, &layout.password, method, uri, 1).unwrap_or_default()
}

/// A step waits here while the application starts, until the node gives this request up.
async fn step(
    State(layout): State<Arc<Layout>>,
    method: Method,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let step = serde_json::from_slice::<Value>(&body).ok().inspect(print::event);
    let stream = loop {
        match TcpStream::connect(layout.application).await {
            Ok(stream) => break stream,
            Err(_) => tokio::time::sleep(LOOK_EVERY / 10).await,
        }
    };
    let head = Request::builder().method(method).uri("/");
    let head = headers.iter().fold(head, |head, (name, value)| head.header(name, value));
    let Ok((status, answer)) = connector::http::once(stream, head, body, ANSWER_BYTES_MAX).await
    else {
        return StatusCode::BAD_GATEWAY.into_response();
    };
    step.iter().for_each(|step| print::outcome(step, status.as_u16(), &answer));
    (status, answer).into_response()
}

async fn say(Json(asked): Json<Value>) -> Bytes {
    let spoken = tokio::task::spawn_blocking(move || espeak(&asked)).await;
    spoken
        .ok()
        .flatten()
        .or_else(|| node_base::audio_file::tone("700/1000").ok())
        .unwrap_or_default()
}

fn espeak(asked: &Value) -> Option<Bytes> {
    let file = node_base::espeak::speak(asked["text"].as_str()?, asked["language"].as_str()?);
    file.ok().map(Bytes::from)
}
