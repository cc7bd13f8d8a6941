//! The step `author`: Rehome as someone gets it who has no checkout.
//!
//! The short form packs the crates, for which cargo resolves each against a registry of the others,
//! and checks a new crate that has git dependencies. The full form builds that crate, from git and
//! from a registry with the packed crates, and calls it; then it installs the program from git.
//! Both take the lock file, the profile and the build folder of the workspace, so that third-party
//! crates are not compiled again for each.

mod calls;
mod workspace;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::PROFILE;
use crate::run;
use workspace::Workspace;

const MAIN: &str = include_str!("../../author/main.rs");
const VERSION: &str = env!("CARGO_PKG_VERSION");
const IN_EACH_PACKAGE: [&str; 3] = ["LICENSE-APACHE", "LICENSE-MIT", "README.md"];
/// The libraries that the author's program uses beside `rehome`. Each is the package `rehome-NAME`.
const LIBRARIES: [&str; 3] = ["servlet", "sip-message", "vocab"];

struct Author<'a> {
    root: &'a Path,
    workspace: Workspace,
    /// Outside the checkout. It is left behind when the step fails.
    folder: PathBuf,
}

pub(super) fn step(root: &Path, full: bool) -> Result<(), String> {
    let folder = env::temp_dir().join(format!("rehome-author-{}", std::process::id()));
    let author = Author { root, workspace: Workspace::read(root)?, folder };
    let url = snapshot(root)?;
    let from_git = LIBRARIES.map(|name| format!("rehome-{name} = {{ git = {url:?} }}\n")).concat()
        + &format!("rehome = {{ git = {url:?} }}\n");
    author.pack()?;
    if full {
        author.build_and_call(&author.new_crate("from-git", &from_git)?, &[])?;
        let packed = LIBRARIES.map(|name| format!("rehome-{name} = \"={VERSION}\"\n")).concat()
            + &format!("rehome = \"={VERSION}\"\n");
        author.build_and_call(&author.new_crate("from-packages", &packed)?, &author.registry()?)?;
        author.install(&url)?;
    } else {
        author.check(&from_git)?;
    }
    fs::remove_dir_all(&author.folder).map_err(at(&author.folder))
}

impl Author<'_> {
    /// Packs every crate that authors need, and unpacks it into the folder `registry`. The lock
    /// file of a package can be made only if all that it depends on is published or packed too.
    fn pack(&self) -> Result<(), String> {
        let mut package = cargo(self.root, "package");
        package.args(["--no-verify", "--allow-dirty", "--offline"]);
        package.args(self.workspace.packed.iter().flat_map(|name| ["--package", name]));
        package.arg("--target-dir").arg(&self.folder).env_remove("CARGO_BUILD_BUILD_DIR");
        run::finish(package)?;
        let registry = self.folder.join("registry");
        fs::create_dir_all(&registry).map_err(at(&registry))?;
        for name in &self.workspace.packed {
            let mut tar = Command::new("tar");
            tar.arg("xzf").arg(format!("../package/{name}-{VERSION}.crate")).current_dir(&registry);
            run::finish(tar)?;
            let unpacked = registry.join(format!("{name}-{VERSION}"));
            if let Some(file) = IN_EACH_PACKAGE.iter().find(|file| !unpacked.join(file).is_file()) {
                return Err(format!("the package `{name}` lacks {file}; see how `vocab` has it"));
            }
            write(&unpacked.join(".cargo-checksum.json"), r#"{"files":{}}"#)?;
        }
        println!("{} crates are packed, with licences and README", self.workspace.packed.len());
        Ok(())
    }

    /// Adds the third-party crates to the packed ones. Returns the settings with which that folder
    /// takes the place of crates.io.
    fn registry(&self) -> Result<[String; 2], String> {
        let registry = self.folder.join("registry");
        let mut vendor = cargo(self.root, "vendor");
        vendor.args(["--locked", "--no-delete", "--respect-source-config"]).arg(&registry);
        run::capture(vendor)?;
        let replaced = "source.crates-io.replace-with='packed'".to_owned();
        Ok([replaced, format!("source.packed.directory={registry:?}")])
    }

    /// Writes the author's crate with these lines of dependencies; returns its manifest.
    fn new_crate(&self, name: &str, dependencies: &str) -> Result<PathBuf, String> {
        let folder = self.folder.join(name);
        write(&folder.join("src/main.rs"), MAIN)?;
        fs::copy(self.root.join("Cargo.lock"), folder.join("Cargo.lock")).map_err(at(&folder))?;
        let text = format!(
            "[package]\nname = \"author\"\nedition = \"2024\"\n[workspace]\n[dependencies]\n\
             {dependencies}{}",
            self.workspace.profiles
        );
        let manifest = folder.join("Cargo.toml");
        write(&manifest, &text).map(|()| manifest)
    }

    /// An empty crate asks for the features that the workspace's tests and tools ask for, so that
    /// all that clippy has checked is used as it is. The full form does without it.
    fn check(&self, from_git: &str) -> Result<(), String> {
        let text = format!(
            "[package]\nname = \"same-features\"\nedition = \"2024\"\n[dependencies]\n{}",
            self.workspace.third_parties
        );
        write(&self.folder.join("same-features/Cargo.toml"), &text)?;
        write(&self.folder.join("same-features/src/lib.rs"), "")?;
        let more = "same-features = { path = \"../same-features\" }\n";
        let mut check = self.compile("check");
        check.arg("--manifest-path").arg(self.new_crate("from-git", &[from_git, more].concat())?);
        run::finish(check)?;
        println!("a new crate with git dependencies passes `cargo check`");
        Ok(())
    }

    fn build_and_call(&self, manifest: &Path, settings: &[String]) -> Result<(), String> {
        let mut build = self.compile("build");
        build.arg("--manifest-path").arg(manifest);
        build.args(settings.iter().flat_map(|setting| ["--config", setting]));
        run::finish(build)?;
        let program = self.folder.join(PROFILE).join("author");
        calls::are_answered(&program, &manifest.with_file_name("site"))?;
        println!("{}: its application and its servlet answer calls", manifest.display());
        self.demo(&program)
    }

    fn install(&self, url: &str) -> Result<(), String> {
        let mut install = self.compile("install");
        install.args(["--locked", "--git", url, "rehome", "--root"]).arg(&self.folder);
        run::finish(install)?;
        println!("`cargo install --git URL rehome` has installed the program");
        self.demo(&self.folder.join("bin/rehome"))
    }

    fn demo(&self, program: &Path) -> Result<(), String> {
        let mut demo = Command::new(program);
        demo.args(["demo", "--json", "--calls", "50"]).current_dir(&self.folder);
        run::finish(demo)
    }

    /// A command of cargo that shares what is compiled, and replaces no program of the workspace.
    fn compile(&self, subcommand: &str) -> Command {
        let mut command = cargo(self.root, subcommand);
        command.env("CARGO_BUILD_BUILD_DIR", &self.workspace.build_folder);
        command.args(["--profile", PROFILE, "--target-dir"]).arg(&self.folder);
        // Our own crates are compiled anew from each source, and have only a few calls to carry.
        for name in &self.workspace.packed {
            for key in ["opt-level=0", "debug=false", "incremental=false"] {
                command.arg("--config").arg(format!("profile.{PROFILE}.package.{name}.{key}"));
            }
        }
        command
    }
}

/// Commits the files as they are now to a repository of their own; returns its URL. The same files
/// give the same commit, which cargo need not check again.
fn snapshot(root: &Path) -> Result<String, String> {
    let repository = root.join("target/author/rehome.git");
    if repository.exists() {
        fs::remove_dir_all(&repository).map_err(at(&repository))?;
    }
    fs::create_dir_all(&repository).map_err(at(&repository))?;
    for arguments in [&["init"][..], &["add", "--all"], &["commit", "--message", "Snapshot"]] {
        let mut git = Command::new("git");
        git.current_dir(root).env("GIT_DIR", &repository).env("GIT_WORK_TREE", root);
        git.env("GIT_CONFIG_GLOBAL", "/dev/null").env_remove("GIT_INDEX_FILE").args(arguments);
        for who in ["AUTHOR", "COMMITTER"] {
            git.env(format!("GIT_{who}_NAME"), "xtask");
            git.env(format!("GIT_{who}_EMAIL"), "xtask@example.com");
            git.env(format!("GIT_{who}_DATE"), "2000-01-01T00:00:00Z");
        }
        run::capture(git)?;
    }
    Ok(format!("file://{}", repository.display()))
}

fn cargo(root: &Path, subcommand: &str) -> Command {
    let mut command = run::cargo_command();
    command.args([subcommand, "--quiet"]).current_dir(root);
    command
}

fn write(file: &Path, text: &str) -> Result<(), String> {
    file.parent().map_or(Ok(()), fs::create_dir_all).map_err(at(file))?;
    fs::write(file, text).map_err(at(file))
}

fn at(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
