//! The metrics of the files and the database that users are read from.

use admin_api::DirectoryStatus;

use super::Page;

pub(super) fn print(page: &mut Page, sources: &[DirectoryStatus]) {
    if sources.is_empty() {
        return;
    }
    let mut gauge = |name: &str, help: &str, value: fn(&DirectoryStatus) -> u64| {
        page.family(name, "gauge", help);
        for source in sources {
            page.sample(name, &format!("{{source={:?}}}", source.source), value(source));
        }
    };
    gauge("directory_users", "Users that this engine knows.", |it| it.users);
    gauge("directory_left_out", "Rows that cannot be used.", |it| it.left_out);
    gauge("directory_up", "Whether the last reading worked.", |it| it.trouble.is_none().into());
    gauge("directory_age_milliseconds", "Time since the users were up to date.", |it| it.age_ms);
}
