//! A chain as a line of words, such as `+record in:menu-queue hold attended:mobile bye:guest`.

use std::fmt;
use std::str::FromStr;

use crate::rng::Rng;

/// The options of a chain, each with its share of 1,000 chains.
const OPTIONS: [(&str, u64); 12] = [
    // The tenant records all calls. Without this option, only the queue does.
    ("+record", 300),
    // Sound passes a relay only where it has to.
    ("+direct", 250),
    // Refer-To names what was dialled, and not the Contact.
    ("+address", 400),
    // The consultation is put on hold before the REFER, as in RFC 5589 §7.3.
    ("+hold-both", 400),
    ("+no-hold", 200),
    // The mobile rings with a 183 and an announcement.
    ("+early-media", 400),
    ("+prack", 300),
    ("+srtp", 250),
    // All relays restart while the transferred guest waits in a queue or a slot.
    ("+relays-restart", 100),
    // Sessions expire after 90 s, and the last conversation lasts longer.
    ("+timers", 100),
    // An author's application stays in each call. The second one takes new callers.
    ("+author", 200),
    ("+author-opts-in", 200),
];
const STARTS: [&str; 5] = ["in", "in", "in", "inside", "out"];
const VERBS: [&str; 12] = [
    "hold", "far-hold", "consult", "half", "half", "quick", "blind", "blind", "attended",
    "attended", "attended", "attended",
];
const RINGING: [&str; 8] =
    ["user", "twin", "group", "duty", "no-answer", "302", "pickup", "group-pickup"];
const ANSWERING: [&str; 6] =
    ["queue", "queue", "menu-user", "menu-group", "menu-queue", "queue-pickup"];
const PARKING: [&str; 3] = ["park", "park", "park-recall"];
/// No phone of the office has the call after these places, so they come last.
const OUTSIDE: [&str; 3] = ["mobile", "forward", "duty-mobile"];
const LONELY: [&str; 3] = ["voicemail", "room", "park-abandon"];
const ENDINGS: [&str; 3] = ["guest", "host", "held"];
const DEATH: &str = "+dies:";

/// An action is what somebody does with the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Action {
    pub(super) verb: &'static str,
    /// Where the call goes; empty if it stays.
    pub(super) place: &'static str,
}

/// What happens to one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chain {
    options: Vec<&'static str>,
    pub(super) actions: Vec<Action>,
    /// The number of the message after which the active host dies.
    pub(super) death: Option<u64>,
}

/// A word that means nothing at its place in a chain.
#[derive(Debug)]
pub struct UnknownWord(String);

impl fmt::Display for UnknownWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` does not fit; a chain is like `in:user half:group bye:guest`", self.0)
    }
}

impl std::error::Error for UnknownWord {}

/// The places that a verb can lead to.
fn places_of(verb: &str, is_last: bool) -> Vec<&'static str> {
    let mut places = match verb {
        "out" | "hold" | "far-hold" => return vec![""],
        "bye" => return ENDINGS.into(),
        "in" | "inside" => [&RINGING[..], &ANSWERING].concat(),
        "consult" => RINGING.into(),
        // The transferor leaves before anybody has taken the call.
        "half" => [&RINGING[..], &ANSWERING, &["declined"]].concat(),
        "blind" => [&RINGING[..], &ANSWERING, &PARKING, &["declined"]].concat(),
        _ => [&RINGING[..], &ANSWERING, &PARKING].concat(),
    };
    if is_last {
        places.extend(OUTSIDE);
    }
    if is_last && ["blind", "quick", "attended"].contains(&verb) {
        places.extend(LONELY);
    }
    if verb == "attended" {
        places.extend(["own-mailbox", "bank", "far-bank"]);
    }
    if is_last && ["blind", "attended"].contains(&verb) {
        places.push("emergency");
    }
    if is_last && ["half", "blind"].contains(&verb) {
        places.extend(["late-voicemail", "late-mobile"]);
    }
    places
}

impl Chain {
    pub(super) fn has(&self, option: &str) -> bool {
        self.options.contains(&option)
    }

    pub(super) fn draw(rng: &mut Rng) -> Self {
        let mut chain = Self::default();
        for (option, share) in OPTIONS {
            if rng.chance(share) {
                chain.options.push(option);
            }
        }
        let last = 1 + rng.below(4);
        for at in 0..=last {
            let verb = if at == 0 { rng.pick(&STARTS) } else { rng.pick(&VERBS) };
            chain.actions.push(Action { verb, place: rng.pick(&places_of(verb, at == last)) });
        }
        chain.actions.push(Action { verb: "bye", place: rng.pick(&ENDINGS) });
        chain
    }

    /// The chains that lack one word of this one, or have a plain user in one place.
    pub(super) fn simpler(&self) -> Vec<Self> {
        let mut all = Vec::new();
        let mut add = |change: &dyn Fn(&mut Self)| {
            let mut chain = self.clone();
            change(&mut chain);
            if chain != *self {
                all.push(chain);
            }
        };
        add(&|chain| chain.death = None);
        for at in (1..self.actions.len() - 1).rev() {
            add(&|chain| _ = chain.actions.remove(at));
        }
        for at in 0..self.options.len() {
            add(&|chain| _ = chain.options.remove(at));
        }
        for (at, action) in self.actions.iter().enumerate() {
            add(&|chain| chain.actions[at].place = places_of(action.verb, false)[0]);
        }
        all
    }

    /// Reads an action that has so many words behind it.
    fn read_action(&self, word: &str, behind: usize) -> Option<Action> {
        let (verb, place) = word.split_once(':').unwrap_or((word, ""));
        let verbs: &[&'static str] = match (self.actions.len(), behind) {
            (0, 0) => &[],
            (0, _) => &STARTS,
            (_, 0) => &["bye"],
            _ => &VERBS,
        };
        let verb = verbs.iter().find(|known| **known == verb)?;
        let place = places_of(verb, behind == 1).into_iter().find(|known| *known == place)?;
        Some(Action { verb, place })
    }
}

impl FromStr for Chain {
    type Err = UnknownWord;

    fn from_str(line: &str) -> Result<Self, UnknownWord> {
        let mut chain = Self::default();
        let words: Vec<&str> = line.split_whitespace().collect();
        for (at, word) in words.iter().enumerate() {
            let unknown = || UnknownWord((*word).into());
            if let Some(message) = word.strip_prefix(DEATH) {
                chain.death = Some(message.parse().map_err(|_| unknown())?);
            } else if let Some((option, _)) = OPTIONS.iter().find(|(option, _)| option == word) {
                chain.options.push(option);
            } else {
                let action = chain.read_action(word, words.len() - at - 1).ok_or_else(unknown)?;
                chain.actions.push(action);
            }
        }
        if chain.actions.last().is_none_or(|last| last.verb != "bye") {
            return Err(UnknownWord(line.into()));
        }
        Ok(chain)
    }
}

impl fmt::Display for Chain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words: Vec<String> = self.options.iter().map(ToString::to_string).collect();
        words.extend(self.death.map(|message| format!("{DEATH}{message}")));
        for Action { verb, place } in &self.actions {
            words.push(format!("{verb}:{place}").trim_end_matches(':').into());
        }
        f.write_str(&words.join(" "))
    }
}
