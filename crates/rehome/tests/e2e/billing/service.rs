//! A billing service over HTTP that thinks for as long as a test wants.
//!
//! It makes one entry in its books for each `Idempotency-Key`, and knows nothing else about
//! repetitions. So a question that comes again under another key shows as a second entry.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;

use super::SOON;
use crate::harness::wait_until;

#[derive(Clone, Default)]
pub(super) struct Billing(Arc<(Mutex<Books>, Condvar)>);

#[derive(Default)]
struct Books {
    entries: BTreeMap<String, Entry>,
    /// Questions of these names are booked, and not answered yet.
    held: &'static [&'static str],
}

struct Entry {
    call: String,
    question: String,
    requests: u32,
}

impl Billing {
    /// Until now, connections were refused.
    pub(super) fn open(&self, address: SocketAddr) {
        let (listener, billing) = (TcpListener::bind(address).expect("a free port"), self.clone());
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (mut stream, billing) = (BufReader::new(stream), billing.clone());
                thread::spawn(move || while billing.answer(&mut stream).is_some() {});
            }
        });
    }

    /// From now on it thinks about these questions, and answers all others.
    pub(super) fn hold(&self, questions: &'static [&'static str]) {
        self.books().held = questions;
        self.0.1.notify_all();
    }

    /// Waits until so many questions of this name were booked since the start.
    pub(super) fn wait_booked(&self, question: &str, count: u32) {
        wait_until(&format!("{count} times `{question}`"), SOON, || {
            let booked = self.books().entries.values().filter(|it| it.question == question).count();
            booked >= count as usize
        });
    }

    /// Requests of this name whose key was known.
    pub(super) fn repeated(&self, question: &str) -> u32 {
        let books = self.books();
        books.entries.values().filter(|it| it.question == question).map(|it| it.requests - 1).sum()
    }

    /// Each call has one reservation, and either one charge or one release.
    pub(super) fn assert_settled(&self, charged: u32, released: u32) {
        self.wait_booked("charge", charged);
        self.wait_booked("release", released);
        let books = self.books();
        let mut calls: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for entry in books.entries.values() {
            calls.entry(&entry.call).or_default().push(&entry.question);
        }
        calls.values_mut().for_each(|questions| questions.sort_unstable());
        let with = |end| calls.values().filter(|questions| **questions == [end, "reserve"]).count();
        let wanted = [charged, released, charged + released].map(|count| count as usize);
        assert_eq!([with("charge"), with("release"), calls.len()], wanted, "{calls:?}");
    }

    fn books(&self) -> MutexGuard<'_, Books> {
        self.0.0.lock().expect("nobody has panicked")
    }

    /// `None` when the connection has ended.
    fn answer(&self, stream: &mut BufReader<TcpStream>) -> Option<()> {
        let lines = stream.lines().map_while(Result::ok).take_while(|line| !line.is_empty());
        let field = |line: String| line.split_once(": ").map(|(a, b)| (a.to_lowercase(), b.into()));
        let mut head: BTreeMap<String, String> = lines.filter_map(field).collect();
        stream.read_exact(&mut vec![0; head.get("content-length")?.parse().ok()?]).ok()?;
        let (call, question) = (head.remove("rehome-call")?, head.remove("rehome-question")?);
        let entry = Entry { call, question: question.clone(), requests: 0 };
        let mut books = self.books();
        books.entries.entry(head.remove("idempotency-key")?).or_insert(entry).requests += 1;
        drop(self.0.1.wait_while(books, |books| books.held.contains(&question.as_str())));
        let reply = b"HTTP/1.1 200 OK\r\nContent-Length: 15\r\n\r\n{\"seconds\":600}";
        stream.get_mut().write_all(reply).ok()
    }
}
