//! Keeps a meter for each phone at a relay, and tells the quality of its sound as events.
//!
//! The readings come with the counts that `missing_rtp` asks for, and with the reply to the end of
//! a session. So a relay that dies takes only its last seconds with it.

use vocab::Instant;

use super::Media;
use super::order::Done;
use crate::io::quality::Quality;
use crate::message::sdp::reader::Sdp;
use crate::state::media::{Aim, Session};
use crate::state::meter::{Arrivals, Meter, Stretch};

/// RFC 3551 §4.2.
const USUAL_PACKET_MS: u16 = 20;

impl Media<'_> {
    /// Begins and ends meters, and returns the stretches that are over.
    pub(crate) fn tend_meters(&mut self) -> Vec<Quality> {
        self.begin_meters();
        let mut told = Vec::new();
        for mut meter in std::mem::take(&mut self.sound.meters) {
            let mut orders = self.sound.orders.iter().filter(|it| it.session == meter.session);
            let awaits_reading = orders.any(|it| matches!(it.aim, Aim::Delete | Aim::Silence));
            if self.sound.session(meter.session).is_some() {
                meter.was_held |= !self.is_talking(meter.leg);
                if meter.is_stretch_over() {
                    told.extend(meter.end_stretch());
                }
            } else if awaits_reading {
                meter.ended_at.get_or_insert(self.env.now);
            } else {
                told.extend(meter.end_stretch());
                continue;
            }
            self.sound.meters.push(meter);
        }
        told
    }

    fn begin_meters(&mut self) {
        for leg in &self.crossing.legs {
            let Some(id) = self.sound.between(leg.id, leg.peer).map(|it| it.id) else { continue };
            if self.sound.meters.iter().any(|meter| meter.leg == leg.id && meter.session == id) {
                continue;
            }
            let mut entries = self.crossing.journal.entries.iter();
            let Some(entry) = entries.find(|entry| entry.leg == leg.id) else { continue };
            let Some(session) = self.settled_session(leg.id) else { continue };
            let meter = Meter {
                leg: leg.id,
                session: id,
                is_party_a: session.a == leg.id,
                trunk: entry.bill.as_ref().map(|bill| bill.trunk.clone()).unwrap_or_default(),
                packet_ms: self.packet_ms(leg.id, &session),
                relay: session.relay,
                last: None,
                read_at: self.env.now,
                late_ms: 0,
                ended_at: None,
                was_held: false,
                at_edges: Arrivals::default(),
                within: Arrivals::default(),
                as_heard: None,
                loss_out: None,
                stretch: Stretch::default(),
            };
            self.sound.meters.push(meter);
        }
    }

    /// A phone may make pauses only if both offer and answer allow them.
    fn packet_ms(&self, leg: u16, session: &Session) -> u16 {
        let audio_for = |leg| Sdp(&self.sound.known(leg)?.sent).audio();
        if session.legs().filter_map(audio_for).all(allows_pauses) {
            return 0;
        }
        let asked = audio_for(leg).and_then(|audio| audio.attributes("ptime").next()?.parse().ok());
        asked.unwrap_or(USUAL_PACKET_MS)
    }

    /// Takes the readings that a reply about a session has.
    pub(super) fn read_meters(&mut self, session: u32, done: &Done, asked_at: Instant) {
        let Some([of_a, of_b]) = done.readings.as_deref() else { return };
        let mut meters: Vec<_> =
            self.sound.meters.iter_mut().filter(|meter| meter.session == session).collect();
        for meter in &mut meters {
            let (own, other) = if meter.is_party_a { (of_a, of_b) } else { (of_b, of_a) };
            meter.read(asked_at, self.env.now, own);
            meter.as_heard = other.report;
        }
        if let [one, other] = &mut meters[..] {
            one.loss_out = other.loss_behind_relay();
            other.loss_out = one.loss_behind_relay();
        }
    }
}

/// Comfort noise (RFC 3389), the DTX of Opus (RFC 7587 §6.1), and annex B of G.729, which is on
/// unless it is turned off (RFC 4856 §2.1.9).
fn allows_pauses(audio: Sdp<'_>) -> bool {
    let formats = audio.media().map_or("", |media| media.formats);
    let has_format = |wanted| formats.split_ascii_whitespace().any(|format| format == wanted);
    let has_option = |option| audio.attributes("fmtp").any(|line| line.contains(option));
    has_format("13")
        || audio.rtpmaps().any(|(_, name)| name.starts_with("CN/"))
        || has_option("usedtx=1")
        || has_format("18") && !has_option("annexb=no")
}
