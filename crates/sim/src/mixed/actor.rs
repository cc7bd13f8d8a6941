//! What a workload is made of: actors outside the deployment, each with an address of its own.

use std::net::SocketAddr;
use std::time::Duration;

use call::{Heard, Question, Told};
use interface::Value;
use sip_message::Bytes;

use super::faults::Script;
use super::judge::{Activity, Cover, Rule};
use super::layout::{Layout, phone_address};
use super::report::{Complaint, Report};
use super::setup::Setup;
use super::truth::Truth;
use crate::rng::Rng;

/// Phones, a carrier or a service that belong together, and that judge what they hear.
pub(super) trait Actor {
    /// A datagram has come to one of its phones.
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes);

    /// Does what is due, and sends what its phones have to send. It follows every other input.
    fn act(&mut self, stage: &mut Stage<'_>);

    /// When [`Self::act`] has something to do. The run ends when no actor has.
    fn wake_at(&self) -> Option<Duration>;

    /// Shows each thing that it has at the sites, and what its phones are doing with that.
    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity));

    /// A question whose body has its number as `actor`. Returns the reply.
    fn serve(&mut self, _stage: &mut Stage<'_>, _question: &Question, _body: &Value) -> Value {
        Value::Null
    }

    /// The answer to [`Deed::Tell`].
    fn answered(&mut self, _stage: &mut Stage<'_>, _ticket: u64, _heard: &Heard) {}

    /// What each of its users has noticed, which a fault must not change.
    fn stories(&self) -> Vec<String> {
        Vec::new()
    }
}

/// What an actor does to the world.
#[derive(Debug)]
pub(super) enum Deed {
    Send {
        from: SocketAddr,
        to: SocketAddr,
        bytes: Bytes,
        is_stream: bool,
    },
    /// A request to the admin API of a site. The upper half of its ticket is the actor's number.
    Tell(usize, Box<Told>),
    /// A call was answered and hung up, so it must have a bill.
    Billable(super::bills::Billable),
    /// What the directory of a site tells its engine.
    #[cfg(test)]
    Directory(usize, Box<host::Input>),
}

/// The world, as one actor meets it at one moment.
pub(super) struct Stage<'a> {
    pub(super) now: Duration,
    pub(super) truth: &'a Truth,
    /// The site that the input came from. An answer of a balancer's own has none.
    pub(super) speaker: Option<usize>,
    pub(super) report: &'a mut Report,
    pub(super) deeds: Vec<Deed>,
    /// Each with its excuse.
    pub(super) complaints: Vec<(Complaint, Option<super::judge::Excuse>)>,
}

impl Stage<'_> {
    /// Notes that the input at hand was about this thing.
    pub(super) fn touch(&self, cover: &mut Cover) {
        if let Some(site) = self.speaker {
            cover.hear(self.now, self.truth, site);
        }
    }

    pub(super) fn send_all(&mut self, agent: &mut user_agent::UserAgent) {
        let (from, is_stream) = (agent.local, agent.transport != "udp");
        let all = agent.take_outputs().into_iter();
        self.deeds.extend(all.map(|(to, bytes)| Deed::Send { from, to, bytes, is_stream }));
    }

    pub(super) fn complain(&mut self, cover: &Cover, rule: Rule, what: String) {
        self.complaints.push((Complaint { at: self.now, rule, what }, cover.excuse(rule)));
    }
}

/// Where workloads put their actors, and what those need in the configuration of the sites.
pub(super) struct Cast<'a> {
    pub(super) rng: &'a mut Rng,
    pub(super) layout: &'a Layout,
    pub(super) script: &'a Script,
    pub(super) setup: Setup,
    /// Each with the balancer that is nearest to it.
    pub(super) actors: Vec<(Box<dyn Actor>, usize)>,
}

/// The place of an actor that is being made.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seat {
    pub(super) number: usize,
    pub(super) side: usize,
}

impl Seat {
    pub(super) fn phone(self, phone: usize) -> SocketAddr {
        phone_address(self.number, phone)
    }
}

impl<'a> Cast<'a> {
    pub(super) fn new(rng: &'a mut Rng, layout: &'a Layout, script: &'a Script) -> Self {
        Self { rng, layout, script, setup: Setup::default(), actors: Vec::new() }
    }

    pub(super) fn add<A: Actor + 'static>(&mut self, make: impl FnOnce(&mut Self, Seat) -> A) {
        let side = self.rng.below(self.layout.balancers() as u64) as usize;
        let actor = make(self, Seat { number: self.actors.len(), side });
        self.actors.push((Box::new(actor), side));
    }

    pub(super) fn moment(&mut self) -> Duration {
        self.script.moment(self.rng)
    }
}
