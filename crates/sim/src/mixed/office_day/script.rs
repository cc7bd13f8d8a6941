//! Turns the words of a chain into steps.

use super::Chain;
use super::chain::Action;
use super::office::{
    ABSENT, AGENTS, BANK, CUSTOMER, DEPUTY, EMERGENCY, MEMBERS, MOBILE, PLAIN, PROBER, Party,
    SLOTS, TWINS, is_phone, key_for,
};

/// What a party does with its newest call.
#[derive(Clone, Debug)]
pub(super) enum Deed {
    Dial(String),
    Answer,
    Decline,
    /// The phone redirects its ringing call.
    Redirect(Party),
    Hold,
    Resume,
    Press(&'static str),
    Transfer(&'static str),
    /// The party transfers the call before the newest one to the other end of the newest.
    Connect,
    HangUp,
}

/// A deed, or something that has to become true.
#[derive(Clone, Debug)]
pub(super) enum Step {
    Does(Party, Deed),
    Rings(Party),
    /// The party's own call rings, and has no early media.
    HearsRinging(Party),
    /// The party's own call has a dialog, early or confirmed.
    HasDialog(Party),
    /// The call that rings for the party is older than the last transfer.
    RingsOn(Party),
    Shows(Party, Party),
    /// The ringing call names the group or queue that it came through.
    ShowsTeam(Party),
    Hears(Party, &'static str),
    Talk(Party, Party),
    /// The party's transfer is reported as failed.
    IsRefused(Party),
    HasLeft(Party),
    /// These parties have one call each, and all others have none.
    Only(Vec<Party>),
    /// The lamps of the users with calls are lit, and that of this slot.
    Lamps(Option<&'static str>),
    IsRecorded(Party),
    IsUnrecorded(Party),
    RestartRelays,
    Pass(u64),
}

/// What is dialled, and who rings then. The first of those takes the call.
struct Place {
    name: &'static str,
    number: &'static str,
    rung: Vec<Party>,
    /// The user who picks up or fetches.
    colleague: Party,
}

pub(super) struct Script {
    pub(super) steps: Vec<Step>,
    pub(super) guest: Party,
    /// All who have talked with the guest.
    pub(super) hosts: Vec<Party>,
    pub(super) has_message: bool,
    host: Option<Party>,
    is_recorded: bool,
    chain: Chain,
}

impl Script {
    pub(super) fn of(chain: &Chain) -> Self {
        let mut script = Self {
            steps: Vec::new(),
            guest: if chain.actions[0].verb == "inside" { "10" } else { CUSTOMER },
            hosts: Vec::new(),
            has_message: false,
            host: None,
            is_recorded: chain.has("+record"),
            chain: chain.clone(),
        };
        for action in &chain.actions {
            script.add(*action);
            script.settle(action.place == "emergency");
        }
        script
    }

    fn does(&mut self, party: Party, deed: Deed) {
        self.steps.push(Step::Does(party, deed));
    }

    fn add(&mut self, action: Action) {
        let guest = self.guest;
        let place = self.place(action.place);
        match (action.verb, self.host) {
            ("bye", _) => self.end(action.place),
            ("out", _) => {
                self.does("10", Deed::Dial(guest.into()));
                self.does(guest, Deed::Answer);
                self.host = Some("10");
            }
            (_, None) => {
                self.does(guest, Deed::Dial(place.dialled().into()));
                self.ring(&place, guest);
                if place.name == "duty" {
                    self.steps.extend([Step::Pass(1), Step::HearsRinging(guest)]);
                }
                self.host = self.take(&place, guest);
            }
            ("hold", Some(host)) => {
                self.hold(host);
                self.does(host, Deed::Resume);
            }
            ("far-hold", _) => {
                self.does(guest, Deed::Hold);
                self.does(guest, Deed::Resume);
            }
            ("consult", Some(host)) => {
                self.consult(&place, host);
                self.does(host, Deed::HangUp);
                self.steps.push(Step::Only(vec![guest, host]));
                self.does(host, Deed::Resume);
            }
            ("half", Some(host)) => self.transfer_early(&place, host),
            ("attended", Some(host)) => self.transfer_attended(&place, host),
            (verb, Some(host)) => self.transfer_blindly(&place, host, verb == "quick"),
        }
        // The recording of a queue goes on through all later transfers.
        self.is_recorded |= place.number == "700";
    }

    fn place(&self, name: &'static str) -> Place {
        let free = |all: &[Party]| -> Vec<Party> {
            all.iter().copied().filter(|party| Some(*party) != self.host).collect()
        };
        let plain = free(&PLAIN);
        // A member who hands a call to its own group would ring too.
        let is_member = free(&MEMBERS) != MEMBERS;
        let place = |number, rung| Place { name, number, rung, colleague: plain[1] };
        match name {
            "twin" if free(&TWINS) == TWINS => place("13", TWINS.into()),
            "no-answer" if self.host != Some(DEPUTY) => place(ABSENT, vec![DEPUTY]),
            "302" => place(ABSENT, vec![plain[0]]),
            "duty" if !is_member => place("601", [&MEMBERS[..], &[MOBILE]].concat()),
            "duty-mobile" if !is_member => place("602", [&[MOBILE], &MEMBERS[..]].concat()),
            _ if name.contains("group") && !is_member => place("600", MEMBERS.into()),
            _ if name.contains("queue") => place("700", free(&AGENTS)),
            "mobile" => place(MOBILE, vec![MOBILE]),
            "emergency" => place(EMERGENCY, vec![MOBILE]),
            "forward" => place("16", vec![MOBILE]),
            "late-voicemail" | "late-mobile" if self.host != Some(DEPUTY) => {
                place(DEPUTY, vec![DEPUTY])
            }
            "bank" => place(BANK, Vec::new()),
            "far-bank" => place("603", Vec::new()),
            "voicemail" => place("18", Vec::new()),
            "own-mailbox" => place("*97", Vec::new()),
            "room" => place("800", Vec::new()),
            "park" | "park-abandon" => place(SLOTS[0], Vec::new()),
            "park-recall" => place(SLOTS[1], Vec::new()),
            _ => place(plain[0], vec![plain[0]]),
        }
    }

    fn hold(&mut self, host: Party) {
        self.does(host, Deed::Hold);
        self.steps.push(Step::Hears(self.guest, "tone:music"));
    }

    /// The way of a call until the phones of its place ring.
    fn ring(&mut self, place: &Place, caller: Party) {
        if place.is_behind_menu() {
            self.steps.push(Step::Hears(caller, "tone:menu"));
            self.does(caller, Deed::Press(key_for(place.number)));
        } else if place.name == "302" {
            self.does(ABSENT, Deed::Redirect(place.rung[0]));
        }
        for party in &place.rung {
            self.steps.push(Step::Rings(party));
            if is_phone(party) {
                self.steps.push(Step::Shows(party, caller));
            }
            if is_phone(party) && place.number.len() == 3 {
                self.steps.push(Step::ShowsTeam(party));
            }
        }
        if place.number == "700" {
            self.steps.push(Step::Hears(caller, "tone:queue"));
        }
    }

    /// Lets somebody take the ringing call, and returns that party.
    fn take(&mut self, place: &Place, caller: Party) -> Option<Party> {
        let mut taker = *place.rung.first()?;
        if place.number == DEPUTY {
            self.does(DEPUTY, Deed::Decline);
            if place.name == "late-voicemail" {
                return None;
            }
            taker = MOBILE;
        }
        if place.name.ends_with("pickup") {
            self.steps.extend([Step::Pass(1), Step::Lamps(None)]);
            self.does(place.colleague, Deed::Dial(format!("**{taker}")));
            taker = place.colleague;
        } else {
            self.does(taker, Deed::Answer);
        }
        if place.number == "602" {
            self.steps.extend([Step::Hears(taker, "word:en/accept"), Step::Rings(MEMBERS[0])]);
            self.does(taker, Deed::Press("1"));
        }
        self.steps.push(Step::Talk(caller, taker));
        Some(taker)
    }

    fn consult(&mut self, place: &Place, host: Party) -> Option<Party> {
        self.hold(host);
        self.does(host, Deed::Dial(place.dialled().into()));
        self.ring(place, host);
        self.take(place, host)
    }

    fn transfer_blindly(&mut self, place: &Place, host: Party, is_quick: bool) {
        if !self.chain.has("+no-hold") {
            self.hold(host);
        }
        self.does(host, Deed::Transfer(place.dialled()));
        if is_quick {
            self.does(host, Deed::HangUp);
        }
        self.ring(place, self.guest);
        if place.name == "declined" {
            self.does(place.rung[0], Deed::Decline);
            // A phone that hung up sooner would rightly be rung again.
            self.steps.extend([Step::IsRefused(host), Step::Pass(4)]);
            return self.does(host, Deed::Resume);
        }
        self.host = self.take(place, self.guest);
        self.stay(place, host);
    }

    fn transfer_attended(&mut self, place: &Place, host: Party) {
        let taker = self.consult(place, host);
        if place.name == "room" {
            self.enter_room(host);
        }
        if taker.is_none() {
            self.steps.push(Step::Hears(host, ""));
        }
        if self.chain.has("+hold-both") {
            self.does(host, Deed::Hold);
        }
        self.does(host, Deed::Connect);
        if place.name == "own-mailbox" || place.name.ends_with("bank") {
            self.steps.push(Step::IsRefused(host));
            // Both places hang up by themselves.
            self.steps.extend([Step::Only(vec![self.guest, host]), Step::Pass(4)]);
            return self.does(host, Deed::Resume);
        }
        self.host = taker;
        self.stay(place, host);
    }

    fn transfer_early(&mut self, place: &Place, host: Party) {
        self.hold(host);
        self.does(host, Deed::Dial(place.dialled().into()));
        let first_rung = if place.number == ABSENT { ABSENT } else { place.rung[0] };
        if place.is_behind_menu() {
            self.steps.push(Step::Hears(host, "tone:menu"));
        } else {
            self.steps.extend([Step::Rings(first_rung), Step::Pass(1), Step::HasDialog(host)]);
        }
        self.does(host, Deed::Connect);
        self.steps.push(Step::HasLeft(host));
        if !place.is_behind_menu() {
            self.steps.push(Step::RingsOn(first_rung));
        }
        self.ring(place, self.guest);
        if place.name == "declined" {
            self.does(place.rung[0], Deed::Decline);
            return self.does(host, Deed::Answer);
        }
        if place.name == "queue" {
            self.restart_relays("tone:queue");
        }
        self.host = self.take(place, self.guest);
        self.stay(place, host);
    }

    fn restart_relays(&mut self, music: &'static str) {
        if self.chain.has("+relays-restart") {
            self.steps.extend([Step::Pass(1), Step::RestartRelays, Step::Hears(self.guest, music)]);
        }
    }

    fn enter_room(&mut self, party: Party) {
        self.steps.push(Step::Hears(party, "tone:pin"));
        self.does(party, Deed::Press("1"));
        self.does(party, Deed::Press("#"));
        self.steps.push(Step::Hears(party, "room"));
    }

    /// The guest is alone in a mailbox, a room or a slot.
    fn stay(&mut self, place: &Place, sender: Party) {
        let guest = self.guest;
        if place.name.ends_with("voicemail") && self.host.is_none() {
            self.steps.extend([Step::Hears(guest, "tone:greeting"), Step::Pass(20)]);
            self.has_message = true;
        } else if place.name == "room" {
            self.enter_room(guest);
        } else if place.name.starts_with("park") {
            self.steps.extend([Step::Hears(guest, "tone:parking"), Step::HasLeft(sender)]);
            self.steps.push(Step::Lamps(Some(place.number)));
        }
        if place.name == "park-recall" {
            self.does(sender, Deed::Answer);
            self.host = Some(sender);
        } else if place.name == "park" {
            self.restart_relays("tone:parking");
            // A second customer fills the tenant meanwhile.
            self.does(PROBER, Deed::Dial(ABSENT.into()));
            self.steps.push(Step::Rings(ABSENT));
            self.does(place.colleague, Deed::Dial(place.number.into()));
            self.steps.push(Step::Talk(guest, place.colleague));
            self.does(PROBER, Deed::HangUp);
            self.host = Some(place.colleague);
        }
    }

    /// What has to be true after each action that leaves the guest with a host.
    fn settle(&mut self, is_emergency: bool) {
        let guest = self.guest;
        let Some(host) = self.host else { return };
        // The history may name the emergency service by its number or by the mobile's Contact.
        if !is_emergency {
            self.hosts.push(host);
        }
        self.steps.extend([Step::Talk(guest, host), Step::Only(vec![guest, host])]);
        // A phone that dials the emergency number itself lights no lamp.
        if !is_emergency || !is_phone(guest) {
            self.steps.push(Step::Lamps(None));
        }
        if is_phone(host) {
            self.steps.push(Step::Shows(host, guest));
        }
        if is_emergency {
            self.steps.extend([Step::Pass(2), Step::IsUnrecorded(guest), Step::IsUnrecorded(host)]);
        } else if self.is_recorded {
            self.steps.push(Step::IsRecorded(guest));
        }
        let mut busy = vec![guest, host, PROBER];
        busy.extend(AGENTS.into_iter().filter(|agent| *agent != host));
        self.does(PROBER, Deed::Dial("700".into()));
        self.steps.push(Step::Only(busy));
        self.does(PROBER, Deed::HangUp);
        self.steps.extend([Step::Only(vec![guest, host]), Step::Talk(guest, host)]);
    }

    fn end(&mut self, by: &str) {
        let mut leaver = self.guest;
        if let Some(host) = self.host.take() {
            if self.chain.has("+timers") {
                self.steps.extend([Step::Pass(100), Step::Talk(self.guest, host)]);
            }
            if by == "host" {
                leaver = host;
            } else if by == "held" && is_phone(host) {
                self.hold(host);
            }
        }
        self.does(leaver, Deed::HangUp);
        self.steps.extend([Step::Only(Vec::new()), Step::Lamps(None)]);
    }
}

impl Place {
    fn is_behind_menu(&self) -> bool {
        self.name.starts_with("menu")
    }

    fn dialled(&self) -> &'static str {
        if self.is_behind_menu() { "500" } else { self.number }
    }
}
