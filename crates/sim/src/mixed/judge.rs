//! The rules that phones and services can see broken, and every exemption from them.
//!
//! A [`Cover`] follows one call, registration or subscription through the faults of the script. It
//! knows when phones last heard of it, and from which site; it looks into no process.

use std::time::Duration;

use super::layout::{Front, Place};
use super::truth::Truth;

/// A change has crossed when nothing has happened for so long: a quarter of a second, and the way.
pub(super) const CROSSES_WITHIN: Duration = Duration::from_millis(350);
/// A session of 90 s is refreshed after 45 s and ended after 60 s. An outage of this length, with
/// the pauses between repetitions, uses that up.
const SESSIONS_BEAR: Duration = Duration::from_secs(7);
/// After an outage of all sites, the edge has heard one again within this time.
const HEARD_WITHIN: Duration = Duration::from_secs(2);

/// What a phone or a service may complain of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A phone got a BYE that nobody caused.
    UncausedBye,
    /// One call rang twice at a phone.
    ConnectedTwice,
    /// A phone got a request with a CSeq that it had seen: two sites spoke.
    OutOfOrder,
    /// A request in a call failed, or did not reach the other phone.
    CallIsDeaf,
    /// A session that Rehome has to refresh ran out.
    NotRefreshed,
    /// A new call, a registration or a subscription failed.
    NoService,
    /// An application's timer fired twice.
    TimerTwice,
    /// An application's timer did not fire.
    TimerLost,
    /// A service heard one charge under two ids, or none.
    WrongCharge,
    /// A watcher was not told the newest state.
    NotTold,
    /// A watcher was told an older state after a newer one.
    StaleState,
    /// Two next hops got one transaction.
    TwoServers,
    /// A call of a trunk went first to a server that does not have its registration.
    WrongServer,
    /// The phones of a relayed call have no session that a living relay has.
    NoSound,
    /// A site has no bill of a call, or two, or one of another duration.
    WrongBill,
}

/// Why a complaint is no fault of Rehome's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// Its site died or was given up while it was in set-up, while a request was under way, or
    /// within a quarter of a second after that, and no message had to wait for the backup site.
    UnderWay,
    /// Its site died or was given up while an earlier fault had left it with one current copy. Or
    /// it began behind a cut, and a foreign load balancer has forgotten which site has it.
    SoleCopy,
    /// The phones reached no site at all: for longer than a session bears, or during the set-up.
    NoSite,
    /// Its phones reached only a balancer that was cut off from its site, which served others.
    Parted,
    /// Its site was away, and nobody may order its calls to wake: behind a foreign load balancer,
    /// or with two balancers of which one is silent and no witness. This excuses only timers and
    /// pushes.
    NobodyWakes,
    /// It needs a service, and a site that served its phones could not reach the services.
    NoServices,
    /// A phone's connection broke with its balancer, or with the way there.
    ConnectionBroke,
    /// A registration or a resource was changed at one of two living sites that did not hear each
    /// other, and was needed at the other one. Or it was needed at a third site that heard neither.
    Apart,
    /// A foreign load balancer had lost the way to a site that its backup still heard. The backup
    /// forwards to it, and nobody tells it that its answers are lost.
    Unheard,
    /// A site ran on that nobody could tell of its fence. So its timers fired too, and it asked
    /// services and relays about calls that had woken elsewhere.
    Alone,
    /// A data centre was deaf, but phones still heard it through its own balancer, which no fence
    /// could reach.
    Unfenced,
    /// One of two balancers had lost the way to the phones, but pinged the sites, which went on
    /// sending through it.
    BlindEdge,
    /// The repetition of an INVITE followed it to a site that had been restarted meanwhile, and did
    /// not serve yet.
    Starting,
    /// A site spoke that nobody could tell of its fence, or that could be told only a moment ago.
    /// The phone refuses that one request, and the call is judged on.
    Unaware,
    /// One fault had sent its messages to another site without a fence, and a second one kept two
    /// sites apart that both served. Or a replaced site took a request before it could learn of
    /// that. Both may run the call, but neither may hang up.
    Split,
    /// The INVITE to a user was lost, and the ring time ran on while its site could not repeat it.
    RangOut,
}

impl Excuse {
    const ALL: [Self; 16] = [
        Self::UnderWay,
        Self::SoleCopy,
        Self::NoSite,
        Self::Parted,
        Self::NobodyWakes,
        Self::NoServices,
        Self::ConnectionBroke,
        Self::Apart,
        Self::Unheard,
        Self::Alone,
        Self::Unfenced,
        Self::BlindEdge,
        Self::Starting,
        Self::Unaware,
        Self::Split,
        Self::RangOut,
    ];

    fn covers(self, rule: Rule) -> bool {
        match self {
            Self::UnderWay | Self::SoleCopy | Self::Parted | Self::Unheard | Self::Unfenced => true,
            Self::NoSite | Self::ConnectionBroke | Self::BlindEdge => {
                !matches!(rule, Rule::ConnectedTwice | Rule::TimerTwice | Rule::OutOfOrder)
            }
            Self::NobodyWakes => {
                matches!(rule, Rule::NotRefreshed | Rule::TimerLost | Rule::NotTold | Rule::NoSound)
            }
            Self::Apart => matches!(rule, Rule::NotTold | Rule::StaleState | Rule::NoService),
            Self::Unaware => matches!(rule, Rule::OutOfOrder | Rule::ConnectedTwice),
            Self::Split => rule != Rule::UncausedBye,
            Self::Starting | Self::RangOut => rule == Rule::NoService,
            Self::Alone => matches!(rule, Rule::TimerTwice | Rule::WrongCharge | Rule::NoSound),
            Self::NoServices => {
                matches!(
                    rule,
                    Rule::TimerLost | Rule::WrongCharge | Rule::NoService | Rule::NoSound
                )
            }
        }
    }
}

/// Which sites must have the newest state of something.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Copies {
    /// No site has spoken of it.
    Unborn,
    /// The site that spoke last, or that was left.
    At(usize),
    /// One site, to which the speaker may have forwarded the change.
    Somewhere,
    /// Two sites.
    Two,
    /// One of the two that are left of three.
    Either,
}

/// What protects one call, registration or subscription.
#[derive(Clone, Debug)]
pub(super) struct Cover {
    /// Which balancer is nearest to its phones.
    side: usize,
    /// It fails when its site cannot reach the services.
    pub(super) needs_services: bool,
    /// It is a registration or a resource, which calls at any site may need.
    is_shared: bool,
    /// One of its phones speaks TCP.
    pub(super) has_connection: bool,
    /// Its phones wait for the final answer to its first request.
    is_beginning: bool,
    /// Its site was out of their reach meanwhile.
    was_held_up: bool,
    copies: Copies,
    /// The site that spoke last.
    pub(super) speaker: Option<usize>,
    /// The sites that have ever spoken of it. Each may run it without having said so since.
    has_spoken: [bool; 3],
    /// Its messages may have gone to another site than its home, which nobody has fenced.
    has_strayed: bool,
    /// The sites have heard each other at some time of its life.
    may_have_crossed: bool,
    /// Why it went back to a site without the last changes of another. A request in one direction
    /// does not show that the CSeq of the other direction is high enough.
    set_back_by: Option<Excuse>,
    /// It has moved without its only current copy. A request that works does not bring back the
    /// time of its answer, nor which of a chain of timers have fired.
    has_lost_its_past: bool,
    /// The sites that [`Copies::Somewhere`] may mean.
    was_up: [bool; 3],
    /// How often another site than before has spoken.
    pub(super) moves: u64,
    changed_at: Duration,
    /// The last change was made while sites copied without delay.
    was_copying: bool,
    /// When the phones last reached no site, and for how long since they last had calm.
    dark: Option<(Duration, Duration)>,
    surveyed_at: Duration,
    /// When each excuse held last.
    excuses: [Option<Duration>; Excuse::ALL.len()],
}

impl Cover {
    pub(super) fn new(side: usize) -> Self {
        Self {
            side,
            needs_services: false,
            is_shared: false,
            has_connection: false,
            is_beginning: false,
            was_held_up: false,
            copies: Copies::Unborn,
            speaker: None,
            has_spoken: [false; 3],
            has_strayed: false,
            may_have_crossed: false,
            set_back_by: None,
            has_lost_its_past: false,
            was_up: [false; 3],
            moves: 0,
            changed_at: Duration::ZERO,
            was_copying: true,
            dark: None,
            surveyed_at: Duration::ZERO,
            excuses: [None; Excuse::ALL.len()],
        }
    }

    pub(super) fn shared(side: usize) -> Self {
        Self { is_shared: true, ..Self::new(side) }
    }

    /// A phone or a service has heard a site speak of it.
    pub(super) fn hear(&mut self, now: Duration, truth: &Truth, site: usize) {
        self.moves += u64::from(self.speaker.replace(site).is_some_and(|before| before != site));
        (self.copies, self.changed_at) = (Copies::At(site), now);
        self.has_spoken[site] = true;
        self.was_copying = truth.copies_since(now).is_some();
        let is_dead = truth.is_dead(Place::Site(site));
        if truth.had_to_wait(now, site) && is_dead {
            self.copies = Copies::Two;
            self.lose(now, truth, site);
        } else if truth.had_to_wait(now, site) {
            (self.copies, self.was_copying) = (Copies::Two, true);
        } else if is_dead {
            // Its last words were on their way when it died.
            self.excuses[Excuse::UnderWay as usize] = Some(now);
        } else if truth.may_be_given_up(now, site, self.side) {
            self.expose(now);
        }
    }

    /// Whether another site may be serving its phones in place of this one.
    pub(super) fn may_be_given_up(&self, now: Duration, truth: &Truth, site: usize) -> bool {
        truth.may_be_given_up(now, site, self.side)
    }

    /// The site that has just been heard may have answered for any other one that served.
    pub(super) fn doubt_speaker(&mut self, now: Duration, truth: &Truth) {
        self.copies = Copies::Somewhere;
        self.was_up = [0, 1, 2]
            .map(|site| site < truth.layout.sites && !truth.may_be_given_up(now, site, self.side));
    }

    /// A site is about to be judged by what it says.
    pub(super) fn listen_to(&mut self, now: Duration, truth: &Truth, site: usize) {
        let is_starting = truth.has_died_lately(site) && !truth.is_dead(Place::Site(site));
        self.note(now, Excuse::Starting, is_starting && self.copies == Copies::Unborn);
        self.excuses[Excuse::Unaware as usize] = truth.was_alone_lately(now, site).then_some(now);
        // Only its first message shows that this site runs the call too.
        if !std::mem::replace(&mut self.has_spoken[site], true) && truth.faults > 0 {
            self.survey_cuts(now, truth, self.dark.is_some_and(|(at, _)| at == self.surveyed_at));
        }
        if truth.is_just_back(now, site) {
            let is_new = self.copies == Copies::Unborn || self.is_beginning;
            self.note(now, if is_new { Excuse::UnderWay } else { Excuse::Split }, true);
        }
    }

    /// Something that began at `since` has worked from end to end, so earlier excuses lapse.
    pub(super) fn prove(&mut self, since: Duration) {
        let is_lasting = |it: &Excuse| *it != Excuse::Unaware && self.moves > 1;
        self.set_back_by = self.excuse(Rule::OutOfOrder).filter(is_lasting).or(self.set_back_by);
        self.has_lost_its_past |=
            self.moves > 0 && self.excuses[Excuse::SoleCopy as usize].is_some();
        for excuse in &mut self.excuses {
            excuse.take_if(|at| *at < since);
        }
    }

    /// The ring time is over, and the callee had missed the first INVITE.
    pub(super) fn ring_out(&mut self, now: Duration) {
        self.note(now, Excuse::RangOut, self.was_held_up && self.moves == 0);
    }

    /// It depends on something else, and has that one's excuses too.
    pub(super) fn depend_on(&mut self, other: &Self) {
        for (own, others) in self.excuses.iter_mut().zip(other.excuses) {
            *own = others.map(|_| self.surveyed_at).or(*own);
        }
    }

    pub(super) fn excuse(&self, rule: Rule) -> Option<Excuse> {
        let needs_past = matches!(rule, Rule::TimerTwice | Rule::WrongBill | Rule::OutOfOrder);
        let mut all = Excuse::ALL
            .into_iter()
            .filter(|it| self.excuses[*it as usize].is_some() && it.covers(rule));
        // `UnderWay` comes first, and excuses no bill at the level `acknowledged`.
        let found = if rule == Rule::WrongBill { all.next_back() } else { all.next() };
        // A call that was set back is not judged on as after `Unaware`: its CSeq stays too low.
        self.set_back_by
            .filter(|_| rule == Rule::OutOfOrder)
            .or(found)
            .or((needs_past && self.has_lost_its_past).then_some(Excuse::SoleCopy))
    }

    /// A site has lost its memory.
    pub(super) fn lose(&mut self, now: Duration, truth: &Truth, site: usize) {
        match self.copies {
            Copies::Two if truth.layout.sites == 2 => self.leave(Copies::At(1 - site)),
            Copies::Two => self.leave(Copies::Either),
            Copies::At(at) if at != site => {}
            Copies::At(_) | Copies::Somewhere | Copies::Either => {
                // The same site may go on with an older copy after its restart.
                self.has_lost_its_past |= self.copies == Copies::At(site) && !self.was_copying;
                self.expose(now);
            }
            Copies::Unborn => {}
        }
    }

    fn leave(&mut self, copies: Copies) {
        (self.copies, self.was_copying) = (copies, false);
    }

    fn expose(&mut self, now: Duration) {
        let excuse = if self.was_copying { Excuse::UnderWay } else { Excuse::SoleCopy };
        self.excuses[excuse as usize] = Some(now);
    }

    /// Takes note of the time that has passed.
    pub(super) fn survey(&mut self, now: Duration, truth: &Truth, activity: Activity) {
        let passed = now - std::mem::replace(&mut self.surveyed_at, now);
        self.is_beginning = activity == Activity::Beginning;
        if activity != Activity::Steady {
            self.changed_at = now;
        }
        let quiet_since = truth.copies_since(now).map(|since| since.max(self.changed_at));
        if quiet_since.is_some_and(|since| now >= since + CROSSES_WITHIN)
            && self.copies != Copies::Unborn
        {
            self.copies = Copies::Two;
        }
        self.may_have_crossed |=
            self.copies != Copies::Unborn && truth.talk(Place::Site(0), Place::Site(1));
        let (layout, side) = (truth.layout, self.side);
        let out_for = |site| truth.out_for(now, site, side);
        self.was_held_up |= self.is_beginning && self.speaker.and_then(out_for).is_some();
        let is_away = |site| truth.is_away(now, site, side);
        let away = || (0..layout.sites).filter(|site| is_away(*site));
        let is_exposed = match self.copies {
            Copies::At(site) => truth.may_be_given_up(now, site, side),
            Copies::Either | Copies::Two => away().count() > 1 && layout.sites > 2,
            Copies::Somewhere => (0..layout.sites)
                .any(|site| self.was_up[site] && truth.may_be_given_up(now, site, side)),
            Copies::Unborn => false,
        };
        let is_dark = (0..layout.sites).all(|site| out_for(site).is_some());
        let is_early = |site| truth.may_serve_early(now, site);
        if is_exposed && (!is_dark || (0..layout.sites).any(is_early)) {
            self.expose(now);
        }
        self.survey_dark(now, passed, is_dark, activity);
        let is_local = self.is_shared && matches!(self.copies, Copies::At(_) | Copies::Somewhere);
        let is_frozen = matches!(self.copies, Copies::At(at) if truth.is_paused(Place::Site(at)));
        self.note(now, Excuse::Apart, is_local && (truth.had_cut_lately(now) || is_frozen));
        self.note(now, Excuse::Apart, self.is_shared && truth.has_lone_third());
        // A foreign load balancer keeps a dialog where it has moved it.
        self.has_strayed &= layout.front == Front::Foreign || truth.copies_since(now).is_none();
        if truth.faults > 0 {
            self.survey_cuts(now, truth, is_dark);
        }
    }

    /// Notes the excuses that depend on the layout.
    fn survey_cuts(&mut self, now: Duration, truth: &Truth, is_dark: bool) {
        let (layout, side) = (truth.layout, self.side);
        let out_for = |site| truth.out_for(now, site, side);
        let away = || (0..layout.sites).filter(|site| truth.is_away(now, *site, side));
        if layout.front == Front::Two && !is_dark {
            // A new call needs the site that has taken over, for as long as the other cannot merge.
            let is_new = self.copies == Copies::Unborn;
            let is_left = is_new && layout.sites == 2 && (0..2).any(|it| truth.stays_fenced(it));
            let may_run = self.has_spoken.map(|has| has || self.is_shared || is_left);
            let away = || away().filter(|site| may_run[*site]);
            let serves_others = |site| truth.out_for(now, site, 1 - side).is_none();
            self.note(
                now,
                Excuse::Parted,
                away().any(|site| serves_others(site) && !truth.is_relayed(now, site, side)),
            );
            let own = truth.edge(now, side);
            let (own, other) = (Place::Balancer(own), Place::Balancer(1 - own));
            let is_loud = !truth.talk(own, other) && truth.flows(other, Place::Outside);
            let speaks = |site| is_loud && truth.talk(Place::Site(site), other);
            self.note(now, Excuse::Unfenced, away().any(speaks));
        }
        let is_mute = |site| {
            (out_for(site).is_none() || truth.is_relayed(now, site, side))
                && !truth.are_joined(Place::Site(site), Place::Outside)
        };
        self.note(now, Excuse::NoServices, self.needs_services && (0..layout.sites).any(is_mute));
        let edge = Place::Balancer(side);
        let is_broken = truth.is_dead(edge)
            || !truth.are_joined(edge, Place::Outside)
            || truth.edge(now, side) != side;
        self.note(now, Excuse::ConnectionBroke, self.has_connection && is_broken);
        self.note(now, Excuse::BlindEdge, truth.has_blind_edge());
        self.note(now, Excuse::Unheard, truth.has_unheard_site());
        self.note(now, Excuse::Alone, away().any(|site| truth.is_alone(site)));
        let has_third_party = layout.has_witness
            && truth.talk(Place::Witness, Place::Balancer(truth.edge(now, side)));
        let misses_balancer =
            |site| (0..2).any(|at| !truth.talk(Place::Site(site), Place::Balancer(at)));
        let is_unsure = match layout.front {
            Front::One => false,
            Front::Two => {
                !has_third_party && away().any(|site| misses_balancer(layout.backup_of(site)))
            }
            Front::Foreign => true,
        };
        self.note(now, Excuse::NobodyWakes, is_unsure && away().next().is_some());
        self.has_strayed |= truth.lets_calls_stray(now);
        self.note(now, Excuse::Split, self.has_strayed && truth.is_split());
        let has_turned = layout.front == Front::Foreign && truth.is_dead(Place::Balancer(0));
        self.note(now, Excuse::SoleCopy, has_turned && !self.may_have_crossed);
    }

    fn survey_dark(&mut self, now: Duration, passed: Duration, is_dark: bool, activity: Activity) {
        self.dark.take_if(|(at, _)| now > *at + 2 * SESSIONS_BEAR);
        if is_dark {
            self.dark = Some((now, self.dark.map_or(Duration::ZERO, |(_, sum)| sum + passed)));
        }
        let Some((at, sum)) = self.dark.filter(|(at, _)| now <= *at + HEARD_WITHIN) else { return };
        if sum >= SESSIONS_BEAR || activity == Activity::Beginning {
            self.excuses[Excuse::NoSite as usize] = Some(at.max(now));
        }
    }

    /// It begins now: what happened before is no excuse, but for an outage that has just ended.
    pub(super) fn begin(&mut self, now: Duration, truth: &Truth) {
        self.prove(now.saturating_sub(HEARD_WITHIN));
        self.survey(now, truth, Activity::Beginning);
    }

    fn note(&mut self, now: Duration, excuse: Excuse, holds: bool) {
        if holds {
            self.excuses[excuse as usize] = Some(now);
        }
    }
}

/// What its phones are doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// They wait for the final answer to a first request.
    Beginning,
    /// They wait for another answer, or for an ACK.
    Asking,
    Steady,
}
