//! One question at one address: the request that is made of it, and what the answer means.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use call::{Question, REPLY_BYTES_MAX, Whom};
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HOST, HeaderName, HeaderValue};
use hyper::http::request::Builder;
use hyper::{Method, Request, StatusCode};
use node_clients::failure::{Failure, shortened};
use node_clients::http::Connections;
use node_config::sections::services::HttpUrl;
use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::time::timeout;

use super::login::Login;
use super::signature::Signer;
use super::xml::{self, Xml};

static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
static APPLICATION: HeaderName = HeaderName::from_static("rehome-application");
static CALL: HeaderName = HeaderName::from_static("rehome-call");
static QUESTION: HeaderName = HeaderName::from_static("rehome-question");
static SIGNATURE: HeaderName = HeaderName::from_static("rehome-signature");
static VERSION: HeaderName = HeaderName::from_static("rehome-version");

/// Its body is `None` if it was too large to be read.
type Response = hyper::Response<Option<Bytes>>;

pub(crate) struct Client {
    connections: Connections,
    pub(super) signer: Option<Signer>,
    /// Set if the service takes XML.
    pub(super) xml: Option<Arc<Xml>>,
    /// Set if the service takes a password.
    pub(super) login: Option<Login>,
}

/// What came of one request.
pub(crate) struct Answer {
    pub(crate) result: Result<Bytes, Failure>,
    /// The version of the application, if its server named one.
    pub(super) version: Option<String>,
    /// Other questions are likely to fail at this address, too.
    pub(super) is_down: bool,
}

impl From<Failure> for Answer {
    fn from(failure: Failure) -> Self {
        Self { is_down: matches!(failure, Failure::Silent(_)), result: Err(failure), version: None }
    }
}

impl Client {
    pub(crate) fn new(
        url: HttpUrl,
        secret: Option<&str>,
        ca_file: Option<&Path>,
    ) -> Result<Self, String> {
        let connections = Connections::new(url, ca_file)?;
        Ok(Self { connections, signer: secret.map(Signer::new), xml: None, login: None })
    }

    pub(crate) async fn post(&self, question: &Question, within: Duration) -> Answer {
        let login = self.login.as_ref().zip(self.xml.as_ref());
        if let Some((login, xml)) = login
            && login.account.has_refused(xml.stamp())
        {
            Box::pin(xml.renew_password()).await;
        }
        let id = question.id.to_string();
        let mut request = self
            .request(Method::POST)
            .header(&IDEMPOTENCY_KEY, &id)
            .header(&CALL, &question.call)
            .header(&APPLICATION, &question.application);
        if let Whom::Service { name, .. } = &question.whom {
            request = request.header(&QUESTION, name);
        }
        let of_question = |result| Answer { result, version: None, is_down: false };
        let (mut request, body) = match &self.xml {
            Some(xml) => match xml.request(question, request) {
                Ok(written) => written,
                Err(failure) => return of_question(Err(failure)),
            },
            None => {
                let json = HeaderValue::from_static("application/json");
                (request.header(CONTENT_TYPE, json), question.body.clone())
            }
        };
        if let Some(signer) = &self.signer {
            request = request.header(&SIGNATURE, signer.of_request(&id, &body));
        }
        let sent = match login {
            Some((login, xml)) => {
                Box::pin(login.send(question, xml.stamp(), self.send(request, body, within))).await
            }
            None => self.send(request, body, within).await,
        };
        let response = match sent {
            Ok(response) => response,
            Err(failure) => return failure.into(),
        };
        if !response.status().is_success() {
            Box::pin(self.renew_credentials(response.status())).await;
        }
        if let Some(xml) = &self.xml {
            if let Some(result) = xml.result(question, &response) {
                return of_question(result);
            }
            if let Some(why) = xml::refusal(&response) {
                return Failure::Silent(why.into()).into();
            }
        }
        if let Some(silence) = silence_of(&response) {
            return silence;
        }
        match question.whom {
            Whom::Server { .. } => self.outcome(&id, &response),
            Whom::Service { is_tell, .. } => of_question(reply(&response, is_tell)),
        }
    }

    /// Asks the server of an application what it is. The answer is not signed; all that an engine
    /// takes from it is the order in which it tries the addresses, and warnings for its log.
    pub(crate) async fn describe(&self, within: Duration) -> Answer {
        match self.send(self.request(Method::GET), Bytes::new(), within).await {
            Ok(response) => silence_of(&response).unwrap_or_else(|| Answer {
                result: body_of(&response),
                version: version_of(&response),
                is_down: false,
            }),
            Err(failure) => failure.into(),
        }
    }

    /// The call repeats a refused question, which then has the credentials that the files hold now.
    async fn renew_credentials(&self, status: StatusCode) {
        if let (Some(signer), 401 | 403) = (&self.signer, status.as_u16()) {
            signer.renew().await;
        }
        // SOAP refuses a password with a fault, whose status is 400 or 500.
        if let Some(xml) = &self.xml {
            xml.renew_password().await;
        }
    }

    pub(super) fn close_idle(&self) {
        self.connections.close_idle();
    }

    fn request(&self, method: Method) -> Builder {
        let url = &self.connections.url;
        Request::builder().method(method).uri(url.target.clone()).header(HOST, &url.host_header)
    }

    async fn send(
        &self,
        request: Builder,
        body: Bytes,
        within: Duration,
    ) -> Result<Response, Failure> {
        let unfit = |_| Failure::Rejected("the name of the question does not fit a header".into());
        let request = request.body(Full::new(body)).map_err(unfit)?;
        let Ok(exchanged) = timeout(within, self.connections.exchange(request)).await else {
            self.close_idle();
            return Err(Failure::late(within));
        };
        exchanged.map_err(Failure::Silent)
    }

    /// What the server of an application made of a step.
    fn outcome(&self, id: &str, response: &Response) -> Answer {
        if let Some(signer) = &self.signer {
            let Some(body) = response.body() else {
                let unchecked = Failure::Silent(Failure::too_large().to_string());
                return Answer { is_down: false, ..unchecked.into() };
            };
            let header = response.headers().get(&SIGNATURE);
            if !header.is_some_and(|header| signer.fits_response(id, body, header.as_bytes())) {
                let (status, which) = (response.status(), header.map_or("no", |_| "a wrong"));
                let why = format!("its {status} has {which} signature: give both the same secret");
                return Failure::Silent(why).into();
            }
        }
        let version = version_of(response);
        let mut result = body_of(response);
        if result.as_ref().is_ok_and(Bytes::is_empty) {
            let version = version.as_deref().unwrap_or_default();
            result = Ok(serde_json::json!({ "version": version }).to_string().into());
        }
        Answer { result, version, is_down: false }
    }
}

/// The statuses that count as silence, because asking later or elsewhere may help.
fn silence_of(response: &Response) -> Option<Answer> {
    let status = response.status();
    let text = shortened(response.body().as_deref().unwrap_or_default());
    let remedy = match status.as_u16() {
        401 => "give both the same secret",
        403 => "give both the same secret, and see whether a proxy or firewall refuses it",
        404 => "mend the path in `url`",
        300..400 => "redirections are not followed, so write the final address in `url`",
        408 | 429 => "it is overloaded",
        200..500 => return None,
        503 if !text.is_empty() => &text,
        _ => "see its log",
    };
    // A 500 may be due to this one question, which must not move other calls to another version.
    let is_down = status != StatusCode::INTERNAL_SERVER_ERROR;
    Some(Answer { is_down, ..Failure::Silent(format!("it answers {status}: {remedy}")).into() })
}

fn body_of(response: &Response) -> Result<Bytes, Failure> {
    let (status, body) = (response.status(), response.body());
    if !status.is_success() {
        let text = shortened(body.as_deref().unwrap_or_default());
        let colon = if text.is_empty() { "" } else { ": " };
        return Err(Failure::Rejected(format!("{status}{colon}{text}")));
    }
    body.clone().filter(|body| body.len() <= REPLY_BYTES_MAX).ok_or_else(Failure::too_large)
}

/// The reply of a service. To a tell, the status says all.
fn reply(response: &Response, is_tell: bool) -> Result<Bytes, Failure> {
    if is_tell && response.status().is_success() {
        return Ok(Bytes::new());
    }
    let body = body_of(response)?;
    if !body.is_empty() && serde_json::from_slice::<IgnoredAny>(&body).is_err() {
        return Err(Failure::Rejected(format!("the reply is no JSON: {}", shortened(&body))));
    }
    Ok(body)
}

fn version_of(response: &Response) -> Option<String> {
    #[derive(Deserialize)]
    struct Versioned {
        version: String,
    }
    if let Some(header) = response.headers().get(&VERSION) {
        return Some(shortened(header.as_bytes()));
    }
    let body: Versioned = serde_json::from_slice(response.body().as_ref()?).ok()?;
    Some(shortened(body.version.as_bytes()))
}
