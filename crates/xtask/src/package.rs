//! `cargo xtask package`: a Debian package of the program, and its checksum.
//!
//! What goes into it besides the program is in `deploy/` and `docs/`. It needs `dpkg-deb` and
//! binutils, but no root. Deliberately absent: a source package, and signatures.

mod notices;
pub(crate) mod pgo;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::{install, run};

/// Files and folders of the repository, and their places in the package.
const COPIED: &[(&str, &str)] = &[
    ("deploy/debian/postinst", "DEBIAN/postinst"),
    ("deploy/debian/prerm", "DEBIAN/prerm"),
    ("deploy/debian/postrm", "DEBIAN/postrm"),
    ("deploy/debian/rehome.toml", "etc/rehome/rehome.toml"),
    ("deploy/systemd", "lib/systemd/system"),
    ("deploy/fail2ban/rehome.conf", "usr/share/rehome/fail2ban/rehome.conf"),
    ("deploy/move/aws", "usr/share/rehome/move/aws"),
    ("deploy/move/hetzner", "usr/share/rehome/move/hetzner"),
    ("deploy/move/nsupdate", "usr/share/rehome/move/nsupdate"),
    ("deploy/relay/kernel-module", "usr/share/rehome/relay/kernel-module"),
    ("deploy/snmp/REHOME-MIB.txt", "usr/share/snmp/mibs/REHOME-MIB.txt"),
    ("deploy/snmp/snmpd.conf", "usr/share/doc/rehome/snmpd.conf"),
    ("docs", "usr/share/doc/rehome"),
    ("CHANGELOG.md", "usr/share/doc/rehome/CHANGELOG.md"),
    ("LICENSE-MIT", "usr/share/doc/rehome/LICENSE-MIT"),
    ("LICENSE-APACHE", "usr/share/doc/rehome/LICENSE-APACHE"),
];
/// Each shell, and where it looks for completions.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/rehome"),
    ("zsh", "usr/share/zsh/vendor-completions/_rehome"),
    ("fish", "usr/share/fish/vendor_completions.d/rehome.fish"),
];
const PROGRAM: &str = "usr/bin/rehome";
const MANUAL: &str = "usr/share/man/man1";
const DESCRIPTION: &str = "SIP application server whose calls survive the loss of a data centre
 Rehome copies each answered call to a second site. When the first site dies,
 the second one goes on with its calls, and gives them back when it returns.";

/// What `cargo xtask package` takes.
#[derive(clap::Args)]
#[command(after_help = "Examples:\n  cargo xtask package\n  cargo xtask package --tag v0.5.0\n  \
    cargo xtask package --program target/release/my-server --out /tmp/package")]
pub(crate) struct Options {
    /// Packs this program, which is built already. Without it, a release is built first.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Optimises by a profile of the benches, as for a published package. It takes twice as long,
    /// and needs root and `rustup component add llvm-tools`.
    #[arg(long, conflicts_with = "program")]
    pgo: bool,
    /// Where package and checksum go, in place of earlier ones; `target/package` without it.
    #[arg(long, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// The release, like v0.5.0 or v0.5.0-rc1. Without it, the version names time and commit.
    #[arg(long)]
    tag: Option<String>,
    /// Whom the package names as its maintainer: `Name <address>`.
    #[arg(long, default_value = "The Rehome authors")]
    maintainer: String,
}

pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    install::ensure(install::PACKAGE)?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    let target = root.join(target);
    let program = match &options.program {
        Some(program) => program.clone(),
        None if options.pgo => pgo::build(root, &target)?,
        None => build(run::cargo_command(), root)?,
    };
    let out = options.out.clone().unwrap_or_else(|| target.join("package"));
    let out = std::path::absolute(&out).map_err(at(&out))?;
    let tree = out.join(format!(".tree-{}", std::process::id()));
    let packed = pack(root, &program, &tree, &out, options);
    drop(fs::remove_dir_all(&tree));
    println!("{}", out.join(packed?).display());
    Ok(())
}

/// Builds the program, and returns the file that cargo names. Its folder depends on the profile
/// and on the user's configuration of cargo, and a guess could find an older build.
fn build(mut cargo: Command, root: &Path) -> Result<PathBuf, String> {
    cargo.args(["build", "--profile=dist", "--locked", "-p", "rehome", "--bin", "rehome"]);
    cargo.arg("--message-format=json-render-diagnostics");
    cargo.current_dir(root).stderr(Stdio::inherit());
    let printed = run::capture(cargo)?;
    let mut messages = printed.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let program = messages.find_map(|message| message["executable"].as_str().map(PathBuf::from));
    program.ok_or_else(|| "cargo has built no program `rehome`".into())
}

/// Returns the name of the package's file.
fn pack(
    root: &Path,
    program: &Path,
    tree: &Path,
    out: &Path,
    options: &Options,
) -> Result<String, String> {
    let stripped = tree.join(PROGRAM);
    write(&stripped, b"")?;
    run::capture(command("strip", &["--strip-all", "-o"], &[&stripped, program]))?;
    fs::set_permissions(&stripped, Permissions::from_mode(0o755)).map_err(at(&stripped))?;
    let ask = |arguments: &[&str]| run::capture(command(&stripped, arguments, &[]));
    let version = version(&ask(&["--version"])?, options.tag.as_deref(), &moment(root)?)?;
    for (shell, place) in COMPLETIONS {
        write(&tree.join(place), ask(&["completions", shell])?.as_bytes())?;
    }
    let manual = tree.join(MANUAL);
    fs::create_dir_all(&manual).map_err(at(&manual))?;
    run::capture(command(&stripped, &["manual"], &[&manual]))?;
    run::capture(command("gzip", &["-9", "--no-name", "--recursive"], &[&manual]))?;
    copy_sources(root, tree)?;
    write(&tree.join("usr/share/doc/rehome/THIRD-PARTY"), notices::of(root)?.as_bytes())?;
    let architecture = run::capture(command("dpkg", &["--print-architecture"], &[]))?;
    let architecture = architecture.trim();
    let needs = run::capture(command("readelf", &["--dynamic", "--version-info"], &[&stripped]))?;
    let control = format!(
        "Package: rehome\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: {}\n\
         Installed-Size: {}\nDepends: adduser, {}\n\
         Recommends: ca-certificates, iproute2, rtpengine-daemon, tzdata\n\
         Suggests: bind9-dnsutils, bird2, asterisk-core-sounds-en, \
         asterisk-core-sounds-en-wav, snmpd\nSection: comm\nPriority: optional\n\
         Description: {DESCRIPTION}\n",
        options.maintainer,
        bytes_of(&files(tree)?).div_ceil(1024),
        libraries(&needs)?,
    );
    write(&tree.join("DEBIAN/md5sums"), sums(tree)?.as_bytes())?;
    write(&tree.join("DEBIAN/control"), control.as_bytes())?;
    write(&tree.join("DEBIAN/conffiles"), b"/etc/rehome/rehome.toml\n")?;
    // The modes must not depend on the umask of whoever packs.
    run::capture(command("chmod", &["-R", "u=rwX,go=rX,a-s"], &[tree]))?;
    // The recipe of the image takes whatever package is in this folder.
    for old in fs::read_dir(out).map_err(at(out))?.flatten() {
        let name = old.file_name().to_string_lossy().into_owned();
        if name.starts_with("rehome_") && name.ends_with(".deb") {
            fs::remove_file(old.path()).map_err(at(&old.path()))?;
        }
    }
    // GitHub would rename a file with a tilde, and its checksum would not be found.
    let name = format!("rehome_{}_{architecture}.deb", version.replace('~', "-"));
    let flags = ["--root-owner-group", "-Zgzip", "-z6", "--build"];
    run::capture(command("dpkg-deb", &flags, &[tree, &out.join(&name)]))?;
    let mut sum = command("sha256sum", &[&name], &[]);
    sum.current_dir(out);
    write(&out.join("SHA256SUMS"), run::capture(sum)?.as_bytes())?;
    Ok(name)
}

/// Leaves out what trying the examples has left beside them, because a secret is among it.
fn copy_sources(root: &Path, tree: &Path) -> Result<(), String> {
    for (from, to) in COPIED {
        let (from, to) = (root.join(from), tree.join(to));
        if from.is_file() {
            write(&to, b"")?;
            fs::copy(&from, &to).map_err(at(&from))?;
            continue;
        }
        for file in files(&from)? {
            let below = file.strip_prefix(&from).unwrap_or(&file);
            let end = file.extension().and_then(|end| end.to_str());
            let is_data = below.iter().any(|part| part == "data");
            if matches!(end, Some("md" | "toml" | "service" | "png" | "svg")) && !is_data {
                write(&to.join(below), &fs::read(&file).map_err(at(&file))?)?;
            }
        }
    }
    Ok(())
}

/// The version of the package, from what `--version` prints. Later ones sort behind earlier ones.
fn version(printed: &str, tag: Option<&str>, moment: &str) -> Result<String, String> {
    let words: Vec<_> = printed.split([' ', '(', ')', '\n']).filter(|it| !it.is_empty()).collect();
    let ["rehome", version, "commit", commit] = words[..] else {
        return Err(format!("`{}` is not what this Rehome says to --version", printed.trim()));
    };
    let Some(tag) = tag else {
        return Ok(format!("{}+{moment}.{commit}", version.replace('-', "~")));
    };
    let tagged = tag.strip_prefix('v').unwrap_or(tag);
    if tagged != version && !tagged.starts_with(&format!("{version}-")) {
        return Err(format!("the tag is {tag}, but the program is {version}: see Cargo.toml"));
    }
    // In Debian, 1.0~rc1 comes before 1.0.
    Ok(tagged.replace('-', "~"))
}

/// The time of the last commit in UTC, or the present one where there is no history.
fn moment(root: &Path) -> Result<String, String> {
    let mut git = command("git", &["log", "-1", "--format=@%ct"], &[]);
    git.current_dir(root);
    let when = run::capture(git).unwrap_or_else(|_| "now".into());
    let date = command("date", &["--utc", "+%Y%m%d%H%M%S", "--date", when.trim()], &[]);
    Ok(run::capture(date)?.trim().into())
}

/// The packages that a program needs, from what `readelf` says of it.
fn libraries(needs: &str) -> Result<String, String> {
    let numbers = |word: &str| -> Option<Vec<u32>> {
        word.strip_prefix("GLIBC_")?.split('.').map(|number| number.parse().ok()).collect()
    };
    let newest = needs.split_whitespace().filter_map(numbers).max().unwrap_or(vec![2]);
    let newest: Vec<_> = newest.iter().map(u32::to_string).collect();
    let named = needs.lines().filter(|line| line.contains("(NEEDED)"));
    let known = ["libc.so", "libm.so", "libdl.so", "libpthread.so", "ld-linux", "libgcc_s.so"];
    let mut named = named.filter_map(|line| line.split(['[', ']']).nth(1));
    match named.find(|name| !known.iter().any(|known| name.starts_with(known))) {
        Some(other) => Err(format!("the program needs {other}, whose package is not known here")),
        None => Ok(format!("libc6 (>= {}), libgcc-s1", newest.join("."))),
    }
}

/// What `dpkg --verify` compares with.
fn sums(tree: &Path) -> Result<String, String> {
    let all = files(tree)?;
    let all = all.iter().filter_map(|file| file.strip_prefix(tree).ok());
    let all: Vec<_> =
        all.filter(|it| !it.starts_with("DEBIAN") && !it.starts_with("etc")).collect();
    let mut sum = command("md5sum", &[], &all);
    sum.current_dir(tree);
    run::capture(sum)
}

fn bytes_of(files: &[PathBuf]) -> u64 {
    files.iter().filter_map(|file| file.metadata().ok()).map(|meta| meta.len()).sum()
}

/// All files below a folder, sorted.
fn files(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        let path = entry.map_err(at(folder))?.path();
        found.extend(if path.is_dir() { files(&path)? } else { vec![path] });
    }
    found.sort();
    Ok(found)
}

fn command(program: impl AsRef<Path>, words: &[&str], paths: &[&Path]) -> Command {
    let mut command = Command::new(program.as_ref());
    command.args(words).args(paths).env("LC_ALL", "C");
    command
}

fn write(file: &Path, bytes: &[u8]) -> Result<(), String> {
    file.parent().map_or(Ok(()), fs::create_dir_all).map_err(at(file))?;
    fs::write(file, bytes).map_err(at(file))
}

fn at(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

#[cfg(test)]
mod tests;
