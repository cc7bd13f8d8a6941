//! Writes the log on a thread of its own, so that a disk or a reader that hangs stops no call.
//!
//! Whoever logs waits a moment for the line to be written, because the last lines before a crash
//! are the valuable ones. That waiting has a budget, and ends while the output is behind.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::signal::{SigSet, SigmaskHow};

/// Lines that find so many bytes waiting are dropped, and counted in a later line.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// All who log wait at most so long in each second.
const WAIT_PER_SECOND: Duration = Duration::from_millis(20);
const FINISH_WITHIN: Duration = Duration::from_secs(1);

static STDERR: LazyLock<Option<Arc<Output>>> = LazyLock::new(|| Output::start(io::stderr()).ok());

/// The standard error of the process. Give each write whole lines.
pub struct Stderr;

impl Stderr {
    /// Gives the waiting lines a second, before the process ends.
    pub fn finish() {
        if let Some(output) = &*STDERR {
            drop(output.wait(output.lock(), FINISH_WITHIN));
        }
    }
}

impl Write for Stderr {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        match &*STDERR {
            Some(output) => output.add(lines),
            None => io::stderr().write_all(lines)?,
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[derive(Default)]
struct Output {
    queue: Mutex<Queue>,
    added: Condvar,
    written: Condvar,
}

#[derive(Default)]
struct Queue {
    waiting: Vec<u8>,
    dropped: u64,
    /// Some line has yet to be written.
    is_behind: bool,
    /// The start of the second in which `waited` is summed up.
    second: Option<Instant>,
    waited: Duration,
}

impl Output {
    fn start(sink: impl Write + Send + 'static) -> io::Result<Arc<Self>> {
        let output = Arc::new(Self::default());
        let writer = output.clone();
        // The thread inherits this mask, and so takes no signal that another thread is to read.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
        let thread = std::thread::Builder::new().name("log".into()).spawn(move || writer.run(sink));
        mask.thread_set_mask()?;
        thread.map(|_| output)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, lines: &[u8]) {
        let mut queue = self.lock();
        if queue.waiting.len() >= WAITING_BYTES_MAX {
            queue.dropped += 1;
            return;
        }
        queue.waiting.extend_from_slice(lines);
        if queue.is_behind {
            return;
        }
        queue.is_behind = true;
        self.added.notify_one();
        let now = Instant::now();
        if queue.second.is_none_or(|start| now - start >= Duration::from_secs(1)) {
            queue.second = Some(now);
            queue.waited = Duration::ZERO;
        }
        if let Some(left) = WAIT_PER_SECOND.checked_sub(queue.waited) {
            let mut queue = self.wait(queue, left);
            queue.waited += now.elapsed();
        }
    }

    fn wait<'a>(&self, queue: MutexGuard<'a, Queue>, longest: Duration) -> MutexGuard<'a, Queue> {
        let waited = self.written.wait_timeout_while(queue, longest, |queue| queue.is_behind);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    fn run(&self, mut sink: impl Write) {
        loop {
            let mut queue = self.lock();
            while queue.waiting.is_empty() {
                queue.is_behind = false;
                self.written.notify_all();
                queue = self.added.wait(queue).unwrap_or_else(PoisonError::into_inner);
            }
            let mut lines = std::mem::take(&mut queue.waiting);
            let dropped = std::mem::take(&mut queue.dropped);
            drop(queue);
            if dropped > 0 {
                lines.extend(format!("WARN the log was too slow left_out={dropped}\n").bytes());
            }
            // A failure of the log cannot be logged.
            drop(sink.write_all(&lines));
        }
    }
}

#[cfg(test)]
mod tests;
