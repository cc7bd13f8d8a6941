//! The program of a package, its version, and what it depends on.

use std::process::Command;

use super::{build, libraries, version, write};
use crate::run;

#[test]
fn the_program_to_pack_is_the_one_that_was_just_built() {
    let root = std::env::temp_dir().join(format!("rehome-packed-{}", std::process::id()));
    // In a target folder that is shared with the real workspace, this build must replace nothing.
    let mut cargo = run::cargo_command();
    cargo.env("CARGO_TARGET_DIR", root.join("elsewhere"));
    let package = "name = \"rehome\"\nversion = \"0.0.0\"\n";
    let rest = "edition = '2024'\n[workspace]\n[profile.dist]\ninherits = 'release'\n";
    for (file, text) in [
        ("Cargo.toml", format!("[package]\n{package}{rest}").as_str()),
        ("Cargo.lock", &format!("version = 4\n\n[[package]]\n{package}")),
        ("build.rs", "fn main() {}"),
        ("src/main.rs", "fn main() { print!(\"new\") }"),
        ("target/release/rehome", "an older build"),
    ] {
        write(&root.join(file), text.as_bytes()).unwrap();
    }
    let program = build(cargo, &root).unwrap();
    assert!(program.ends_with("dist/rehome"), "{program:?}");
    assert_eq!(run::capture(Command::new(program)).unwrap(), "new");
    std::fs::remove_dir_all(root).unwrap();
}

#[test]
fn a_tag_must_name_the_version_of_the_program() {
    let of = |tag| version("rehome 0.2.0 (commit abc)\n", tag, "20300102030405");
    assert_eq!(of(None).unwrap(), "0.2.0+20300102030405.abc");
    assert_eq!(of(Some("v0.2.0")).unwrap(), "0.2.0");
    assert_eq!(of(Some("v0.2.0-rc1")).unwrap(), "0.2.0~rc1");
    assert!(of(Some("v0.2.01")).unwrap_err().contains("the program is 0.2.0"));
    assert!(version("rehome 0.1.0\n", None, "1").is_err());
}

#[test]
fn the_newest_symbol_decides_on_the_c_library() {
    let needs = "0x1 (NEEDED) Shared library: [libc.so.6]\n\
                 Name: GLIBC_2.9 Name: GLIBC_2.34 Name: GLIBC_2.2.5 Name: GLIBC_PRIVATE\n";
    assert_eq!(libraries(needs).unwrap(), "libc6 (>= 2.34), libgcc-s1");
    assert!(libraries(&needs.replace("libc.so", "libssl.so")).unwrap_err().contains("libssl"));
}
