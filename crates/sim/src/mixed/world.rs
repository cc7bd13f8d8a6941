//! The loop of the mixed world: it takes events in the order of time, plays the faults, and lets
//! the judge follow.

use std::collections::VecDeque;
use std::time::Duration;

use call::{Question, Replied};
use interface::Value;

use super::Outcome;
use super::actor::{Actor, Deed, Stage};
use super::faults::{Episode, Fault, Script};
use super::fronts::Fronts;
use super::layout::{PLACES, Place, phone_at};
use super::net::{Datagram, Event, Mail, Net};
use super::report::Complaint;
use super::setup::Setup;
use super::sites::Sites;

const SURVEY_EVERY: Duration = Duration::from_millis(100);
/// The bytes of a message that a trace shows besides its first line.
const SHOWN: [&str; 4] = ["CSeq:", "Session-Expires:", "Reason:", "Warning:"];

pub(super) struct Simulation {
    net: Net,
    sites: Sites,
    fronts: Fronts,
    /// Each with its side, and the time for which it has asked to be woken.
    actors: Vec<(Box<dyn Actor>, usize, Option<Duration>)>,
    episodes: Vec<Episode>,
    /// What waits for each paused process, and how many datagrams are among it.
    waiting: [(VecDeque<Mail>, usize); PLACES],
    /// Which processes have been started and not killed.
    is_started: [bool; PLACES],
    surveys: u64,
    complaints: Vec<Complaint>,
}

impl Simulation {
    pub(super) fn new(
        mut net: Net,
        setup: Setup,
        actors: Vec<(Box<dyn Actor>, usize)>,
        script: &Script,
    ) -> Self {
        for (number, episode) in script.episodes.iter().enumerate() {
            net.at(episode.from, Event::Fault(number, true));
            net.at(episode.until, Event::Fault(number, false));
        }
        for (at, place, _) in net.secrets.clone() {
            net.at(at, Event::Arrive(place, None, Mail::Reload));
        }
        net.at(Duration::ZERO, Event::Survey);
        Self {
            net,
            sites: Sites::new(setup),
            fronts: Fronts::default(),
            actors: actors.into_iter().map(|(actor, side)| (actor, side, None)).collect(),
            episodes: script.episodes.clone(),
            waiting: Default::default(),
            is_started: [false; PLACES],
            surveys: 0,
            complaints: Vec::new(),
        }
    }

    pub(super) fn run(mut self) -> Outcome {
        self.follow_truth();
        (0..self.actors.len()).for_each(|actor| self.play(actor, None, |_, _| ()));
        let billing = self.sites.setup.billing;
        while let Some(event) = self.net.next() {
            match event {
                Event::Arrive(place, life, mail) => self.arrive(place, life, mail),
                Event::WakeActor(actor) if self.actors[actor].2 == Some(self.net.now) => {
                    self.actors[actor].2 = None;
                    self.play(actor, None, |_, _| ());
                }
                Event::WakeActor(_) => {}
                Event::Fault(number, begins) => self.fault(number, begins),
                Event::Survey
                    if billing.is_some()
                        && !self.net.bills.have_settled(self.net.now, &self.episodes) =>
                {
                    self.survey()
                }
                Event::Survey if self.actors.iter().all(|(.., at)| at.is_none()) => break,
                Event::Survey => self.survey(),
            }
            if self.net.is_blow_due() {
                self.strike();
            }
        }
        let stories = self.actors.iter().flat_map(|(actor, ..)| actor.stories()).collect();
        self.net.bills.faults = self.episodes;
        let Net { mut report, trace, now, messages, bills, truth, .. } = self.net;
        self.complaints.extend(billing.iter().flat_map(|it| bills.judge(*it, &truth, &mut report)));
        report.lasted = now;
        Outcome { complaints: self.complaints, report, trace, messages, stories }
    }

    /// Begins the fault that was to follow the message which has just been sent.
    fn strike(&mut self) {
        let Some((_, episode)) = self.net.blow.take() else { return };
        let (number, from) = (self.episodes.len(), self.net.now);
        let until = from + episode.until;
        self.episodes.push(Episode { from, until, ..episode });
        self.net.at(until, Event::Fault(number, false));
        self.fault(number, true);
    }

    fn survey(&mut self) {
        self.net.at(self.net.now + SURVEY_EVERY, Event::Survey);
        self.net.truth.advance(self.net.now);
        self.net.bills.survey(self.net.now, &self.net.truth);
        self.survey_covers();
        self.sites.links.survey(&mut self.net);
        self.sites.probe_relays(&mut self.net);
        if let Some(codes) = &self.sites.setup.codes {
            self.sites.switches.survey(&mut self.net, codes);
        }
        self.surveys += 1;
        if self.surveys.is_multiple_of(5) {
            self.fronts.survey(&mut self.net, |site| self.sites.is_serving(site));
        }
    }

    fn survey_covers(&mut self) {
        let Net { now, truth, .. } = &self.net;
        for (actor, ..) in &mut self.actors {
            actor.covers(&mut |cover, activity| cover.survey(*now, truth, activity));
        }
    }

    fn fault(&mut self, number: usize, begins: bool) {
        let fault = self.episodes[number].fault.clone();
        self.net.note(format_args!("FAULT {} {fault}", if begins { "begins," } else { "ends," }));
        if begins {
            self.net.report.count(match fault {
                Fault::Dead(_) => "faults: kills",
                Fault::Paused(_) => "faults: pauses",
                Fault::Cut(_) => "faults: cuts",
            });
        } else if self.net.now > self.episodes[number].from + Duration::from_secs(3_600) {
            self.net.report.count("faults that lasted over an hour");
        }
        self.survey_covers();
        self.net.bills.survey(self.net.now, &self.net.truth);
        self.net.truth.change(self.net.now, &fault, begins);
        self.follow_truth();
        self.survey_covers();
    }

    /// Kills, starts and resumes the processes for which the time has come.
    fn follow_truth(&mut self) {
        for place in self.net.layout.processes() {
            let index = place.index();
            if self.net.truth.is_dead(place) && std::mem::take(&mut self.is_started[index]) {
                self.kill(place);
            } else if self.net.truth.runs(place) && !self.is_started[index] {
                self.is_started[index] = true;
                self.net.lives[index] += 1;
                match place {
                    Place::Site(site) => {
                        self.fronts.note_start(site);
                        self.sites.start(&mut self.net, site);
                    }
                    _ => self.fronts.start(&mut self.net, place),
                }
            } else if self.net.truth.runs(place) {
                let (mut waiting, _) = std::mem::take(&mut self.waiting[index]);
                waiting.iter().for_each(|mail| self.net.bills.note_stalled(self.net.now, mail));
                // A process that goes on may look at its clock first, or at its sockets.
                if !waiting.is_empty() && self.net.rng.chance(500) {
                    waiting.push_front(Mail::Wake);
                }
                waiting.into_iter().for_each(|mail| self.deliver(place, mail));
            }
        }
    }

    fn kill(&mut self, place: Place) {
        self.waiting[place.index()] = Default::default();
        self.net.wakes[place.index()] = None;
        let Place::Site(site) = place else { return };
        self.sites.kill(&mut self.net, site);
        let Net { now, truth, .. } = &self.net;
        for (actor, ..) in &mut self.actors {
            actor.covers(&mut |cover, _| cover.lose(*now, truth, site));
        }
    }

    fn arrive(&mut self, place: Place, life: Option<u64>, mail: Mail) {
        let index = place.index();
        if place == Place::Outside {
            return self.arrive_outside(mail);
        }
        let is_stale = matches!(mail, Mail::Wake) && self.net.wakes[index] != Some(self.net.now);
        if !self.is_started[index] || life.is_some_and(|it| it != self.net.lives[index]) || is_stale
        {
            return;
        }
        if !self.net.truth.is_paused(place) {
            return self.deliver(place, mail);
        }
        let (waiting, datagrams) = &mut self.waiting[index];
        *datagrams += usize::from(matches!(mail, Mail::Datagram(_)));
        if *datagrams <= self.net.layout.buffer || !matches!(mail, Mail::Datagram(_)) {
            waiting.push_back(mail);
        }
    }

    fn deliver(&mut self, place: Place, mail: Mail) {
        if matches!(mail, Mail::Wake) {
            self.net.wakes[place.index()] = None;
        }
        if let (Place::Balancer(at), Mail::Datagram(it) | Mail::Stream(it)) = (place, &mail)
            && it.bytes.starts_with(b"BYE ")
        {
            self.net.bills.note_bye(self.net.now, it.from, (at, self.net.lives[place.index()]));
        }
        match place {
            Place::Site(site) => self.sites.take(&mut self.net, site, mail),
            _ => self.fronts.take(&mut self.net, place, mail),
        }
    }

    fn arrive_outside(&mut self, mail: Mail) {
        match mail {
            Mail::Datagram(Datagram { to, bytes, speaker, .. })
            | Mail::Stream(Datagram { to, bytes, speaker, .. }) => {
                let Some((actor, phone)) = phone_at(to) else { return };
                let site = speaker.map_or(0, |site| site + 1);
                self.net.note(format_args!("#{actor}.{phone} < site {site}: {}", gist(&bytes)));
                // An excuse may have begun since the last survey.
                self.net.truth.advance(self.net.now);
                self.play(actor, speaker, |actor, stage| {
                    actor.covers(&mut |cover, doing| cover.survey(stage.now, stage.truth, doing));
                    actor.hear(stage, phone, &bytes);
                });
            }
            Mail::Question(site, question) => self.serve(site, &question),
            Mail::Heard(site, ticket, heard) => {
                let actor = (ticket >> 32) as usize;
                self.net.note(format_args!("#{actor} < site {}: {heard:?}", site + 1));
                self.play(actor, Some(site), |actor, stage| actor.answered(stage, ticket, &heard));
            }
            _ => {}
        }
    }

    fn serve(&mut self, site: usize, question: &Question) {
        let body: Value = serde_json::from_slice(&question.body).unwrap_or_default();
        let Some(actor) = body["actor"].as_u64() else { return };
        self.net.note(format_args!("#{actor} < site {}: {:?} {body}", site + 1, question.id));
        let mut reply = Value::Null;
        self.play(actor as usize, Some(site), |it, stage| reply = it.serve(stage, question, &body));
        let replied =
            Replied { id: question.id, result: Ok(reply.to_string().into()), affinity: None };
        let input = host::Input::Engine(engine::Input::Replied { key: question.key, replied });
        self.net.carry(Place::Outside, Place::Site(site), Mail::Host(Box::new(input)));
    }

    /// Gives an actor an input, and carries out what it does.
    fn play(
        &mut self,
        number: usize,
        speaker: Option<usize>,
        input: impl FnOnce(&mut dyn Actor, &mut Stage<'_>),
    ) {
        let Some((actor, side, wake_at)) = self.actors.get_mut(number) else { return };
        let Net { now, truth, report, .. } = &mut self.net;
        let (deeds, complaints) = Default::default();
        let mut stage = Stage { now: *now, truth, speaker, report, deeds, complaints };
        input(actor.as_mut(), &mut stage);
        actor.act(&mut stage);
        let Stage { deeds, complaints, .. } = stage;
        let wanted = actor.wake_at().map(|at| at.max(self.net.now));
        if let Some(at) = wanted.filter(|_| wanted != *wake_at) {
            self.net.at(at, Event::WakeActor(number));
        }
        *wake_at = wanted;
        let edge = Place::Balancer(self.net.truth.edge(self.net.now, *side));
        for deed in deeds {
            carry_out(&mut self.net, (number, edge), deed);
        }
        for (complaint, excuse) in complaints {
            self.net.note(format_args!("#{number} COMPLAINT {complaint}; excuse: {excuse:?}"));
            match excuse {
                Some(excuse) => *self.net.report.excused.entry(excuse).or_default() += 1,
                None => self.complaints.push(complaint),
            }
        }
    }
}

fn carry_out(net: &mut Net, (actor, edge): (usize, Place), deed: Deed) {
    net.messages += 1;
    match deed {
        Deed::Send { from, to, bytes, is_stream } => {
            let phone = phone_at(from).map_or(0, |(_, phone)| phone);
            net.note(format_args!("#{actor}.{phone} > {edge}: {}", gist(&bytes)));
            let datagram = Datagram { from, to, bytes, speaker: None };
            let mail = if is_stream { Mail::Stream } else { Mail::Datagram };
            net.carry(Place::Outside, edge, mail(datagram));
        }
        Deed::Billable(call) => net.bills.calls.push(call),
        #[cfg(test)]
        Deed::Directory(site, input) => {
            net.give(Duration::ZERO, Place::Site(site), Mail::Host(input))
        }
        Deed::Tell(site, told) => {
            net.note(format_args!("#{actor} > site {}: event {}", site + 1, told.ticket as u32));
            let input = host::Input::Engine(engine::Input::Told(told));
            net.carry(Place::Outside, Place::Site(site), Mail::Host(Box::new(input)));
        }
    }
}

/// A SIP message in one line.
pub(super) fn gist(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    let shown = lines.filter(|line| SHOWN.iter().any(|name| line.starts_with(name)));
    let first = first.strip_prefix("SIP/2.0 ").or(first.split(' ').next());
    first.into_iter().chain(shown).collect::<Vec<_>>().join(" | ")
}
