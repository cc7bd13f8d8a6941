//! A back-to-back user agent with a static routing table (RFC 7092 "signaling-only").
//!
//! An INVITE is routed by the host or the user prefix of its Request-URI, or to a default next hop.
//! An OPTIONS to Rehome itself is answered; every other request outside a dialog is refused. The
//! application does not register or authenticate users, and does not fork. Which addresses a next
//! hop has, and which of them is tried first, is decided outside of it.

mod table;
mod target;
mod trunks;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use interface::identity::{Identity, KIND, names_inside};
use office::destination::Asked;
use servlet::container::{ListedTrunk, TrunkChoice};
use servlet::{Application, Cx, Decision, NextHop, OutboundLeg, Reply};
use sip_message::{HeaderName, Host, Method, Request, StatusCode, Uri};
use telephone::{Number, Plan};

pub use table::Table;
pub use target::Domain;
pub use trunks::{PrefixTable, TrunkList, put_foreign_trunks_last};

/// The methods that this application understands, for `Allow`.
pub const ALLOW: &str = "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE, INFO, MESSAGE, REFER, NOTIFY";

/// A trunk is called by its name, and this port stands for those of its servers.
const SIP_PORT: u16 = 5060;

/// Knows the trunks that an office may use. They change without its routes.
pub trait TrunkDomains: Debug + Send + Sync {
    /// What the trunk of this name wants as the host of the Request-URI.
    fn domain_of(&self, trunk: &str) -> Option<Domain>;
    /// Whether the trunk of this name may carry the emergency calls of the office.
    fn carries_emergency_calls(&self, trunk: &str) -> bool;
    /// Whether the trunk of this name leads to the emergency services of another country.
    fn is_abroad(&self, _trunk: &str) -> bool {
        false
    }
}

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
    /// The trunks of each route that has a choice, by its place. The default route is behind the
    /// last one. The next hop of such a route is its first trunk.
    pub lists: BTreeMap<usize, TrunkList>,
    /// The emergency numbers, which a forward or a menu may have dialled for an ordinary caller.
    pub emergency_numbers: Vec<String>,
    /// The national number that each foreign emergency number leaves as.
    pub emergency_aliases: BTreeMap<String, String>,
    /// The trunks for an emergency call that no route carries.
    pub emergency_fallback: Vec<String>,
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
    trunks: Option<Arc<dyn TrunkDomains>>,
}

impl B2bua {
    /// Takes its routing table.
    #[must_use]
    pub fn new(config: Config) -> Self {
        let table = Table::new(config.routes.iter().map(|route| route.when.clone()), config.plan);
        Self { config, table, trunks: None }
    }

    /// Lets routes and destinations name trunks.
    #[must_use]
    pub fn with_trunks(self, trunks: Arc<dyn TrunkDomains>) -> Self {
        Self { trunks: Some(trunks), ..self }
    }

    fn route(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        let emergency = self.emergency_caller(request);
        if emergency.is_some() && names_inside(&request.uri) {
            return destination_is_gone();
        }
        if !request.uri.has_param(KIND) {
            return self.by_table(cx, &request.uri, emergency.as_ref());
        }
        let uri = request.uri.without_param(KIND);
        if let Some(Asked::Trunk(name)) = Asked::by(&request.uri)
            && let Some(leg) = self.through_trunk(cx, &name, &uri)
        {
            if let Some(caller) = &emergency
                && let Some(mut choice) = self.choice(self.place_of(&uri), &uri, Some(caller))
            {
                choice.spare.splice(..0, choice.listed.drain(..).map(|trunk| trunk.name));
                choice.spare.retain(|spare| *spare != name);
                *cx.trunks_mut() = Some(Box::new(choice));
            }
            return Decision::BackToBack(leg);
        }
        if emergency.as_ref().is_some_and(|caller| caller.is_emergency) {
            return self.by_table(cx, &uri, emergency.as_ref());
        }
        destination_is_gone()
    }

    /// The caller, if this is an emergency call.
    fn emergency_caller(&self, request: &Request) -> Option<Identity> {
        let caller = Identity::of(&request.headers)?;
        let is_called = |number: &String| request.uri.user().is_some_and(|user| user == number);
        let is_emergency =
            caller.is_emergency || self.config.emergency_numbers.iter().any(is_called);
        is_emergency.then_some(caller)
    }

    /// The place of the route for a URI. The default next hop counts as the route behind the last.
    #[must_use]
    pub fn place_of(&self, uri: &Uri) -> usize {
        if self.config.routes.is_empty() {
            return 0;
        }
        let of_national = self.translated(uri).and_then(|national| self.table.find(&national));
        let place = of_national.or_else(|| self.table.find(uri));
        place.or_else(|| self.place_of_service(uri)).unwrap_or(self.config.routes.len())
    }

    /// Without a default route, the short code of a public service takes the route of its country.
    fn place_of_service(&self, uri: &Uri) -> Option<usize> {
        let plan = self.config.plan;
        if self.config.default_next_hop.is_some() {
            return None;
        }
        let number = Number::in_uri(uri, plan).filter(Number::is_public_service)?;
        // An emergency call tries all trunks of its office anyway.
        if self.config.emergency_numbers.iter().any(|it| it == number.keys()) {
            return None;
        }
        self.table.find_country()
    }

    /// The URI with the national emergency number in place of a foreign one, if it has one.
    fn translated(&self, uri: &Uri) -> Option<Uri> {
        if self.config.emergency_aliases.is_empty() {
            return None;
        }
        let dialled = Number::in_uri(uri, self.config.plan)?;
        telephone::with_number(uri, self.config.emergency_aliases.get(dialled.keys())?)
    }

    /// The routing table.
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// `emergency` is the caller, if this is an emergency call.
    fn by_table(&self, cx: &mut Cx<'_>, uri: &Uri, emergency: Option<&Identity>) -> Decision {
        let place = self.place_of(uri);
        *cx.route_mut() = Some(place);
        let mut next_hop = self.config.next_hop_at(place).cloned();
        let route = self.config.routes.get(place);
        let mut host = route.map_or(&self.config.default_host, |route| &route.host).clone();
        if let Some(choice) = self.choice(place, uri, emergency) {
            let first = choice.listed.first().map(|trunk| next_hop_of(&trunk.name));
            if first.is_some() && first != next_hop {
                next_hop = first;
                host = None;
            }
            *cx.trunks_mut() = Some(Box::new(choice));
        }
        let host = host.or_else(|| self.domain_at(next_hop.as_ref()?));
        let national = emergency.and_then(|_| self.translated(uri));
        let leg = self.leg_to(national.as_ref().unwrap_or(uri), host.as_ref());
        match next_hop {
            Some(next_hop) => Decision::BackToBack(leg.via(next_hop)),
            None if self.config.is_closed => Decision::Respond(Reply::new(StatusCode::NOT_FOUND)),
            None => Decision::BackToBack(leg),
        }
    }

    fn choice(&self, place: usize, uri: &Uri, emergency: Option<&Identity>) -> Option<TrunkChoice> {
        let trunks = self.trunks.as_deref()?;
        let Some(caller) = emergency else { return self.config.choice(place, uri, trunks) };
        let mut choice =
            self.config.emergency_choice(place, |trunk| trunks.carries_emergency_calls(trunk));
        put_foreign_trunks_last(&mut choice, |trunk| trunks.is_abroad(trunk));
        let next_hop = self.config.next_hop_at(place).filter(|hop| !leads_nowhere(hop));
        let leads_to_address = next_hop.is_some_and(|hop| self.domain_at(hop).is_none());
        if choice.listed.is_empty() && choice.spare.is_empty() && !leads_to_address {
            choice.spare.clone_from(&self.config.emergency_fallback);
            choice.spare.retain(|trunk| trunks.carries_emergency_calls(trunk));
        }
        // The trunk that the call came from would only send it here again.
        choice.spare.retain(|trunk| Some(trunk) != caller.peer.as_ref());
        if choice.listed.is_empty() && !choice.spare.is_empty() && !leads_to_address {
            choice.listed.push(ListedTrunk { name: choice.spare.remove(0), weight: None });
        }
        Some(choice)
    }

    /// The media of the call go as on the first route through that trunk, if there is one.
    fn through_trunk(&self, cx: &mut Cx<'_>, name: &str, uri: &Uri) -> Option<OutboundLeg> {
        let next_hop = next_hop_of(name);
        let domain = self.domain_at(&next_hop)?;
        let routed = self.config.routes.iter().map(|route| &route.next_hop);
        *cx.route_mut() =
            routed.chain(&self.config.default_next_hop).position(|it| *it == next_hop);
        Some(self.leg_to(uri, Some(&domain)).via(next_hop))
    }

    /// The domain of a next hop that is a trunk.
    fn domain_at(&self, next_hop: &NextHop) -> Option<Domain> {
        let NextHop::Host { host: Host::Name(name), .. } = next_hop else { return None };
        self.trunks.as_ref()?.domain_of(str::from_utf8(name).ok()?)
    }

    fn leg_to(&self, uri: &Uri, host: Option<&Domain>) -> OutboundLeg {
        let plain = target::as_judged(uri, self.config.plan);
        let uri = plain.as_ref().unwrap_or(uri);
        OutboundLeg::new(host.map_or_else(|| uri.clone(), |host| host.applied_to(uri)))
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

fn destination_is_gone() -> Decision {
    let mut refusal = Reply::new(StatusCode::NOT_FOUND);
    refusal.reason = Some("Destination Is Gone".into());
    Decision::Respond(refusal)
}

/// Whether a next hop stands for a trunk that is gone. No DNS knows such a name (RFC 6761 §6.4).
fn leads_nowhere(hop: &NextHop) -> bool {
    matches!(hop, NextHop::Host { host: Host::Name(name), .. } if name.ends_with(b".invalid"))
}

fn next_hop_of(trunk: &str) -> NextHop {
    NextHop::Host { host: Host::Name(trunk.to_owned().into()), port: SIP_PORT }
}

/// A method that is only taken within a call is not listed in its own refusal (RFC 3261 §21.4.6).
fn refusal(status: StatusCode, request: &Request) -> Reply {
    let refused = request.method.to_string();
    let others: Vec<_> = ALLOW.split(", ").filter(|method| *method != refused).collect();
    Reply::new(status).with(HeaderName::Allow, others.join(", "))
}

#[cfg(test)]
mod tests;
