//! Files of registrations that grow, are cut, are damaged, or were written by another program.

use std::sync::Arc;
use std::time::Duration;

use applications::registrar::{Config, Registrar};
use call::{Call, Edge, Input, Setting};
use node_base::clock::Clock;
use sip_message::{Host, Method};
use test_support::scratch::Scratch;
use tier_protocol::RecordHeader;
use vocab::{CallKey, Epoch, SiteId, Stamp};

use super::*;

pub(crate) fn secret() -> TokenSecret {
    TokenSecret::new([7; 32])
}

/// The record of a user who has just registered for an hour.
pub(crate) fn registered(user: u8) -> Record {
    let config = Config { domains: vec!["home.test".into()], ..Config::default() };
    let edge = Edge { host: Host::Name("edge.test".into()), port: 5060 };
    let mut setting = Setting::new(SiteId(1), secret(), edge, vec![Arc::new(Registrar::default())]);
    setting.applications.push(Arc::new(Registrar::new(config)));
    let (key, now) = (CallKey([user; 16]), Clock::start().now());
    let request = &servlet::testkit::request(Method::Register, "sip:alice@home.test");
    let source = std::net::SocketAddr::from(([192, 0, 2, 1], 5060)).into();
    let mut call = Call::begin(key, 1, now);
    let _answered = call.step(now, Input::Request { request, source }, &setting);
    let epoch = Epoch::of_start(SiteId(1), 1);
    let header = RecordHeader {
        key,
        stamp: Stamp { epoch, token: Default::default(), version: Default::default() },
        origin: SiteId(1),
        backup: None,
        schema: 1,
        age: Duration::ZERO,
        deadline: None,
        crossing_deadline: None,
        hints: Vec::new(),
        crossed: Vec::new(),
        labels: Box::default(),
        newer: Default::default(),
    };
    Record {
        header: Box::new(header),
        crossing: call.encode(now, &[]).crossing,
        local: Default::default(),
    }
}

#[test]
fn a_file_that_is_written_anew_loses_nothing_that_came_meanwhile() {
    let scratch = Scratch::new("keep-file-grows");
    let path = scratch.path().join("kept");
    let (mut file, _) = RegistrationFile::open(&path, secret()).unwrap();
    while file.rewriting.is_none() {
        file.append(&registered(0));
        file.flush();
    }
    let (read, thread) = file.rewriting.take().unwrap();
    file.rewrite_at = u64::MAX;
    file.append(&registered(1));
    file.flush();
    file.go_on_with(thread.join().unwrap(), read);
    file.append(&registered(2));
    file.flush();
    assert_eq!(fs::read_to_string(&path).unwrap().lines().count(), 1 + 3);
    let (file, records) = RegistrationFile::open(&path, secret()).unwrap();
    assert_eq!((records.len(), file.damaged, file.failed), (3, 0, 0));
}

#[test]
fn damage_at_any_byte_costs_only_its_lines_and_time_goes_by_the_wall_clock() {
    let written = WallTime(10_000_000);
    let all = (0..3).map(|user| lines::line(&registered(user), &secret(), written));
    let whole = format!("{}{}", lines::TITLE, all.collect::<String>()).into_bytes();
    let read = |bytes: &[u8], now| lines::read(bytes, &secret(), WallTime(now)).unwrap();
    for at in 0..whole.len() {
        let mut changed = whole.clone();
        changed[at] ^= 1;
        let found = read(&changed, written.0);
        assert!(found.damaged == 1 && !found.records.is_empty(), "byte {at}");
        assert!(read(&whole[..at], written.0).records.len() < 3, "cut at {at}");
    }
    let left = |now| Some(read(&whole, now).records.first()?.header.deadline?.as_secs());
    let moments = [0, written.0 + 600_000, written.0 + 3_600_000];
    assert_eq!(moments.map(left), [Some(3_600), Some(3_000), None]);
}

#[test]
fn another_file_is_left_alone() {
    let scratch = Scratch::new("keep-file-other");
    let path = scratch.write("users.toml", "[[user]]\n");
    let error = RegistrationFile::open(&path, secret()).err().unwrap();
    assert!(error.to_string().contains("no file of registrations"), "{error}");
    assert_eq!(fs::read_to_string(&path).unwrap(), "[[user]]\n");
}

#[test]
fn a_symbolic_link_stays_and_its_target_has_the_registrations() {
    let scratch = Scratch::new("keep-file-link");
    let [link, target] = ["link", "target"].map(|name| scratch.path().join(name));
    std::os::unix::fs::symlink(&target, &link).unwrap();
    let (mut file, _) = RegistrationFile::open(&link, secret()).unwrap();
    file.append(&registered(0));
    file.flush();
    assert!(link.is_symlink());
    assert_eq!(RegistrationFile::open(&target, secret()).unwrap().1.len(), 1);
}
