//! One call: transactions, dialogs, back-to-back legs, session timers, activation, codec.
//!
//! Everything that one lock covers is one value, [`Call`], and everything that can happen to it is
//! one pure function, [`Call::step`]: `(state, input, now) -> effects` (RFC 3261, 6026, 4028, 4320,
//! 7332). Nothing here knows a socket, a lock, a replica or another call. Nothing is random: every
//! tag, branch and Call-ID is a token, a function of the call's key and a counter in its state.
//!
//! The state has two sections: `crossing` is what another site needs to resume the call,
//! `local` is what only this site needs (transactions and the bytes they may send again).

#![deny(clippy::wildcard_enum_match_arm)]

mod account;
mod activate;
mod admitted;
mod another;
mod application;
mod b2bua;
mod bye;
mod call;
mod census;
mod chain;
mod codec;
mod compose;
mod contact;
mod crossing;
mod doubt;
mod early;
mod ending;
#[cfg(test)]
mod fuzzed;
mod ghost;
mod headers;
mod identity;
mod ims;
mod in_dialog;
mod initial;
mod input_output;
mod invite;
mod labels;
mod line;
mod lingering;
mod link;
mod local;
pub mod media;
mod named_dialog;
mod next_hop;
mod order;
mod outbox;
mod outgoing;
mod outside;
mod peer;
mod phones;
mod progress;
mod proxy;
mod reach;
mod refers;
pub mod registrations;
mod reliable;
mod resource;
mod response;
mod retry;
mod routes;
mod session_description;
mod session_timer;
mod setting;
mod sips;
mod step;
mod stir_shaken;
mod subscription;
mod summary;
mod takers;
mod tear_down;
pub mod termination;
#[cfg(test)]
mod tests;
mod transaction;
pub mod trunk;
mod veto;
mod way_back;

pub use account::Account;
pub use another::asked_for;
pub use call::Call;
pub use census::{Answered, Parties, Phase, Statuses};
pub use codec::{DecodeError, Encoded, SCHEMA};
pub use input_output::{Changed, Effect, Input, Step};
pub use named_dialog::{forget_names, is_for_a_dialog, named_call};
pub use next_hop::address::{Chosen, Resolver, Unsent, Wanted};
pub use outside::{
    Affinity, Heard, Notice, NoticeKind, Question, QuestionId, REPLY_BYTES_MAX, Replied, Told,
    Watch, Whom, record_of_call,
};
pub use peer::{Choice, Connection, Destination, Flow, Peer, Place, Transport};
pub use phones::{KeepAlive, PhoneSetting};
pub use reach::Nat;
pub use resource::{News, check_part, resource_key};
pub use session_description::reader as sdp;
pub use setting::{Attests, CallLimits, Edge, SessionTimers, Setting, number_of};
pub use stir_shaken::telephone_number;
pub use subscription::Watching;
pub use summary::{LegSummary, Summary};
pub use transaction::SipTimers;
pub use veto::Veto;
