//! A DNS server, dnsmasq, that knows the records of a test and asks nobody else.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;

use super::{Process, User, free_port};

pub struct DnsServer {
    pub address: SocketAddr,
    _process: Process,
}

impl DnsServer {
    /// Each record is an option of dnsmasq, like `host-record=a.test,127.0.0.1`.
    pub fn start(folder: &Path, records: &[String]) -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
        let alone = format!(
            "no-daemon conf-file=/dev/null no-resolv no-hosts local=/#/ bind-interfaces \
             listen-address=127.0.0.1 port={}",
            address.port()
        );
        let options = alone.split(' ').chain(records.iter().map(String::as_str));
        let arguments: Vec<String> = options.map(|option| format!("--{option}")).collect();
        let log = folder.join("dns.log");
        let mut process = Process::start(Path::new("dnsmasq"), &arguments, User::Ours, &log);
        let is_up = process.wait_until_up("dnsmasq", || TcpStream::connect(address).is_ok());
        assert!(is_up, "dnsmasq has ended: {}", process.last_output());
        Self { address, _process: process }
    }
}
