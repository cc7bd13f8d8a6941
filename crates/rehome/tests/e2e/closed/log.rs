//! The log at its default level names neither the number nor the address of a phone.

use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};

use sip_message::Method;
use socket2::{Domain, Socket, Type};

use super::SOON;
use crate::harness::config::{self, Intake};
use crate::harness::pair::{End, Pair, T1};
use crate::harness::stage::{Stage, tail};
use crate::harness::two_sites::whole_site;
use crate::harness::wait_until;
use crate::registrar::phone::Phone;
use crate::registrar::section;

const NUMBER: &str = "4930771234";
const NETWORK: &str = "127.0.77.";
const HOST: &str = "kitchen-phone";

#[test]
fn calls_registrations_and_failures_leave_no_number_and_no_phone_in_the_log() {
    let stage = Stage::new("closed_log");
    let [edge, admin, no_dns] = stage.addresses();
    let mut pair = Pair::new(&stage, stage.address(), edge, T1);
    let sip = config::sip(edge, &Intake::Listen(edge), pair.callee.local, 500)
        .replace("[sip]\n", &format!("[sip]\nnat = 'never'\ndns_servers = ['{no_dns}']\n"));
    let keys = format!(
        "contacts_max = 1\nevict = true\n\
         [[user]]\nname = '{NUMBER}'\npassword = 'correct horse battery'\n\
         [[user]]\nname = '{NUMBER}5'\npassword = 'another one than the phone has'\n\
         [[peer]]\nname = 'pbx'\naddress = '127.0.0.1'\ndial = ['*']\n\
         [[listener]]\ntransport = 'tcp'\nlisten = '{edge}'"
    );
    let _node = whole_site(&stage, 1, admin, &sip, &section(&keys)).serving();

    let from = format!("sip:{NUMBER}6@{}", pair.caller.local);
    let dialog = pair.caller.dial(&from, &format!("sip:+{NUMBER}7@{edge}"));
    let there = pair.request(End::Callee, &Method::Invite).expect("the callee is called");
    let mut talk = pair.answer(dialog, &there).expect("the call is answered");
    pair.hang_up(&mut talk, End::Caller).expect("the call ends");
    let mut phone = Phone::new(&stage, NUMBER, edge);
    phone.registers(&format!("<sip:{NUMBER}@{NETWORK}1>"));
    phone.registers(&format!("<sip:{NUMBER}@{HOST}.test:5060>"));
    let mut wrong = Phone::new(&stage, "49307712345", edge);
    assert!(wrong.register(&format!("<sip:{NUMBER}5@{NETWORK}2>")).starts_with("SIP/2.0 40"));
    wrong.send("INVITE", NUMBER, &format!("Contact: <sip:{NUMBER}5@{}>\r\n", wrong.at));
    wrong.send("INVITE", NUMBER, &format!("Contact: <sip:{NUMBER}\r\n"));
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("sockets can be made");
    let from: SocketAddr = format!("{NETWORK}3:0").parse().expect("it is an address");
    socket.bind(&from.into()).and_then(|()| socket.connect(&edge.into())).expect("it listens");
    let mut stream = TcpStream::from(socket);
    let unframed = format!("INVITE sip:{NUMBER}@{NETWORK}4 SIP/2.0\r\nContent-Length: x\r\n\r\n");
    stream.write_all(unframed.as_bytes()).expect("it is connected");

    // The log tells of each failure all the same.
    let read = || tail(&stage.path("site1.log"), usize::MAX);
    for told in ["kind=phone_evicted", "a host name is not found", "a connection is given up"] {
        wait_until(told, SOON, || read().contains(told));
    }
    let log = read();
    let addresses = [phone.at, wrong.at, pair.caller.local].map(|at| at.to_string());
    for private in addresses.iter().map(String::as_str).chain([NUMBER, NETWORK, HOST, "sip:"]) {
        assert!(!log.contains(private), "{private} is in the log:\n{log}");
    }
}
