//! Deletes the oldest files of CDRs, if the operator has asked for that.
//!
//! Only rotated files go, each as a whole. Its name has the time at which it was rotated.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin_api::CdrLine;
use node_base::clock::{Clock, wall_time};
use node_config::sections::accounting::Accounting;

use super::COPIES;
use crate::expiry::ExpiryClock;

const LOOK_EVERY: Duration = Duration::from_secs(60);
const DAY_MS: u64 = 86_400_000;

/// Starts a thread that deletes for as long as the process runs, if the section has a bound.
pub fn start_retention(config: &Accounting, data_dir: Option<&Path>) -> io::Result<()> {
    if config.keep_days.is_none() && config.bytes_max.is_none() {
        return Ok(());
    }
    let config = config.clone();
    let data_dir = data_dir.map(Path::to_path_buf);
    let keep_trimming = move || {
        let clock = Clock::start();
        let mut expiry = ExpiryClock::open(data_dir.as_deref(), "cdrs");
        loop {
            let now_ms = wall_time().0;
            if let Err(error) = trim(&config, now_ms, expiry.read(now_ms, clock.uptime())) {
                tracing::warn!(%error, "old CDRs cannot be deleted");
            }
            std::thread::sleep(LOOK_EVERY);
        }
    };
    std::thread::Builder::new().name("cdr retention".into()).spawn::<_, ()>(keep_trimming).map(drop)
}

fn trim(config: &Accounting, now_ms: u64, expiry_ms: u64) -> io::Result<()> {
    let own = std::path::absolute(&config.file)?;
    let current = [with_ending(&own, COPIES), own.clone()];
    let mut bytes = 0;
    let mut rotated = Vec::new();
    for entry in fs::read_dir(own.parent().unwrap_or(&own))? {
        let path = entry?.path();
        let moment = path.extension().and_then(|it| it.to_str()).filter(|it| it.len() >= 13);
        if current.contains(&path) {
            bytes += path.metadata()?.len();
        } else if current.contains(&path.with_extension(""))
            && let Some(Ok(rotated_ms)) = moment.map(str::parse::<u64>)
        {
            let size = path.metadata()?.len();
            bytes += size;
            rotated.push((rotated_ms, size, path));
        }
    }
    rotated.sort();
    for (rotated_ms, size, path) in rotated {
        let days = expiry_ms.saturating_sub(rotated_ms) / DAY_MS;
        let is_old = config.keep_days.is_some_and(|kept| days >= u64::from(kept.get()));
        if is_old || config.bytes_max.is_some_and(|most| bytes > most.get()) {
            fs::remove_file(&path)?;
            bytes -= size;
            tracing::info!(file = %path.display(), "old CDRs were deleted");
        }
    }
    if config.keep_days.is_some() {
        current.iter().try_for_each(|path| rotate_daily(path, now_ms))?;
    }
    Ok(())
}

/// A small office would take years to fill a file. The writer notices that its file has moved.
fn rotate_daily(path: &Path, now_ms: u64) -> io::Result<()> {
    let Ok(file) = File::open(path) else { return Ok(()) };
    let mut lines = BufReader::new((&file).take(1 << 20)).lines().map_while(Result::ok);
    let first = lines.find_map(|line| serde_json::from_str::<CdrLine>(&line).ok());
    let rotated = with_ending(path, &format!(".{now_ms}"));
    if first.is_some_and(|cdr| now_ms.saturating_sub(cdr.ended_ms) >= DAY_MS) && !rotated.exists() {
        fs::rename(path, rotated)?;
        let next = node_base::files::private::options().create(true).append(true).open(path)?;
        next.set_permissions(file.metadata()?.permissions())?;
    }
    Ok(())
}

fn with_ending(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: u64 = 1_800_000_000_000;

    /// The names of the files that are left.
    fn left(bound: &str) -> String {
        let scratch = test_support::scratch::Scratch::new("cdr-retention");
        let line = serde_json::json!(CdrLine::default()).to_string();
        for name in ["c", "c.1", "c.1700000000000", "c-copies.1799999999999", "d.1700000000000"] {
            fs::write(scratch.path().join(name), format!("{line:<99}\n")).unwrap();
        }
        let section = format!("file = {:?}\n{bound}", scratch.path().join("c"));
        trim(&toml::from_str(&section).unwrap(), NOW_MS, NOW_MS).unwrap();
        let entries = fs::read_dir(scratch.path()).unwrap();
        let mut names: Vec<_> =
            entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names.join(" ")
    }

    #[test]
    fn only_own_rotated_files_are_deleted_and_only_on_request() {
        assert_eq!(left(""), "c c-copies.1799999999999 c.1 c.1700000000000 d.1700000000000");
        assert_eq!(left("bytes_max = 200"), "c c-copies.1799999999999 c.1 d.1700000000000");
        assert_eq!(left("bytes_max = 1"), "c c.1 d.1700000000000");
        let by_days = "c c-copies.1799999999999 c.1 c.1800000000000 d.1700000000000";
        assert_eq!(left("keep_days = 30"), by_days);
    }
}
