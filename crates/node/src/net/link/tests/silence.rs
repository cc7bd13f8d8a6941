//! A peer that lives and does not read keeps its link; one whose machine is dead loses it soon.

use std::process::Command;

use nix::sched::{CloneFlags, unshare};

use super::*;

/// Runs `work` in a network of its own, which has nothing but a loopback.
fn in_a_network<F: Future<Output = ()>>(work: impl FnOnce() -> F + Send + 'static) {
    let thread = std::thread::spawn(|| {
        unshare(CloneFlags::CLONE_NEWNET).expect("the tests run as root");
        loopback("up");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(work());
    });
    thread.join().unwrap();
}

/// Of the network of this thread.
fn loopback(state: &str) {
    let done = Command::new("ip").args(["link", "set", "lo", state]).status();
    assert!(done.expect("iproute2 is installed").success(), "lo {state}");
}

/// A link, with both its ends.
async fn link() -> ((Dialling, Outbox, Receiver<Event>), (Outbox, Receiver<Event>)) {
    let ((there, mut inbox_there), (here, mut inbox_here)) = (links(7), links(7));
    let address = listen(&there).await;
    let dialling = here.dial::<SiteFrame>(address, LinkId::ToSite(SiteId(2), 0));
    let outbox = next_up(&mut inbox_here).await;
    let open = next_up(&mut inbox_there).await;
    ((dialling, outbox, inbox_here), (open, inbox_there))
}

/// Until the kernel ends a connection whose peer reads nothing, by a bound of four seconds.
async fn is_closed_for_too_long() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let _open = listener.accept().await.unwrap();
    SockRef::from(&stream).set_tcp_user_timeout(Some(Duration::from_secs(4))).unwrap();
    let ended = loop {
        stream.writable().await.unwrap();
        match stream.try_write(&[0; READ_BYTES]) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => break error,
            Ok(_) | Err(_) => {}
        }
    };
    assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
}

#[tokio::test(flavor = "current_thread")]
async fn a_peer_that_does_not_read_for_a_while_keeps_its_link() {
    const BATCHES: u64 = 48;
    let ((_dialling, mut outbox, mut inbox_here), (_open, mut inbox_there)) = link().await;
    // Small messages fill the channel to the owner over there, so that its reader stands still.
    let mut messages = 0;
    while inbox_there.len() < crate::event::EVENTS_MAX {
        hello(messages).encode_into(outbox.buffer());
        messages += 1;
        outbox.flush().unwrap();
        tokio::task::yield_now().await;
    }
    for id in 0..BATCHES {
        batch(id, 1 << 20).encode_into(outbox.buffer());
    }
    outbox.flush().unwrap();
    let closed_for_long = is_closed_for_too_long();
    tokio::pin!(closed_for_long);
    let (mut reads, mut came, mut last) = (false, 0, None);
    while came < messages + BATCHES {
        tokio::select! {
            () = &mut closed_for_long, if !reads => {
                let To::Secure { pipe, .. } = &outbox.to else { panic!("it is not encrypted") };
                let is_drained = tokio::time::timeout(Duration::ZERO, pipe.drained()).await.is_ok();
                assert!(!is_drained, "the peer's window is closed");
                reads = true;
            }
            (_, message) = next(&mut inbox_there), if reads => {
                let LinkMessage::Frame(frame) = message else { panic!("the link broke") };
                came += 1;
                last = Some(frame);
            }
            _ = next(&mut inbox_here) => panic!("the link broke"),
        }
    }
    assert_eq!(last, Some(batch(BATCHES - 1, 1 << 20)));
}

#[test]
fn a_peer_whose_machine_is_dead_loses_its_link_within_seconds() {
    in_a_network(async || {
        let ((_dialling, mut outbox, mut inbox_here), _there) = link().await;
        loopback("down");
        let began = tokio::time::Instant::now();
        hello(1).encode_into(outbox.buffer());
        outbox.flush().unwrap();
        assert!(matches!(next(&mut inbox_here).await.1, LinkMessage::Down));
        let took = began.elapsed();
        assert!((2..6).contains(&took.as_secs()), "{took:?}");
    });
}
