//! An HTTP server on loopback that answers as a test says, and remembers what it was asked.

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

pub(super) struct Web {
    pub(super) url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    response: Response<Full<Bytes>>,
    /// Answers wait while this is set.
    pub(super) is_held: bool,
    /// So many POSTs get their connection closed instead of an answer.
    pub(super) breaks: usize,
    pub(super) connections: usize,
    pub(super) posts: Vec<(HeaderMap, Bytes)>,
}

impl Web {
    /// It ends with the test's runtime.
    pub(super) async fn start(body: &str, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let web = Self { url, state: Arc::default() };
        web.answer(200, &[], body);
        let state = web.state.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                lock(&state).connections += 1;
                let (state, http) = (state.clone(), Builder::new());
                let service = service_fn(move |request| respond(state.clone(), request));
                let Some(tls) = &tls else {
                    tokio::spawn(http.serve_connection(TokioIo::new(stream), service));
                    continue;
                };
                if let Ok(stream) = tls.accept(stream).await {
                    tokio::spawn(http.serve_connection(TokioIo::new(stream), service));
                }
            }
        });
        web
    }

    pub(super) fn answer(&self, status: u16, headers: &[(&str, &str)], body: &str) {
        let head = Response::builder().status(status);
        let head = headers.iter().fold(head, |head, (name, value)| head.header(*name, *value));
        self.state().response = head.body(body.to_owned().into()).unwrap();
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub(super) fn posts(&self) -> usize {
        self.state().posts.len()
    }
}

async fn respond(
    state: Arc<Mutex<State>>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, &'static str> {
    let (head, body) = request.into_parts();
    let body = body.collect().await.map_err(|_| "the client went away")?.to_bytes();
    if head.method == Method::POST {
        let mut state = lock(&state);
        state.posts.push((head.headers, body));
        if state.breaks > 0 {
            state.breaks -= 1;
            return Err("as the test wants");
        }
    }
    until(|| !lock(&state).is_held).await;
    Ok(lock(&state).response.clone())
}
