//! The table of `rehome users`.

use admin_api::RegisteredPhone;
use serde::Serialize;

use super::span;

/// What the processes of a site have said together.
#[derive(Default, Serialize)]
pub(crate) struct Registered {
    pub(crate) phones: Vec<RegisteredPhone>,
    pub(crate) now_ms: u64,
    pub(crate) in_database: u64,
    pub(crate) partitions_missing: u64,
}

pub(crate) fn table(all: &Registered) -> String {
    let head = ["user", "where", "way", "since", "expires in", "site", "phone"].map(String::from);
    let phones = all.phones.iter().map(|phone| row(phone, all.now_ms));
    let rows: Vec<_> = [head].into_iter().chain(phones).collect();
    let mut text = match all.phones.is_empty() {
        true => "no phone is registered\n".to_owned(),
        false => columns(&rows),
    };
    if all.partitions_missing > 0 {
        text += &format!(
            "partitions that were not asked: {}; give --admin a state process of each\n",
            all.partitions_missing
        );
    }
    if all.in_database > 0 {
        text += &format!(
            "records in the database, which were not looked at: {}; with [users], or with \
             `spill.application.registrar = \"never\"`, this site's users are not among them\n",
            all.in_database
        );
    }
    text
}

/// Rows whose cells stand below each other.
pub(super) fn columns<const N: usize>(rows: &[[String; N]]) -> String {
    let widths: [usize; N] =
        std::array::from_fn(|at| rows.iter().map(|row| row[at].chars().count()).max().unwrap_or(0));
    let line = |row: &[String; N]| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    rows.iter().map(line).collect()
}

fn row(phone: &RegisteredPhone, now_ms: u64) -> [String; 7] {
    let way = match phone {
        RegisteredPhone { silent: true, .. } => "SILENT",
        RegisteredPhone { transport: Some(transport), path, .. } if path.is_empty() => transport,
        RegisteredPhone { behind_nat: true, .. } => "NAT",
        RegisteredPhone { path, .. } if !path.is_empty() => "proxy",
        RegisteredPhone { .. } => "direct",
    };
    let ago = |since| format!("{} ago", span(now_ms.saturating_sub(since)));
    let cells = [
        phone.user.clone().unwrap_or("?".into()),
        phone.source.as_ref().unwrap_or(&phone.contact).clone(),
        way.into(),
        phone.since_ms.map_or("?".into(), ago),
        span(phone.expires_in_s * 1_000),
        phone.site.to_string(),
        phone.agent.clone(),
    ];
    // A phone's text could steer a terminal.
    cells.map(|cell| cell.replace(super::steers, " "))
}
