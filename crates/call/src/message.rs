//! SIP messages as values: header rules, SDP, addresses and responses. Nothing here knows a call.

pub(crate) mod answer;
pub(crate) mod contact;
pub(crate) mod destination;
pub(crate) mod dialled;
pub(crate) mod fields;
pub(crate) mod flow;
pub(crate) mod header_rules;
pub(crate) mod kind;
pub(crate) mod routing;
pub(crate) mod sdp;
