//! The workload of users: phones log in and register, and are called. A call may be forked to two
//! phones, or forwarded to another user when nobody answers.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Method, Response};
use user_agent::{Dialog, Received, UserAgent};

use super::actor::{Actor, Cast, Seat, Stage};
use super::faults::Script;
use super::judge::{Activity, Cover, Rule};
use super::layout::{DOMAIN, EDGE};
use super::line::{Line, Manner, log_in};
use super::setup::RING_S;
use super::talk::{Phase, Talk};

/// A REGISTER that is refused with 503 is sent again after this time, and so often.
const AGAIN_AFTER: Duration = Duration::from_secs(5);
const TRIES_MAX: u8 = 6;
/// This word marks the requests of a phone's second registration.
pub(super) const SECOND_FLOW: &str = "second";
const SECOND_AFTER: Duration = Duration::from_millis(200);

pub(super) fn cast(cast: &mut Cast<'_>) {
    (0..2).for_each(|_| cast.add(Users::new));
}

/// Users who register as usual, and call each other only at this time.
#[cfg(test)]
pub(super) fn cast_late(cast: &mut Cast<'_>, at: Duration, kind: &'static str) {
    cast.add(|cast, seat| {
        let mut users = Users::new(cast, seat);
        users.talk.move_to(at);
        users.talk.kind = kind;
        users
    });
}

/// Makes users of the phones of a call. The called phones register at this time.
#[cfg(test)]
pub(super) fn registered(
    cast: &mut Cast<'_>,
    seat: Seat,
    talk: Talk,
    at: Duration,
) -> Box<dyn Actor> {
    for line in &talk.lines {
        cast.setup.users.entry(line.agent.name.clone()).or_default();
    }
    let expires = Duration::from_secs(3_600);
    let mut bindings = Vec::new();
    for line in &talk.lines[1..] {
        bindings.push(Binding::new(&line.agent.name, line.agent.local, seat, (at, expires)));
    }
    Box::new(Users { talk, bindings, heard_at: [None; 3], of_pbx: None })
}

/// One user calls another one.
struct Users {
    talk: Talk,
    /// Of the phones that can ring.
    bindings: Vec<Binding>,
    /// The number that is dialled, if the callee is a PBX.
    of_pbx: Option<String>,
    /// When each phone first heard of the call.
    heard_at: [Option<Duration>; 3],
}

impl Users {
    fn new(cast: &mut Cast<'_>, seat: Seat) -> Self {
        let [caller, callee, absent] =
            ["caller", "callee", "absent"].map(|it| format!("{it}{}", seat.number));
        let uri = |user: &str| format!("sip:{user}@{DOMAIN}");
        let number = format!("+49305{:05}", seat.number);
        let (kind, dialled, other) = match cast.rng.below(4) {
            0 => ("calls connected: forked to two phones", &callee, Some(&callee)),
            1 => ("calls connected: forwarded to another user", &absent, Some(&absent)),
            2 => ("calls connected: to a number of a registered PBX", &number, None),
            _ => ("calls connected: to a registered user", &callee, None),
        };
        let mut talk = Talk::new(cast, seat, uri(&caller), uri(dialled));
        talk.kind = kind;
        if let Some(user) = other {
            let manner = Manner { rings_for: None, ..Manner::draw(cast.rng) };
            talk.lines.push(Line::new(user, seat.phone(2), manner));
            talk.detour = Duration::from_secs(RING_S.into());
        }
        let of_pbx = (*dialled == number).then_some(number);
        cast.setup.pbxs.extend(of_pbx.iter().map(|number| applications::ring::Pbx {
            trunk: callee.clone(),
            blocks: vec![number.clone()],
            user: Some(callee.clone()),
            format: None,
        }));
        cast.setup.users.insert(absent, vec![uri(&callee)]);
        cast.setup.users.extend([(caller, Vec::new()), (callee, Vec::new())]);
        let at = if cast.rng.chance(500) { Script::early(cast.rng) } else { cast.moment() };
        let every = Duration::from_secs(cast.rng.pick(&[60, 3_600]));
        // Two sites that make one user's record within a round trip keep only one of the two.
        let times = [0, 1].map(|second| at.min(talk.begins_at) + Duration::from_secs(second));
        let binding = |(line, at): (&Line, Duration)| {
            Binding::new(&line.agent.name, line.agent.local, seat, (at, every))
        };
        let bindings = talk.lines[1..].iter().zip(times).map(binding).collect();
        Self { talk, bindings, heard_at: [None; 3], of_pbx }
    }

    fn hear_call(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        if let Some(number) = &self.of_pbx
            && self.heard_at[phone].is_none()
            && phone == 1
            && bytes.starts_with(b"INVITE ")
            && !bytes.starts_with(format!("INVITE sip:{number}@").as_bytes())
        {
            let what = format!("a PBX was called without the number {number}");
            stage.complain(&self.talk.cover, Rule::NoService, what);
        }
        self.heard_at[phone].get_or_insert(stage.now);
        if let ([_, callee, other], [_, rang_at, Some(other_at)]) =
            (&self.talk.lines[..], self.heard_at)
        {
            let ring = self.talk.detour;
            let waits = if callee.agent.name == other.agent.name { Duration::ZERO } else { ring };
            let is_late =
                rang_at.is_none_or(|at| at >= other_at + waits + Duration::from_millis(500));
            if is_late && stage.now >= self.talk.begins_at + waits + ring {
                self.talk.cover.ring_out(stage.now);
            }
        }
        // A lone callee is late if it has missed the INVITE and its first two retransmissions.
        let (began, ring) = (self.talk.begins_at, Duration::from_secs(RING_S.into()));
        let is_late = self.heard_at[1].is_none_or(|at| at >= began + Duration::from_millis(3_500));
        if self.talk.lines.len() == 2 && is_late && stage.now >= began + ring {
            self.talk.cover.ring_out(stage.now);
        }
        self.talk.hear(stage, phone, bytes);
    }
}

impl Actor for Users {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let is_for_binding = bytes.windows(11).any(|part| part == b" REGISTER\r\n");
        match self.bindings.get_mut(phone.wrapping_sub(1)).filter(|_| is_for_binding) {
            Some(binding) => binding.hear(stage, bytes),
            None => self.hear_call(stage, phone, bytes),
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        if self.bindings.iter().any(|binding| binding.has_failed) {
            self.talk.give_up();
        }
        if self.talk.is_over() {
            return self.talk.act(stage);
        }
        self.bindings.iter_mut().for_each(|binding| binding.act(stage));
        if self.talk.phase == Phase::Planned && !self.bindings.iter().all(|it| it.is_bound) {
            self.talk.begins_at = self.talk.begins_at.max(stage.now + Duration::from_millis(300));
        }
        self.talk.act(stage);
    }

    fn wake_at(&self) -> Option<Duration> {
        let bindings = self.bindings.iter().filter(|_| !self.talk.is_over());
        bindings.filter_map(Binding::wake_at).chain(self.talk.wake_at()).min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        self.talk.covers(each);
        for binding in &mut self.bindings {
            let is_asking = binding.agent.waiting().next().is_some();
            each(
                &mut binding.cover,
                if is_asking { Activity::Beginning } else { Activity::Steady },
            );
            if self.talk.phase <= Phase::SetUp {
                self.talk.cover.depend_on(&binding.cover);
            }
        }
    }
}

/// The registration of one phone, which it refreshes in time.
pub(super) struct Binding {
    pub(super) agent: UserAgent,
    dialog: Dialog,
    cover: Cover,
    expires: Duration,
    next_at: Option<Duration>,
    asked_at: Duration,
    tries: u8,
    pub(super) is_bound: bool,
    pub(super) has_failed: bool,
    /// The phone also registers at another edge, so a failure of this registration is no harm.
    is_one_of_two: bool,
}

impl Binding {
    pub(super) fn new(
        user: &str,
        local: SocketAddr,
        seat: Seat,
        (at, expires): (Duration, Duration),
    ) -> Self {
        let mut agent = UserAgent::new(user, local, EDGE);
        agent.seed = format!("binding{}", local.port());
        Self::of(agent, Cover::shared(seat.side), at, expires)
    }

    /// The same phone's registration at a second edge, whose Call-ID has [`SECOND_FLOW`] in it.
    pub(super) fn add_second_flow(&mut self) -> Self {
        let mut agent = self.agent.clone();
        agent.seed += SECOND_FLOW;
        self.is_one_of_two = true;
        let second =
            Self::of(agent, self.cover.clone(), self.asked_at + SECOND_AFTER, self.expires);
        Self { is_one_of_two: true, ..second }
    }

    fn of(mut agent: UserAgent, cover: Cover, at: Duration, expires: Duration) -> Self {
        let address = format!("sip:{}@{DOMAIN}", agent.name);
        let mut dialog = Dialog::outgoing(&mut agent, &address, &address);
        dialog.target = format!("sip:{DOMAIN}").parse().expect("the domain is a host");
        Self {
            agent,
            dialog,
            cover,
            expires,
            next_at: Some(at),
            asked_at: at,
            tries: 0,
            is_bound: false,
            has_failed: false,
            is_one_of_two: false,
        }
    }

    /// When the REGISTER that waits for its answer was first sent.
    pub(super) fn asks_since(&self) -> Option<Duration> {
        self.agent.waiting().next().map(|_| self.asked_at)
    }

    /// Gives up the REGISTER that may be under way, and begins anew at this time.
    pub(super) fn start_over(&mut self, at: Duration) {
        self.agent.give_up(|_| true);
        self.next_at = Some(at);
        self.tries = 0;
        self.has_failed = false;
    }

    fn register(&mut self, now: Duration, challenge: Option<&Response>) {
        let mut request = self.dialog.request(&mut self.agent, Method::Register);
        request.headers.push(HeaderName::Expires, self.expires.as_secs().to_string());
        challenge.iter().for_each(|challenge| log_in(&mut request, challenge, &self.agent.name));
        self.tries += 1;
        self.agent.ask(now, &request);
    }

    pub(super) fn hear(&mut self, stage: &mut Stage<'_>, bytes: &Bytes) {
        let Received::Response { response, is_awaited: true } =
            self.agent.receive(stage.now, bytes)
        else {
            return;
        };
        match response.status.code() {
            100..200 => {}
            200 => {
                stage.report.count("registrations made or refreshed, with a login");
                stage.touch(&mut self.cover);
                self.cover.prove(self.asked_at);
                (self.is_bound, self.tries) = (true, 0);
                self.next_at = Some(stage.now + self.expires / 2);
            }
            401 if self.tries <= TRIES_MAX => self.register(stage.now, Some(&response)),
            503 if self.tries < TRIES_MAX => self.next_at = Some(stage.now + AGAIN_AFTER),
            code => self.fail(stage, code),
        }
    }

    fn fail(&mut self, stage: &mut Stage<'_>, code: u16) {
        let what = format!("{} got {code} to REGISTER", self.agent.name);
        if !self.is_one_of_two {
            stage.complain(&self.cover, Rule::NoService, what);
        }
        self.has_failed = true;
    }

    pub(super) fn act(&mut self, stage: &mut Stage<'_>) {
        if !self.agent.wake(stage.now).is_empty() {
            self.fail(stage, 408);
        }
        if self.next_at.take_if(|at| *at <= stage.now).is_some() {
            self.asked_at = stage.now;
            self.cover.survey(stage.now, stage.truth, Activity::Beginning);
            self.register(stage.now, None);
        }
        stage.send_all(&mut self.agent);
    }

    pub(super) fn wake_at(&self) -> Option<Duration> {
        self.next_at.into_iter().chain(self.agent.wake_at()).min()
    }
}
