//! Whether messages wait for a user, which the voicemail lamp shows (RFC 3842).
//!
//! The counts of all parts are added up. Deliberately absent: the headers of single messages.

use std::collections::BTreeMap;

use interface::{Body, Package};

/// Its name.
pub const NAME: &str = "message-summary";
/// The type of its bodies.
pub const TYPE: &str = "application/simple-message-summary";
const CLASSES: [&str; 6] =
    ["Voice-Message", "Fax-Message", "Pager-Message", "Multimedia-Message", "Text-Message", "None"];

pub(crate) struct MessageSummary;

impl Package for MessageSummary {
    fn name(&self) -> &str {
        NAME
    }

    fn body_types(&self) -> &[&str] {
        &[TYPE]
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        Summary::default().add(&part.text).ok_or_else(|| {
            "write `Messages-Waiting: yes` or `no`, and counts like `Voice-Message: 2/8`".into()
        })
    }

    fn merge(&self, _: &str, parts: &[&Body]) -> Body {
        let mut all = Summary::default();
        for part in parts {
            all.add(&part.text);
        }
        all.body()
    }
}

#[derive(Default)]
struct Summary<'a> {
    is_waiting: bool,
    account: Option<&'a str>,
    /// New, old, new urgent and old urgent messages, by their place in [`CLASSES`].
    counts: BTreeMap<usize, [u32; 4]>,
}

impl<'a> Summary<'a> {
    /// `None` if the text is no summary.
    fn add(&mut self, text: &'a str) -> Option<()> {
        let mut status = None;
        let lines = text.trim_start_matches('\u{feff}').trim().lines();
        for line in lines.take_while(|line| !line.trim().is_empty()) {
            let (name, value) = line.split_once(':')?;
            let (is, value) = (|known: &str| name.trim().eq_ignore_ascii_case(known), value.trim());
            if is("Messages-Waiting") {
                status = ["no", "yes"].into_iter().find(|word| value.eq_ignore_ascii_case(word));
            } else if is("Message-Account") && !value.contains(char::is_control) {
                self.account = Some(value);
            } else if let Some(class) = CLASSES.into_iter().position(is) {
                let numbers = value.trim_end_matches(')').split(['/', '(']);
                for (sum, number) in self.counts.entry(class).or_default().iter_mut().zip(numbers) {
                    *sum = sum.saturating_add(number.trim().parse().ok()?);
                }
            }
        }
        self.is_waiting |= status? == "yes";
        Some(())
    }

    fn body(&self) -> Body {
        let status = if self.is_waiting { "yes" } else { "no" };
        let mut text = format!("Messages-Waiting: {status}\r\n");
        text.extend(self.account.map(|uri| format!("Message-Account: {uri}\r\n")));
        text.extend(self.counts.iter().map(|(class, [new, old, new_urgent, old_urgent])| {
            format!("{}: {new}/{old} ({new_urgent}/{old_urgent})\r\n", CLASSES[*class])
        }));
        Body::new(TYPE, text)
    }
}

/// The part of a box with so many voice messages, which its owner hears by calling `account`.
pub(crate) fn of_box(account: &str, new: u32, old: u32) -> Body {
    let counts = [(0, [new, old, 0, 0])].into();
    Summary { is_waiting: new > 0, account: Some(account), counts }.body()
}
