//! Checks that sound passes after phones have moved to another session (decision 27).
//!
//! The relay is asked what it receives of each phone, and whoever asks it mends what can be mended.
//! The check begins anew after each offer and answer in such a session, because a phone that was
//! on hold during the move is first heard when it resumes. Silence ends no call.

use std::time::Duration;

use vocab::Instant;

use super::Media;
use super::order::{Done, Reception, SoundCheck, Task};
use super::sessions::DISAGREED;
use crate::dialog::leg::LegState;
use crate::io::outside::NoticeKind;
use crate::message::sdp::reader::Sdp;
use crate::setting::media::Profile;
use crate::state::media::{Aim, Session};

/// Phones have this long to send their first packets.
const FIRST_AFTER: Duration = Duration::from_millis(300);
/// The pause while the relay is brought in step with a phone's SRTP.
const MEND_EVERY: Duration = Duration::from_millis(100);
/// SRTP is brought in step only so soon after an offer or an answer, as that must end within 3 s.
const FRESH_FOR: Duration = Duration::from_millis(1_500);
/// So many re-INVITEs give it more time. Each is enough for about ten hours of a call.
const REFRESHES_MAX: u8 = 5;
/// The pause while a phone has yet to be heard.
const WAIT_EVERY: Duration = Duration::from_secs(1);
/// The pause of an older check in a call that has no SRTP to mend. The calls of a
/// whole relay are checked together, while others still wait for their move.
const WAIT_UNENCRYPTED_EVERY: Duration = Duration::from_secs(4);
/// A call without sound for this long is silent. A muted phone has sent RTCP by then (RFC 3550
/// §6.2).
const SILENT_AFTER: Duration = Duration::from_secs(10);
/// The pause after that time.
const WATCH_EVERY: Duration = Duration::from_secs(2);

/// What a check has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Finding {
    /// Each phone is heard.
    Sound,
    /// A phone sends no audio, as on hold or on mute.
    Pause,
    /// The same of a phone with SRTP, whose next packets the relay may reject.
    EncryptedPause,
    /// The relay rejects what a phone sends.
    Rejected,
    /// A phone still sends to a session that is gone.
    Stranded,
    /// Neither RTP nor RTCP of any phone reaches the relay.
    Unreached,
}

impl Finding {
    fn fault(self) -> Option<&'static str> {
        match self {
            Self::Sound | Self::Pause | Self::EncryptedPause => None,
            Self::Rejected => Some("the relay cannot decrypt what a phone sends"),
            Self::Stranded => Some("a phone has not accepted the re-INVITE"),
            Self::Unreached => Some("no packet arrives there; check its address and RTP ports"),
        }
    }

    /// The time until the next check, if there is one.
    fn pause(self, is_fresh: bool, is_late: bool, has_srtp: bool) -> Option<Duration> {
        match (self, is_late) {
            (Self::Sound, _) | (Self::Pause, true) => None,
            (Self::Rejected, _) if is_fresh => Some(MEND_EVERY),
            (Self::Pause | Self::Unreached, false) if !is_fresh && !has_srtp => {
                Some(WAIT_UNENCRYPTED_EVERY)
            }
            (_, false) => Some(WAIT_EVERY),
            (_, true) => Some(WATCH_EVERY),
        }
    }
}

impl Session {
    /// How the check of its sound stands.
    pub(super) fn sound_check(&self, now: Instant) -> SoundCheck {
        if self.checked_since.is_some_and(|since| now.since(since) < FRESH_FOR) {
            SoundCheck::Fresh
        } else if self.is_silent {
            SoundCheck::Silent
        } else {
            SoundCheck::Open
        }
    }
}

impl Media<'_> {
    /// Begins the check of a session anew, if phones have moved to it.
    pub(super) fn begin_sound_check(&mut self, id: u32) {
        let now = self.env.now;
        if let Some(session) = self.sound.session(id)
            && session.is_moved
        {
            session.checked_since = Some(now);
            session.check_at = Some(now + FIRST_AFTER);
        }
    }

    /// Orders the checks that are due.
    pub(super) fn order_sound_checks(&mut self) {
        let now = self.env.now;
        for at in 0..self.sound.sessions.len() {
            if self.sound.sessions[at].check_at.take_if(|due| *due <= now).is_none() {
                continue;
            }
            let session = self.sound.sessions[at].clone();
            let mut orders = self.sound.orders.iter();
            if !orders.any(|order| order.is_sound_check() && order.session == session.id) {
                self.order(Aim::Listen, 0, (&session, session.a), Task::Check);
            }
        }
    }

    /// Takes what the relay receives. An older engine does not tell, which ends the check.
    pub(super) fn on_sound_checked(&mut self, id: u32, done: &Done) -> Option<()> {
        let now = self.env.now;
        let checked = self.sound.session(id)?.clone();
        let reception = done.reception?;
        let finding = self.finding(&checked, reception);
        let is_fresh = checked.sound_check(now) == SoundCheck::Fresh;
        let is_late = checked.is_silent || now.since(checked.checked_since?) >= SILENT_AFTER;
        let has_srtp =
            checked.legs().any(|leg| self.sound.phone(leg).profile == Some(Profile::Srtp));
        if finding == Finding::Sound && is_fresh {
            self.report_unheard_trunk(&checked);
        }
        self.seek_held(&checked, reception, is_fresh);
        let is_refreshed = !is_fresh && self.refresh_rejected(id, reception).is_some();
        let fault =
            if checked.is_silent || is_late && !is_refreshed { finding.fault() } else { None };
        let session = self.sound.session(id)?;
        session.is_silent = fault.is_some();
        let next_at = finding.pause(is_fresh, is_late, has_srtp).map(|pause| now + pause);
        session.check_at = session.check_at.or(next_at);
        if finding == Finding::Sound {
            session.refreshes = 0;
        }
        if let Some(why) = fault
            && !checked.is_silent
        {
            let text = format!("no sound since the move to relay `{}`: {why}", checked.relay);
            self.notice(NoticeKind::Away, text);
        }
        Some(())
    }

    /// Has a phone whose packets are rejected offered its session again, unless that is under way
    /// or was done too often.
    fn refresh_rejected(&mut self, id: u32, reception: [Reception; 2]) -> Option<()> {
        let session = self.sound.session(id)?;
        let mut legs = session.legs().zip(reception);
        let (leg, _) = legs.find(|(_, reception)| *reception == Reception::Rejected)?;
        if session.refreshes >= REFRESHES_MAX || self.sound.phone(leg).agreed != id {
            return None;
        }
        self.sound.phone(leg).agreed = DISAGREED;
        self.sound.session(id)?.refreshes += 1;
        Some(())
    }

    fn finding(&mut self, session: &Session, reception: [Reception; 2]) -> Finding {
        let legs = session.legs();
        let phones: Vec<_> = legs.map(|leg| self.sound.phone(leg).clone()).collect();
        let reception = &reception[..phones.len()];
        let is_talking = phones.iter().all(|phone| {
            let leg = self.crossing.leg(phone.leg);
            leg.is_some_and(|leg| leg.state == LegState::Confirmed)
                && (phone.sent.is_empty() || phone.takes_audio() && Sdp(&phone.sent).takes_audio())
        });
        // Phones that refuse their first relay go on sending to each other.
        let is_direct = phones.iter().all(|phone| phone.agreed == 0);
        let awaits_srtp = phones.iter().zip(reception).any(|(phone, reception)| {
            phone.profile == Some(Profile::Srtp) && *reception != Reception::Heard
        });
        if reception.iter().all(|it| *it == Reception::Heard) {
            Finding::Sound
        } else if reception.contains(&Reception::Rejected) {
            Finding::Rejected
        } else if !is_talking || is_direct {
            Finding::Pause
        } else if phones.iter().any(|phone| ![session.id, DISAGREED].contains(&phone.agreed)) {
            Finding::Stranded
        } else if reception.iter().all(|it| *it == Reception::Nothing) {
            Finding::Unreached
        } else if awaits_srtp {
            Finding::EncryptedPause
        } else {
            Finding::Pause
        }
    }
}
