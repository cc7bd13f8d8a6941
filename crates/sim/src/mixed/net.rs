//! The network and the clock of the mixed world: what is on its way, and when it arrives.

use std::fmt;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use call::{Heard, Question};
use sip_message::Bytes;
use vocab::{Instant, SiteId, TokenSecret};

use super::bills::Bills;
use super::faults::Episode;
use super::layout::{Layout, PLACES, Place};
use super::planted::Bug;
use super::report::Report;
use super::timetable::Timetable;
use super::truth::Truth;
use crate::rng::Rng;
use crate::trace::Trace;

#[derive(Clone, Debug)]
pub(super) struct Datagram {
    pub(super) from: SocketAddr,
    pub(super) to: SocketAddr,
    pub(super) bytes: Bytes,
    /// The site that wrote it. Only the judge reads this.
    pub(super) speaker: Option<usize>,
}

/// What arrives at a place.
#[derive(Debug)]
pub(super) enum Mail {
    Datagram(Datagram),
    /// A message over a phone's connection.
    Stream(Datagram),
    Host(Box<host::Input>),
    Balancer(Box<balancer::Input>),
    /// The time has come at which the process wants to be woken.
    Wake,
    /// The disk of a site has the CDRs of this batch. A kill before that loses them.
    Synced(u64, Vec<(call::Cdr, vocab::Epoch)>),
    /// The process reads its secret again.
    Reload,
    /// A site tries to connect to this other one.
    Dial(usize),
    /// A balancer orders a site to wake the calls of a home.
    Activate {
        by: usize,
        home: SiteId,
    },
    /// A site asks a service.
    Question(usize, Box<Question>),
    /// A site answers a program.
    Heard(usize, u64, Heard),
}

#[derive(Debug)]
pub(super) enum Event {
    /// For this life of the process; for any life where there is none.
    Arrive(Place, Option<u64>, Mail),
    WakeActor(usize),
    /// An episode of the script begins, or ends.
    Fault(usize, bool),
    /// The judge, the links and the balancers' peers look around.
    Survey,
}

/// What all parts of the world share.
pub(super) struct Net {
    pub(super) now: Duration,
    pub(super) rng: Rng,
    pub(super) layout: Layout,
    pub(super) truth: Truth,
    pub(super) bug: Option<Bug>,
    pub(super) bills: Bills,
    pub(super) report: Report,
    pub(super) trace: Trace,
    /// When the trace shows each input of each core of a site.
    inputs_during: Range<Duration>,
    /// How often each process has been started.
    pub(super) lives: [u64; PLACES],
    /// When each process is woken next.
    pub(super) wakes: [Option<Duration>; PLACES],
    /// When which process is given another secret, in the order of the steps.
    pub(super) secrets: Vec<(Duration, Place, TokenSecret)>,
    /// The messages that phones, programs and the first site have sent.
    pub(super) messages: u64,
    /// A fault that begins after so many of them.
    pub(super) blow: Option<(u64, Episode)>,
    agenda: Timetable<Event>,
}

impl Net {
    pub(super) fn new(
        rng: Rng,
        layout: Layout,
        bug: Option<Bug>,
        shown: Option<Range<Duration>>,
    ) -> Self {
        Self {
            now: Duration::ZERO,
            rng,
            layout,
            truth: Truth::new(layout),
            bug,
            bills: Bills::default(),
            report: Report::default(),
            trace: Trace::new(shown.is_some()),
            inputs_during: shown.unwrap_or_default(),
            lives: [0; PLACES],
            wakes: [None; PLACES],
            secrets: Vec::new(),
            messages: 0,
            blow: None,
            agenda: Timetable::new(),
        }
    }

    /// The secret that the configuration of a process has now.
    pub(super) fn secret(&self, place: Place) -> TokenSecret {
        let given = self.secrets.iter().rfind(|(at, whom, _)| *whom == place && *at <= self.now);
        given.map_or_else(|| TokenSecret::new([38; 32]), |(.., secret)| secret.clone())
    }

    pub(super) fn is_blow_due(&self) -> bool {
        self.blow.as_ref().is_some_and(|(after, _)| *after <= self.messages)
    }

    pub(super) fn at(&mut self, at: Duration, event: Event) {
        self.agenda.add(at.max(self.now), event);
    }

    /// Moves the clock to the next event.
    pub(super) fn next(&mut self) -> Option<Event> {
        let (at, event) = self.agenda.next()?;
        self.now = at;
        Some(event)
    }

    /// Gives something to the present life of a process, after a time.
    pub(super) fn give(&mut self, after: Duration, to: Place, mail: Mail) {
        self.at(self.now + after, Event::Arrive(to, Some(self.lives[to.index()]), mail));
    }

    /// Carries something over the network, unless the way is cut. Each way keeps the order.
    pub(super) fn carry(&mut self, from: Place, to: Place, mail: Mail) {
        let is_outer = from == Place::Outside || to == Place::Outside;
        let is_lost = is_outer
            && !matches!(mail, Mail::Stream(_))
            && self.layout.loss > 0
            && self.rng.chance(self.layout.loss);
        if self.truth.flows(from, to) && !is_lost {
            self.at(self.now + self.layout.delay(from, to), Event::Arrive(to, None, mail));
        }
    }

    /// What the clock of a process shows. No two lives of any processes count from one moment.
    pub(super) fn clock(&self, place: Place) -> Instant {
        self.origin(place) + self.now
    }

    fn origin(&self, place: Place) -> Instant {
        Instant((1 << 50) + ((self.lives[place.index()] * 8 + place.index() as u64) << 44))
    }

    /// A process wants to be woken then, by its own clock. An earlier wake does no harm.
    pub(super) fn wake_at(&mut self, place: Place, at: Instant) {
        let wanted = at.since(self.origin(place)).max(self.now);
        if at != Instant::NEVER && self.wakes[place.index()].is_none_or(|set| wanted < set) {
            self.wakes[place.index()] = Some(wanted);
            self.give(wanted - self.now, place, Mail::Wake);
        }
    }

    pub(super) fn note_input(&mut self, place: Place, input: &host::CoreInput) {
        if self.inputs_during.contains(&self.now) {
            self.note(format_args!("{place} takes {input:?}"));
        }
    }

    pub(super) fn note(&mut self, line: fmt::Arguments<'_>) {
        self.trace.note(Instant(0) + self.now, line);
    }
}
