//! One socket that stands for a port at the addresses of all phones (`IP_PKTINFO`).

use std::io::{IoSlice, IoSliceMut};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::AsRawFd;

use nix::libc::{in_addr, in_pktinfo};
use nix::sys::socket::{
    ControlMessage, ControlMessageOwned, MsgFlags, SockaddrIn, recvmsg, sendmsg, setsockopt,
    sockopt,
};

pub(super) struct Socket {
    udp: UdpSocket,
    control: Vec<u8>,
}

pub(super) struct Datagram {
    pub(super) length: usize,
    pub(super) source: SocketAddrV4,
    pub(super) destination: Ipv4Addr,
}

impl Socket {
    pub(super) fn bind(port: u16) -> Result<Self, String> {
        let open = || -> std::io::Result<UdpSocket> {
            let udp = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port))?;
            udp.set_nonblocking(true)?;
            setsockopt(&udp, sockopt::Ipv4PacketInfo, &true)?;
            setsockopt(&udp, sockopt::RcvBufForce, &(32 << 20))?;
            Ok(udp)
        };
        let udp = open().map_err(|error| format!("a socket for the load: {error}"))?;
        Ok(Self { udp, control: nix::cmsg_space!(in_pktinfo) })
    }

    pub(super) fn send(&self, from: Ipv4Addr, to: SocketAddrV4, bytes: &[u8]) {
        let info = in_pktinfo {
            ipi_ifindex: 0,
            ipi_spec_dst: in_addr { s_addr: from.to_bits().to_be() },
            ipi_addr: in_addr { s_addr: 0 },
        };
        // A datagram that the kernel does not take is lost like any other.
        let _ = sendmsg(
            self.udp.as_raw_fd(),
            &[IoSlice::new(bytes)],
            &[ControlMessage::Ipv4PacketInfo(&info)],
            MsgFlags::empty(),
            Some(&SockaddrIn::from(to)),
        );
    }

    pub(super) fn receive(&mut self, buffer: &mut [u8]) -> Option<Datagram> {
        let mut parts = [IoSliceMut::new(buffer)];
        let control = Some(self.control.as_mut_slice());
        let received =
            recvmsg::<SockaddrIn>(self.udp.as_raw_fd(), &mut parts, control, MsgFlags::empty());
        let received = received.ok()?;
        let ControlMessageOwned::Ipv4PacketInfo(info) = received.cmsgs().ok()?.next()? else {
            return None;
        };
        Some(Datagram {
            length: received.bytes,
            source: received.address?.into(),
            destination: Ipv4Addr::from_bits(u32::from_be(info.ipi_addr.s_addr)),
        })
    }
}
