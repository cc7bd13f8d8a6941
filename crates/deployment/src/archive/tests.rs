//! An archive gives back what it was given, or is refused as a whole.

use std::fs::{self, File};
use std::path::Path;

use cli::progress::Progress;
use test_support::scratch::Scratch;

use super::*;

const LONG_NAME: &str = "storage/voicemail/a-name-longer-than-the-hundred-bytes-of-a-header@\
                         a-tenant.example/1800000000000-0123456789ab-+4930123456.wav";

fn written(scratch: &Scratch) -> PathBuf {
    let original = scratch.write("original", "a message");
    let path = scratch.path().join("backup.tar");
    let mut file = File::create(&path).unwrap();
    let mut writer = Writer::begin(&mut file, &Head::now(Places::default(), None)).unwrap();
    assert!(writer.add_file(Path::new(LONG_NAME), &original).unwrap());
    assert!(!writer.add_file(Path::new("storage/gone"), &scratch.path().join("gone")).unwrap());
    writer.finish().unwrap();
    path
}

#[test]
fn an_entry_comes_back_with_its_time_and_replaces_no_file() {
    let scratch = Scratch::in_memory("archive-unpacked");
    let mut progress = Progress::new();
    let archive = Archive::open(&written(&scratch), &mut progress).unwrap();
    let target = scratch.path().join(LONG_NAME);
    for is_new in [true, false] {
        let unpacked = archive.for_each(STORAGE, &progress, |name, entry| {
            assert_eq!(entry.unpack(&scratch.path().join(STORAGE).join(name)).unwrap(), is_new);
            Ok(())
        });
        unpacked.unwrap();
        assert_eq!(fs::read_to_string(&target).unwrap(), "a message");
    }
    let seconds = |path: &Path| std::os::unix::fs::MetadataExt::mtime(&path.metadata().unwrap());
    assert_eq!(seconds(&target), seconds(&scratch.path().join("original")));
}

#[test]
fn an_archive_that_is_cut_short_or_has_a_wrong_bit_is_refused() {
    let scratch = Scratch::in_memory("archive-damaged");
    let path = written(&scratch);
    let whole = fs::read(&path).unwrap();
    let is_refused = |bytes: &[u8]| {
        fs::write(&path, bytes).unwrap();
        Archive::open(&path, &mut Progress::new()).is_err_and(|why| why.contains("damaged"))
    };
    for at in (0..whole.len()).step_by(128) {
        assert!(is_refused(&whole[..at]), "cut at {at}");
        let mut flipped = whole.clone();
        flipped[at] ^= 1;
        assert!(is_refused(&flipped), "flipped at {at}");
    }
    assert!(!is_refused(&whole));
}

#[test]
fn a_file_that_shrinks_while_it_is_read_is_an_error() {
    let scratch = Scratch::in_memory("archive-shrunk");
    let mut file = File::create(scratch.path().join("backup.tar")).unwrap();
    let original = file.metadata().unwrap();
    let mut writer = Writer::begin(&mut file, &Head::now(Places::default(), None)).unwrap();
    assert!(writer.add(Path::new("cdrs/calls"), &original, 9, &b"short"[..]).is_err());
}
