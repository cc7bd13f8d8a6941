//! Framing, and the bounds on connections, on messages that are being read and on slow readers.

use std::io::Write;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::rig::{self, EMPTY, HERE, Plan, Rig, TRANSPORTS, options, ping, status, text};
use crate::harness::agent::Agent;
use crate::harness::process::PROGRAM;
use crate::harness::stream::{PATIENCE, Stream};
use crate::harness::{sized, wait_until};

#[test]
fn h03_h04_h05_content_length_parts_a_stream_or_ends_it() {
    let mut rig = Plan::new("transports-framing").with_balancers(1).start();
    for (transport, count) in [("tcp", 2), ("tcp", 50), ("tls", 50)] {
        let mut stream = rig.open(transport);
        let all: Vec<_> = (0..count).map(|n| options(&format!("number {n}."), EMPTY)).collect();
        stream.pongs = 0;
        stream.send(all.join("\r\n\r\n"));
        for n in 0..count {
            let answer = text(&stream.next());
            assert!(answer.starts_with("SIP/2.0 200") && answer.contains(&format!("number {n}.")));
        }
        ping(&mut stream);
        assert_eq!((stream.poll(), stream.pongs), (None, count));
    }
    let udp = UdpSocket::bind((HERE, 0)).unwrap();
    udp.set_read_timeout(Some(PATIENCE)).unwrap();
    let forty = "9".repeat(40);
    let lengths =
        ["2147483648", "4294967328", "18446744073709551616", &forty, "five", "-1", "+5", "0x10"];
    for length in lengths {
        let message = options("", &format!("Content-Length: {length}\r\n\r\n{:32}", "body"));
        check_refused(rig.open("tcp"), &message, 400);
        udp.send_to(message.as_bytes(), rig.at("udp")).unwrap();
        let mut answer = [0; 64];
        udp.recv(&mut answer).unwrap();
        assert_eq!(status(&answer), 400, "{length} over UDP");
    }
    check_refused(rig.open("tcp"), &options("", "\r\n"), 400);
    check_refused(rig.open("tls"), &options("", "\r\n"), 400);
    rig.wait_closed("framing", lengths.len() + 2);
    let mut web = rig.open("ws");
    web.send(options("", "\r\n"));
    assert_eq!(status(&web.next()), 200, "a WebSocket needs no Content-Length");
}

fn check_refused(mut stream: Stream, message: &str, expected: u16) {
    stream.send(message);
    assert_eq!(status(&stream.next()), expected, "{message:.400}");
    assert_eq!(stream.try_next(), None, "{message:.400}");
}

#[test]
fn h06_a_message_without_end_is_ended_by_its_size() {
    let mut rig = Plan::new("transports-size").start();
    for transport in TRANSPORTS {
        check_refused(rig.open(transport), &options("", &"X: 1234567\r\n".repeat(6_000)), 513);
    }
    check_refused(rig.open("tcp"), &options("", "Content-Length: 1000000000\r\n\r\n"), 513);
    // A masked frame of a terabyte, and a frame without a mask.
    for (frame, code) in [(&b"\x81\xff\0\0\x01\0\0\0\0\0mask"[..], 1009), (b"\x81\x01x", 1002)] {
        let mut web = rig.open("ws");
        web.socket.write_all(frame).unwrap();
        assert_eq!((web.try_next(), web.close_code), (None, Some(code)));
    }
    rig.wait_closed("too_long", 6);
    rig.wait_closed("framing", 1);
}

#[test]
fn h06_a_message_without_end_is_ended_by_its_time() {
    let bounds = "read_within_ms = 4000\nstranger_idle_s = 9";
    let mut rig = Plan::new("transports-time").with(bounds).start();
    let mut known = Agent::over("known", rig.open("wss"));
    let (mut call, _) = rig.call(&mut known);
    let silent = ["tcp", "tls", "ws", "wss"].map(|transport| rig.open_tcp(transport));
    let [mut tcp, mut tls, mut web] = ["tcp", "tls", "ws"].map(|transport| rig.open(transport));
    web.socket.write_all(b"\x81\xfe\x7f\xffmask").unwrap();
    // Pongs between the fragments of a message buy it no time. Without a message they begin none.
    let [mut mixed, mut quiet] = [(); 2].map(|()| rig.open("ws"));
    let (pong, fragment) = (b"\x8a\x82maskhi", b"\x00\x81maskX");
    mixed.socket.write_all(b"\x01\x81maskX").unwrap();
    wait_until("the end of those that send byte after byte", PATIENCE, || {
        let _may_have_ended = (tcp.send("X"), tls.send("X"), web.socket.write(b"X"));
        let _these_too =
            (mixed.socket.write(fragment), mixed.socket.write(pong), quiet.socket.write(pong));
        [&mut tcp, &mut tls, &mut web, &mut mixed].into_iter().all(Stream::is_closed)
    });
    silent.into_iter().for_each(|mut one| assert_eq!(one.try_next(), None));
    for (reason, count) in [("slow_message", 4), ("handshake", 3), ("idle", 2)] {
        rig.wait_closed(reason, count);
    }
    rig::hang_up(&mut known, &mut call, &mut rig.callee);
}

#[test]
fn h07_idle_connections_push_out_each_other_and_no_call() {
    let (_, files) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, files, files).unwrap();
    let bounds = "strangers_per_source_max = 20\nstrangers_max = 100\nstranger_idle_s = 3600";
    let mut rig = Plan::new("transports-crowd").with_balancers(1).with(bounds).start();
    let mut oldest = Agent::over("oldest", rig.open("tls"));
    let (mut call, _) = rig.call(&mut oldest);
    let count = sized(200, 2_000);
    for (sources, kept, reason) in [(1, 20, "source_full"), (250, 100, "strangers")] {
        crowd(&mut rig, count, sources, kept);
        rig.wait_closed(reason, count - kept);
        wait_until("the crowd to go", PATIENCE, || rig.connections().strangers == 0);
    }
    rig::hang_up(&mut oldest, &mut call, &mut rig.callee);
    rig.plan.stage.say(&format!("h07: twice {count} idle connections, 17 of 17 calls served"));
}

/// Opens idle connections, with eight calls from the first source between them. The newest `kept`
/// must stay.
fn crowd(rig: &mut Rig, count: usize, sources: usize, kept: usize) {
    let mut idle = Vec::new();
    for n in 0..count {
        if n % (count / 8) == 0 {
            let name = format!("phone-{sources}-{n}");
            let mut phone = Agent::over(&name, rig.open(TRANSPORTS[n / (count / 8) % 4]));
            let (mut call, _) = rig.call(&mut phone);
            rig::hang_up(&mut phone, &mut call, &mut rig.callee);
        }
        let (from, transport) = ([127, 0, 0, 1 + (n % sources) as u8].into(), TRANSPORTS[n % 4]);
        let opened = Stream::open_from(from, transport, rig.at(transport), &rig.plan.files);
        idle.push(opened.expect("a newcomer is let in"));
        ping(&mut idle[n]);
    }
    let (old, new) = idle.split_at_mut(count - kept);
    old.iter_mut().for_each(|one| assert_eq!(one.try_next(), None));
    new.iter_mut().for_each(ping);
}

#[test]
fn an_edge_raises_its_limit_of_open_files_and_stays_below_it() {
    let mut plan = Plan::new("transports-files");
    let script = format!("#!/bin/sh\nulimit -n 160\nulimit -Sn 40\nexec '{PROGRAM}' \"$@\"\n");
    let script = plan.stage.write("limited", &script);
    std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).unwrap();
    plan.stage.run_as("edge", &script);
    let mut rig = plan.start();
    rig.wait_logged("the limit of open files lowers the bounds");
    let idle: Vec<_> = (0..200).map(|_| rig.open("tcp")).collect();
    rig.wait_closed("full", idle.len() - 60);
    assert_eq!(rig.connections().listeners[0].accept_errors, 0);
    rig.call(&mut Agent::over("phone", rig.open("tls")));
}

#[test]
fn a_reader_may_pause_and_is_closed_when_too_much_waits() {
    let mut rig = Plan::new("transports-reader").with("unwritten_bytes_max = 800000").start();
    let padding = "x".repeat(7_000);
    for (before, transport) in TRANSPORTS.into_iter().enumerate() {
        let mut phone = Agent::over(transport, rig.open(transport));
        let (mut call, _) = rig.call(&mut phone);
        rig::hang_up(&mut phone, &mut call, &mut rig.callee);
        let stream = phone.stream();
        let written = |status: &admin_api::StatusReply| status.counters["edge_messages_out"];
        let goal = written(&rig.edge.wait_serving()) + 100;
        // That is more than the kernel holds, and less than the bound.
        (0..100).for_each(|n| assert!(stream.send(options(&format!("{padding}{n}."), EMPTY))));
        rig.edge.wait_until("has answered", PATIENCE, |status| written(status) >= goal);
        (0..100).for_each(|n| assert!(text(&stream.next()).contains(&format!("\"{padding}{n}."))));
        let sent = (0..10_000).take_while(|_| stream.send(options(&padding, EMPTY))).count();
        assert!(sent < 10_000, "{transport} stays open");
        rig.wait_closed("slow_reader", before + 1);
    }
}
