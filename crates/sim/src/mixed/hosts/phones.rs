//! Plays the calls of a run, and takes their complaints to the judge.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::call_event::{Direction, TrunkLeg};
use call::Cdr;
use vocab::Epoch;

use super::books::{Books, Difference};
use super::calls::{Call, has_method};
use super::carriers::Carriers;
use super::flows::Flows;
use super::judge::{Case, Judge, SILENCE_MAX, wrong_bill};
use super::net::{Event, Net};
use super::parties::{Far, call_of_user_at};
use super::plan::Part;
use super::sound::Seats;
use super::street::{Filters, Street};
use crate::mixed::actor::{Deed, Stage};
use crate::mixed::bills::Billable;
use crate::mixed::layout::Layout;
use crate::mixed::net::Datagram;
use crate::mixed::relays::Farm;
use crate::mixed::talk::Phase;
use crate::mixed::truth::Truth;
use crate::mixed::world::gist;
use crate::mixed::{Complaint, Rule};
use crate::rng::Rng;

/// After a 491, a re-INVITE is sent again within 4 s (RFC 3261 §14.1), and soon answered.
const BACK_OFF_MAX: Duration = Duration::from_millis(4_500);

struct Followed {
    call: Call,
    case: Case,
    wake_at: Option<Duration>,
    /// Since when the call has been silent, and when it last complained of that.
    silent_since: Option<Duration>,
    complained_at: Duration,
    /// When a phone last sent or got a 491.
    glared_at: Option<Duration>,
    bill: Option<Billable>,
    books: Books,
    seats: Seats,
}

pub(super) struct Phones {
    pub(super) judge: Judge,
    pub(super) flows: Flows,
    street: Street,
    filters: Filters,
    carriers: Carriers,
    calls: Vec<Followed>,
    /// Actors consult the judge of the mixed world. It hears of no fault, and its word is ignored.
    calm: Truth,
    violations: Vec<Complaint>,
    /// All phones ignore `maddr` in the OPTIONS of an edge, and not only a third of them.
    ignore_maddr: bool,
    /// Some disk has had a fault, and may lack what its site had.
    has_bad_disk: bool,
}

impl Followed {
    fn plan_wake(&mut self, net: &mut Net, number: usize) {
        let wanted = self.call.wake_at().map(|at| at.max(net.now));
        if wanted != self.wake_at
            && let Some(at) = wanted
        {
            net.at(at, Event::WakeCall(number));
        }
        self.wake_at = wanted;
    }

    fn silence(&mut self, net: &mut Net, farm: &Farm) -> Option<&'static str> {
        if !self.call.is_relayed {
            return None;
        }
        self.seats.silence(net, farm, &self.call.talk)
    }

    fn note_glare(&mut self, now: Duration, message: &[u8]) {
        if message.starts_with(b"SIP/2.0 491") {
            self.glared_at = Some(now);
        }
    }
}

/// Makes a phone send a beacon back to where it came from, as both carriers do.
fn answer_at_source(datagram: &mut Datagram) {
    if !datagram.bytes.starts_with(b"OPTIONS ") || datagram.speaker.is_some() {
        return;
    }
    let text = String::from_utf8_lossy(&datagram.bytes);
    if let Some((before, _)) = text.split_once("SIP/2.0/UDP ")
        && let Some((_, rest)) = text.split_once(";branch=")
    {
        let rest = rest.replacen(";received=", ";unheeded=", 1);
        datagram.bytes = format!("{before}SIP/2.0/UDP {};branch={rest}", datagram.from).into();
    }
}

impl Phones {
    pub(super) fn new(net: &mut Net, calls: Vec<Call>, ignore_maddr: bool) -> Self {
        let follow = |call| Followed {
            call,
            case: Case::default(),
            wake_at: None,
            silent_since: None,
            complained_at: Duration::ZERO,
            glared_at: None,
            bill: None,
            books: Books::default(),
            seats: Seats::default(),
        };
        let mut phones = Self {
            judge: Judge::default(),
            flows: Flows::default(),
            street: Street::default(),
            filters: Filters::default(),
            carriers: Carriers::default(),
            calls: calls.into_iter().map(follow).collect(),
            calm: Truth::new(Layout::draw(&mut Rng::new(0))),
            violations: Vec::new(),
            ignore_maddr,
            has_bad_disk: false,
        };
        for number in 0..phones.calls.len() {
            net.report.count("calls");
            let Followed { call, books, .. } = &mut phones.calls[number];
            if call.talk.is_answered_on_the_way {
                books.expect_answer(call.talk.begins_at);
            }
            phones.play(net, number, None, |_, _| ());
        }
        phones
    }

    pub(super) fn are_done(&self) -> bool {
        self.calls.iter().all(|it| it.call.talk.is_over())
    }

    pub(super) fn hear(&mut self, net: &mut Net, mut datagram: Datagram) {
        let found = call_of_user_at(datagram.to)
            .or_else(|| self.carriers.receive(net, &mut self.flows, &datagram));
        let Some(number) = found else { return };
        let Some(it) = self.calls.get_mut(number) else {
            let what = format!("a carrier got a wrong caller ID; {}", gist(&datagram.bytes));
            return self.violations.push(Complaint { at: net.now, rule: Rule::NoService, what });
        };
        if self.ignore_maddr || number.is_multiple_of(3) {
            answer_at_source(&mut datagram);
        }
        let admitted = if net.plan.shape.has_two_addresses() {
            self.street.let_in(net, number, datagram)
        } else {
            self.filters.let_in(net, datagram)
        };
        let Some(Datagram { to, bytes, speaker, .. }) = admitted else {
            return net.report.count("datagrams that a NAT dropped");
        };
        let site = speaker.map_or(0, |site| site + 1);
        net.note(format_args!("#{number} {} < site {site}: {}", it.call.name_at(to), gist(&bytes)));
        it.note_glare(net.now, &bytes);
        if let Some(Far::Carrier(carrier)) = Far::party_at(to.ip()) {
            let legs_before = it.books.count_legs();
            it.books.note(net.now, carrier, Direction::Out, &bytes);
            if it.books.count_legs() > legs_before {
                it.call.turn_to(to);
            }
        }
        // What a site says cannot excuse itself, so it is judged before it counts as a change.
        self.play(net, number, speaker, |call, stage| call.hear(stage, to, &bytes));
        if let Some(site) = speaker
            && !has_method(&bytes, "REGISTER")
            && !has_method(&bytes, "OPTIONS")
        {
            self.judge.hear(net.now, &mut self.calls[number].case, site);
        }
    }

    pub(super) fn reset(&mut self, net: &mut Net, address: SocketAddr) {
        let Some(number) = call_of_user_at(address) else { return };
        net.note(format_args!("#{number} has lost its connection"));
        net.report.count("connections of phones that broke");
        self.play(net, number, None, |call, stage| call.reconnect(stage.now, address));
    }

    pub(super) fn try_next_address(&mut self, net: &mut Net, number: usize, carrier: SocketAddr) {
        if let Some(invite) = self.street.take_invite(number, carrier) {
            self.flows.take_back(&invite);
            self.send(net, number, invite, net.plan.shape.is_tls());
        }
    }

    pub(super) fn wake(&mut self, net: &mut Net, number: usize) {
        if self.calls[number].wake_at.take_if(|at| *at == net.now).is_some() {
            self.play(net, number, None, |_, _| ());
        }
    }

    /// The process that keeps calls at a host has ended.
    pub(super) fn note_end(&mut self, net: &Net, host: usize) {
        if let Some(site) = self.judge.note_end(net, host) {
            self.calls.iter_mut().for_each(|it| it.case.lose(site));
        }
        let has_memory = (0..net.plan.hosts.len()).any(|host| net.exists(Part::Site.at(host)));
        if !has_memory && !self.has_bad_disk {
            self.calls.iter_mut().for_each(|it| it.books.note_blackout(net.now));
        }
    }

    /// Takes the menu's key to its relay, once that key is due and the caller hears the prompt.
    pub(super) fn press_keys(&mut self, net: &mut Net, farm: &mut Farm) {
        for it in &mut self.calls {
            let has_key = it.call.detour.as_ref().is_some_and(|detour| detour.has_key);
            if has_key
                && it.silence(net, farm).is_none()
                && let Some(seat) = it.seats.of_caller()
                && let Some(detour) = &mut it.call.detour
            {
                detour.has_key = false;
                net.note(format_args!("the caller of the menu presses a key at {seat}"));
                farm.keys.insert(seat.into(), net.now);
            }
        }
    }

    pub(super) fn survey(&mut self, net: &mut Net, farm: &Farm) {
        let now = net.now;
        self.judge.survey(net);
        self.has_bad_disk |=
            (0..net.plan.hosts.len()).any(|host| !net.damage.is_sound(Part::Disk.at(host)));
        for number in 0..self.calls.len() {
            let it = &mut self.calls[number];
            let dead_end = it.call.connected.iter().find_map(|it| self.flows.dead_end(net, *it));
            self.judge.follow(now, &mut it.case, dead_end);
            let Some(why) = it.silence(net, farm) else {
                it.silent_since = None;
                continue;
            };
            let since = *it.silent_since.get_or_insert(now);
            if now > since.max(it.complained_at) + SILENCE_MAX {
                it.complained_at = now;
                let mut what = format!("call {number}: {why}; silent since {since:.1?}");
                let is_backing_off = it.glared_at.is_some_and(|at| now < at + BACK_OFF_MAX);
                if is_backing_off && now < since + 3 * SILENCE_MAX {
                    what += ", after a 491";
                }
                self.complain(net, number, Complaint { at: now, rule: Rule::NoSound, what }, since);
            }
        }
        self.flows.tick(net);
    }

    /// Compares the trunk legs that the biller has read with the carrier's books.
    pub(super) fn audit(&mut self, net: &mut Net, mut feed: Vec<TrunkLeg>) {
        let at = net.now;
        let wrong_bill = |what| Complaint { at, rule: Rule::WrongBill, what };
        for number in 0..self.calls.len() {
            let differences = self.calls[number].books.audit(number, &mut feed, &mut net.report);
            for Difference { what, since } in differences {
                let complaint = wrong_bill(format!("call {number}: {what}"));
                match since {
                    Some(since) => self.complain(net, number, complaint, since),
                    None => self.violations.push(complaint),
                }
            }
        }
        // An INVITE may be lost on its way to the carrier, but then nobody answers it.
        for leg in feed.iter().filter(|leg| leg.answered_ms.is_some()) {
            self.violations.push(wrong_bill(format!("no carrier knows a billed leg; {leg:?}")));
        }
    }

    /// Judges the bills, counts the excuses, and returns all violations.
    pub(super) fn finish(mut self, net: &mut Net, cdrs: &[(Cdr, Epoch)]) -> Vec<Complaint> {
        for number in 0..self.calls.len() {
            if let Some(bill) = self.calls[number].bill.take() {
                net.report.count("bills judged");
                if let Some(wrong) = wrong_bill(cdrs, &bill) {
                    let what = format!("call {number}: {wrong}");
                    let complaint =
                        Complaint { at: *bill.ended.end(), rule: Rule::WrongBill, what };
                    self.complain(net, number, complaint, *bill.answered.start());
                }
            }
            let Followed { call, case, .. } = &self.calls[number];
            if !call.talk.is_over() {
                let what = format!("call {number}: it never ends; it is {:?}", call.talk.phase);
                self.violations.push(Complaint { at: net.now, rule: Rule::NoService, what });
            }
            case.excuses.iter().for_each(|excuse| net.report.count(excuse.counter()));
            if !case.excuses.is_empty() && call.talk.phase == Phase::Ended {
                net.report.count("calls hung up at both phones, after an excuse");
            }
        }
        self.violations
    }

    /// Gives a call an input, and carries out what its phones do.
    fn play(
        &mut self,
        net: &mut Net,
        number: usize,
        speaker: Option<usize>,
        input: impl FnOnce(&mut Call, &mut Stage<'_>),
    ) {
        let it = &mut self.calls[number];
        let since = it.call.waits_since();
        let mut stage = Stage {
            now: net.now,
            truth: &self.calm,
            speaker,
            report: &mut net.report,
            deeds: Vec::new(),
            complaints: Vec::new(),
        };
        input(&mut it.call, &mut stage);
        it.call.act(&mut stage);
        let Stage { deeds, complaints, .. } = stage;
        it.plan_wake(net, number);
        for deed in deeds {
            match deed {
                Deed::Send { from, to, bytes, is_stream } => {
                    self.send(net, number, Datagram { from, to, bytes, speaker: None }, is_stream);
                }
                Deed::Billable(bill) => {
                    let it = &mut self.calls[number];
                    it.case.has_lost_its_bye = it.call.connected.contains(&bill.hung_up_by)
                        && it.call.talk.phase == Phase::Broken;
                    it.bill = Some(bill);
                }
                other => unreachable!("no phone does {other:?}"),
            }
        }
        for (complaint, _) in complaints {
            self.complain(net, number, complaint, since);
        }
    }

    fn send(&mut self, net: &mut Net, number: usize, mut datagram: Datagram, is_stream: bool) {
        let it = &mut self.calls[number];
        let from = datagram.from;
        let bytes = &datagram.bytes;
        net.note(format_args!("#{number} {} > {}", it.call.name_at(from), gist(bytes)));
        it.note_glare(net.now, bytes);
        if let Some(Far::Carrier(carrier)) = Far::party_at(from.ip()) {
            it.books.note(net.now, carrier, Direction::In, bytes);
            self.carriers.note_call(it.call.talk.lines[0].call_id(), number);
        } else {
            it.books.note_from_user(net.now, bytes);
        }
        if net.plan.shape.has_two_addresses()
            && let Some(pressed) = self.street.lead_out(net, number, &mut datagram)
        {
            it.case.pressed.push((net.now, pressed));
            self.judge.follow_requests(&mut it.case);
        }
        if self.street.has_just_moved(net.now, number, from) {
            it.call.talk.lines[0].agent.restart_timers(net.now);
            it.plan_wake(net, number);
        }
        if is_stream {
            self.flows.write_to_edge(net, datagram);
        } else {
            self.filters.note_sent(net.now, &datagram);
            net.send_from_party(datagram);
        }
    }

    fn complain(
        &mut self,
        net: &mut Net,
        number: usize,
        mut complaint: Complaint,
        since: Duration,
    ) {
        let Followed { call, case, .. } = &mut self.calls[number];
        if let Some(label) = call.label() {
            complaint.what = format!("[{label}] {}", complaint.what);
        }
        let excuse = case.excuse(complaint.at, complaint.rule, since);
        net.note(format_args!("#{number} COMPLAINT {complaint}; excuse: {excuse:?}"));
        if let Some(excuse) = excuse {
            case.excuses.insert(excuse);
        } else {
            self.violations.push(complaint);
        }
    }
}
