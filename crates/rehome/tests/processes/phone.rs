//! Two telephones on sockets of their own, and the call between them.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{Bytes, Method};
use user_agent::{Fact, Phone};

const WITHIN: Duration = Duration::from_secs(20);
/// How long one telephone listens before it is the other one's turn.
const TURN: Duration = Duration::from_millis(2);

/// One end of the call.
struct End {
    phone: Phone,
    socket: UdpSocket,
    seen: Vec<Fact>,
}

impl End {
    fn new(name: &str, edge: SocketAddr) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(TURN)).unwrap();
        let phone = Phone::new(name, socket.local_addr().unwrap(), edge, TURN);
        Self { phone, socket, seen: Vec::new() }
    }

    fn turn(&mut self, began: Instant) {
        let mut area = [0; 65_536];
        if let Ok(read) = self.socket.recv(&mut area) {
            self.phone.receive(began.elapsed(), &Bytes::copy_from_slice(&area[..read]));
        }
        self.phone.wake(began.elapsed());
        for (to, datagram) in self.phone.agent.take_outputs() {
            self.socket.send_to(&datagram, to).unwrap();
        }
        self.seen.extend(self.phone.take_facts());
    }
}

/// A call from one telephone to the other through the edge.
pub(crate) struct Call {
    caller: End,
    callee: End,
    edge: SocketAddr,
    began: Instant,
}

impl Call {
    pub(crate) fn new(edge: SocketAddr) -> Self {
        let (caller, callee) = (End::new("caller", edge), End::new("callee", edge));
        Self { caller, callee, edge, began: Instant::now() }
    }

    pub(crate) fn callee_address(&self) -> SocketAddr {
        self.callee.phone.agent.local
    }

    /// INVITE, 180, 200, ACK, through to both ends.
    pub(crate) fn set_up(&mut self) {
        let to = format!("sip:callee@{}", self.edge);
        self.caller.phone.call(self.began.elapsed(), "sip:caller@example.com", &to);
        self.wait_for(&Fact::Up, |fact| *fact == Fact::Up);
    }

    /// A message within the dialog, answered by the other end.
    pub(crate) fn say_something(&mut self) {
        self.ask(Method::Info);
    }

    /// BYE from the caller, answered, and heard by the callee.
    pub(crate) fn hang_up(&mut self) {
        self.ask(Method::Bye);
    }

    /// Waits until both ends have got a BYE.
    #[allow(dead_code, reason = "the end-to-end tests share this file")]
    pub(crate) fn is_hung_up(&mut self) {
        let began = Instant::now();
        for end in [&mut self.caller, &mut self.callee] {
            while !end.seen.iter().any(|it| matches!(it, Fact::Asked { method: Method::Bye, .. })) {
                assert!(began.elapsed() < WITHIN, "no BYE: {:?}", end.seen);
                end.turn(self.began);
            }
        }
    }

    fn ask(&mut self, method: Method) {
        assert!(self.caller.phone.ask(self.began.elapsed(), method.clone()), "it cannot ask now");
        self.wait_for(&Fact::Answered(method.clone(), 200), |fact| {
            matches!(fact, Fact::Asked { method: asked, relayed: true, .. } if *asked == method)
        });
    }

    /// Lets both telephones work until the caller has seen one thing, and the callee another.
    fn wait_for(&mut self, caller: &Fact, callee: impl Fn(&Fact) -> bool) {
        let began = Instant::now();
        while !self.caller.seen.contains(caller) || !self.callee.seen.iter().any(&callee) {
            let seen = [&self.caller.seen, &self.callee.seen];
            assert!(began.elapsed() < WITHIN, "no {caller:?}, or not at both ends: {seen:?}");
            self.caller.turn(self.began);
            self.callee.turn(self.began);
        }
        self.caller.seen.clear();
        self.callee.seen.clear();
    }
}
