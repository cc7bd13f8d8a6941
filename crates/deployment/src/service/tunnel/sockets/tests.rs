//! Which socket an order gets, at a relay that the test plays.

use nix::poll::{PollFd, PollFlags, poll};

use super::*;

fn played_relay() -> (UdpSocket, Sockets) {
    let relay = UdpSocket::bind("127.0.0.1:0").unwrap();
    let control = relay.local_addr().unwrap();
    (relay, Sockets::new(Relay { control, tap: control, http: control }))
}

fn wait_for_datagram(socket: BorrowedFd<'_>) {
    assert_eq!(poll(&mut [PollFd::new(socket, PollFlags::POLLIN)], 30_000_u16), Ok(1));
}

/// Has the relay answer an order from this port of an engine. Returns where the order came from.
fn exchange(relay: &UdpSocket, sockets: &mut Sockets, port: u16) -> SocketAddr {
    sockets.ask((false, ([127, 0, 0, 1], port).into()), b"order").unwrap();
    let mut area = [0; 16];
    let (_, from) = relay.recv_from(&mut area).unwrap();
    relay.send_to(b"reply", from).unwrap();
    wait_for_datagram(sockets.waiting()[0]);
    let (route, socket) = sockets.take_answered(&[true]).remove(0);
    let length = socket.recv(&mut area).unwrap();
    assert_eq!(&area[..length], b"reply");
    sockets.keep(route, socket);
    from
}

#[test]
fn a_route_keeps_its_socket_but_no_late_reply() {
    let (relay, mut sockets) = played_relay();
    let first = exchange(&relay, &mut sockets, 1);
    relay.send_to(b"late", first).unwrap();
    wait_for_datagram(sockets.idle[0].1.as_fd());
    assert_ne!(exchange(&relay, &mut sockets, 2), first);
    assert_eq!(exchange(&relay, &mut sockets, 1), first);
}

#[test]
fn an_engine_that_opens_a_socket_for_each_order_leaves_few_behind() {
    let (relay, mut sockets) = played_relay();
    for port in 1..100 {
        exchange(&relay, &mut sockets, port);
    }
    assert_eq!(sockets.idle.len(), IDLE_MAX);
    assert!(sockets.waiting().is_empty());
}
