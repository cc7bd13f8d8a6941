//! Replays the corpus of a fuzz target in an ordinary test.

/// Checks each input of `target`, whole and cut off after each byte.
pub(crate) fn replay(target: &str, check: fn(&[u8])) {
    let folder = format!("{}/../../fuzz/corpus/{target}", env!("CARGO_MANIFEST_DIR"));
    for entry in std::fs::read_dir(folder).expect("the target has a corpus") {
        let path = entry.expect("the corpus can be listed").path();
        println!("{}", path.display());
        let input = std::fs::read(path).expect("the input can be read");
        (0..=input.len()).rev().for_each(|end| check(&input[..end]));
    }
}
