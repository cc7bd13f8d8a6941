//! What Rehome is to the phones of a call: a B2BUA (RFC 7092), a proxy (RFC 3261 §16), or a third
//! party that connects them (RFC 3725).

pub(crate) mod b2bua;
pub(crate) mod proxy;
pub(crate) mod third_party;
