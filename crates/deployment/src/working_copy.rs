//! The `deployment.toml` of a home, which operators edit while others change the deployment.
//!
//! Its last line names the text that it was made from, and the home keeps that text. So `apply`
//! can tell the operator's edit from what has changed meanwhile.

use std::path::Path;

use node_config::sections::member::INSTALLED;
use node_config::source::applied::digest;
use node_stores::directory::Settings;

use crate::home::{Home, WORKING_COPY};
use crate::{Outcome, merging};

const MARK: &str = "# `rehome apply` keeps what others change while you edit this version: ";
/// The text of a change that a concurrent one has replaced.
pub(crate) const OVERRULED: &str = "overruled.toml";
/// An edit that was not applied when the file changed.
const UNAPPLIED: &str = "unapplied.toml";
/// The folder of the earlier texts, and how many it keeps.
const BASES: &str = "bases";
const BASES_MAX: usize = 100;

fn without_mark(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| !line.starts_with(MARK)).collect()
}

fn is_same(one: &str, other: &str) -> bool {
    without_mark(one).trim_end() == without_mark(other).trim_end()
}

/// Sets aside what would be lost: an edit that is not applied yet, and a change that is overruled.
pub(crate) fn write(home: &Home, settings: &Settings) -> Outcome {
    let last: Settings =
        home.read(INSTALLED).ok().and_then(|it| serde_json::from_str(&it).ok()).unwrap_or_default();
    if settings.overrules(&last) {
        home.write(OVERRULED, &last.text)?;
    }
    let copy = home.read(WORKING_COPY).ok();
    let edit = copy.filter(|it| !is_same(it, &last.text) && !is_same(it, &settings.text));
    if last.text != settings.text || edit.is_none() {
        if let Some(edit) = edit {
            home.write(UNAPPLIED, edit)?;
        }
        let text = without_mark(&settings.text);
        let version = format!("{:.16}", digest(&text));
        let line_end = if text.ends_with('\n') { "" } else { "\n" };
        forget_old_bases(home);
        home.write(&format!("{BASES}/{version}"), &text)?;
        home.write(WORKING_COPY, format!("{text}{line_end}{MARK}{version}\n"))?;
    }
    home.write(INSTALLED, serde_json::json!(settings).to_string()).map(drop)
}

/// One that cannot be removed only takes room.
fn forget_old_bases(home: &Home) {
    let mut all: Vec<_> = home.path(BASES).read_dir().into_iter().flatten().flatten().collect();
    all.sort_by_cached_key(|file| file.metadata().and_then(|it| it.modified()).ok());
    for oldest in all.iter().rev().skip(BASES_MAX) {
        drop(std::fs::remove_file(oldest.path()));
    }
}

/// What applying `file` means while the deployment has the text `in_force`. Any other file than
/// the working copy replaces all, so that a saved copy still leads back.
pub(crate) fn meant_by(home: &Home, file: &Path, text: &str, in_force: &str) -> Outcome<String> {
    let edited = without_mark(text);
    let is_it = |name: &&str| {
        file.canonicalize().is_ok_and(|it| home.path(name).canonicalize().ok() == Some(it))
    };
    let Some(version) = text.lines().find_map(|line| line.strip_prefix(MARK)) else {
        return Ok(edited);
    };
    // The check tells the line of a mistake of grammar.
    if ![WORKING_COPY, UNAPPLIED].iter().any(is_it) || edited.parse::<toml::Table>().is_err() {
        return Ok(edited);
    }
    let refusal = |why: String| {
        format!(
            "{}: the deployment has changed while this was edited, and {why}\n  remedy: to replace \
             that change, delete the line that names the version; `--dry-run` then shows what goes",
            file.display()
        )
    };
    let base = home.read(&format!("{BASES}/{}", version.trim()));
    let base = base.map_err(|_| refusal("its version is not known here".into()))?;
    if !is_same(&base, in_force) {
        eprintln!(
            "note: the deployment has changed while this was edited, and both changes are merged"
        );
    }
    merging::text(&base, &edited, in_force).map_err(|conflict| refusal(conflict.to_string()))
}
