//! The Debian packages of this program and of release 0.5.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::process::PROGRAM;
use super::stage::Stage;
use super::{netns, older, program};

pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// What a command prints; it must succeed.
#[track_caller]
pub(crate) fn output(command: &mut Command) -> String {
    program::run(command).succeeded()
}

/// Packs a program into a folder, and returns the file.
pub(crate) fn pack(program: &Path, folder: &Path, more: &[&str]) -> PathBuf {
    let mut command = Command::new(netns::program());
    command.args(["package", "--program"]).arg(program).arg("--out").arg(folder).args(more);
    output(&mut command).trim().into()
}

/// Leaves `new.deb` in the test's folder: the file in `REHOME_PACKAGE`, or else this program's.
/// The folder also gets that file under its own name, with the checksums that lie beside it.
pub(crate) fn provide_new(stage: &Stage) {
    let own = || pack(PROGRAM.as_ref(), &stage.path("new"), &[]);
    let package = std::env::var_os("REHOME_PACKAGE").map_or_else(own, PathBuf::from);
    let sums = package.with_file_name("SHA256SUMS");
    output(Command::new("cp").arg(&package).arg(sums).arg(stage.folder()));
    std::fs::copy(package, stage.path("new.deb")).expect("the package is a file");
}

/// Leaves `old.deb` there, with the program, units, scripts and configuration of release 0.5.
pub(crate) fn provide_old(stage: &Stage) {
    let package = pack(&older::program(), &stage.path("old"), &["--tag", "v0.5.0-rc1"]);
    let lines = r#"dpkg-deb --raw-extract "$0" x
        git -C "$1" archive "$2" deploy | tar -x
        cp deploy/systemd/* x/lib/systemd/system
        cp deploy/debian/p* x/DEBIAN
        cp deploy/debian/rehome.toml x/etc/rehome
        rm x/DEBIAN/md5sums
        dpkg-deb -Znone --build x ../old.deb"#;
    let mut shell = Command::new("sh");
    shell.args(["-ec", lines]).arg(package).arg(repository()).arg(older::RELEASE_0_5);
    output(shell.current_dir(stage.path("old")));
}
