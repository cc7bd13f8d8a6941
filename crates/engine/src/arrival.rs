//! A message, a reply or an event on its way to its call, with what the engine has to remember
//! about how it arrived.

use bytes::Bytes;
use call::{Destination, Peer, Replied, Told};
use interface::identity::Identity;
use sip_message::{Message, Method, Request, StatusCode};
use vocab::{CallKey, Instant, Mark, SiteId, TokenSecret};

/// The way a message took to this engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// From outside.
    Outside,
    /// From outside; the edge offers it here first, and wants it back for this site if it fits
    /// nothing.
    Offered(SiteId),
    /// From this site's gate: another site forwarded it, so it never goes back there.
    Forwarded(SiteId),
}

/// What kind of message it is, as far as the engine cares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A request or an event that begins a call when there is none.
    Begins,
    /// Any other event, or request but ACK.
    Request,
    /// ACK: never answered.
    Ack,
    /// 2xx to an INVITE.
    Answer,
    /// Any other response, or a reply.
    Response,
}

/// What has arrived.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    /// A SIP message, and who sent it.
    Sip(Message, Peer),
    /// The reply to a question of the call.
    Replied(Replied),
    /// An event from a program.
    Told(Told),
    /// The name is found that a request of the call has waited for. `raw` is that request.
    Found,
}

/// One message on its way to its call.
#[derive(Clone, Debug)]
pub(crate) struct Arrival {
    pub(crate) content: Content,
    /// The datagram as it came, for another site or the edge; the body of a reply or an event.
    pub(crate) raw: Bytes,
    pub(crate) origin: Origin,
    /// An edge repeats it until it gets this back.
    pub(crate) mark: Option<Mark>,
    /// When a SIP message reached an engine, or when a balancer first got the BYE of its call.
    pub(crate) came_at: Instant,
    pub(crate) kind: Kind,
    /// A token of ours names the call, so that some site held it once. Of an event: it names the
    /// call by its id, or there was another sign that some site holds the record.
    pub(crate) has_token: bool,
    /// It goes under the second key of its Call-ID and From tag, as the first is another user's
    /// call.
    pub(crate) is_second: bool,
    /// Another call whose dialog the request names, until that call's record is read.
    pub(crate) names: Option<CallKey>,
    /// What the request names was found: it is written for the phone that has the dialog.
    pub(crate) is_aimed: bool,
    /// How that phone is reached.
    pub(crate) aimed_at: Option<Box<Destination>>,
    /// Equal for repetitions of the same message (keyed: nobody outside can aim for it). Of a
    /// response it is only the length: see [`Self::repeats`].
    pub(crate) identity: u64,
    /// It overtook what its peer had sent before it, and waits for that until this moment.
    pub(crate) waits_until: Option<Instant>,
    /// Each of these must have room if it is an INVITE that begins a call.
    pub(crate) quotas: Vec<admission::Quota>,
    /// The number of the question by which the partitions count for it.
    pub(crate) counted_by: Option<u64>,
}

impl Arrival {
    /// An arrival of which nothing more is known.
    pub(crate) fn new(content: Content, raw: Bytes, kind: Kind, identity: u64) -> Self {
        Self {
            content,
            raw,
            origin: Origin::Outside,
            mark: None,
            came_at: Instant::NEVER,
            kind,
            has_token: false,
            is_second: false,
            names: None,
            is_aimed: false,
            aimed_at: None,
            identity,
            waits_until: None,
            quotas: Vec::new(),
            counted_by: None,
        }
    }

    /// Replies to one question are repetitions of each other.
    pub(crate) fn of_reply(replied: Replied, secret: &TokenSecret) -> Self {
        let identity = secret.authenticate(&[b"reply", replied.id.to_string().as_bytes()]);
        let raw = replied.result.clone().unwrap_or_else(Bytes::from);
        Self::new(Content::Replied(replied), raw, Kind::Response, identity)
    }

    /// The news that a request which waited for its name can be sent.
    pub(crate) fn of_unsent(request: Bytes, secret: &TokenSecret) -> Self {
        let identity = secret.authenticate(&[b"found", &request]);
        Self::new(Content::Found, request, Kind::Response, identity)
    }

    /// No event is a repetition to the engine, because each needs its own answer.
    pub(crate) fn of_told(told: Told, origin: Origin, secret: &TokenSecret) -> Self {
        let identity = secret.authenticate(&[b"told", &told.ticket.to_be_bytes()]);
        let kind = if told.may_begin() { Kind::Begins } else { Kind::Request };
        let has_token = kind != Kind::Begins || origin != Origin::Outside;
        let raw = told.body.clone();
        Self { origin, has_token, ..Self::new(Content::Told(told), raw, kind, identity) }
    }

    /// Whether both are the same message. A repeated response is the same bytes again, and to
    /// compare them now and then costs less than to hash each one.
    pub(crate) fn repeats(&self, other: &Self) -> bool {
        let is_response = |it: &Self| matches!(it.content, Content::Sip(Message::Response(_), _));
        self.identity == other.identity
            && (!is_response(self) && !is_response(other) || self.raw == other.raw)
    }

    /// The SIP message, and who sent it.
    pub(crate) fn sip(&self) -> Option<(&Message, Peer)> {
        match &self.content {
            Content::Sip(message, source) => Some((message, *source)),
            Content::Replied(_) | Content::Told(_) | Content::Found => None,
        }
    }

    pub(crate) fn request(&self) -> Option<&Request> {
        match self.sip()?.0 {
            Message::Request(request) => Some(request),
            Message::Response(_) => None,
        }
    }

    /// Whether it is the 487 that a CANCEL causes.
    pub(crate) fn is_terminated(&self) -> bool {
        let Some((Message::Response(response), _)) = self.sip() else { return false };
        response.status == StatusCode::REQUEST_TERMINATED
    }

    pub(crate) fn told(&self) -> Option<&Told> {
        match &self.content {
            Content::Told(told) => Some(told),
            Content::Sip(..) | Content::Replied(_) | Content::Found => None,
        }
    }

    pub(crate) fn is_emergency(&self) -> bool {
        let identity = self.request().and_then(|request| Identity::of(&request.headers));
        identity.is_some_and(|identity| identity.is_emergency)
    }

    /// Whether it answers something that the call has asked for at this site.
    pub(crate) fn is_reply(&self) -> bool {
        matches!(self.content, Content::Replied(_) | Content::Found)
    }

    /// Whether it names its record by a name, and begins it if no site has it: an event or a
    /// REGISTER.
    pub(crate) fn is_named(&self) -> bool {
        let registers = || self.request().is_some_and(|it| it.method == Method::Register);
        self.kind == Kind::Begins && (self.told().is_some() || registers())
    }

    /// Whether it makes its record anew if only a silent site has that. A trunk, a user or a
    /// resource would otherwise be out of service for as long as that site is.
    pub(crate) fn renews(&self) -> bool {
        self.is_named() && !self.is_event_for_call() && !self.was_forwarded()
    }

    /// Whether it is an event for an application's call. Trunks and resources are served by any
    /// site that does not hear their home, so their events are not.
    pub(crate) fn is_event_for_call(&self) -> bool {
        let served_anywhere = [call::trunk::APPLICATION, interface::RESOURCES];
        self.told().is_some_and(|told| !served_anywhere.contains(&told.application.as_str()))
    }

    /// Whether it is a SIP message that a token of ours leads to its call, and so to its home.
    pub(crate) fn is_of_dialog(&self) -> bool {
        self.has_token && self.sip().is_some()
    }

    /// The site that its token names, if it has come through a balancer of ours.
    pub(crate) fn balanced_to(&self, secret: &TokenSecret) -> Option<SiteId> {
        let (message, _) = self.sip().filter(|(_, source)| source.flow.is_some())?;
        crate::find_call::site_of(message, secret)
    }

    /// Whether the call is sought at other sites when it is not here: one of ours was named, or
    /// the site that forwarded the message knows of it.
    pub(crate) fn is_sought(&self) -> bool {
        self.has_token || (self.was_forwarded() && self.told().is_none())
    }

    pub(crate) fn was_forwarded(&self) -> bool {
        match self.origin {
            Origin::Forwarded(_) => true,
            Origin::Outside | Origin::Offered(_) => false,
        }
    }

    /// The site that an offered message is given back for when no call here knows it.
    pub(crate) fn bounces_to(&self) -> Option<SiteId> {
        match self.origin {
            Origin::Offered(site) if !self.has_token => Some(site),
            Origin::Offered(_) | Origin::Outside | Origin::Forwarded(_) => None,
        }
    }

    /// Whether it can still wait for what its peer sent before it.
    pub(crate) fn may_wait(&self, now: Instant) -> bool {
        self.waits_until.is_none_or(|until| now < until)
    }

    /// Whether it may begin a call here.
    pub(crate) fn begins(&self) -> bool {
        self.kind == Kind::Begins && !self.is_sought()
    }

    /// Whether it is a CANCEL that only its Call-ID and From tag lead to a call, and whose INVITE
    /// may be under their second key.
    pub(crate) fn cancels_unnamed(&self) -> bool {
        let is_cancel = self.request().is_some_and(|request| request.method == Method::Cancel);
        is_cancel && !self.has_token && !self.is_second
    }

    /// Whether it asks for a registration that is not sought elsewhere.
    pub(crate) fn registers(&self) -> bool {
        self.request().is_some_and(|request| request.method == Method::Register) && self.begins()
    }

    /// Whether it is a REGISTER that does more than list the contacts.
    pub(crate) fn binds(&self) -> bool {
        let register = self.request().filter(|it| it.method == Method::Register);
        register.is_some_and(|it| it.headers.contains(&sip_message::HeaderName::Contact))
    }

    /// Whether it is a SUBSCRIBE or a PUBLISH that no other site has let in already.
    pub(crate) fn subscribes(&self) -> bool {
        let is_one =
            |request: &Request| matches!(request.method, Method::Subscribe | Method::Publish);
        self.request().is_some_and(is_one) && !self.was_forwarded()
    }

    /// Bytes that it counts for against the engine's bound.
    pub(crate) fn bytes(&self) -> usize {
        let names =
            |told: &Told| told.application.len() + told.key.len() + told.idempotency_key.len();
        self.raw.len() + self.told().map_or(0, names)
    }
}

/// Finds the kind of `message`; `has_token`: a token of ours names its call.
pub(crate) fn kind_of(message: &Message, has_token: bool) -> Kind {
    match message {
        Message::Request(request) => {
            let within = has_token || request.headers.to_tag().is_ok_and(|tag| tag.is_some());
            match request.method == Method::Ack {
                true => Kind::Ack,
                // RFC 3261 §9.1: a CANCEL belongs to the request that it cancels.
                false if within || request.method == Method::Cancel => Kind::Request,
                false => Kind::Begins,
            }
        }
        Message::Response(response) => {
            let to_invite = response.headers.cseq().is_ok_and(|cseq| cseq.method == Method::Invite);
            match response.status.is_success() && to_invite {
                true => Kind::Answer,
                false => Kind::Response,
            }
        }
    }
}
