//! The key `record` of tenants, queues and users.

use applications::recording::Recordings;

use crate::Office;
use crate::check::{Findings, prompts};

fn is_possible(office: &Office<'_>) -> bool {
    office.file.storage.is_some() && prompts::has_taps(office.file)
}

pub(crate) fn of_office(office: &Office<'_>) -> Recordings {
    if !is_possible(office) {
        return Recordings::default();
    }
    Recordings {
        domain: office.domains.first().cloned(),
        are_of_all_calls: office.tenant.as_ref().is_some_and(|tenant| tenant.record),
        is_full: office.is_full,
        voicemail: office.file.voicemail.as_ref().map(|voicemail| voicemail.number.clone()),
    }
}

pub(super) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    if is_possible(office) {
        return;
    }
    if let Some(index) = office.listed_users().iter().position(|user| user.record) {
        let what = "no call is recorded without [storage], and relays that have a `tap`";
        findings.warning(&["user", &index.to_string(), "record"], what);
    }
    let mut refuse = |path: &[&str]| {
        let what = "recording needs a storage, and relays that record".into();
        findings.mistake(path, what, "add [storage], and give each [[media.relays]] a `tap`");
    };
    if office.tenant.as_ref().is_some_and(|tenant| tenant.record) {
        refuse(&["record"]);
    }
    for (index, _) in office.call_queue.iter().enumerate().filter(|(_, queue)| queue.record) {
        refuse(&["call_queue", &index.to_string(), "record"]);
    }
}
