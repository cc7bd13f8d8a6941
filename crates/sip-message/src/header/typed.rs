//! Typed views of the lines, parsed on demand (RFC 3261 section 20, RFC 4028).
//!
//! `Ok(None)` is an absent header, `Err` a present and broken one.

use bytes::Bytes;

use super::{
    CSeq, HeaderError, HeaderErrorKind, HeaderName, Headers, NameAddr, NameAddrScan, Place,
    SessionExpires, Via, ViaScan,
};
use crate::grammar::{self, CommaSplit};
use crate::lenient;

type Parse<T> = fn(&Bytes) -> Result<T, HeaderErrorKind>;

impl Headers {
    /// The topmost Via.
    pub fn via_top(&self) -> Result<Option<Via>, HeaderError> {
        self.first(HeaderName::Via, Via::parse)
    }

    /// The topmost Via, parsed only once however often it is read; `None` if absent or broken.
    pub fn parsed_via(&self) -> Option<&Via> {
        self.parsed.values().via.get_or_init(|| self.via_top().ok().flatten()).as_ref()
    }

    /// From, parsed only once; `None` if it is absent or broken.
    pub fn parsed_from(&self) -> Option<&NameAddr> {
        let parse = || self.mandatory(HeaderName::From, NameAddr::parse).ok().map(Box::new);
        self.parsed.values().from.get_or_init(parse).as_deref()
    }

    /// To, parsed only once; `None` if it is absent or broken.
    pub fn parsed_to(&self) -> Option<&NameAddr> {
        let parse = || self.mandatory(HeaderName::To, NameAddr::parse).ok().map(Box::new);
        self.parsed.values().to.get_or_init(parse).as_deref()
    }

    /// The first Contact, parsed only once; `None` if it is absent, broken or `*`.
    pub fn parsed_contact(&self) -> Option<&NameAddr> {
        let parse = || self.contact().ok().flatten().map(Box::new);
        self.parsed.values().contact.get_or_init(parse).as_deref()
    }

    /// Every Contact, parsed only once; `None` if one is broken or is `*`.
    pub fn parsed_contacts(&self) -> Option<&[NameAddr]> {
        self.parsed.values().contacts.get_or_init(|| self.contacts().ok()).as_deref()
    }

    /// Puts `via` in the place of the topmost Via.
    pub fn replace_top_via(&mut self, via: Via) {
        self.replace_first(HeaderName::Via, via.print());
        self.parsed.values().via.get_or_init(|| Some(via));
    }

    /// Changes the topmost Via, unless it is absent or broken.
    pub fn change_top_via(&mut self, change: impl FnOnce(&mut Via)) {
        if let Some(mut via) = self.parsed.take_via().or_else(|| self.via_top().ok().flatten()) {
            change(&mut via);
            self.replace_top_via(via);
        }
    }

    /// The branch of the topmost Via, without making the rest of it: what messages are told
    /// apart by.
    pub fn top_branch(&self) -> Result<Option<Bytes>, HeaderError> {
        if let Some((place, line)) = self.parsed.places.branch.zip(self.get(&HeaderName::Via)) {
            return Ok(place.of(line));
        }
        let branch = self.first(HeaderName::Via, |via| {
            let branch = ViaScan::new(via)?.branch()?;
            Ok(branch.map(|branch| via.slice_ref(branch)))
        })?;
        Ok(branch.flatten())
    }

    /// Every Via, topmost first.
    pub fn vias(&self) -> Result<Vec<Via>, HeaderError> {
        self.every(HeaderName::Via, Via::parse)
    }

    /// From, which is mandatory.
    pub fn from(&self) -> Result<NameAddr, HeaderError> {
        self.address(HeaderName::From)
    }

    /// To, which is mandatory.
    pub fn to(&self) -> Result<NameAddr, HeaderError> {
        self.address(HeaderName::To)
    }

    /// The tag of From, without looking into its URI: what dialogs are told apart by.
    pub fn from_tag(&self) -> Result<Option<Bytes>, HeaderError> {
        self.tag(HeaderName::From, self.parsed.places.from_tag)
    }

    /// The tag of To, without looking into its URI.
    pub fn to_tag(&self) -> Result<Option<Bytes>, HeaderError> {
        self.tag(HeaderName::To, self.parsed.places.to_tag)
    }

    /// Gives To the tag that `tag` makes, unless To has one or is broken.
    ///
    /// ```
    /// use sip_message::{HeaderName, Headers};
    /// let mut headers = Headers::default();
    /// headers.push(HeaderName::To, "Bob <sip:bob@example.com>");
    /// headers.add_to_tag(|| "7".into());
    /// headers.add_to_tag(|| "8".into());
    /// assert_eq!(headers.get(&HeaderName::To), Some(&"Bob <sip:bob@example.com>;tag=7".into()));
    /// ```
    pub fn add_to_tag(&mut self, tag: impl FnOnce() -> String) {
        let Some(line) = self.get(&HeaderName::To) else { return };
        let scan = NameAddrScan::new(line).ok();
        if scan.as_ref().is_some_and(|scan| matches!(scan.tag(), Ok(Some(_)))) {
            return;
        }
        // Most addresses would be printed as they are written, so they need not be taken apart.
        let tagged = if scan.is_some_and(|scan| scan.is_plain(line)) {
            let tag = super::params::plain_or_quoted(tag().into());
            [line, &b";tag="[..], &tag].concat().into()
        } else if let Some(to) = self.to().ok().filter(|to| to.tag().is_none()) {
            to.with_tag(&tag()).print()
        } else {
            return;
        };
        self.set(HeaderName::To, tagged);
    }

    /// Call-ID, which is mandatory.
    pub fn call_id(&self) -> Result<&Bytes, HeaderError> {
        let missing = || HeaderErrorKind::Missing.of(HeaderName::CallId);
        self.get(&HeaderName::CallId).ok_or_else(missing)
    }

    /// CSeq, which is mandatory.
    pub fn cseq(&self) -> Result<CSeq, HeaderError> {
        self.mandatory(HeaderName::CSeq, CSeq::parse)
    }

    /// The first Contact; `*` is an error here.
    pub fn contact(&self) -> Result<Option<NameAddr>, HeaderError> {
        self.first(HeaderName::Contact, NameAddr::parse)
    }

    /// Every Contact; `*` is an error here.
    pub fn contacts(&self) -> Result<Vec<NameAddr>, HeaderError> {
        self.every(HeaderName::Contact, NameAddr::parse)
    }

    /// Whether the only Contact is `*` (RFC 3261 section 10.2.2).
    pub fn contact_is_star(&self) -> bool {
        if self.get(&HeaderName::Contact).is_none_or(|first| first.starts_with(b"<")) {
            return false;
        }
        let mut values = self.values(&HeaderName::Contact);
        values.next().as_deref() == Some(b"*") && values.next().is_none()
    }

    /// Every Route, topmost first.
    pub fn route(&self) -> Result<Vec<NameAddr>, HeaderError> {
        self.every(HeaderName::Route, NameAddr::parse)
    }

    /// Every Record-Route, topmost first.
    pub fn record_route(&self) -> Result<Vec<NameAddr>, HeaderError> {
        self.every(HeaderName::RecordRoute, NameAddr::parse)
    }

    /// Every address in headers of this name: Path, Service-Route, P-Asserted-Identity, ...
    pub fn addresses(&self, name: HeaderName) -> Result<Vec<NameAddr>, HeaderError> {
        self.every(name, NameAddr::parse)
    }

    /// Max-Forwards, 0 to 255; a higher number counts as 255.
    pub fn max_forwards(&self) -> Result<Option<u8>, HeaderError> {
        self.whole(HeaderName::MaxForwards, |value| {
            let hops = grammar::delta_seconds(value).ok_or(HeaderErrorKind::Number)?;
            Ok(u8::try_from(hops).unwrap_or(u8::MAX))
        })
    }

    /// Content-Length as written.
    pub fn content_length(&self) -> Result<Option<usize>, HeaderError> {
        self.whole(HeaderName::ContentLength, |value| content_length(value))
    }

    /// The words of Supported, Require and their like, as written.
    pub fn option_tags(&self, name: &HeaderName) -> Vec<Bytes> {
        self.values(name).collect()
    }

    /// Whether a header of this name lists this word; case does not count.
    pub fn has_option_tag(&self, name: &HeaderName, tag: &str) -> bool {
        // The words are tokens, so there are no quotes to look out for.
        let mut words = self.get_all(name).flat_map(|line| line.split(|byte| *byte == b','));
        !tag.is_empty()
            && words.any(|word| grammar::trim(word).eq_ignore_ascii_case(tag.as_bytes()))
    }

    /// Session-Expires.
    pub fn session_expires(&self) -> Result<Option<SessionExpires>, HeaderError> {
        self.whole(HeaderName::SessionExpires, SessionExpires::parse)
    }

    /// Min-SE.
    pub fn min_se(&self) -> Result<Option<u32>, HeaderError> {
        self.whole(HeaderName::MinSe, seconds)
    }

    /// Expires; a number too large for 32 bits counts as the largest.
    pub fn expires(&self) -> Result<Option<u32>, HeaderError> {
        self.whole(HeaderName::Expires, seconds)
    }

    /// Min-Expires.
    pub fn min_expires(&self) -> Result<Option<u32>, HeaderError> {
        self.whole(HeaderName::MinExpires, seconds)
    }

    /// Retry-After, its comment and parameters left aside.
    pub fn retry_after(&self) -> Result<Option<u32>, HeaderError> {
        self.whole(HeaderName::RetryAfter, seconds)
    }

    fn address(&self, name: HeaderName) -> Result<NameAddr, HeaderError> {
        match self.parsed.address(&name) {
            Some(address) => Ok(address.clone()),
            None => self.mandatory(name, NameAddr::parse),
        }
    }

    fn tag(&self, name: HeaderName, place: Option<Place>) -> Result<Option<Bytes>, HeaderError> {
        match place.zip(self.get(&name)) {
            Some((place, line)) => Ok(place.of(line)),
            None => self.mandatory(name, tag),
        }
    }

    fn first<T>(&self, name: HeaderName, parse: Parse<T>) -> Result<Option<T>, HeaderError> {
        let Some(line) = self.get(&name) else {
            return Ok(None);
        };
        let first =
            |line: &Bytes| parse(&line.slice_ref(CommaSplit::new(line).next().unwrap_or_default()));
        let value = first(line)
            .or_else(|kind| lenient::addresses(line).map_or(Err(kind), |line| first(&line)));
        value.map(Some).map_err(|kind| kind.of(name))
    }

    fn every<T>(&self, name: HeaderName, parse: Parse<T>) -> Result<Vec<T>, HeaderError> {
        let mut all = Vec::new();
        for line in self.get_all(&name) {
            let before = all.len();
            let mut read = |line: &Bytes| {
                all.truncate(before);
                CommaSplit::new(line).try_for_each(|value| {
                    parse(&line.slice_ref(value)).map(|value| all.push(value))
                })
            };
            read(line)
                .or_else(|kind| lenient::addresses(line).map_or(Err(kind), |line| read(&line)))
                .map_err(|kind| kind.of(name.clone()))?;
        }
        Ok(all)
    }

    fn whole<T>(&self, name: HeaderName, parse: Parse<T>) -> Result<Option<T>, HeaderError> {
        self.get(&name).map(parse).transpose().map_err(|kind| kind.of(name))
    }

    fn mandatory<T>(&self, name: HeaderName, parse: Parse<T>) -> Result<T, HeaderError> {
        match self.get(&name) {
            Some(value) => parse(value).map_err(|kind| kind.of(name)),
            None => Err(HeaderErrorKind::Missing.of(name)),
        }
    }
}

fn tag(value: &Bytes) -> Result<Option<Bytes>, HeaderErrorKind> {
    Ok(NameAddrScan::new(value)?.tag()?.map(|tag| value.slice_ref(tag)))
}

/// Digits and nothing else: no sign, no `0x`, no wrap-around.
pub(crate) fn content_length(value: &[u8]) -> Result<usize, HeaderErrorKind> {
    grammar::number(value)
        .and_then(|length| usize::try_from(length).ok())
        .ok_or(HeaderErrorKind::Number)
}

/// `delta-seconds`, and after it a comment or parameters.
fn seconds(value: &Bytes) -> Result<u32, HeaderErrorKind> {
    let end = value.iter().position(|byte| !byte.is_ascii_digit()).unwrap_or(value.len());
    let (digits, rest) = value.split_at(end);
    if !matches!(grammar::trim_start(rest).first(), None | Some(b';' | b'(')) {
        return Err(HeaderErrorKind::Trailing);
    }
    grammar::delta_seconds(digits).ok_or(HeaderErrorKind::Number)
}

#[cfg(test)]
mod tests;
