//! Where a call can be sent. Forwards, numbers, schedules, menus, groups and queues write it alike.
//!
//! A destination travels as a URI of the office. A parameter names its kind, so that only the
//! application of that kind takes the call, and a call whose destination is gone fails and never
//! leaves through a carrier.

use std::collections::BTreeMap;

use interface::identity::{APPLICATION, KIND};
pub use interface::identity::{TRUNK, VOICEMAIL};
use serde_json::Value;
use sip_message::Uri;
use telephone::{Number, Plan};

use crate::{Fields, Kind};

/// The fields of any kind but a user that name destinations.
pub const FIELDS: [&str; 7] = ["keys", "otherwise", "closed", "open", "to", "agents", "members"];

/// The remedy for a text that is no destination.
pub const FORMS: &str = "write a user, a number, a `sip:` URI, \"voicemail:USER\", \
                         \"group:NAME\", \"menu:NAME\", \"schedule:NAME\", \"queue:NUMBER\", \
                         \"room:NUMBER\", \"application:NAME\" or \"trunk:NAME/NUMBER\"";

/// The kinds of a [`Destination::Object`].
const KINDS: [Kind; 7] =
    [Kind::User, Kind::Number, Kind::Menu, Kind::Schedule, Kind::Group, Kind::Queue, Kind::Room];

/// A destination, as it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destination<'a> {
    /// Whatever has this name or number; a number that nothing has goes to the routes.
    Dialled(&'a str),
    /// `NAME@HOST`, or whatever else follows `sip:`.
    Address(&'a str),
    /// The mailbox of a user, who may have a domain.
    Mailbox(&'a str),
    /// One object of the office, and nothing else.
    Object(Kind, &'a str),
    /// A number at one trunk, whatever the routes say.
    Trunk {
        /// The name of the trunk.
        name: &'a str,
        /// What is dialled there.
        called: &'a str,
    },
    /// One of the operator's applications.
    Application {
        /// The name of the application.
        name: &'a str,
        /// The callee that the application sees.
        called: &'a str,
    },
}

impl<'a> Destination<'a> {
    /// Reads a text; `None` if it has none of the [`FORMS`].
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        if let Some(rest) = text.strip_prefix(TRUNK) {
            let (name, called) = rest.split_once('/')?;
            return (is_name(name) && is_callee(called)).then_some(Self::Trunk { name, called });
        }
        if let Some(rest) = text.strip_prefix(APPLICATION) {
            let (name, called) = rest.split_once('/').unwrap_or((rest, rest));
            let application = Self::Application { name, called };
            return (is_name(name) && is_callee(called)).then_some(application);
        }
        let text = text.strip_prefix("tel:").unwrap_or(text);
        match text.split_once(':') {
            Some(("sip", address)) => Some(Self::Address(address)),
            Some((VOICEMAIL, user)) => is_word(user).then_some(Self::Mailbox(user)),
            Some((word, name)) if !word.contains('@') => {
                let kind = Kind::of_word(word).filter(|kind| KINDS.contains(kind))?;
                (!name.is_empty()).then_some(Self::Object(kind, name))
            }
            _ if !is_word(text) => None,
            _ if text.contains('@') => Some(Self::Address(text)),
            _ => Some(Self::Dialled(text)),
        }
    }

    /// Whether the text says what kind of destination it is.
    #[must_use]
    pub fn names_kind(self) -> bool {
        !matches!(self, Self::Dialled(_) | Self::Address(_))
    }

    /// Whether the destination belongs to the operator, so that no tenant may choose it.
    #[must_use]
    pub fn is_operators_choice(self) -> bool {
        matches!(self, Self::Trunk { .. } | Self::Application { .. })
    }

    /// The URI that reaches it from an office with this domain.
    #[must_use]
    pub fn uri(self, domain: &str) -> String {
        let local = |name| interface::user_resource(name, domain);
        match self {
            Self::Dialled(name) => format!("sip:{}", local(name)),
            Self::Address(address) => format!("sip:{address}"),
            Self::Mailbox(user) if user.contains('@') => format!("sip:{user};{VOICEMAIL}"),
            Self::Mailbox(user) => format!("sip:{};{VOICEMAIL}", local(user)),
            Self::Object(kind, name) => format!("sip:{};{KIND}={}", local(name), kind.word()),
            Self::Trunk { name, called } => format!("sip:{};{KIND}={TRUNK}{name}", local(called)),
            Self::Application { name, called } => {
                format!("sip:{};{KIND}={APPLICATION}{name}", local(called))
            }
        }
    }
}

/// Tidies a text that is a name, a URI or a number. `555-0100` may be the name of a user, so a
/// number keeps its separators if hyphens and dots are all that it has.
pub fn tidy_target(text: &mut String) {
    let trimmed = telephone::trim(text);
    let is_plain = trimmed.bytes().all(|it| it.is_ascii_digit() || b"+*#-.".contains(&it));
    *text = match Number::typed(trimmed, Plan::default()) {
        Ok(number) if !is_plain => number.keys().into(),
        Ok(_) | Err(_) => trimmed.into(),
    };
}

/// Every text within a value.
#[must_use]
pub fn texts(value: &Value) -> Vec<&String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter().flat_map(texts).collect(),
        Value::Object(all) => all.values().flat_map(texts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// Every text within a value, to be changed.
pub fn texts_mut(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter_mut().flat_map(texts_mut).collect(),
        Value::Object(all) => all.values_mut().flat_map(texts_mut).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// The destinations among some fields, each behind the name of its field.
#[must_use]
pub fn all_in(fields: &Fields) -> Vec<(&'static str, &String)> {
    let mut all = Vec::new();
    for field in FIELDS {
        for text in fields.get(field).map(texts).unwrap_or_default() {
            all.push((field, text));
        }
    }
    all
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && !text.contains(char::is_whitespace)
}

/// Whether a trunk or an application can have this name.
fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
}

fn is_callee(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.+*#".contains(&it))
}

/// The destination `text` of the number `called`. A trunk or an application that is named alone is
/// called for that number.
#[must_use]
pub fn of_number(text: &str, called: &str) -> String {
    match text.strip_prefix(TRUNK).or(text.strip_prefix(APPLICATION)) {
        Some(name) if is_name(name) => format!("{text}/{called}"),
        Some(_) | None => text.into(),
    }
}

/// What the URI of a destination asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Asked {
    /// An object of this kind. A mailbox belongs to a user.
    Object(Kind),
    /// The trunk of this name.
    Trunk(String),
    /// The application of this name.
    Application(String),
}

impl Asked {
    /// `None` for a URI that names no kind.
    #[must_use]
    pub fn by(uri: &Uri) -> Option<Self> {
        if uri.has_param(VOICEMAIL) {
            return Some(Self::Object(Kind::User));
        }
        let value = str::from_utf8(uri.param(KIND)??).ok()?;
        if let Some(name) = value.strip_prefix(TRUNK) {
            return Some(Self::Trunk(name.into()));
        }
        if let Some(name) = value.strip_prefix(APPLICATION) {
            return Some(Self::Application(name.into()));
        }
        Kind::of_word(value).map(Self::Object)
    }

    /// Like [`Self::by`], for a URI that is not parsed yet.
    #[must_use]
    pub fn by_text(uri: &str) -> Option<Self> {
        // Most calls are spared the parsing.
        if !uri.contains(';') {
            return None;
        }
        Self::by(&uri.parse().ok()?)
    }
}

/// Whether an object of this kind may take a call to a URI.
#[must_use]
pub fn is_open_to(kind: Kind, uri: &str) -> bool {
    Asked::by_text(uri).is_none_or(|asked| asked == Asked::Object(kind))
}

/// An object that takes calls, and is no user.
#[derive(Clone, Debug)]
pub struct Extension {
    /// What it is.
    pub kind: Kind,
    /// Its name.
    pub name: String,
    /// What is dialled to reach it.
    pub numbers: Vec<String>,
    /// The domain of those numbers; `None` if they hold in all domains of the office.
    pub domain: Option<String>,
}

impl Extension {
    /// Whether its numbers can be dialled in this domain.
    #[must_use]
    pub fn is_in(&self, domain: &str) -> bool {
        self.domain.as_ref().is_none_or(|own| own == domain)
    }
}

/// The places of extensions, by a text as it is written and by its canonical spelling.
#[derive(Clone, Debug, Default)]
struct Index(BTreeMap<String, Vec<usize>>);

impl Index {
    /// Places have to be added in rising order.
    fn add(&mut self, text: &str, place: usize, plan: Plan) {
        self.add_spelling(text, place);
        if let Ok(number) = Number::typed(text, plan)
            && number.canonical() != text
        {
            self.add_spelling(&number.canonical(), place);
        }
    }

    fn add_spelling(&mut self, spelling: &str, place: usize) {
        let places = self.0.entry(spelling.into()).or_default();
        if places.last() != Some(&place) {
            places.push(place);
        }
    }

    /// The places that have this name, or any spelling of this number, in rising order.
    fn places(&self, text: &str, plan: Plan) -> &[usize] {
        // The calls of most offices are spared the parsing.
        if self.0.is_empty() {
            return &[];
        }
        if let Some(number) = Number::dialled(text, plan)
            && let Some(places) = self.0.get(&*number.canonical())
        {
            return places;
        }
        self.0.get(text).map_or(&[], Vec::as_slice)
    }
}

/// Finds the objects of one office. Users change by themselves, and are looked up in the call.
///
/// The resolver indexes names and numbers, because validating an office looks up every one of them.
#[derive(Clone, Debug, Default)]
pub struct Resolver {
    plan: Plan,
    extensions: Vec<Extension>,
    by_name: Index,
    by_number: Index,
}

impl Resolver {
    /// Indexes the extensions of an office. If two have the same number, the first takes its calls.
    #[must_use]
    pub fn new(plan: Plan, extensions: Vec<Extension>) -> Self {
        let mut by_name = Index::default();
        let mut by_number = Index::default();
        for (place, extension) in extensions.iter().enumerate() {
            by_name.add(&extension.name, place, plan);
            for number in &extension.numbers {
                by_number.add(number, place, plan);
            }
        }
        Self { plan, extensions, by_name, by_number }
    }

    /// All extensions, in the order in which they are offered a call.
    #[must_use]
    pub fn extensions(&self) -> &[Extension] {
        &self.extensions
    }

    /// The extensions of any domain that have this number in any spelling, in the same order.
    pub fn owners_of<'a>(&'a self, number: &str) -> impl Iterator<Item = &'a Extension> + use<'a> {
        self.by_number.places(number, self.plan).iter().map(|place| &self.extensions[*place])
    }

    /// The object that a destination means in a domain, or else the destination as it is. `None`
    /// if it names an object that the office lacks.
    #[must_use]
    pub fn resolve<'a>(&'a self, to: Destination<'a>, domain: &str) -> Option<Destination<'a>> {
        let object = |it: &'a Extension| Destination::Object(it.kind, &it.name);
        match to {
            Destination::Address(_) | Destination::Mailbox(_) => Some(to),
            Destination::Trunk { .. } | Destination::Application { .. } => Some(to),
            Destination::Object(Kind::User, _) => Some(to),
            Destination::Object(kind, name) => {
                let places = self.by_name.places(name, self.plan);
                let mut namesakes = places.iter().map(|place| &self.extensions[*place]);
                namesakes.find(|it| it.kind == kind).map(object)
            }
            Destination::Dialled(dialled) => {
                let owner = self.owners_of(dialled).find(|it| it.is_in(domain));
                Some(owner.map_or(to, object))
            }
        }
    }
}

#[cfg(test)]
mod tests;
