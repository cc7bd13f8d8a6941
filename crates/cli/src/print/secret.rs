//! The lines of `rehome status` about the secret of the sites, and about encrypted frames.

use admin_api::SecretStatus;

use super::{Lines, joined};

pub(super) fn add(lines: &mut Lines, status: Option<&SecretStatus>) {
    let Some(status) = status else { return };
    lines.add("secret", &status.current);
    if let Some(second) = &status.second {
        let needed = match (status.second_needed_by, status.not_counted) {
            (None, _) => String::new(),
            (Some(count), 0) => format!(", needed by {count} calls and subscriptions"),
            (Some(count), more) => format!(
                ", needed by {count} calls and subscriptions, and perhaps by {more} in the database"
            ),
        };
        lines.add("second secret", format!("{second}{needed}"));
    }
    if !status.frames.is_empty() {
        lines.add("frames", joined(status.frames.iter().map(|(to, how)| format!("{to} {how}"))));
    }
}
