//! `[service.NAME.requests.QUESTION]`: the XML that an HTTP service gets in the place of JSON,
//! alone or in an envelope of SOAP 1.1 or 1.2. No WSDL and no schema is read.

use node_base::xml::Element;
use serde::Deserialize;

use super::{Section, Service, Template};

/// Stands for the id of the question.
pub const ID: &str = "rehome.id";
/// Stands for what `password_file` holds.
pub const PASSWORD: &str = "rehome.password";

/// The request for one name of a question.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct XmlRequest {
    /// The document; with `soap`, what stands in the Body.
    pub body: String,
    /// `"1.1"` or `"1.2"`: Rehome adds the envelope, and takes it off the answer. Default: plain
    /// `application/xml`.
    pub soap: Option<Soap>,
    /// The SOAP action.
    pub action: Option<String>,
    /// What stands in the SOAP Header. Default: no Header.
    pub header: Option<String>,
    /// Elements of the answer that are a list also when there is only one.
    #[serde(default)]
    pub lists: Vec<String>,
}

/// A version of SOAP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Soap {
    /// SOAP 1.1.
    #[serde(rename = "1.1")]
    V11,
    /// SOAP 1.2.
    #[serde(rename = "1.2")]
    V12,
}

impl XmlRequest {
    /// The whole document. The error names the key that is wrong, and says why.
    pub fn template(&self) -> Result<Template, (&'static str, String)> {
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"\\".contains(&byte);
        if self.action.as_ref().is_some_and(|action| !action.bytes().all(is_plain)) {
            return Err(("action", "it is no URI; leave its quotes out".into()));
        }
        let body = self.body.trim();
        let namespace = match (self.soap, &self.action, &self.header) {
            (Some(Soap::V11), ..) => node_base::xml::SOAP_11,
            (Some(Soap::V12), ..) => node_base::xml::SOAP_12,
            (None, None, None) => return checked(body).map_err(|why| ("body", why)),
            (None, Some(_), _) => return Err(("action", "it needs `soap`".into())),
            (None, None, Some(_)) => return Err(("header", "it needs `soap`".into())),
        };
        if body.starts_with("<?xml") {
            return Err(("body", "with `soap`, it is only what stands in the Body".into()));
        }
        let header = self.header.as_ref().map(|it| format!("<soap:Header>{it}</soap:Header>"));
        let envelope = |body: &str| {
            checked(&format!(
                "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<soap:Envelope \
                 xmlns:soap=\"{namespace}\">{}<soap:Body>{body}</soap:Body></soap:Envelope>",
                header.as_deref().unwrap_or_default()
            ))
        };
        envelope("").map_err(|why| ("header", why))?;
        envelope(body).map_err(|why| ("body", why))
    }
}

/// Escaping protects a value only in text and in the value of an attribute.
fn checked(text: &str) -> Result<Template, String> {
    const MARK: &str = "\u{e000}";
    fn marks(element: &Element) -> usize {
        let values = element.attributes.iter().map(|(_, value)| value);
        let own: usize = values.chain([&element.text]).map(|it| it.matches(MARK).count()).sum();
        own + element.children.iter().map(marks).sum::<usize>()
    }
    let template = Template::parse(text)?;
    // The reference becomes the mark only where references are read.
    let root = Element::read(template.sample("&#xe000;").as_bytes())?;
    if marks(&root) < template.fields().count() {
        return Err("a field stands in a name, a namespace, a comment or CDATA".into());
    }
    let is_unknown = |field: &&str| field.starts_with("rehome.") && ![ID, PASSWORD].contains(field);
    if let Some(field) = template.fields().find(is_unknown) {
        return Err(format!("`{{{field}}}` is neither `{{{ID}}}` nor `{{{PASSWORD}}}`"));
    }
    Ok(template)
}

impl Section<'_, '_> {
    pub(super) fn requests(&mut self, service: &Service) {
        let mut needs_password = service.user.is_some();
        for (question, request) in &service.requests {
            match request.template() {
                Ok(template) => needs_password |= template.fields().any(|it| it == PASSWORD),
                Err((key, why)) => self.findings.mistake(
                    &["service", self.name, "requests", question, key],
                    format!("`{key}` of the request `{question}` cannot be used: {why}"),
                    "write well-formed XML, with `{field}` in its texts and attribute values",
                ),
            }
        }
        if service.user.as_ref().is_some_and(|user| user.contains(':')) {
            let what = "HTTP cannot send a `user` with a colon".into();
            self.mistake("user", what, "put the password into `password_file`");
        }
        if needs_password && service.password_file.is_none() {
            let what = format!("the service `{}` logs in, and has no password", self.name);
            self.mistake("url", what, "add `password_file`");
        } else if !needs_password && service.password_file.is_some() {
            let remedy = format!("add `user`, or write `{{{PASSWORD}}}` in a request");
            self.findings.warning(
                &["service", self.name, "password_file"],
                &format!("the password is never sent: {remedy}"),
            );
        }
    }
}
