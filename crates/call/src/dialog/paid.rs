//! What an outside leg keeps of who pays for it (decision 60).

use std::time::Duration;

use bytes::Bytes;
use vocab::{Instant, Label, LabelKind};

use super::leg::{Leg, LegState};

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
/// The key of the configuration, by which alarms and CDRs name the bound on minutes.
pub(crate) const MINUTES_KEY: &str = "outside_minutes_per_day";

/// The payers of a leg, and what it takes of their bounds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Paid {
    /// The URI of the user who pays; `None` if the office alone does.
    pub(crate) user: Option<String>,
    /// The application that has chosen a number which its `dial` does not allow.
    pub(crate) barred_for: Option<String>,
    /// Whether the leg was checked against the bounds of its payers, at its first carrier.
    pub(crate) is_judged: bool,
    /// What the leg is counted and found by: its user, its tenant and its trunk.
    pub(crate) labels: Vec<Label>,
    /// The trunk that has had room for it. The name is empty for a next hop that is no trunk.
    pub(crate) trunk: Option<String>,
    pub(crate) is_emergency: bool,
    /// The reason phrase of the 403 that its payer's rights have given it; empty if it may leave.
    pub(crate) refusal: Bytes,
    /// The leg has an allowance for each payer whose minutes are bounded.
    pub(crate) allowances: Vec<Allowance>,
    /// When it was answered, if it has allowances.
    pub(crate) answered_at: Option<Instant>,
    /// When it next asks for minutes.
    pub(crate) buy_at: Option<Instant>,
    /// A payer has no minutes left, so the leg is about to end.
    pub(crate) is_spent: bool,
    pub(crate) newer: Bytes,
}

/// The minutes of one payer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Allowance {
    /// The URI of a user, or the domain of a tenant.
    pub(crate) payer: String,
    pub(crate) minutes_per_day: u32,
    /// The minutes that this leg has been granted.
    pub(crate) bought: u32,
}

/// The label of a ledger in which a payer has used up so many minutes. The bound is a part of it,
/// so that a raised bound lets calls pass at once.
pub(crate) fn label_of_spent(payer: &str, minutes_per_day: u64) -> Label {
    Label::new(LabelKind::Payer, &format!("{payer} has spent {minutes_per_day}"))
}

/// A payer as alarms name it.
pub(crate) fn describe(payer: &str) -> String {
    match payer.strip_prefix("sip:") {
        Some(user) => format!("user {user}"),
        None => format!("tenant {payer}"),
    }
}

impl Leg {
    /// The callee has answered, so its first minute begins.
    pub(crate) fn begin_minutes(&mut self, now: Instant) {
        if let Some(paid) = &mut self.paid
            && !paid.allowances.is_empty()
        {
            paid.answered_at = Some(now);
            paid.buy_at = Some(now);
        }
    }

    pub(crate) fn buys_minutes_at(&self) -> Option<Instant> {
        let paid = self.paid.as_ref()?;
        if self.state == LegState::Confirmed { paid.buy_at } else { None }
    }

    /// The labels by which the leg counts against bounds.
    pub(crate) fn paid_labels(&self) -> &[Label] {
        match &self.paid {
            Some(paid) if self.state != LegState::Leaving => &paid.labels,
            Some(_) | None => &[],
        }
    }

    pub(crate) fn is_paid_by(&self, user: &str) -> bool {
        self.paid_labels().contains(&Label::new(LabelKind::Payer, user))
    }
}
