//! The copies of a tap. They belong to calls and not to sessions, so that one connection lasts
//! while its phone is linked with one party after the other.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Mutex;

use call::media::order::{Flow, Order};
use tokio::sync::{mpsc, watch};

use super::rtp_receiver::RtpReceiver;
use super::stream::{self, Phone};
use super::task::{Outcome, Running, lock};

/// Calls that one pulse names, so that it fits a packet.
const NEWS_MAX: usize = 32;

/// The call, and the verb. An older engine names no verb, and has one copy for each party.
type Name = (String, Result<u32, Place>);
/// Session and tag.
type Place = (String, &'static str);

pub(super) struct Streams {
    ca_file: Option<PathBuf>,
    all: Mutex<BTreeMap<Name, Entry>>,
}

struct Entry {
    to: String,
    place: Place,
    running: Running,
    phones: mpsc::UnboundedSender<Phone>,
    flow: watch::Sender<Flow>,
}

fn place_of(order: &Order) -> Place {
    (order.session.clone(), crate::ng::tag(order.party))
}

fn name_of(order: &Order) -> Name {
    (order.call().into(), order.verb.as_ref().map(|verb| verb.id).ok_or_else(|| place_of(order)))
}

impl Streams {
    pub(super) fn new(ca_file: Option<PathBuf>) -> Self {
        Self { ca_file, all: Mutex::default() }
    }

    /// Begins a copy, or leads it to the session of this order.
    pub(super) fn order(
        &self,
        order: &Order,
        to: &str,
        ear: &RtpReceiver,
    ) -> impl Future<Output = Outcome> + use<> {
        let (mut all, name, place) = (lock(&self.all), name_of(order), place_of(order));
        let verb = order.verb.as_deref().cloned().unwrap_or_default();
        // A site or a release that had the call before may have left copies that it does not know.
        all.retain(
            |its, it| if *its == name { it.to == to } else { it.place != place || it.to != to },
        );
        for other in all.values().filter(|it| it.place == place && verb.flow != Flow::Off) {
            other.flow.send_replace(Flow::Off);
        }
        let entry = all.entry(name).or_insert_with(|| {
            let ((phones, moves), flow) = (mpsc::unbounded_channel(), watch::Sender::default());
            let running = stream::start(
                to.into(),
                verb.clone(),
                self.ca_file.clone(),
                moves,
                flow.subscribe(),
            );
            Entry { to: to.into(), place: place.clone(), running, phones, flow }
        });
        entry.place = place;
        entry.flow.send_replace(verb.flow);
        // A copy that has ended reports that below.
        drop(entry.phones.send(Phone::of(ear)));
        entry.running.outcome()
    }

    /// How the copy stands now. The call learns that, so it is no news any more.
    pub(super) fn tell(&self, order: &Order) -> Option<Outcome> {
        let mut all = lock(&self.all);
        let outcome = all.get_mut(&name_of(order))?.running.take_news()?;
        if outcome.is_err() && order.verb.is_none() {
            all.remove(&name_of(order));
        }
        Some(outcome)
    }

    pub(super) fn end(&self, order: &Order) {
        let (name, place) = (name_of(order), place_of(order));
        lock(&self.all).retain(|its, it| {
            *its != name && (it.place != place || its.1.is_ok() && name.1.is_ok())
        });
    }

    pub(super) fn end_session(&self, session: &str) {
        lock(&self.all).retain(|name, it| name.1.is_ok() || it.place.0 != session);
    }

    /// The keys of calls that have yet to learn something about a copy. They take turns, so that
    /// calls which have vanished keep no other one waiting.
    pub(super) fn news(&self) -> Vec<String> {
        let all = lock(&self.all);
        let changed = all.iter().filter(|(_, entry)| entry.running.has_news());
        let keys: Vec<_> = changed.filter_map(|((call, _), _)| call.split('-').next()).collect();
        let first = super::rtp::random() as usize % keys.len().max(1);
        keys.iter()
            .cycle()
            .skip(first)
            .take(NEWS_MAX.min(keys.len()))
            .map(|&it| it.into())
            .collect()
    }

    pub(super) fn prune(&self) {
        lock(&self.all).retain(|_, entry| !entry.running.is_over());
    }
}
