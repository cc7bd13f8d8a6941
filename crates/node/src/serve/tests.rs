//! The loop of a process, with an owner that always has more to do.

use node_base::manager::Manager;

use super::signals::Ending;
use super::*;

#[derive(Default)]
struct Busy {
    is_drained: bool,
}

impl Owner for Busy {
    async fn datagrams(&self) {}
    fn receive(&mut self, _: Instant) -> usize {
        1
    }
    fn take(&mut self, _: Instant, _: Event) {}
    fn turn(&mut self, _: Instant) {}
    fn wake_at(&self) -> Instant {
        Instant::NEVER
    }
    fn has_messages(&self) -> bool {
        true
    }
    fn drain(&mut self) {
        self.is_drained = true;
    }
}

#[tokio::test]
async fn a_process_that_is_always_busy_hears_its_signal() {
    let ((signal, endings), (_sender, events)) = (mpsc::channel(1), event::channel());
    // Like the listener of real signals, this task runs only when the owner yields.
    tokio::spawn(async move { signal.send(Ending::Terminate).await });
    let (mut busy, life) = (Busy::default(), Life::new(endings, Manager::default(), None));
    let running = run(&mut busy, Clock::start(), events, life, Gathering::default());
    tokio::time::timeout(Duration::from_secs(20), running).await.expect("it ends");
    assert!(busy.is_drained);
}
