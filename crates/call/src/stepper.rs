//! A step under way: the call, and what the step has collected so far.
//!
//! A function that sends SIP or joins several parts takes the whole [`Stepper`]. Any other should
//! be a method of the state that it changes, and is handed an [`Env`] and the [`Outbox`].
//!
//! No transaction is removed before the step is over, so that an index into one stays good.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use servlet::EndReason;
use sip_message::StatusCode;
use vocab::{Instant, Peer};

use crate::io::cdr::Cdr;
use crate::io::outbox::Outbox;
use crate::message::destination::Destination;
use crate::query::Known;
use crate::setting::meter::Meter;
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::news::News;

/// A step under way.
pub(crate) struct Stepper<'a> {
    pub(crate) call: &'a mut Call,
    pub(crate) env: Env<'a>,
    /// The dialog that the request names was found, and its identifiers are those of who has it.
    pub(crate) is_aimed: bool,
    /// The call has outlived its tenant, and must reach nothing of the next one with that domain.
    pub(crate) is_of_former_customer: bool,
    /// How the phone that has that dialog is reached.
    pub(crate) aimed_at: Option<Destination>,
    /// What the engine knows of payers and their calls.
    pub(crate) meter: Option<&'a dyn Meter>,
    /// The Contact of the 3xx that is this step's input.
    pub(crate) redirection: Option<Bytes>,
    pub(crate) effects: Outbox,
    /// The media stage follows the SIP work of this step.
    pub(crate) has_media: bool,
    /// A refused request is sent again with the same body, as after a challenge or a 422.
    pub(crate) resends_request: bool,
    /// Where the response that is worked came from.
    pub(crate) heard: Option<Peer>,
    /// Sessions that ended in this step, of which their applications have not heard.
    pub(crate) ended: Vec<Ended>,
    /// What is to be written down of them.
    pub(crate) accounts: Vec<Cdr>,
    /// Who has ended them; empty if that follows from the input.
    pub(crate) ended_by: Bytes,
    /// When they really ended, if that was before this step.
    pub(crate) ended_at: Option<Instant>,
    /// Callers whose first INVITE was refused in this step: their legs end, if they have not.
    pub(crate) refused: Vec<(u16, StatusCode)>,
    /// The request was refused because it met another offer. It has a transaction, but says nothing
    /// about the session.
    pub(crate) has_glared: bool,
    /// [`Setting::may_be_replaced`], but for a trial of what the call would do without it.
    pub(crate) may_be_replaced: bool,
    /// [`Setting::stored_by`], which the setting of a tenant lacks.
    pub(crate) stored_by: vocab::SiteId,
    /// [`Setting::dead_trunks`], which the setting of a tenant lacks.
    pub(crate) dead_trunks: &'a BTreeSet<String>,
    /// What the applications of the chain have yet to hear.
    pub(crate) news: VecDeque<News>,
}

/// A session that ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ended {
    pub(crate) leg: u16,
    pub(crate) application: u16,
    pub(crate) why: EndReason,
}

impl Stepper<'_> {
    pub(crate) fn known(&self) -> Known<'_> {
        let Self { call, env: Env { setting, .. }, is_aimed, heard, .. } = self;
        Known { call, setting, is_aimed: *is_aimed, heard }
    }
}

/// A step in which nothing has happened yet.
pub(crate) fn stepper<'a>(call: &'a mut Call, now: Instant, setting: &'a Setting) -> Stepper<'a> {
    let may_have_copy = |since| call.crossing.begun_at < since || call.crossing.may_have_woken();
    let may_be_replaced =
        setting.may_be_replaced || setting.site_in_doubt_since.is_some_and(may_have_copy);
    let dead_trunks = &setting.dead_trunks;
    let of_tenant = setting.of_tenant(&call.crossing.tenant);
    let is_of_former_customer =
        !call.crossing.legs.is_empty() && of_tenant.has_changed_hands(call.crossing.begun_at, now);
    let setting = if is_of_former_customer { setting } else { of_tenant };
    Stepper {
        env: Env { key: call.key, now, setting },
        is_of_former_customer,
        call,
        is_aimed: false,
        aimed_at: None,
        meter: None,
        redirection: None,
        effects: Outbox::default(),
        has_media: false,
        resends_request: false,
        heard: None,
        ended: Vec::new(),
        accounts: Vec::new(),
        ended_by: Bytes::new(),
        ended_at: None,
        refused: Vec::new(),
        has_glared: false,
        may_be_replaced,
        stored_by: setting.stored_by,
        dead_trunks,
        news: VecDeque::new(),
    }
}
