//! One file that comes, changes and goes.

use test_support::scratch::Scratch;

use super::*;

#[test]
fn a_file_is_read_at_the_first_look_after_a_change_and_seldom_otherwise() {
    let scratch = Scratch::new("followed");
    let path = scratch.path().join("digests");
    let (sender, texts) = mpsc::channel();
    let mut file = Followed::new(path.clone(), move |text| sender.send(text).unwrap());
    let mut look = || {
        file.look();
        texts.try_recv().ok()
    };
    assert_eq!(look().as_deref(), Some(""));
    for text in ["one", "two"] {
        let draft = scratch.path().join("draft");
        std::fs::write(&draft, text).unwrap();
        std::fs::rename(&draft, &path).unwrap();
        assert_eq!(look().as_deref(), Some(text));
        assert!((0..UNREAD_LOOKS_MAX).all(|_| look().is_none()));
        assert_eq!(look().as_deref(), Some(text));
    }
    std::fs::remove_file(&path).unwrap();
    assert_eq!(look().as_deref(), Some(""));
}
