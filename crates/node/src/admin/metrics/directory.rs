//! The metrics of the files and the database that users are read from.

use admin_api::DirectoryStatus;

use super::{Page, seconds};

pub(super) fn print(page: &mut Page, sources: &[DirectoryStatus]) {
    if sources.is_empty() {
        return;
    }
    let mut gauge = |name: &str, help: &str, value: fn(&DirectoryStatus) -> f64| {
        page.family(name, "gauge", help);
        for source in sources {
            page.sample(name, &format!("{{source={:?}}}", source.source), value(source));
        }
    };
    gauge("directory_users", "Users that this engine knows.", |it| it.users as f64);
    gauge("directory_left_out", "Rows that cannot be used.", |it| it.left_out as f64);
    gauge("directory_up", "Whether the last reading worked.", |it| it.trouble.is_none().into());
    gauge("directory_age_seconds", "Time since the users were up to date.", |it| {
        seconds(it.age_ms)
    });
}
