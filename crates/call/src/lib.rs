//! One call: transactions, dialogs, back-to-back legs, session timers, activation, codec.
//!
//! Everything that one lock covers is one value, [`Call`], and everything that can happen to it is
//! one pure function, [`Call::step`]: `(state, input, now) -> effects` (RFC 3261, 6026, 4028, 4320,
//! 7332). Nothing here knows a socket, a lock, a replica or another call. Nothing is random: every
//! tag, branch and Call-ID is a token, a function of the call's key and a counter in its state.
//!
//! The folders are layers. Each uses only those below it in this table, which `cargo xtask tidy`
//! checks. A lower layer that needs something done returns a value, or queues `state::news`.
//!
//! | folder | what it has |
//! |---|---|
//! | `step` | one step and its stages; activation, termination |
//! | `incoming` | takes each request, response and timeout to whom it concerns |
//! | `container` | runs applications; their actions and verbs are in `chain` |
//! | `records` | what is no call: registrations, trunks, subscriptions, resources |
//! | `roles` | B2BUA, proxy, third party call control |
//! | `ua` | what all roles do: ACK, CANCEL, BYE, refresh, PRACK, retries, the CDR |
//! | `outgoing` | the one way out: our own headers, policy, caller id, new transactions |
//! | `stepper` | a step under way; no layer below can see it |
//! | `media` | sessions at relays, DTMF, and the verbs that play, record and join |
//! | `codec` | the state as bytes |
//! | `query` | what is read off a call: matching, vetoes, statistics, summaries |
//! | `state` | the stored types: [`Call`], its two sections, and each part |
//! | `dialog` | dialogs, legs, session timers, NAT |
//! | `setting` | the configuration |
//! | `io` | inputs and effects |
//! | `transaction` | the four machines of RFC 3261 §17 |
//! | `message` | header rules, SDP, Contacts, destinations |

#![deny(clippy::wildcard_enum_match_arm)]

mod codec;
mod container;
mod dialog;
mod incoming;
mod io;
pub mod media;
mod message;
mod outgoing;
mod query;
mod records;
mod roles;
mod setting;
mod state;
mod step;
mod stepper;
#[cfg(test)]
mod tests;
mod transaction;
mod ua;

pub use codec::{DecodeError, Encoded};
pub use io::cdr::Cdr;
pub use io::events::{self, Events, Subject};
pub use io::input_output::{Changed, Effect, Input, Step};
pub use io::outside::{
    Affinity, Heard, News, Notice, NoticeKind, Question, QuestionId, REPLY_BYTES_MAX, Replied,
    SERVER_IS_SILENT, Told, Watch, Whom, record_of_call,
};
pub use message::contact::Edge;
pub use message::destination::{
    Choice, Connection, Destination, Flow, Peer, Transport, TransportAddress,
};
pub use message::kind::MessageKind;
pub use message::sdp::reader as sdp;
pub use outgoing::address::{Chosen, Resolver, Unsent, Wanted};
pub use outgoing::stir_shaken::telephone_number;
pub use outgoing::weights::draw_by_weight;
pub use query::census::{Answered, Parties, Phase, Statuses};
pub use query::forked_invite::asked_for;
pub use query::lease::WithoutLease;
pub use query::named_dialog::{forget_names, is_for_a_dialog, named_call};
pub use query::status::Watching;
pub use query::summary::{LegSummary, Summary};
pub use query::veto::Veto;
pub use records::resource::check_part;
pub use records::resource::resource_key;
pub use records::{registrations, trunk};
pub use servlet::EndReason;
pub use setting::edges::{CutPath, Edges, FixedEdge};
pub use setting::meter::{DirectoryAway, Meter};
pub use setting::phones::{KeepAlive, Nat, PhoneSetting};
pub use setting::reach::Reach;
pub use setting::{Attests, CallLimits, Protection, SCHEMA, SessionTimers, Setting, number_of};
pub use state::call::Call;
pub use state::journal::callers::Invite;
pub use step::termination;
pub use transaction::SipTimers;
