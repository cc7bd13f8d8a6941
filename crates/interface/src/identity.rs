//! Who sent a first request, as the admission stage found it. Applications read it as
//! [`Caller`](crate::Caller).
//!
//! It is written into the request as a header, so that it goes wherever the request is stored or
//! forwarded. That header is removed from all that comes from outside, no application can write it,
//! and it does not leave.

use std::net::IpAddr;

use sip_message::{Bytes, HeaderName, Headers, Uri};

/// The name of the header.
pub static HEADER: HeaderName = HeaderName::Other(Bytes::from_static(b"Rehome-Identity"));

/// How the words begin that tell what an IMS core has said.
const IMS: &str = "ims";
/// How the words begin that tell what the verification of STIR/SHAKEN has found.
const STIR: &str = "stir-";
/// The word with the domain of the tenant.
pub const TENANT: &str = "tenant";
/// The word with the `verstat` of a call that was verified.
pub const VERSTAT: &str = "stir-verstat";
/// The word with the attestation of a call that has passed the verification.
pub const ATTESTATION: &str = "stir-attestation";
/// The word with the fingerprint of the password that a REGISTER or a SUBSCRIBE has proven.
pub const FINGERPRINT: &str = "fingerprint";
/// An application that sets this header for the leg `next` sends none. Its value is a `verstat`,
/// and perhaps a space and an attestation; these become part of the caller's identity.
pub const VERDICT: &str = "Rehome-Verstat";
/// A built-in application that sets this header for a leg sends none. Its value is the URI of the
/// user who pays if that leg leaves the office.
pub const PAYER: &str = "Rehome-Payer";

/// The header by which an application names the number that a registered PBX is called for.
pub const DIALLED: &str = "Rehome-Dialled";
/// [`DIALLED`] as the name of a header.
pub static DIALLED_HEADER: HeaderName = HeaderName::Other(Bytes::from_static(DIALLED.as_bytes()));

/// An application that sets this header for a leg tells its phone whom it now talks with. The
/// value is an address as in From, and the phone gets it as `P-Asserted-Identity`.
pub const CONNECTED: &str = "Rehome-Connected";

/// The application that carries out a REFER in the place of a party that cannot.
pub const TRANSFER: &str = "rehome.transfer";

/// Rehome's own parameter of Replaces: the party at the named leg leaves, and all behind that leg
/// stays.
pub const LEAVES: &str = "rehome-consulting";

/// The application that sends MWI to phones which do not subscribe.
pub const MWI: &str = "rehome.mwi";
/// The name of the built-in call queue.
pub const QUEUE: &str = "rehome.queue";
/// The name of the built-in ring group.
pub const GROUP: &str = "rehome.group";
/// The `via` by which a built-in application dials a destination of the office.
pub const OFFICE: &str = "rehome.office";
/// The URI parameter that names the kind of such a destination. Admission removes it from requests.
pub const KIND: &str = "rehome-to";
/// A value of [`KIND`] that begins so goes on with the name of the application that is meant.
pub const APPLICATION: &str = "application:";
/// A value of [`KIND`] that begins so goes on with the name of the trunk that is meant.
pub const TRUNK: &str = "trunk:";
/// The URI parameter that asks for the mailbox of a user.
pub const VOICEMAIL: &str = "voicemail";

/// Whether a URI names a user, a mailbox or anything else within the office. Its user part is then
/// no telephone number, whatever it looks like.
#[must_use]
pub fn names_inside(uri: &Uri) -> bool {
    let kind = uri.param(KIND).flatten();
    uri.has_param(VOICEMAIL) || kind.is_some_and(|kind| !kind.starts_with(TRUNK.as_bytes()))
}

/// The text of one word in the value of the header.
#[must_use]
pub fn word<'a>(value: &'a [u8], name: &str) -> Option<&'a str> {
    let mut words = str::from_utf8(value).ok()?.split(' ');
    words.find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
}

/// Puts words, of which each ends with a space, before those that the header has.
pub(crate) fn prepend(headers: &mut Headers, words: &str) {
    let others = headers.get(&HEADER).map_or(&[][..], |value| value);
    let value = [words.as_bytes(), others].concat();
    headers.set(HEADER.clone(), value.trim_ascii_end().to_vec());
}

/// Who is responsible for the number that a request asks for, where that is not its caller.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Liability {
    /// The URI of the user who pays, or [`OFFICE`]. `None`: the caller pays.
    pub payer: Option<String>,
    /// The operator's application that has chosen the number, or [`OFFICE`]. Its `dial` has to
    /// allow the number.
    pub chosen_by: Option<String>,
}

impl Liability {
    /// Replaces these words in the identity of a request, and keeps all others.
    pub fn write(&self, headers: &mut Headers) {
        let Some(before) = headers.get(&HEADER) else { return };
        let own = self.words();
        let mut value = String::new();
        for (name, text) in own {
            if let Some(text) = text.filter(|text| is_one_word(text)) {
                value.extend([name, text, " "]);
            }
        }
        for word in str::from_utf8(before).unwrap_or_default().split(' ') {
            if own.iter().all(|(name, _)| !word.starts_with(name)) {
                value.extend([word, " "]);
            }
        }
        value.pop();
        headers.set(HEADER.clone(), value);
    }

    fn words(&self) -> [(&'static str, Option<&str>); 2] {
        [("payer=", self.payer.as_deref()), ("chosen-by=", self.chosen_by.as_deref())]
    }
}

/// The group or queue that rings one of its members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Through {
    /// The name of the group, or the number of the queue.
    pub name: String,
    /// A member who is in another call is not rung.
    pub needs_idle: bool,
    /// The member's forwards to outside numbers are not followed.
    pub stays_inside: bool,
}

/// What is known of the sender of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The URI of the user.
    pub user: Option<String>,
    /// The domain of the tenant that it was admitted to.
    pub tenant: Option<String>,
    /// The name of the trusted peer that the request came from.
    pub peer: Option<String>,
    /// The URI of that peer's P-Asserted-Identity.
    pub asserted: Option<String>,
    /// The URI of the party whose dialog the request replaces or joins.
    pub replaces_at: Option<String>,
    /// The application of another call that has dialled this one through the hairpin.
    pub dialled_by: Option<String>,
    /// Who is responsible for the number that it asks for.
    pub liability: Liability,
    /// How many destinations of the office have handed this call on.
    pub hops: u8,
    /// The address that it came from.
    pub source: Option<IpAddr>,
    /// The user gave a password. In an emergency, the address of the user's phone is enough.
    pub is_proven: bool,
    /// It calls an emergency number.
    pub is_emergency: bool,
    /// The emergency service is a party of the call that has dialled it. This gives no rights.
    pub joins_emergency: bool,
    /// A carrier calls a number that an emergency call has shown within the last hour.
    pub is_call_back: bool,
    /// Applications may take it, but the routes may not dial what it asks for.
    pub is_barred: bool,
    /// The callee is not to see its From (RFC 3323 §5.3).
    pub is_withheld: bool,
    /// The caller withholds its number, by the rule of [`Privacy`](crate::privacy::Privacy).
    pub is_private: bool,
    /// The sender is a customer's PBX, and admission has left it only numbers that it may show.
    pub is_checked: bool,
    /// The call that has dialled it is of no tenant, so its tenant needs a CDR of this one.
    pub has_entered: bool,
    /// The conversation of the call that has dialled it.
    pub conversation: Option<u64>,
    /// The caller of that call withholds its number from the tenant.
    pub follows_withheld: bool,
    /// Another record counts this caller against the bounds of the tenant.
    pub is_counted: bool,
    /// The user part that the caller has dialled, if destinations of the office have sent it on.
    pub first_dialled: Option<String>,
    /// The group or queue that has dialled it.
    pub through: Option<Through>,
}

impl Identity {
    /// That of a request; `None` where no admission is configured.
    #[must_use]
    pub fn of(headers: &Headers) -> Option<Self> {
        headers.get(&HEADER).map(|value| Self::read(value))
    }

    /// Reads the value of the header. Words that a newer version has written are left out.
    #[must_use]
    pub fn read(value: &[u8]) -> Self {
        let mut identity = Self::default();
        for word in str::from_utf8(value).unwrap_or_default().split(' ') {
            match word.split_once('=').unwrap_or((word, "")) {
                ("user", uri) => identity.user = Some(uri.into()),
                (TENANT, domain) => identity.tenant = Some(domain.into()),
                ("peer", name) => identity.peer = Some(name.into()),
                ("asserted", uri) => identity.asserted = Some(uri.into()),
                ("replaces-at", uri) => identity.replaces_at = Some(uri.into()),
                ("dialled-by", name) => identity.dialled_by = Some(name.into()),
                ("payer", payer) => identity.liability.payer = Some(payer.into()),
                ("chosen-by", name) => identity.liability.chosen_by = Some(name.into()),
                ("hops", count) => identity.hops = count.parse().unwrap_or_default(),
                ("source", address) => identity.source = address.parse().ok(),
                ("conversation", number) => identity.conversation = number.parse().ok(),
                ("follows-withheld", _) => identity.follows_withheld = true,
                ("counted", _) => identity.is_counted = true,
                ("first-dialled", number) => identity.first_dialled = Some(number.into()),
                ("through", name) => {
                    identity.through.get_or_insert_default().name = name.replace("%20", " ")
                }
                ("needs-idle", _) => identity.through.get_or_insert_default().needs_idle = true,
                ("stays-inside", _) => identity.through.get_or_insert_default().stays_inside = true,
                ("proven", _) => identity.is_proven = true,
                ("emergency", _) => identity.is_emergency = true,
                ("joins-emergency", _) => identity.joins_emergency = true,
                ("call-back", _) => identity.is_call_back = true,
                ("barred", _) => identity.is_barred = true,
                ("entered", _) => identity.has_entered = true,
                ("checked", _) => identity.is_checked = true,
                ("private", _) => identity.is_private = true,
                ("withheld", _) => identity.is_withheld = true,
                _ => {}
            }
        }
        identity
    }

    /// Writes the header. A text with white space, which would be read as two words, is left out.
    pub fn write(&self, headers: &mut Headers) {
        let source = self.source.map(printed);
        let hops = (self.hops > 0).then(|| self.hops.to_string());
        let conversation = self.conversation.map(|number| number.to_string());
        let through = self.through.as_ref().map(|it| it.name.replace(char::is_whitespace, "%20"));
        let [payer, chosen_by] = self.liability.words();
        let words = [
            ("user=", self.user.as_deref()),
            ("tenant=", self.tenant.as_deref()),
            ("peer=", self.peer.as_deref()),
            ("asserted=", self.asserted.as_deref()),
            ("replaces-at=", self.replaces_at.as_deref()),
            ("dialled-by=", self.dialled_by.as_deref()),
            payer,
            chosen_by,
            ("hops=", hops.as_deref()),
            ("source=", source.as_deref()),
            ("conversation=", conversation.as_deref()),
            ("follows-withheld", self.follows_withheld.then_some("")),
            ("counted", self.is_counted.then_some("")),
            ("first-dialled=", self.first_dialled.as_deref()),
            ("through=", through.as_deref()),
            ("needs-idle", self.through.as_ref().is_some_and(|it| it.needs_idle).then_some("")),
            ("stays-inside", self.through.as_ref().is_some_and(|it| it.stays_inside).then_some("")),
            ("proven", self.is_proven.then_some("")),
            ("emergency", self.is_emergency.then_some("")),
            ("joins-emergency", self.joins_emergency.then_some("")),
            ("call-back", self.is_call_back.then_some("")),
            ("barred", self.is_barred.then_some("")),
            ("entered", self.has_entered.then_some("")),
            ("checked", self.is_checked.then_some("")),
            ("private", self.is_private.then_some("")),
            ("withheld", self.is_withheld.then_some("")),
        ];
        let mut value = String::with_capacity(96);
        for (name, text) in words {
            if let Some(text) = text.filter(|text| is_one_word(text)) {
                value.extend([name, text, " "]);
            }
        }
        value.pop();
        headers.set(HEADER.clone(), value);
    }

    /// Writes the header anew, and keeps what it says of IMS and of STIR/SHAKEN.
    pub fn rewrite(&self, headers: &mut Headers) {
        let before = headers.get(&HEADER).cloned().unwrap_or_default();
        let words = str::from_utf8(&before).unwrap_or_default().split(' ');
        let kept = words.filter(|it| it.starts_with(IMS) || it.starts_with(STIR));
        self.write(headers);
        prepend(headers, &kept.flat_map(|word| [word, " "]).collect::<String>());
    }

    /// The URI of the caller, if more is known of it than its From.
    #[must_use]
    pub fn uri(&self) -> Option<&str> {
        self.user.as_deref().or(self.asserted.as_deref())
    }
}

fn is_one_word(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_graphic()) || !text.contains(char::is_whitespace)
}

/// The same as `to_string`, at a fifth of its cost for IPv4.
fn printed(address: IpAddr) -> String {
    let IpAddr::V4(address) = address else { return address.to_string() };
    let mut text = String::with_capacity(16);
    for octet in address.octets() {
        let powers = [100, 10, 1].into_iter().filter(|power| octet >= *power || *power == 1);
        text.extend(powers.map(|power| char::from(b'0' + octet / power % 10)));
        text.push('.');
    }
    text.pop();
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_octet_is_printed_as_the_standard_library_does() {
        for octet in 0..=u8::MAX {
            let address = IpAddr::from([octet, 0, 255 - octet, octet]);
            assert_eq!(printed(address), address.to_string());
        }
    }
}
