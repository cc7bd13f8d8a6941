//! The call as a value: what its engine may ask of it. What happens to it is in [`crate::step`].

use bytes::Bytes;
use servlet::Hint;
use vocab::{CallKey, Instant, SiteId, Token, TokenKind, TokenSecret};

use crate::crossing::{Crossing, Leg};
use crate::local::Local;
use crate::number_of;
use crate::veto::Veto;

/// One call: everything under one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    pub(crate) key: CallKey,
    pub(crate) crossing: Crossing,
    pub(crate) local: Local,
}

impl Call {
    /// A call of which nothing is known yet; its first request follows by [`Call::step`].
    ///
    /// `salt` distinguishes it from an earlier call with the same key; 24 bits of it count.
    #[must_use]
    pub fn begin(key: CallKey, salt: u32, now: Instant) -> Self {
        Self { key, crossing: Crossing::new(salt & 0x00ff_ffff, now), local: Local::default() }
    }

    /// The key that names this call everywhere.
    #[must_use]
    pub fn key(&self) -> CallKey {
        self.key
    }

    /// Nothing is left, no transaction, no dialog and no timer: the record can be deleted.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.crossing.is_empty() && self.local.servings.is_empty() && self.local.askings.is_empty()
    }

    /// Nothing is left that another site could resume: no leg, no timer, no request that waits for
    /// its answer. Transactions may linger, to absorb what comes again.
    ///
    /// A BYE without an answer counts as something left: until then another site that still has
    /// the dialog could send it again.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.crossing.is_empty() && self.local.is_quiet()
    }

    /// Whether somebody rings or talks in it, which is not so in a registration or a subscription.
    #[must_use]
    pub fn has_parties(&self) -> bool {
        !self.crossing.legs.is_empty() || !self.crossing.proxied.is_empty()
    }

    /// Whether it has no dialog and waits only for the timers of a servlet, as a registration does;
    /// or is a subscription or a resource at rest.
    #[must_use]
    pub fn is_only_timers(&self) -> bool {
        let crossing = &self.crossing;
        crossing.legs.is_empty()
            && (crossing.applications.iter().any(|state| !state.timers.is_empty())
                || crossing.is_of_events() && self.watching().is_none_or(|it| !it.wants))
            && self.local.is_quiet()
    }

    /// Whether the call is at a transaction boundary: everything is answered and acknowledged, and
    /// nothing of ours is on its way. Another site could go on with it.
    #[must_use]
    pub fn at_boundary(&self) -> bool {
        self.veto().is_none_or(Veto::is_at_boundary)
    }

    /// Why this is no good moment to copy the call elsewhere, by its own history and its
    /// applications' hints; `None` when nothing speaks against it.
    #[must_use]
    pub fn veto(&self) -> Option<Veto> {
        Veto::ALL.into_iter().find(|veto| veto.holds(self))
    }

    /// What each application of the call last said to expect, by [`number_of`] its name; the
    /// container's own rule for those that said nothing.
    #[must_use]
    pub fn hints(&self) -> Vec<(u16, Hint)> {
        self.hints_when(self.at_boundary())
    }

    /// As [`Self::hints`], for one who knows [`Self::at_boundary`] already.
    #[must_use]
    pub fn hints_when(&self, is_at_boundary: bool) -> Vec<(u16, Hint)> {
        let default = if is_at_boundary { Hint::Steady } else { Hint::Busy };
        let states = self.crossing.applications.iter();
        let mut hints: Vec<_> =
            states.map(|state| (state.index, state.hint.unwrap_or(default))).collect();
        let registration = self.crossing.registration.iter();
        hints.extend(registration.map(|_| (number_of(crate::trunk::APPLICATION), default)));
        let chain = &self.crossing.chain;
        let busy = chain.members.iter().filter(|member| member.is_busy);
        hints.extend(busy.map(|member| (number_of(&member.name), Hint::Busy)));
        let names = chain.members.iter().map(|member| &member.name);
        let names = names.chain(chain.questions.iter().map(|open| &open.application));
        let names = names.chain(self.crossing.proxied.iter().map(|proxied| &proxied.application));
        let remembered = chain.remembered.last().map(|last| last.application);
        let subscribed = self.crossing.subscription_legs().map(|leg| leg.application);
        let others = subscribed.chain(self.resource().map(|_| number_of("rehome.notifier")));
        for number in names.map(|name| number_of(name)).chain(remembered).chain(others) {
            if hints.iter().all(|(known, _)| *known != number) {
                hints.push((number, default));
            }
        }
        hints
    }

    /// A token of this call.
    pub(crate) fn mint(
        &self,
        kind: TokenKind,
        site: SiteId,
        ordinal: u16,
        secret: &TokenSecret,
    ) -> String {
        let (key, salt) = (self.key, self.crossing.salt);
        let signing = secret.key_or_current(self.crossing.signing_key);
        signing.mint(&Token { key, site, kind, salt, ordinal })
    }

    /// The id of the signing key that the record cannot do without, because a dialog or an open
    /// transaction has its tokens.
    #[must_use]
    pub fn needed_key(&self) -> Option<u32> {
        let has_dialogs = self.has_parties() || self.crossing.subscription_legs().next().is_some();
        (has_dialogs || !self.local.is_quiet()).then_some(self.crossing.signing_key)
    }

    /// Changes to the current signing key, unless peers know tokens of another one.
    pub(crate) fn follow_secret(&mut self, secret: &TokenSecret) {
        let current = secret.current().id();
        if self.crossing.signing_key != current && self.needed_key().is_none() {
            self.crossing.signing_key = current;
        }
    }

    /// The Call-ID of a leg: its caller's, or one of ours.
    pub(crate) fn call_id_of(&self, leg: &Leg, secret: &TokenSecret) -> Bytes {
        match &leg.call_id {
            Some(call_id) => call_id.clone(),
            None => self.mint(TokenKind::CallId, leg.site, leg.id, secret).into(),
        }
    }

    /// When the call next wants [`Input::Due`](crate::Input::Due).
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let deadlines = [self.crossing.next_deadline(), self.local.next_wake()];
        deadlines.into_iter().flatten().chain(self.crossing.next_ping()).min()
    }

    /// Whether it pings phones, which cannot be reached for long when nobody does.
    #[must_use]
    pub fn keeps_alive(&self) -> bool {
        self.crossing.next_ping().is_some()
    }
}

/// The To tag of a message, empty when it has none; `None` when its To does not parse.
pub(crate) fn to_tag(headers: &sip_message::Headers) -> Option<Bytes> {
    Some(headers.to_tag().ok()?.unwrap_or_default())
}

/// The From tag of a message, empty when it has none; `None` when its From does not parse.
pub(crate) fn from_tag(headers: &sip_message::Headers) -> Option<Bytes> {
    Some(headers.from_tag().ok()?.unwrap_or_default())
}
