//! Whom a request asks for, and what the targets of `forward` stand for (RFC 3261 §19.1).

use interface::Request;
use interface::privacy::Privacy;
use office::Kind;
pub use office::destination::VOICEMAIL;
use office::destination::{Asked, Destination};
use sip_message::{NameAddr, Uri};
use telephone::{Number, Plan};

use super::Ring;

/// Bytes of a target; the state of a call holds several.
const BYTES_MAX: usize = 256;

/// A number with fewer digits is an extension.
const PUBLIC_DIGITS_MIN: usize = 7;

/// A name or number at a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// Without escapes.
    pub name: String,
    /// In lower case.
    pub domain: String,
}

impl Address {
    /// Reads a SIP URI. The name is empty if that has no user.
    #[must_use]
    pub fn of(uri: &str) -> Option<Self> {
        let uri: Uri = uri.parse().ok()?;
        let name = String::from_utf8_lossy(&uri.decoded_user().unwrap_or_default()).into_owned();
        Some(Self { name, domain: uri.host()?.to_string().to_ascii_lowercase() })
    }

    /// The URI of the address.
    #[must_use]
    pub fn uri(&self) -> String {
        format!("sip:{}", self.resource())
    }

    /// `NAME@DOMAIN`, as the resources of a user are named within their packages.
    #[must_use]
    pub fn resource(&self) -> String {
        interface::user_resource(&self.name, &self.domain)
    }

    /// Whether its name is a public number.
    pub(crate) fn is_public(&self) -> bool {
        self.is_number() && self.name.len() >= PUBLIC_DIGITS_MIN
    }

    /// Whether it could be dialled on a keypad, apart from its parameters.
    pub(super) fn is_number(&self) -> bool {
        self.name.is_empty() || Number::dialled(&self.name, Plan::default()).is_some()
    }
}

/// Whether a URI asks for the voicemail of its user.
pub(crate) fn is_voicemail(uri: &str) -> bool {
    uri.parse::<Uri>().is_ok_and(|uri| uri.has_param(VOICEMAIL))
}

impl Ring {
    /// The name that a request asks for, if that may be a user's.
    pub(super) fn called(&self, request: &Request) -> Option<Address> {
        // An INVITE that names a dialog is for the one phone that has it (RFC 3891, RFC 3911).
        let is_for_others = request.header("Replaces").or(request.header("Join")).is_some()
            || self.has_voicemail && is_voicemail(&request.uri);
        if is_for_others && request.method == "INVITE" || request.callee.is_empty() {
            return None;
        }
        // A trunk may write its own host, or that of a NAT in front of Rehome.
        let is_own_number = request.caller.peer.is_some()
            && !request.caller.proven
            && (self.owner_of(&request.callee).is_some()
                || self.pbx_with(&request.callee).is_some());
        let domain = match Address::of(&request.uri).map(|address| address.domain) {
            Some(domain) if self.domains.contains(&domain) => domain,
            Some(host) if host != self.host && !is_own_number => return None,
            // Rehome's own host and a `tel` URI name no domain. A user means the own one.
            Some(_) | None => {
                let caller = self.local(&request.caller.uri).filter(|_| request.caller.proven);
                caller.map(|caller| caller.domain).or(self.domains.first().cloned())?
            }
        };
        Some(Address { name: request.callee.clone(), domain })
            .filter(|called| called.uri().len() <= BYTES_MAX)
    }

    /// Files each of `numbers` under its canonical form, where every spelling finds it. A second
    /// spelling of one number stays as it is written, and takes the calls that are dialled so.
    #[must_use]
    pub fn indexed(mut self) -> Self {
        for written in self.numbers.keys().cloned().collect::<Vec<_>>() {
            if let Ok(number) = Number::typed(&written, self.plan)
                && !self.numbers.contains_key(&*number.canonical())
                && let Some(target) = self.numbers.remove(&written)
            {
                self.numbers.insert(number.canonical().into(), target);
            }
        }
        self
    }

    /// The target that `numbers` has for a name, or for a number in any spelling.
    pub(super) fn owner_of(&self, name: &str) -> Option<&String> {
        let by_number = || self.numbers.get(&*Number::dialled(name, self.plan)?.canonical());
        self.numbers.get(name).or_else(by_number)
    }

    /// The URI that `numbers` has for an address. Without a domain, the target of an extension is
    /// in the domain that was dialled, and that of a public number in the first one.
    #[must_use]
    pub fn owner(&self, dialled: &Address) -> Option<String> {
        let target = self.owner_of(&dialled.name)?;
        let is_public =
            dialled.name.bytes().filter(u8::is_ascii_digit).count() >= PUBLIC_DIGITS_MIN;
        let domain = self.domains.first().filter(|_| is_public).unwrap_or(&dialled.domain).clone();
        let uri = self.target(target, &Address { name: dialled.name.clone(), domain })?;
        // An extension must not go to the routes once its user is gone.
        if let Some(extension) = self.local(&uri)
            && extension.is_number()
            && !extension.is_public()
            && self.object_at(&uri).is_none()
            && self.pbx_with(&extension.name).is_none()
        {
            return Some(Destination::Object(Kind::User, &extension.name).uri(&extension.domain));
        }
        Some(uri)
    }

    /// The From of an outside caller in the form that a phone can call back: softphones dial that
    /// URI as it is, and only one in their own domain leads to the routes.
    pub(super) fn caller_id(&self, request: &Request) -> Option<String> {
        if Privacy::of_request(request).withholds_number() {
            return None;
        }
        let from = request.header("From").filter(|it| it.len() <= BYTES_MAX)?;
        let from = NameAddr::parse(&from.to_owned().into()).ok()?;
        let number = Number::in_uri(&from.uri, self.plan)?;
        if number.keys().len() < PUBLIC_DIGITS_MIN || self.local(&from.uri.to_string()).is_some() {
            return None;
        }
        // A trunk with a format has its caller asserted with `+`.
        let asserted = &request.caller.user;
        let is_same =
            number.is_written(asserted) || asserted.strip_prefix('+') == Some(number.keys());
        let uri = is_same.then(|| telephone::with_number(&from.uri, asserted)).flatten();
        let uri = telephone::at_host(uri.as_ref().unwrap_or(&from.uri), super::hunt::DOMAIN)?;
        let shown = NameAddr { display: from.display.clone(), ..NameAddr::new(uri) };
        String::from_utf8(shown.print().into()).ok()
    }

    /// The target that a phone means by the Contact of its redirect. Phones write any of our hosts.
    pub(super) fn redirected_to(&self, contact: &str, user: &Address) -> Option<String> {
        // `trunk:NAME/NUMBER` would pass for a URI of some other scheme.
        if Destination::parse(contact)?.names_kind() {
            return None;
        }
        let own = Address::of(contact).filter(|it| {
            it.domain == self.host || it.is_number() && self.domains.contains(&it.domain)
        });
        let own = own.map(|it| Address { domain: user.domain.clone(), ..it }.uri());
        self.forwarded_to(own.as_deref().unwrap_or(contact), user)
    }

    /// The URI that a call of this user is forwarded to. A number of `numbers` stands for its
    /// owner: through the trunk it would come back as a new call, and hide a loop.
    #[must_use]
    pub fn forwarded_to(&self, text: &str, user: &Address) -> Option<String> {
        let uri = self.target(text, user)?;
        if Asked::by_text(&uri).is_some() {
            return Some(uri);
        }
        self.local(&uri).and_then(|it| self.owner(&it)).or(Some(uri))
    }

    /// The URI of the destination that a target stands for, if that stands before this application.
    pub(super) fn object_at(&self, uri: &str) -> Option<String> {
        let Address { name, domain } = self.local(uri)?;
        let written = match Asked::by_text(uri) {
            Some(Asked::Object(Kind::User) | Asked::Trunk(_)) => return None,
            Some(Asked::Application(_)) => return Some(uri.into()),
            Some(Asked::Object(kind)) => Destination::Object(kind, &name),
            None => Destination::Dialled(&name),
        };
        let found = self.resolver.resolve(written, &domain)?;
        matches!(found, Destination::Object(..)).then(|| found.uri(&domain))
    }

    /// Whether a request for this Contact could come back to be rung again.
    pub(super) fn may_lead_back(&self, contact: &str) -> bool {
        Address::of(contact).is_some_and(|Address { name, domain }| {
            domain == self.host || self.domains.contains(&domain) || self.owner_of(&name).is_some()
        })
    }

    /// The address of a URI in one of the domains of the users.
    pub(super) fn local(&self, uri: &str) -> Option<Address> {
        Address::of(uri).filter(|address| self.domains.contains(&address.domain))
    }

    /// The URI that a target of this user stands for; `None` if it stands for nothing.
    #[must_use]
    pub fn target(&self, text: &str, user: &Address) -> Option<String> {
        let uri = match Destination::parse(text)? {
            Destination::Dialled(VOICEMAIL) | Destination::Mailbox(_) if !self.has_voicemail => {
                return None;
            }
            Destination::Dialled(VOICEMAIL) => Destination::Mailbox(&user.name).uri(&user.domain),
            object @ (Destination::Object(..)
            | Destination::Trunk { .. }
            | Destination::Application { .. }) => {
                return Some(object.uri(&user.domain)).filter(|uri| uri.len() <= BYTES_MAX);
            }
            other => other.uri(&user.domain),
        };
        let address = Address::of(&uri).filter(|_| uri.len() <= BYTES_MAX)?;
        // A user has one spelling, so that a loop is seen.
        let is_plain = self.domains.contains(&address.domain) && !is_voicemail(&uri);
        Some(if is_plain { address.uri() } else { uri })
    }
}
