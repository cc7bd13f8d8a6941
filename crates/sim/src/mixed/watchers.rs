//! The workload of subscriptions: a program PUTs one version of a resource after the other, and a
//! box that watches it has to be told the newest one.

use std::time::Duration;

use applications::notifier::Notifier;
use applications::packages::UPDATE;
use call::{Heard, Told};
use interface::host::Deployed;
use interface::{Body, json};
use sip_message::{Bytes, HeaderName, Method, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::actor::{Actor, Cast, Deed, Seat, Stage};
use super::faults::{OPENING, Script};
use super::judge::{Activity, Cover, Rule};
use super::layout::{DOMAIN, EDGE, Place};

/// A PUT without a good answer is repeated after this time, at the next site.
const AGAIN_AFTER: Duration = Duration::from_secs(2);
/// A PUT is taken, and the box is told, within this time.
const WITHIN: Duration = Duration::from_secs(40);

pub(super) fn cast(cast: &mut Cast<'_>) {
    deploy(cast);
    cast.add(|cast, seat| {
        let mut puts = vec![cast.moment(), cast.moment(), cast.moment(), cast.script.closing];
        puts.sort_by(|a, b| b.cmp(a));
        let at = if cast.rng.chance(700) { Script::early(cast.rng) } else { cast.moment() };
        Watched::new(cast, seat, at, puts)
    });
}

/// A box that subscribes at once, and PUTs at these times, the latest first.
pub(super) fn cast_at(cast: &mut Cast<'_>, puts: Vec<Duration>) {
    deploy(cast);
    cast.add(|cast, seat| Watched { site: 0, ..Watched::new(cast, seat, OPENING, puts) });
}

/// Makes a box that subscribes at this time, and a program that PUTs as for [`cast_at`].
#[cfg(test)]
pub(super) fn watcher(
    cast: &mut Cast<'_>,
    seat: Seat,
    at: Duration,
    puts: Vec<Duration>,
) -> Box<dyn Actor> {
    deploy(cast);
    Box::new(Watched { site: 0, ..Watched::new(cast, seat, at, puts) })
}

pub(super) fn deploy(cast: &mut Cast<'_>) {
    let (packages, domains) = (vec![UPDATE.to_owned()], vec![DOMAIN.to_owned()]);
    let notifier = Notifier { open: packages.clone(), packages, domains, ..Notifier::default() };
    cast.setup.chain.push(Deployed::of(notifier));
}

struct Watched {
    seat: Seat,
    agent: UserAgent,
    dialog: Dialog,
    subscription: Cover,
    resource: Cover,
    subscribes_at: Option<Duration>,
    /// When the program sets a new version, the latest first.
    puts: Vec<Duration>,
    /// The newest version that was sent, that was taken, and that the box was told.
    sent: u64,
    taken: u64,
    told: u64,
    /// When the newest version was first sent.
    sent_at: Duration,
    /// The site that the program asks next, and when it repeats its PUT.
    site: usize,
    again_at: Option<Duration>,
    /// It got 503, and so tries the sites that serve other phones than the box, too.
    is_turned_away: bool,
    /// The site whose answer the program waits for.
    asked: Option<usize>,
    /// When the PUT has to be taken, or the box told.
    due_at: Option<Duration>,
    /// The box has complained, and expects nothing any more.
    has_failed: bool,
}

impl Watched {
    fn new(cast: &mut Cast<'_>, seat: Seat, at: Duration, puts: Vec<Duration>) -> Self {
        let mut agent = UserAgent::new("box", seat.phone(0), EDGE);
        let (from, to) = (format!("sip:box@{}", seat.phone(0)), format!("sip:firmware@{DOMAIN}"));
        cast.setup.peers.push(seat.phone(0).ip());
        Self {
            seat,
            dialog: Dialog::outgoing(&mut agent, &from, &to),
            agent,
            subscription: Cover::new(seat.side),
            resource: Cover::shared(seat.side),
            subscribes_at: Some(at),
            puts,
            sent: 0,
            taken: 0,
            told: 0,
            sent_at: Duration::ZERO,
            site: cast.rng.below(2) as usize,
            again_at: None,
            is_turned_away: false,
            asked: None,
            due_at: None,
            has_failed: false,
        }
    }

    fn fail(&mut self, stage: &mut Stage<'_>, rule: Rule, what: String) {
        self.subscription.depend_on(&self.resource);
        if !std::mem::replace(&mut self.has_failed, true) {
            stage.complain(&self.subscription, rule, what);
        }
    }

    fn put(&mut self, stage: &mut Stage<'_>) {
        let body = Body::new("text/plain", self.sent.to_string());
        let told = Told {
            ticket: (self.seat.number as u64) << 32 | self.sent,
            application: interface::RESOURCES.into(),
            key: format!("{UPDATE}:firmware"),
            idempotency_key: String::new(),
            body: json!({ "part": "state", "body": body, "expires_s": null }).to_string().into(),
        };
        // Like the admin API, the program gives nothing to a site that does not serve. It waits for
        // each answer, so no old PUT is left behind at a paused site.
        let (truth, sites) = (stage.truth, stage.truth.layout.sites);
        let serves = |site: &usize| {
            let serves = |side| truth.out_for(stage.now, *site, side).is_none();
            (serves(self.seat.side)
                || self.is_turned_away && (0..truth.layout.balancers()).any(serves))
                && truth.are_joined(Place::Outside, Place::Site(*site))
        };
        let site = (0..sites).map(|step| (self.site + step) % sites).find(serves);
        self.asked = site.or(self.asked);
        match site {
            Some(site) => stage.deeds.push(Deed::Tell(site, Box::new(told))),
            None => self.due_at = Some(stage.now + WITHIN),
        }
        (self.site, self.again_at) = (self.site + 1, Some(stage.now + AGAIN_AFTER));
    }

    fn is_behind(&self) -> bool {
        self.taken < self.sent
            || self.subscribes_at.is_none() && !self.has_failed && self.told < self.taken
    }
}

impl Actor for Watched {
    fn hear(&mut self, stage: &mut Stage<'_>, _: usize, bytes: &Bytes) {
        match self.agent.receive(stage.now, bytes) {
            Received::Response { response, .. } if response.status.code() >= 300 => {
                let what = format!("the box got {} to SUBSCRIBE", response.status.code());
                self.fail(stage, Rule::NoService, what);
            }
            Received::Request(notify) => {
                let answer = self.agent.answer(&notify, StatusCode::OK);
                self.agent.respond(stage.now, &notify, &answer);
                let version = String::from_utf8_lossy(&notify.body).parse().unwrap_or(0);
                if version < self.told {
                    let what = format!("the box was told version {version} after {}", self.told);
                    self.fail(stage, Rule::StaleState, what);
                } else if version > std::mem::replace(&mut self.told, version) {
                    stage.report.count("new states that a watcher was told");
                    self.subscription.prove(stage.now.saturating_sub(AGAIN_AFTER));
                }
            }
            Received::Response { .. } | Received::Again { .. } | Received::Unreadable(_) => {}
        }
        stage.touch(&mut self.subscription);
    }

    fn answered(&mut self, stage: &mut Stage<'_>, ticket: u64, heard: &Heard) {
        // Its repetition at another site could otherwise overtake the next PUT.
        if stage.speaker != self.asked {
            return;
        }
        self.is_turned_away = *heard == Heard::NotNow;
        if matches!(heard, Heard::Taken { .. }) && u64::from(ticket as u32) == self.sent {
            stage.report.count("PUTs taken");
            self.resource.prove(stage.now);
            stage.touch(&mut self.resource);
            self.resource.doubt_speaker(stage.now, stage.truth);
            self.resource.survey(stage.now, stage.truth, Activity::Steady);
            (self.taken, self.again_at, self.due_at) = (self.sent, None, None);
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        if !self.agent.wake(now).is_empty() {
            self.fail(stage, Rule::NoService, "the box got no answer to SUBSCRIBE".into());
        }
        if self.subscribes_at.take_if(|at| *at <= now).is_some() {
            let mut request = self.dialog.request(&mut self.agent, Method::Subscribe);
            request.headers.push(HeaderName::Event, UPDATE);
            self.subscription.begin(now, stage.truth);
            self.agent.ask(now, &request);
        }
        stage.send_all(&mut self.agent);
        if self.taken == self.sent && self.puts.pop_if(|at| *at <= now).is_some() {
            self.sent += 1;
            self.sent_at = now;
            self.put(stage);
        } else if self.again_at.is_some_and(|at| at <= now) {
            self.put(stage);
        }
        if !self.is_behind() {
            self.due_at = None;
        } else if *self.due_at.get_or_insert(now + WITHIN) <= now {
            let Self { sent, taken, told, .. } = *self;
            self.due_at = None;
            if taken == sent || now < self.sent_at + WITHIN {
                return self.fail(
                    stage,
                    Rule::NotTold,
                    format!("the box has version {told} of {taken}"),
                );
            }
            if stage.truth.reaches_only_fenced() {
                return stage.report.count("PUTs that wait for a fenced site to merge");
            }
            // Nothing else excuses this: the time began anew whenever no site was reached.
            let what = format!("the PUT of version {sent} is not taken");
            stage.complain(&Cover::new(self.seat.side), Rule::NoService, what);
            (self.sent, self.again_at, self.has_failed) = (taken, None, true);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        let put_at = self.puts.last().copied().filter(|_| self.taken == self.sent);
        let all = [put_at, self.subscribes_at, self.again_at, self.due_at, self.agent.wake_at()];
        all.into_iter().flatten().min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        let is_subscribing = self.agent.waiting().next().is_some();
        each(
            &mut self.subscription,
            if is_subscribing { Activity::Beginning } else { Activity::Steady },
        );
        each(&mut self.resource, Activity::Steady);
    }
}
