//! Tells applications, phones and the history that a transfer has put another party at a leg.
//!
//! The header [`CONNECTED`] takes that news through hairpins, so each record of a call has it. A
//! carrier is told nothing, because it bills by an asserted identity.

use bytes::Bytes;
use interface::identity::{CONNECTED, TRANSFER};
use interface::protocol::Happened;
use interface::{CALLER, EventKind, Waypoint};
use sip_message::{Method, NameAddr};

use super::dial::shown_as;
use super::parties::Parties;
use crate::dialog::leg::ANONYMOUS;
use crate::message::header_rules::Edit;
use crate::state::chain::To;
use crate::state::crossing::Crossing;
use crate::state::journal::words::Spelling;
use crate::state::news::News;

impl Crossing {
    /// Whether one party of the call is kept from knowing another.
    pub(super) fn hides_party(&self) -> bool {
        self.legs.iter().any(|leg| leg.hides_caller)
    }
}

impl Parties<'_, '_> {
    /// Tells all that is behind a leg who is at that leg now.
    pub(super) fn introduce(&mut self, leg: u16, is_hidden: bool) -> Option<()> {
        let party = self.address_at(leg, is_hidden)?;
        if let Some(sound) = &mut self.call.crossing.sound {
            sound.forget_dtmf(leg);
        }
        self.tell_applications(leg, &party);
        for partner in self.all.partners_of(leg) {
            self.show(partner, &party);
        }
        Some(())
    }

    /// Lets the party at a leg meet the transferred caller of this record, if the two talk.
    pub(super) fn meet_newcomer(&mut self, leg: u16) {
        if self.partner_of_newcomer() == Some(leg) {
            self.meet_partner_of_newcomer();
        }
    }

    pub(super) fn meet_partner_of_newcomer(&mut self) -> Option<()> {
        let newcomer = self.call.crossing.journal.newcomer?;
        self.meet(newcomer, self.partner_of_newcomer()?, self.call.crossing.hides_party())
    }

    fn partner_of_newcomer(&self) -> Option<u16> {
        let leg = self.call.crossing.journal.newcomer?;
        let (at, name) = self.all.find(To::Leg { leg })?;
        self.all.talks_with(at, &name)
    }

    /// The party at `new` begins to talk with `partner`.
    pub(super) fn meet(&mut self, new: u16, partner: u16, is_hidden: bool) -> Option<()> {
        let party = self.address_at(partner, is_hidden)?;
        self.show(new, &party);
        // The events of an older leg are in the conversation of the transferor.
        let crossing = &mut self.call.crossing;
        if crossing.journal.newcomer == Some(new) && crossing.journal.follows(new) && partner < new
        {
            let address = NameAddr::parse(&shown_as(crossing.leg(partner)?, &self.env)).ok()?;
            let name = Spelling::of(None, self.env.setting).party(&address.uri);
            let step = Waypoint::new("transfer", name).outcome("answered");
            crossing.journal.note_waypoint(TRANSFER, step);
        }
        Some(())
    }

    /// The leg `name` of the transfer application has answered.
    pub(super) fn on_transfer_answered(&mut self, at: usize, name: &str) -> Option<()> {
        let caller = *self.all.phones(at, CALLER).first()?;
        let crossing = &mut self.call.crossing;
        if crossing.journal.newcomer == Some(caller) {
            crossing.leg_mut(caller)?.answered_at.get_or_insert(self.env.now);
        }
        let To::Leg { leg } = self.all.members[at].end(name)?.to else { return None };
        // A target that has named its party has been introduced already.
        if crossing.leg(leg)?.connected.is_empty() {
            self.tell_applications(leg, &self.address_at(leg, false)?);
        }
        Some(())
    }

    fn address_at(&self, leg: u16, is_hidden: bool) -> Option<Bytes> {
        let leg = self.call.crossing.leg(leg)?;
        if is_hidden || leg.withholds_number() {
            return Some(ANONYMOUS.into());
        }
        Some(shown_as(leg, &self.env))
    }

    fn tell_applications(&mut self, leg: u16, party: &Bytes) {
        for (at, near) in self.all.behind(leg) {
            let member = self.all.member(at);
            if near == CALLER
                && member.name != TRANSFER
                && let Some(first) = &mut member.first
            {
                first.new_caller = party.clone();
            }
            // The event is stored only for an application that is known to want it.
            let application = self.env.setting.deployed(&member.name);
            if application.is_some_and(|it| it.events.contains(&EventKind::Replaced)) {
                let party = String::from_utf8_lossy(party).into();
                self.all.queue(at, Happened::Replaced { leg: near, party }, &self.env);
            }
        }
    }

    /// Names the party in all further messages of a leg. A callee that rings is told at once.
    fn show(&mut self, id: u16, party: &Bytes) -> Option<()> {
        let leg = self
            .call
            .crossing
            .leg_mut(id)
            .filter(|leg| leg.trunk.is_empty() || leg.is_hairpin())?;
        leg.edits.retain(|edit| edit.name != CONNECTED);
        leg.edits.push(Edit { name: CONNECTED.into(), value: Some(party.clone()) });
        self.update_display(id)
    }

    /// Tells a callee that rings only now of a transfer which came after its INVITE.
    pub(super) fn on_ringing(&mut self, id: u16) -> Option<()> {
        let crossing = &self.call.crossing;
        let is_transferred =
            crossing.journal.newcomer.is_some() || !crossing.legs.first()?.connected.is_empty();
        let has_party = crossing.leg(id)?.edits.iter().any(|edit| edit.name == CONNECTED);
        let mut client_txs = self.call.local.client_txs.iter();
        let is_told = client_txs.any(|it| it.leg == id && *it.method() == Method::Update);
        if is_transferred && has_party && !is_told {
            self.update_display(id);
        }
        Some(())
    }

    fn update_display(&mut self, id: u16) -> Option<()> {
        let leg = self.call.crossing.leg(id)?;
        if leg.is_opening_callee() && leg.has_rung() && (leg.is_hairpin() || leg.is_update_allowed)
        {
            self.news.push_back(News::Shown { leg: id, fork: leg.dialogs.last()?.fork });
        }
        Some(())
    }
}
