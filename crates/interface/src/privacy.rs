//! The one rule for what the sender of a message withholds (RFC 3323 §4.2, RFC 3325 §9.3), and for
//! the headers that would give it away.
//!
//! Deliberately absent: who is trusted with a withheld number. `call::outgoing::privacy` has that.

use sip_message::{HeaderName, Headers, NameAddr, Uri};

use crate::Request;

/// The headers that name the sender, besides From and Contact.
const NAMING: [&str; 6] = [
    "P-Asserted-Identity",
    "P-Preferred-Identity",
    "Remote-Party-ID",
    "P-Charge-Info",
    "Identity",
    "Reply-To",
];
const ANONYMOUS: &[u8] = b"anonymous";

/// How much the sender of a message withholds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Privacy {
    /// The sender may be shown.
    #[default]
    Open,
    /// Only carriers and trusted peers learn the sender's number.
    Number,
    /// Even they get an anonymous From, and nothing personal such as a Subject.
    Person,
}

impl Privacy {
    /// What the sender of a message with these headers asks for.
    #[must_use]
    pub fn of(headers: &Headers) -> Self {
        let asked = headers.iter().map(|(name, value)| Self::in_header(name, value));
        asked.max().unwrap_or_default()
    }

    /// What the sender of a request asks for, as an application sees that request.
    #[must_use]
    pub fn of_request(request: &Request) -> Self {
        let asked = request.headers.iter().map(|(name, value)| {
            Self::in_header(&HeaderName::parse(name.as_bytes()), value.as_bytes())
        });
        asked.max().unwrap_or_default()
    }

    /// Whether phones and customers must not learn the sender's number.
    #[must_use]
    pub fn withholds_number(self) -> bool {
        self != Self::Open
    }

    fn in_header(name: &HeaderName, value: &[u8]) -> Self {
        let withholds = match name {
            HeaderName::Privacy if has_word(value, &["user"]) => return Self::Person,
            HeaderName::Privacy => has_word(value, &["id", "header"]),
            HeaderName::From => is_anonymous_address(value),
            HeaderName::Other(name) if name.eq_ignore_ascii_case(b"Remote-Party-ID") => {
                has_word(value, &["privacy=full", "privacy=uri"])
            }
            _ => false,
        };
        if withholds { Self::Number } else { Self::Open }
    }
}

/// Says by `Privacy: id` that the number is withheld, which is the form that all carriers read.
pub fn declare(headers: &mut Headers) {
    if headers.get_all(&HeaderName::Privacy).any(|line| has_word(line, &["id"])) {
        return;
    }
    let others = headers.get_all(&HeaderName::Privacy).filter(|line| !has_word(line, &["none"]));
    let wishes: Vec<&[u8]> = others.map(|line| &line[..]).chain([&b"id"[..]]).collect();
    let value = wishes.join(&b';');
    headers.set(HeaderName::Privacy, value);
}

/// Whether a header other than From and Contact names the sender of its message.
#[must_use]
pub fn names_sender(name: &HeaderName) -> bool {
    NAMING.iter().any(|naming| name.as_bytes().eq_ignore_ascii_case(naming.as_bytes()))
}

/// Whether a URI names nobody (RFC 3323 §4.1.1.3). Many phones keep their domain behind that name.
#[must_use]
pub fn is_anonymous(uri: &Uri) -> bool {
    uri.user().is_some_and(|user| user.eq_ignore_ascii_case(ANONYMOUS))
}

fn is_anonymous_address(value: &[u8]) -> bool {
    // Nearly every From is spared the parsing.
    let begins_so = |part: &[u8]| {
        part.get(..ANONYMOUS.len()).is_some_and(|start| start.eq_ignore_ascii_case(ANONYMOUS))
    };
    value.split(|byte| *byte == b':').any(begins_so)
        && NameAddr::parse(&value.to_vec().into()).is_ok_and(|from| is_anonymous(&from.uri))
}

fn has_word(value: &[u8], words: &[&str]) -> bool {
    let mut parts = value.split(|byte| b";,".contains(byte)).map(<[u8]>::trim_ascii);
    parts.any(|part| words.iter().any(|word| part.eq_ignore_ascii_case(word.as_bytes())))
}
