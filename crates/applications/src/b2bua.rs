//! A back-to-back user agent with a static routing table (RFC 7092 "signaling-only").
//!
//! An INVITE is routed by the host or the user prefix of its Request-URI, or to a default next hop.
//! An OPTIONS to Rehome itself is answered; every other request outside a dialog is refused. The
//! application does not register or authenticate users, and does not fork. Which addresses a next
//! hop has, and which of them is tried first, is decided outside of it.

mod table;
mod target;

use servlet::{Application, Cx, Decision, NextHop, OutboundLeg, Reply};
use sip_message::{HeaderName, Method, Request, StatusCode, Uri};
use telephone::Plan;

pub use table::Table;
pub use target::Domain;

/// The methods that this application understands, for `Allow`.
pub const ALLOW: &str = "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE, INFO, MESSAGE, REFER, NOTIFY";

/// How requests are routed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Tried in order; the first that matches decides.
    pub routes: Vec<Route>,
    /// Where a request goes that no route matches. `None`: where its Request-URI says, or 404 with
    /// [`Config::is_closed`].
    pub default_next_hop: Option<NextHop>,
    /// What the default next hop wants as the host of the Request-URI; as it came when absent.
    pub default_host: Option<Domain>,
    /// Refuse what no route matches and no default covers.
    pub is_closed: bool,
    /// How numbers are dialled. With a country, they are passed on without separators.
    pub plan: Plan,
}

/// One line of the routing table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// What a request must look like.
    pub when: Match,
    /// Where it is sent.
    pub next_hop: NextHop,
    /// What that next hop wants as the host of the Request-URI; as it came when absent.
    pub host: Option<Domain>,
}

/// A condition on a Request-URI.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Match {
    /// The user part, or the number of a `tel` URI, begins with this. See [`Match::prefix`].
    UserPrefix(String),
    /// The host is this, without regard to case.
    Domain(String),
}

impl Match {
    /// A condition on the beginning of the user part. `%23` means `#` here, as it does in a URI.
    #[must_use]
    pub fn prefix(text: &str) -> Self {
        let uri = format!("sip:{text}@invalid").parse::<Uri>().ok();
        let plain = uri.and_then(|uri| String::from_utf8(uri.decoded_user()?.into_owned()).ok());
        Self::UserPrefix(plain.unwrap_or_else(|| text.to_owned()))
    }
}

/// The application.
#[derive(Clone, Debug, Default)]
pub struct B2bua {
    config: Config,
    table: Table,
}

impl B2bua {
    /// Takes its routing table.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let table = Table::new(config.routes.iter().map(|route| route.when.clone()), config.plan);
        Self { config, table }
    }

    fn route(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        let place = self.table.find(&request.uri);
        // The default next hop counts as the route behind the last one.
        *cx.route_mut() = Some(place.unwrap_or(self.config.routes.len()));
        let route = place.map(|place| &self.config.routes[place]);
        let (next_hop, host) = match route {
            Some(route) => (Some(&route.next_hop), &route.host),
            None => (self.config.default_next_hop.as_ref(), &self.config.default_host),
        };
        let plain = target::as_judged(&request.uri, self.config.plan);
        let uri = plain.as_ref().unwrap_or(&request.uri);
        let target = host.as_ref().map_or_else(|| uri.clone(), |host| host.applied_to(uri));
        let leg = OutboundLeg::new(target);
        match next_hop {
            Some(next_hop) => Decision::BackToBack(leg.via(next_hop.clone())),
            None if self.config.is_closed => Decision::Respond(Reply::new(StatusCode::NOT_FOUND)),
            None => Decision::BackToBack(leg),
        }
    }
}

impl Application for B2bua {
    fn name(&self) -> &str {
        "b2bua"
    }

    fn on_initial_request(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        match &request.method {
            Method::Invite => self.route(cx, request),
            // RFC 3261 §11.2: "The response to an OPTIONS is constructed using the standard rules
            // for a SIP UAS response", and "Allow, Accept, Accept-Encoding, Accept-Language, and
            // Supported header fields SHOULD be present in a 200 (OK) response".
            Method::Options => Decision::Respond(
                Reply::new(StatusCode::OK)
                    .with(HeaderName::Allow, ALLOW)
                    .with(HeaderName::Accept, "application/sdp")
                    .with(HeaderName::AcceptEncoding, "identity")
                    .with(HeaderName::AcceptLanguage, "en"),
            ),
            // §21.5.2: "This is the appropriate response when a UAS does not recognize the request
            // method and is not capable of supporting it for any user."
            Method::Other(_) => Decision::Respond(refusal(StatusCode::NOT_IMPLEMENTED, request)),
            // §8.2.1: "If the UAS recognizes but does not support the method of a request, it MUST
            // generate a 405 (Method Not Allowed) response … The UAS MUST also add an Allow header
            // field".
            Method::Bye
            | Method::Update
            | Method::Prack
            | Method::Info
            | Method::Notify
            | Method::Refer
            | Method::Message
            | Method::Register
            | Method::Subscribe
            | Method::Publish
            | Method::Ack
            | Method::Cancel => Decision::Respond(refusal(StatusCode::METHOD_NOT_ALLOWED, request)),
        }
    }
}

/// A method that is only taken within a call is not listed in its own refusal (RFC 3261 §21.4.6).
fn refusal(status: StatusCode, request: &Request) -> Reply {
    let refused = request.method.to_string();
    let others: Vec<_> = ALLOW.split(", ").filter(|method| *method != refused).collect();
    Reply::new(status).with(HeaderName::Allow, others.join(", "))
}

#[cfg(test)]
mod tests;
