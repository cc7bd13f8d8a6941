//! The version of a package, and what it depends on.

use super::{libraries, version};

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
