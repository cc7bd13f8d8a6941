//! What the kit found, for people and as JSON.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What an application has to keep, so that its calls survive whatever dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Guarantee {
    /// The state survives being stored.
    Storable,
    /// Nothing about a call is kept outside its state.
    NothingOutside,
    /// A step depends on the state and the event alone.
    Pure,
    /// No action is refused, and no callback fails.
    NothingRefused,
    /// A service is told each thing once.
    ToldOnce,
    /// No leg is left up.
    NoLegLeft,
    /// A call becomes steady.
    Steady,
    /// The scenario goes as it is written.
    AsWritten,
    /// The scenario goes the same way when something dies.
    Survives,
}

impl Guarantee {
    /// All of them, causes before their consequences.
    pub const ALL: &'static [Self] = &[
        Self::Storable,
        Self::NothingOutside,
        Self::Pure,
        Self::NothingRefused,
        Self::ToldOnce,
        Self::NoLegLeft,
        Self::Steady,
        Self::AsWritten,
        Self::Survives,
    ];

    /// What usually helps when it is missed.
    #[must_use]
    pub fn remedy(self) -> &'static str {
        match self {
            Self::Storable => "Keep at most 8 KiB, and only what comes back from JSON as it was.",
            Self::NothingOutside => {
                "Keep it in the state of the call: another process may take the next step."
            }
            Self::Pure => {
                "Take the time and the id from the call, and reach the outside by `ask` and `tell`."
            }
            Self::NothingRefused => "Mend that step: in a running site it ends the call.",
            Self::ToldOnce => {
                "Tell each thing under one fixed name, on every path that ends a call."
            }
            Self::NoLegLeft => {
                "End the call or start a timer when a leg is left alone. If the phone is meant to \
                 wait, let the scenario hang it up."
            }
            Self::Steady => "Say `steady(true)` as soon as the call is worth keeping.",
            Self::AsWritten => "The ladder shows what happened instead.",
            Self::Survives => {
                "Let legs and timers go on after a take-over, and give questions a second to spare."
            }
        }
    }
}

impl fmt::Display for Guarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Storable => "the state survives being stored",
            Self::NothingOutside => "nothing is kept outside the state",
            Self::Pure => "a step depends on state and event alone",
            Self::NothingRefused => "no action is refused, no callback fails",
            Self::ToldOnce => "a service is told each thing once",
            Self::NoLegLeft => "no leg is left up",
            Self::Steady => "a call becomes steady",
            Self::AsWritten => "the scenario goes as it is written",
            Self::Survives => "it goes the same way when something dies",
        })
    }
}

/// The first run in which a guarantee was missed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Miss {
    /// The guarantee.
    pub guarantee: Guarantee,
    /// What happened.
    pub what: String,
    /// What died in that run, and when.
    pub when: String,
    /// The messages and steps of that run, one in a line.
    pub ladder: String,
}

impl fmt::Display for Miss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { guarantee, what, when, ladder } = self;
        writeln!(f, "MISSED: {guarantee}\n  what:   {what}\n  when:   {when}")?;
        write!(f, "  remedy: {}\n\n{ladder}", guarantee.remedy())
    }
}

/// What came of one scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[must_use = "a report fails no test by itself"]
#[non_exhaustive]
pub struct Report {
    /// One for each guarantee that was missed.
    pub misses: Vec<Miss>,
    /// The steps that applications took when nothing died.
    pub steps: usize,
    /// Runs in which the engine was killed.
    pub engine_kills: usize,
    /// Runs in which the site was killed.
    pub site_kills: usize,
    /// Those of them in which a change had not crossed yet. It is lost by design, so such a run
    /// need not go as the scenario says.
    pub not_crossed: usize,
    /// How often the application's server was killed.
    pub server_kills: usize,
    /// Kills that were left out because of [`Kit::kills_max`](crate::Kit::kills_max).
    pub kills_left_out: usize,
    /// The ladder of the run in which nothing died.
    pub ladder: String,
}

impl Report {
    /// How this guarantee was missed, if it was.
    #[must_use]
    pub fn miss(&self, guarantee: Guarantee) -> Option<&Miss> {
        self.misses.iter().find(|miss| miss.guarantee == guarantee)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for miss in &self.misses {
            writeln!(f, "{miss}")?;
        }
        match self.misses.len() {
            0 => write!(f, "All guarantees are kept. ")?,
            missed => write!(f, "Missed {missed} of {} guarantees. ", Guarantee::ALL.len())?,
        }
        write!(
            f,
            "The engine was killed {} times and the site {} times, {} of them before a change had \
             been replicated.",
            self.engine_kills, self.site_kills, self.not_crossed
        )?;
        if self.kills_left_out > 0 {
            write!(f, " Another {} kills were left out.", self.kills_left_out)?;
        }
        Ok(())
    }
}

/// A guarantee, and how it was missed.
pub(crate) type Finding = (Guarantee, String);
