//! Messages and AVPs as bytes (RFC 6733 §3 and §4). The data of an AVP stays bytes here, because
//! only a dictionary knows its type.

use std::fmt;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::Deserialize;

/// Bytes of a message from a peer. A larger one ends the connection.
pub const MESSAGE_BYTES_MAX: usize = 1 << 20;
const HEADER_BYTES: usize = 20;

/// The vendor number of 3GPP.
pub(crate) const TGPP: u32 = 10_415;
pub(crate) const SUCCESS: u32 = 2001;

/// The codes of the AVPs that the base protocol reads and writes itself.
pub(crate) mod code {
    pub(crate) const HOST_IP_ADDRESS: u32 = 257;
    pub(crate) const AUTH_APPLICATION_ID: u32 = 258;
    pub(crate) const ACCT_APPLICATION_ID: u32 = 259;
    pub(crate) const VENDOR_SPECIFIC_APPLICATION_ID: u32 = 260;
    pub(crate) const SESSION_ID: u32 = 263;
    pub(crate) const ORIGIN_HOST: u32 = 264;
    pub(crate) const SUPPORTED_VENDOR_ID: u32 = 265;
    pub(crate) const VENDOR_ID: u32 = 266;
    pub(crate) const RESULT_CODE: u32 = 268;
    pub(crate) const PRODUCT_NAME: u32 = 269;
    pub(crate) const DISCONNECT_CAUSE: u32 = 273;
    pub(crate) const FAILED_AVP: u32 = 279;
    pub(crate) const ERROR_MESSAGE: u32 = 281;
    pub(crate) const PROXY_INFO: u32 = 284;
    pub(crate) const DESTINATION_HOST: u32 = 293;
    pub(crate) const ORIGIN_REALM: u32 = 296;
    pub(crate) const EXPERIMENTAL_RESULT: u32 = 297;
    pub(crate) const EXPERIMENTAL_RESULT_CODE: u32 = 298;
}

/// A Diameter application, by the name of its reference point in 3GPP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Interface {
    /// Credit control.
    Ro,
    /// Accounting.
    Rf,
    /// Subscriber data.
    Sh,
}

impl Interface {
    /// All that this client speaks.
    pub const ALL: [Self; 3] = [Self::Ro, Self::Rf, Self::Sh];

    /// Its Application-ID.
    #[must_use]
    pub fn id(self) -> u32 {
        match self {
            Self::Ro => 4,
            Self::Rf => 3,
            Self::Sh => 16_777_217,
        }
    }

    /// The AVP that names it, in a request and in the exchange of capabilities.
    pub(crate) fn avp(self) -> Avp {
        let auth = Avp::number(code::AUTH_APPLICATION_ID, self.id());
        match self {
            Self::Ro => auth,
            Self::Rf => Avp::number(code::ACCT_APPLICATION_ID, self.id()),
            Self::Sh => {
                let members = [Avp::number(code::VENDOR_ID, TGPP), auth];
                Avp::new(code::VENDOR_SPECIFIC_APPLICATION_ID, Avp::print_all(&members))
            }
        }
    }
}

/// Why bytes are no Diameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Malformed {
    /// The first byte is not 1.
    Version,
    /// The length of the message is below that of its header, or no multiple of 4.
    Length,
    /// The message has more than [`MESSAGE_BYTES_MAX`] bytes.
    TooLarge,
    /// An AVP is shorter than its header, or longer than what contains it.
    AvpLength,
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Version => "it does not speak Diameter at this port: mend the port or the scheme",
            Self::Length => "it sent a message with a wrong length",
            Self::TooLarge => "it sent a message of more than 1 MiB",
            Self::AvpLength => "it sent an AVP with a wrong length",
        })
    }
}

/// An attribute and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Avp {
    /// Unique together with the vendor.
    pub code: u32,
    /// 0 for the AVPs of the IETF.
    pub vendor: u32,
    /// The M flag: the receiver must understand it.
    pub is_mandatory: bool,
    /// The value, without padding.
    pub data: Bytes,
}

impl Avp {
    const VENDOR: u32 = 0x80 << 24;
    const MANDATORY: u32 = 0x40 << 24;

    /// A mandatory AVP of the IETF.
    pub fn new(code: u32, data: impl Into<Bytes>) -> Self {
        Self { code, vendor: 0, is_mandatory: true, data: data.into() }
    }

    /// The same with a number of 32 bits.
    #[must_use]
    pub fn number(code: u32, number: u32) -> Self {
        Self::new(code, number.to_be_bytes().to_vec())
    }

    pub(crate) fn is(&self, code: u32) -> bool {
        (self.vendor, self.code) == (0, code)
    }

    pub(crate) fn as_number(&self) -> Option<u32> {
        Some(u32::from_be_bytes(self.data[..].try_into().ok()?))
    }

    /// The members of a group; none if the data is no list of AVPs.
    pub(crate) fn members(&self) -> Vec<Self> {
        Self::parse_all(self.data.clone()).unwrap_or_default()
    }

    /// Reads a list of AVPs. The padding of the last one may be missing, as it is in the groups of
    /// some servers.
    pub(crate) fn parse_all(mut bytes: Bytes) -> Result<Vec<Self>, Malformed> {
        let mut all = Vec::new();
        while !bytes.is_empty() {
            let word = |bytes: &mut Bytes| bytes.try_get_u32().map_err(|_| Malformed::AvpLength);
            let (code, head) = (word(&mut bytes)?, word(&mut bytes)?);
            let (vendor, header) =
                if head & Self::VENDOR == 0 { (0, 8) } else { (word(&mut bytes)?, 12) };
            let length = low_24(head).checked_sub(header).filter(|length| *length <= bytes.len());
            let data = bytes.split_to(length.ok_or(Malformed::AvpLength)?);
            bytes.advance(padding(data.len()).min(bytes.len()));
            all.push(Self { code, vendor, is_mandatory: head & Self::MANDATORY != 0, data });
        }
        Ok(all)
    }

    pub(crate) fn print_all(all: &[Self]) -> Vec<u8> {
        let mut out = Vec::new();
        for avp in all {
            let (vendor, header) = if avp.vendor == 0 { (0, 8) } else { (Self::VENDOR, 12) };
            let mandatory = if avp.is_mandatory { Self::MANDATORY } else { 0 };
            out.put_u32(avp.code);
            out.put_u32(vendor | mandatory | as_24(header + avp.data.len()));
            if avp.vendor != 0 {
                out.put_u32(avp.vendor);
            }
            out.put_slice(&avp.data);
            out.put_bytes(0, padding(avp.data.len()));
        }
        out
    }
}

fn padding(length: usize) -> usize {
    length.next_multiple_of(4) - length
}

fn low_24(word: u32) -> usize {
    (word & 0xff_ffff) as usize
}

/// The translator refuses a request long before its length would not fit.
fn as_24(length: usize) -> u32 {
    length.min(0xff_ffff) as u32
}

/// A request or an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    /// [`Self::REQUEST`] and the others.
    pub flags: u8,
    /// The command code, of 24 bits.
    pub command: u32,
    /// The Application-ID.
    pub application: u32,
    /// Matches an answer with its request on one connection.
    pub hop_by_hop: u32,
    /// Together with Origin-Host, it is the same in all copies of a request.
    pub end_to_end: u32,
    /// In their order.
    pub avps: Vec<Avp>,
}

impl Message {
    /// The R flag.
    pub const REQUEST: u8 = 0x80;
    /// The P flag: agents may pass it on.
    pub const PROXIABLE: u8 = 0x40;
    /// The E flag.
    pub const ERROR: u8 = 0x20;
    /// The T flag: the request may be a duplicate.
    pub const RETRANSMITTED: u8 = 0x10;

    /// Whether the R flag is set.
    #[must_use]
    pub fn is_request(&self) -> bool {
        self.flags & Self::REQUEST != 0
    }

    pub(crate) fn find(&self, code: u32) -> Option<&Avp> {
        self.avps.iter().find(|avp| avp.is(code))
    }

    /// The Result-Code.
    #[must_use]
    pub fn result(&self) -> Option<u32> {
        self.find(code::RESULT_CODE)?.as_number()
    }

    /// The result for a person: its code, and the beginning of the server's own words.
    pub(crate) fn result_text(&self) -> String {
        let mut text = self.result().map_or("no Result-Code".into(), |code| code.to_string());
        if let Some(words) = self.find(code::ERROR_MESSAGE) {
            let words = String::from_utf8_lossy(&words.data);
            let words: String = words.chars().filter(|c| !c.is_control()).take(120).collect();
            text += &format!(" ({words})");
        }
        text
    }

    /// The bytes on the wire.
    #[must_use]
    pub fn print(&self) -> Bytes {
        let avps = Avp::print_all(&self.avps);
        let mut out = Vec::with_capacity(HEADER_BYTES + avps.len());
        out.put_u32(1 << 24 | as_24(HEADER_BYTES + avps.len()));
        out.put_u32(u32::from(self.flags) << 24 | self.command & 0xff_ffff);
        for word in [self.application, self.hop_by_hop, self.end_to_end] {
            out.put_u32(word);
        }
        out.put_slice(&avps);
        out.into()
    }
}

/// Cuts the bytes of a connection into messages.
#[derive(Debug, Default)]
pub struct Framer(BytesMut);

impl Framer {
    /// Adds what was read. Call [`Self::take`] until it gives nothing, before adding more.
    pub fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    /// The next message, if it is complete. After an error the connection must be closed.
    pub fn take(&mut self) -> Result<Option<Message>, Malformed> {
        let Some(first) = self.0.first_chunk::<4>() else { return Ok(None) };
        let length = low_24(u32::from_be_bytes(*first));
        if first[0] != 1 {
            return Err(Malformed::Version);
        } else if length > MESSAGE_BYTES_MAX {
            return Err(Malformed::TooLarge);
        } else if length < HEADER_BYTES || padding(length) != 0 {
            return Err(Malformed::Length);
        } else if self.0.len() < length {
            return Ok(None);
        }
        let mut bytes = self.0.split_to(length).freeze();
        let [_, second, application, hop_by_hop, end_to_end] = [(); 5].map(|()| bytes.get_u32());
        let (flags, command) = (second.to_be_bytes()[0], second & 0xff_ffff);
        let avps = Avp::parse_all(bytes)?;
        Ok(Some(Message { flags, command, application, hop_by_hop, end_to_end, avps }))
    }
}

#[cfg(test)]
mod tests;
