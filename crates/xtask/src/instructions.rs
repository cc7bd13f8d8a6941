//! Instructions of a call in the cores, beside a committed figure or an earlier commit.
//!
//! Callgrind counts `crates/engine/benches/turn.rs`, so a busy machine changes nothing. Both trees
//! are built here, by one compiler, with the profile of the tests, whose dependencies are built
//! already. That profile optimises little and has assertions: the counts are for comparing, and
//! are higher than those of a release.

mod counts;
mod figure;
mod trees;

use std::path::Path;
use std::process::Command;

use clap::Args;

use crate::folder::Folder;
use crate::{install, run};
use counts::Counts;

/// The command line of the bench.
#[derive(Args)]
pub struct Options {
    /// The commit to compare with; without it, HEAD if files are changed, else its parent.
    #[arg(long, value_name = "COMMIT")]
    against: Option<String>,
    /// Makes the present count the figure that the step `count` of the tests holds a call to.
    #[arg(long, conflicts_with = "against")]
    accept: bool,
}

/// `cargo xtask bench instructions`, which always prints counts.
pub fn run(root: &Path, options: &Options) -> Result<(), String> {
    if options.accept {
        let now = count(root, root)?;
        print!("{}", counts::table(&now, None));
        return figure::write(root, now.whole());
    }
    let earlier = match &options.against {
        Some(name) => Some(trees::commit(root, name).ok_or(format!("`{name}` is no commit here"))?),
        None => trees::commit_before(root),
    };
    if is_same(root, earlier.as_deref())? {
        print!("{}", counts::table(&count(root, root)?, None));
        return Ok(());
    }
    compare(root, earlier.as_deref()).map(drop)
}

/// The step `count` of the tests, which fails on a rise. `false` if it had nothing to judge by.
pub fn step(root: &Path) -> Result<bool, String> {
    if let Some(accepted) = figure::read(root)? {
        let now = count(root, root)?;
        print!("{}", counts::table(&now, None));
        return figure::judge(now.whole(), accepted).map(|()| true);
    }
    println!("{} is of another toolchain, so the commit before is the measure", figure::FILE);
    let earlier = trees::commit_before(root);
    if is_same(root, earlier.as_deref())? {
        return Ok(true);
    }
    let Some(([now, before], commit)) = compare(root, earlier.as_deref())?.zip(earlier) else {
        return Ok(false);
    };
    let is_accepted = trees::file_differs(root, &commit, figure::FILE)?;
    if is_accepted { Ok(true) } else { figure::judge(now, before).map(|()| true) }
}

fn is_same(root: &Path, earlier: Option<&str>) -> Result<bool, String> {
    let Some(commit) = earlier else { return Ok(false) };
    let is_same = !trees::differs(root, commit)?;
    if is_same {
        println!("nothing to compare: what a call runs through is the same in {commit}");
    }
    Ok(is_same)
}

/// Prints both counts. Returns the whole call now and before, if both could be counted.
fn compare(root: &Path, earlier: Option<&str>) -> Result<Option<[f64; 2]>, String> {
    let now = count(root, root)?;
    let Some(commit) = earlier else {
        println!("nothing to compare with: this clone lacks the commit before");
        print!("{}", counts::table(&now, None));
        return Ok(None);
    };
    println!("comparing with {commit}");
    // A commit that does not build must not fail the one that mends it.
    let before = trees::export(root, commit).and_then(|tree| count(root, &tree));
    let before = before.inspect_err(|why| println!("{commit} cannot be counted: {why}")).ok();
    print!("{}", counts::table(&now, before.as_ref()));
    let Some(before) = before else { return Ok(None) };
    print!("{}", counts::verdict(&now, &before));
    Ok(Some([now.whole(), before.whole()]))
}

fn count(root: &Path, tree: &Path) -> Result<Counts, String> {
    install::ensure(&[install::COUNTER])?;
    let program = trees::build(root, tree)?;
    let folder = Folder::new("instructions")?;
    let files = folder.below("files")?;
    let mut command = Command::new("valgrind");
    command.current_dir(&files).args(["--tool=callgrind", "--toggle-collect=turn::carry*"]);
    command.args(["--compress-strings=no", "--separate-recs=1", "--callgrind-out-file=counts"]);
    command.arg(program).arg("one");
    let said = run::capture(command)?;
    let calls = said.split_once(" calls").and_then(|(number, _)| number.parse().ok());
    let calls = calls.ok_or_else(|| format!("the bench does not say its calls: {said}"))?;
    let text = std::fs::read_to_string(files.join("counts"));
    Counts::read(&text.map_err(|error| format!("callgrind left no counts: {error}"))?, calls)
}
