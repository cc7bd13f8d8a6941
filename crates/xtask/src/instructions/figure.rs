//! The committed count of a whole call, which holds for the toolchain that it was counted with.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::counts::TOLD_FROM;
use crate::run;

pub(super) const FILE: &str = "bench/results/instructions.json";
const ACCEPT: &str = "`cargo xtask bench instructions --accept`";

/// What decides the count besides the files of the repository.
fn toolchain() -> String {
    let said = |program: &str, argument: &str| {
        let mut command = Command::new(program);
        command.arg(argument);
        run::capture(command).unwrap_or_default().trim().to_owned()
    };
    let mut parts = vec![said("rustc", "--version"), said("getconf", "GNU_LIBC_VERSION")];
    parts.push(std::env::consts::ARCH.into());
    for name in ["CARGO_INCREMENTAL", "RUSTFLAGS"] {
        parts.extend(std::env::var(name).map(|value| format!("{name}={value}")));
    }
    parts.join(", ")
}

/// The figure, unless it is of another toolchain.
pub(super) fn read(root: &Path) -> Result<Option<f64>, String> {
    let bytes = std::fs::read(root.join(FILE)).unwrap_or_default();
    let file: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let figure =
        file["whole_call"].as_f64().ok_or(format!("{FILE} has no figure: run {ACCEPT}"))?;
    Ok((file["toolchain"] == toolchain()).then_some(figure))
}

pub(super) fn write(root: &Path, whole: f64) -> Result<(), String> {
    let file = json!({ "toolchain": toolchain(), "whole_call": whole.round() as u64 });
    std::fs::write(root.join(FILE), format!("{file:#}\n")).map_err(|why| format!("{FILE}: {why}"))
}

/// Fails if a call costs too much more than it did.
pub(super) fn judge(now: f64, before: f64) -> Result<(), String> {
    let change = format!("a call costs {:+.1} % against {before:.0}", (now / before - 1.0) * 100.0);
    if now >= before * TOLD_FROM {
        return Err(format!(
            "{change}. `cargo xtask bench instructions --against COMMIT` names the functions. If \
             the rise is worth it, run {ACCEPT}, and say why in the commit"
        ));
    }
    println!("{change}");
    if now * TOLD_FROM <= before {
        println!("keep the gain with {ACCEPT}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folder::Folder;

    #[test]
    fn a_rise_of_three_percent_fails() {
        let passes = [500.0, 1_029.0, 1_031.0].map(|now| judge(now, 1_000.0).is_ok());
        assert_eq!(passes, [true, true, false]);
    }

    #[test]
    fn a_figure_holds_for_its_toolchain_alone() {
        let folder = Folder::new("figure").unwrap();
        let root = folder.below("clone").unwrap();
        std::fs::create_dir_all(root.join("bench/results")).unwrap();
        assert!(read(&root).is_err());
        write(&root, 999.7).unwrap();
        assert_eq!(read(&root), Ok(Some(1_000.0)));
        std::fs::write(root.join(FILE), r#"{"toolchain": "other", "whole_call": 1}"#).unwrap();
        assert_eq!(read(&root), Ok(None));
    }
}
