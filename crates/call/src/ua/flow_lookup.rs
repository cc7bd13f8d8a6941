//! Which flow of a user leads to the phone that a call has lost (RFC 5626 §7).
//!
//! It is a question to the service `registrations` that only calls themselves ask.

use std::time::Duration;

use bytes::Bytes;
use interface::{Value, json};
use sip_message::Uri;
use vocab::CallKey;

use crate::io::outside::{Question, QuestionId, Replied, Whom};
use crate::message::flow::{PeerFlow, instance, number};
use crate::setting::edges::Edges;
use crate::state::binding::Binding;

/// The phone that a request is for.
pub(crate) struct Sought {
    pub(crate) peer_flow: PeerFlow,
    pub(crate) contact: Uri,
    /// Connections that are of no use.
    pub(crate) gone: Vec<u64>,
    /// A phone that only resembles it will do. A wrong one does not know the dialog, and says so.
    pub(crate) may_guess: bool,
}

/// The reply.
pub(crate) enum Found {
    /// The way to the phone, and its Contact.
    At(Box<PeerFlow>, Box<Uri>),
    /// The phone has no other flow.
    NotYet,
    /// No such phone is registered.
    NoPhone,
}

impl Found {
    pub(crate) fn read(replied: &Replied) -> Self {
        let body = replied.result.as_ref().ok().and_then(|it| serde_json::from_slice(it).ok());
        let body: Value = body.unwrap_or_default();
        let text = |name| body.get(name).and_then(Value::as_str).unwrap_or_default();
        match (text("line").parse(), text("contact").parse::<Uri>()) {
            (Ok(peer_flow), Ok(contact)) => {
                Self::At(Box::new(peer_flow), contact.without_headers().into())
            }
            _ if body["registered"] == true => Self::NotYet,
            _ => Self::NoPhone,
        }
    }
}

impl Sought {
    pub(crate) fn question(&self, key: CallKey, id: QuestionId, within: Duration) -> Question {
        let Self { peer_flow, contact, gone, may_guess } = self;
        let body = json!({
            "user": peer_flow.user,
            "line": peer_flow.to_string(),
            "began_on": peer_flow.began_on,
            "contact": contact.to_string(),
            "gone": gone,
            "may_guess": may_guess,
        });
        let service = interface::REGISTRATIONS.into();
        let whom = Whom::Service { service, name: String::new(), is_tell: false };
        let (call, application) = Default::default();
        Question {
            key,
            id,
            call,
            application,
            whom,
            body: body.to_string().into(),
            within,
            is_repeated: false,
            affinities: Vec::new(),
        }
    }

    /// `None` for any other question.
    pub(crate) fn by(question: &Question) -> Option<Self> {
        let own = Some(&question.body).filter(|_| question.application.is_empty())?;
        let body: Value = serde_json::from_slice(own).ok()?;
        let peer_flow = body["line"].as_str()?.parse().ok()?;
        Some(Self {
            peer_flow: PeerFlow { began_on: body["began_on"].as_u64()?, ..peer_flow },
            contact: body["contact"].as_str()?.parse().ok()?,
            gone: body["gone"].as_array()?.iter().filter_map(Value::as_u64).collect(),
            may_guess: body["may_guess"] == true,
        })
    }

    /// The reply, from the phones of the user, of which the newest is the first.
    pub(crate) fn among(&self, phones: &[Binding], edges: &Edges) -> Bytes {
        let now_on = number(self.peer_flow.peer);
        let had = |kept: &Binding| {
            now_on.iter().chain([&self.peer_flow.began_on]).any(|it| kept.had(*it))
                || edges.are_fixed() && kept.peers().any(|peer| peer == self.peer_flow.peer)
        };
        let known = phones.iter().position(had);
        let sought = match known.filter(|_| self.peer_flow.instance.is_empty()) {
            Some(known) => instance(&phones[known].phone.instance),
            None => self.peer_flow.instance.clone(),
        };
        let is_same = |kept: &&Binding| match sought.is_empty() {
            true => had(kept) || self.has_contact_of(kept),
            false => instance(&kept.phone.instance) == sought,
        };
        let mut same: Vec<&Binding> = phones.iter().filter(is_same).collect();
        if let Some(known) = known {
            same.extend(phones.iter().filter(|it| it.is_twin_of(&phones[known])));
        }
        // A request stays where it is for as long as that flow is registered and not gone.
        same.sort_by_key(|kept| {
            (
                edges.lost_of(kept.flow).is_some(),
                kept.peer().and_then(number) != now_on,
                kept.phone.is_silent,
            )
        });
        let newer = phones.iter().take(known.unwrap_or(usize::MAX));
        let alike = newer.filter(|it| self.may_guess && sought.is_empty() && self.resembles(it));
        let seconds: Vec<_> = same.iter().filter_map(|it| it.on_second_connection(edges)).collect();
        let found = same.iter().copied().chain(&seconds).chain(alike).find_map(|kept| {
            let peer_flow =
                kept.peer_flow().filter(|it| self.peer_flow.allows(it.peer.transport))?;
            let is_gone = number(peer_flow.peer).is_some_and(|it| self.gone.contains(&it));
            let contact = String::from_utf8_lossy(&kept.phone.contact);
            (!is_gone && kept.phone.path.is_empty())
                .then(|| json!({ "line": peer_flow.to_string(), "contact": contact }))
        });
        found.unwrap_or_else(|| json!({ "registered": !same.is_empty() })).to_string().into()
    }

    fn has_contact_of(&self, kept: &Binding) -> bool {
        let token = self.contact.param("pn-prid").flatten();
        Uri::parse(&kept.phone.contact).is_ok_and(|it| {
            it.equivalent(&self.contact)
                || token.is_some() && it.param("pn-prid").flatten() == token
        })
    }

    /// A phone without an instance comes back from the same host, with another port in its Contact.
    fn resembles(&self, kept: &Binding) -> bool {
        let ours = (self.contact.user(), self.contact.host());
        kept.source.is_some_and(|it| it.ip() == self.peer_flow.peer.addr.ip())
            && Uri::parse(&kept.phone.contact).is_ok_and(|it| (it.user(), it.host()) == ours)
    }
}
