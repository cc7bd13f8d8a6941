//! The bound on callbacks that hang.

use call::Watch;

use super::*;

fn runs(watch: &Stopwatch, application: &str) -> bool {
    catch_unwind(AssertUnwindSafe(|| watch.around(application, &"call", &mut || {}))).is_ok()
}

#[test]
fn an_application_with_too_many_hanging_callbacks_fails_alone_until_one_returns() {
    let callbacks = Callbacks::default();
    let hanging: Vec<_> = (0..ABANDONED_MAX).map(|_| callbacks.stopwatch()).collect();
    for watch in &hanging {
        watch.begin("bad", &"call").unwrap();
        assert_eq!(watch.look(Duration::from_secs(1)), None);
        assert!(watch.look(Duration::ZERO).unwrap().contains("`bad`"));
    }
    let next = callbacks.stopwatch();
    assert!(!runs(&next, "bad") && runs(&next, "good"));
    hanging[0].end();
    assert!(runs(&next, "bad"));
    assert!(!runs(&hanging[0], "good"), "an engine that was given up runs nothing more");
    let Figures { count, stuck, abandoned, .. } = callbacks.figures()["bad"];
    assert_eq!((count, stuck, abandoned), (2, ABANDONED_MAX, ABANDONED_MAX - 1));
}

#[test]
fn a_callback_that_panicked_does_not_hang() {
    let watch = Callbacks::default().stopwatch();
    let mut fails = || resume_unwind(Box::new("a defect"));
    assert!(catch_unwind(AssertUnwindSafe(|| watch.around("a", &"call", &mut fails))).is_err());
    assert_eq!(watch.look(Duration::ZERO), None);
}
