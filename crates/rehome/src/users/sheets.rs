//! `rehome users import` and `export`.

use std::io::Read as _;
use std::path::Path;

use node_config::Config;
use node_stores::users::{ImportOptions, Imported, Manager, Sheet};
use serde_json::{Value, json};

use super::Report;

const FILE_BYTES_MAX: u64 = 256 << 20;
/// Names and mistakes that are printed. `--json` has all.
const SHOWN_MAX: usize = 20;
const EXPORTED: [&str; 10] = [
    "user",
    "numbers",
    "login",
    "forward",
    "dial",
    "ring",
    "ring_s",
    "relay",
    "calls_max",
    "calls_per_minute",
];

pub(super) fn import(
    file: &Path,
    options: ImportOptions,
    config: &Config,
    users: &mut Manager,
) -> Result<Report, String> {
    let (name, mut bytes) = (file.display(), Vec::new());
    std::fs::File::open(file)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| format!("cannot read {name}: {error}"))?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(format!("{name} has more than 256 MiB: import it in parts"));
    }
    let sheet = Sheet::read(&bytes).map_err(|why| format!("{name}: {why}"))?;
    let done = users.import(&sheet, config.plan, options)?;
    let Imported {
        added,
        changed,
        locked,
        kept_locked,
        unchanged,
        without_password,
        weak_passwords,
        mistakes,
        emergency_names,
    } = &done;
    let mut lines = describe(&sheet, file);
    lines
        .extend(mistakes.iter().take(SHOWN_MAX).map(|(line, why)| format!("{name}:{line}: {why}")));
    if mistakes.is_empty() {
        for (what, all) in [("added", added), ("changed", changed), ("locked", locked)] {
            if what == "locked" && all.is_empty() {
                continue;
            }
            let more = if all.len() > SHOWN_MAX { " ..." } else { "" };
            let first = all[..all.len().min(SHOWN_MAX)].join(" ");
            lines.push(format!("{what}: {}  {first}{more}", all.len()).trim_end().into());
        }
        lines.push(format!("unchanged: {unchanged}"));
        for user in kept_locked.iter().take(SHOWN_MAX) {
            lines.push(format!("left alone: {user} stays locked; `--also locks` lifts that"));
        }
        if *without_password > 0 {
            lines.push(format!("warning: new users without a password: {without_password}"));
        }
        if *weak_passwords > 0 {
            lines.push(format!("warning: passwords that are easy to guess: {weak_passwords}"));
        }
        lines.extend(emergency_names.iter().take(SHOWN_MAX).map(|it| format!("warning: {it}")));
        lines.extend(options.is_dry_run.then(|| "This was a dry run: nothing was changed.".into()));
    } else {
        lines.push(format!("mistakes: {}; nothing was changed", mistakes.len()));
    }
    let (mut json, is_good) = (json!(done), mistakes.is_empty());
    json["mistakes"] =
        mistakes.iter().map(|(line, why)| json!({ "line": line, "what": why })).collect();
    json["lost"] =
        sheet.lost.iter().map(|(line, what)| json!({ "line": line, "what": what })).collect();
    json["notes"] = json!(sheet.notes);
    json["ignored"] = json!(sheet.ignored);
    json["written"] = json!(is_good && !options.is_dry_run);
    Ok(Report { text: lines.join("\n"), json, is_good })
}

/// Says how the file was read, and what was skipped. A PBX may export a hundred unused columns.
fn describe(sheet: &Sheet, file: &Path) -> Vec<String> {
    let mut lines: Vec<_> =
        sheet.notes.iter().map(|note| format!("{}: {note}", file.display())).collect();
    let count = sheet.ignored.len();
    if count > 0 {
        let first: Vec<_> =
            sheet.ignored.iter().take(SHOWN_MAX).map(|title| format!("{title:?}")).collect();
        let more = if count > SHOWN_MAX { " ..." } else { "" };
        lines.push(format!(
            "warning: columns that are not read: {count}  {}{more}",
            first.join(" ")
        ));
    }
    for (line, what) in &sheet.lost {
        lines.push(format!("warning: {}:{line}: {what}", file.display()));
    }
    lines
}

pub(super) fn export(users: Vec<Value>) -> Report {
    let mut columns = EXPORTED.to_vec();
    // Programs may count the columns, so the newer ones appear only where they are used.
    let is_used = |key: &&str| users.iter().any(|user| !user[*key].is_null());
    columns.extend(
        ["outside_minutes_per_day", "locked", "email", "record"].into_iter().filter(is_used),
    );
    let rows = users.iter().map(|user| cli::sheet::row(&columns, user));
    let text: String = std::iter::once(cli::sheet::titles(&columns)).chain(rows).collect();
    Report { text: text.trim_end().into(), json: json!({ "users": users }), is_good: true }
}
