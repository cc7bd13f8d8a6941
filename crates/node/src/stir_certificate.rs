//! Reads the fields of a certificate that STIR needs and the TLS library does not expose: the
//! public key, the expiry, and the numbers that it may sign for (RFC 5280 §4.1, RFC 8226 §9).
//!
//! Nothing here says whether a certificate can be trusted.

/// The algorithm of a key on P-256 (RFC 5480 §2.1.1).
const P256: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
/// 1.3.6.1.5.5.7.1.26.
const TN_AUTH_LIST: &[u8] = b"\x2b\x06\x01\x05\x05\x07\x01\x1a";

/// Seconds since 1970, as certificates and signatures count them.
pub(crate) fn now_s() -> i64 {
    i64::try_from(crate::clock::wall_time().0 / 1_000).unwrap_or(i64::MAX)
}

/// The values that follow each other in some bytes of DER, each with its tag. It ends where they
/// are damaged.
pub(crate) struct Values<'a>(pub(crate) &'a [u8]);

impl<'a> Iterator for Values<'a> {
    type Item = (u8, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        let (tag, length, rest) = match *self.0 {
            [tag, length @ ..=0x7f, ref rest @ ..] | [tag, 0x81, length, ref rest @ ..] => {
                (tag, usize::from(length), rest)
            }
            [tag, 0x82, high, low, ref rest @ ..] => {
                (tag, usize::from(u16::from_be_bytes([high, low])), rest)
            }
            _ => return None,
        };
        let (value, rest) = rest.split_at_checked(length)?;
        self.0 = rest;
        Some((tag, value))
    }
}

/// What is inside the first value.
pub(crate) fn inside(der: &[u8]) -> Option<&[u8]> {
    Some(Values(der).next()?.1)
}

/// The fields of a certificate behind its version.
fn fields(certificate: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    let signed = inside(certificate).and_then(inside).unwrap_or_default();
    Values(signed).skip_while(|(tag, _)| *tag == 0xa0)
}

/// Its key, if that is a point of P-256.
pub(crate) fn key(certificate: &[u8]) -> Option<&[u8]> {
    let mut parts = Values(fields(certificate).nth(5)?.1);
    parts.next().filter(|(_, algorithm)| *algorithm == P256)?;
    parts.next()?.1.strip_prefix(&[0])
}

/// When it ends, in seconds since 1970. The last second of the year 9999 means never.
pub(crate) fn ends_at(certificate: &[u8]) -> Option<i64> {
    let time = str::from_utf8(Values(fields(certificate).nth(3)?.1).nth(1)?.1).ok()?;
    let time = match time.len() {
        13 if time < "50" => format!("20{time}"),
        13 => format!("19{time}"),
        _ => time.into(),
    };
    let (day, rest) = time.split_at_checked(8)?;
    Some(format!("{day}T{rest}").parse::<jiff::Timestamp>().ok()?.as_second())
}

/// The extension that says for which numbers a certificate signs.
#[derive(Clone, Debug)]
pub(crate) struct TnAuthList(pub(crate) Vec<u8>);

impl TnAuthList {
    pub(crate) fn of(certificate: &[u8]) -> Option<Self> {
        let (_, extensions) = fields(certificate).find(|(tag, _)| *tag == 0xa3)?;
        let mut all = Values(inside(extensions)?).map(|(_, extension)| extension);
        let found = all.find(|extension| inside(extension) == Some(TN_AUTH_LIST))?;
        Some(Self(Values(found).last()?.1.to_vec()))
    }

    /// A service provider code stands for any number.
    pub(crate) fn covers(&self, number: &str) -> bool {
        Values(inside(&self.0).unwrap_or_default()).any(|(tag, entry)| match (tag, inside(entry)) {
            (0xa0, Some(code)) => !code.is_empty(),
            (0xa1, Some(range)) => is_within(range, number).unwrap_or(false),
            (0xa2, Some(one)) => one == number.as_bytes(),
            _ => false,
        })
    }
}

fn is_within(range: &[u8], number: &str) -> Option<bool> {
    let mut parts = Values(range);
    let (start, count) = (str::from_utf8(parts.next()?.1).ok()?, parts.next()?.1);
    let more = |sum: u64, byte: &u8| sum.checked_mul(256)?.checked_add((*byte).into());
    let count = count.iter().try_fold(0, more).filter(|_| count.first() < Some(&0x80))?;
    let behind = number.parse::<u64>().ok()?.checked_sub(start.parse().ok()?)?;
    Some(number.len() == start.len() && behind < count)
}
