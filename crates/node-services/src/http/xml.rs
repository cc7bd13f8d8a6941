//! A question as XML or SOAP, and the answer as JSON. Applications see no XML.
//!
//! A SOAP fault that blames the request is a rejection. A fault that blames the server is a
//! rejection if the application asks, because a caller is waiting. If the application tells, that
//! fault counts as no answer, so that the question is repeated and not lost (SOAP 1.1 §4.4.1, SOAP
//! 1.2 part 1 §5.4.6).

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use call::{Question, REPLY_BYTES_MAX, Whom};
use hyper::Response;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::http::request::Builder;
use node_base::xml::{Element, escaped};
use node_clients::failure::{Failure, shortened};
use node_clients::lockout::Stamp;
use node_config::secrets::Secret;
use node_config::sections::services::xml::{ID, PASSWORD, Soap, XmlRequest};
use node_config::sections::services::{self, Service, Template};
use serde_json::Value;

use crate::lock;

pub(super) struct Xml {
    requests: BTreeMap<String, (Template, XmlRequest)>,
    password: Mutex<(String, Stamp)>,
    password_file: Option<PathBuf>,
    /// The user of Basic authentication (RFC 7617).
    user: Option<String>,
}

impl Xml {
    /// `None` for a service that takes JSON.
    pub(super) fn of(service: &Service) -> Result<Option<Self>, String> {
        if service.requests.is_empty() {
            return Ok(None);
        }
        let mut requests = BTreeMap::new();
        for (name, request) in &service.requests {
            let template = request.template().map_err(|(_, why)| why)?;
            requests.insert(name.clone(), (template, request.clone()));
        }
        let password = service.password_file.as_deref().map(services::password).transpose()?;
        let password = password.unwrap_or_default();
        let stamp = Stamp::of(password.as_bytes(), service.password_file.as_deref());
        let password = Mutex::new((password, stamp));
        let (password_file, user) = (service.password_file.clone(), service.user.clone());
        Ok(Some(Self { requests, password, password_file, user }))
    }

    /// Reads the password again. A file that is empty or away leaves the last one.
    pub(super) async fn renew_password(&self) {
        let Secret(read) =
            node_clients::secret_file::read(self.password_file.as_deref(), &Secret::default())
                .await;
        if !read.is_empty() {
            let stamp = Stamp::of(read.as_bytes(), self.password_file.as_deref());
            *lock(&self.password) = (read, stamp);
        }
    }

    pub(super) fn stamp(&self) -> Stamp {
        lock(&self.password).1
    }

    /// Adds the headers to `head`, and makes the body.
    pub(super) fn request(
        &self,
        question: &Question,
        mut head: Builder,
    ) -> Result<(Builder, Bytes), Failure> {
        let (name, is_tell) = named(question);
        // A caller should not wait until the configuration is mended, but a charge should.
        let unfit = if is_tell { Failure::Silent } else { Failure::Rejected };
        let (template, request) = self.requests.get(name).ok_or_else(|| {
            unfit(format!("there is no request for `{name}`: add one to `requests`"))
        })?;
        let body: Value = serde_json::from_slice(&question.body).unwrap_or_default();
        let document = template.fill(|field| {
            let value = match field {
                ID => question.id.to_string(),
                PASSWORD => lock(&self.password).0.clone(),
                _ => Template::value(&body, field)
                    .map_err(|why| unfit(format!("`{name}`: {why}")))?,
            };
            escaped(&value).ok_or_else(|| {
                Failure::Rejected(format!("`{field}` has a character that XML cannot hold"))
            })
        })?;
        let content_type = match (request.soap, request.action.as_deref()) {
            (None, _) => "application/xml; charset=utf-8".into(),
            (Some(Soap::V11), action) => {
                head = head.header("soapaction", format!("\"{}\"", action.unwrap_or_default()));
                "text/xml; charset=utf-8".into()
            }
            (Some(Soap::V12), None) => "application/soap+xml; charset=utf-8".into(),
            (Some(Soap::V12), Some(action)) => {
                format!("application/soap+xml; charset=utf-8; action=\"{action}\"")
            }
        };
        if let Some(user) = &self.user {
            let pair = STANDARD.encode(format!("{user}:{}", lock(&self.password).0));
            head = head.header(AUTHORIZATION, format!("Basic {pair}"));
        }
        Ok((head.header(CONTENT_TYPE, content_type), document.into()))
    }

    /// What an answer means; `None` if it means what its status means from any service.
    pub(super) fn result(
        &self,
        question: &Question,
        response: &Response<Option<Bytes>>,
    ) -> Option<Result<Bytes, Failure>> {
        let (name, is_tell) = named(question);
        let (_, request) = self.requests.get(name)?;
        let status = response.status();
        if !status.is_success() && !matches!(status.as_u16(), 400 | 500) {
            return None;
        }
        let root = Element::read(response.body().as_ref().filter(|body| !body.is_empty())?);
        let envelope = root.as_ref().ok().filter(|root| root.is_soap && root.name == "Envelope");
        let body = envelope.and_then(|envelope| envelope.at(&["Body"]));
        if let Some(fault) = body.and_then(|body| body.at(&["Fault"])).filter(|it| it.is_soap) {
            return Some(Err(failure_of(fault, is_tell)));
        }
        if is_tell || !status.is_success() {
            return None;
        }
        let elements = match (&root, body, request.soap) {
            (Err(why), ..) => return Some(Err(Failure::Rejected(format!("the reply: {why}")))),
            (Ok(root), _, None) => std::slice::from_ref(root),
            (Ok(_), Some(body), Some(_)) => body.children.as_slice(),
            (Ok(_), None, Some(_)) => {
                return Some(Err(Failure::Rejected("the reply is no SOAP envelope".into())));
            }
        };
        let reply = Value::from(Element::object(elements, &request.lists)).to_string();
        Some(if reply.len() > REPLY_BYTES_MAX {
            Err(Failure::too_large())
        } else {
            Ok(reply.into())
        })
    }
}

/// Why the server has refused the password, if it has. A 403 is about the request.
pub(super) fn refusal(response: &Response<Option<Bytes>>) -> Option<&'static str> {
    match response.status().as_u16() {
        401 => Some("it answers 401 Unauthorized: mend `user` or `password_file`"),
        400 | 500 => {
            let root = Element::read(response.body().as_ref()?).ok()?;
            is_of_password(root.at(&["Body", "Fault"])?)
                .then_some("SOAP fault FailedAuthentication: mend `password_file`")
        }
        _ => None,
    }
}

/// Whether this is the fault with which WS-Security refuses a `UsernameToken`.
fn is_of_password(fault: &Element) -> bool {
    let code = fault.at(&["faultcode"]).or(fault.at(&["Code", "Subcode", "Value"]));
    code.is_some_and(|code| code.text.trim().ends_with("FailedAuthentication"))
}

pub(super) fn named(question: &Question) -> (&str, bool) {
    match &question.whom {
        Whom::Service { name, is_tell, .. } => (name, *is_tell),
        Whom::Server { .. } => ("", false),
    }
}

fn failure_of(fault: &Element, is_tell: bool) -> Failure {
    let text = |path: &[&str]| fault.at(path).map(|element| element.text.trim());
    let code = |path: &[&str]| text(path).and_then(|code| code.rsplit(':').next());
    let main = code(&["faultcode"]).or(code(&["Code", "Value"])).unwrap_or_default();
    let sub = code(&["Code", "Subcode", "Value"]).map(|sub| format!(".{sub}")).unwrap_or_default();
    let reason = text(&["faultstring"]).or(text(&["Reason", "Text"])).unwrap_or_default();
    let why = shortened(format!("SOAP fault {main}{sub}: {reason}").as_bytes());
    let blames_request =
        matches!(main.split('.').next(), Some("Client" | "Sender")) && !is_of_password(fault);
    if is_tell && !blames_request { Failure::Silent(why) } else { Failure::Rejected(why) }
}
