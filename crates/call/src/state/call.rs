//! The call as a value, and the tokens that name it.

use bytes::Bytes;
use vocab::{CallKey, Instant, SiteId, Token, TokenKind, TokenSecret};

use super::crossing::Crossing;
use super::local::Local;
use super::servlet::ApplicationState;
use crate::dialog::leg::Leg;
use crate::setting::REGISTRAR;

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
        self.crossing.is_empty()
            && self.local.server_txs.is_empty()
            && self.local.client_txs.is_empty()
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
        let watch = self.crossing.sound.as_ref().and_then(|sound| Some(sound.watch.as_ref()?.at));
        let rest = self.crossing.next_deadline_of_rest();
        let deadlines = [self.crossing.next_deadline(), self.local.next_wake(), watch, rest];
        deadlines.into_iter().flatten().chain(self.crossing.next_ping()).min()
    }

    /// Whether it pings phones, which cannot be reached for long when nobody does.
    #[must_use]
    pub fn keeps_alive(&self) -> bool {
        self.crossing.next_ping().is_some()
    }

    /// An ordinal for a branch: of no tag or leg, and of no transaction that still runs.
    pub(crate) fn fresh_branch(&mut self) -> u16 {
        loop {
            let ordinal = self.crossing.fresh_ordinal();
            if self.local.client_txs.iter().all(|client_tx| client_tx.branch() != ordinal) {
                return ordinal;
            }
        }
    }
}

pub(crate) fn of_registrar(call: &Call) -> Option<&ApplicationState> {
    call.crossing.applications.iter().find(|state| state.index == REGISTRAR)
}
