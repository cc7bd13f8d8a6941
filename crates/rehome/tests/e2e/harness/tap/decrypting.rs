//! Ends the TLS of a link on both sides of a tap, so that the tap sees its frames.

use std::io;
use std::net::TcpStream;
use std::os::unix::net::UnixStream;
use std::thread;

use node_stores::objects::tls;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};

/// The bytes of the harness's secret.
const SECRET: [u8; 32] = [0x5a; 32];
const NONCE: usize = 16;
const PROOF: usize = 8;

/// Returns the plain ends towards the dialler and towards the listener.
pub(super) fn open(dialler: TcpStream, listener: TcpStream) -> io::Result<[UnixStream; 2]> {
    let (to_dialler, of_dialler) = UnixStream::pair()?;
    let (to_listener, of_listener) = UnixStream::pair()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    // An error means that one end has gone, which the other end learns when its socket closes.
    thread::spawn(move || runtime.block_on(carry([dialler, listener], [of_dialler, of_listener])));
    Ok([to_dialler, to_listener])
}

async fn carry(links: [TcpStream; 2], plain: [UnixStream; 2]) -> io::Result<()> {
    let [dialler, listener] = links.map(|stream| {
        stream.set_nodelay(true)?;
        stream.set_nonblocking(true)?;
        tokio::net::TcpStream::from_std(stream)
    });
    let [of_dialler, of_listener] = plain.map(|stream| {
        stream.set_nonblocking(true)?;
        tokio::net::UnixStream::from_std(stream)
    });
    let (mut dialler, mut listener) = (dialler?, listener?);
    let (mut of_dialler, mut of_listener) = (of_dialler?, of_listener?);

    pass(&mut listener, &mut dialler, NONCE).await?;
    pass(&mut dialler, &mut listener, NONCE + PROOF).await?;
    pass(&mut listener, &mut dialler, PROOF).await?;
    let secret = vocab::TokenSecret::new(SECRET);
    let (mut dialler, mut listener) =
        tokio::try_join!(tls::accept(dialler, &secret), tls::connect(listener, &secret))?;
    // The tap closes both plain ends when either ends, after it has passed on what it had read.
    let (first, second) = tokio::join!(
        async move { copy_bidirectional(&mut dialler, &mut of_dialler).await },
        async move { copy_bidirectional(&mut listener, &mut of_listener).await },
    );
    first.and(second).map(drop)
}

/// Passes on one part of the hello.
async fn pass(
    from: &mut tokio::net::TcpStream,
    to: &mut tokio::net::TcpStream,
    length: usize,
) -> io::Result<()> {
    let mut bytes = vec![0; length];
    from.read_exact(&mut bytes).await?;
    to.write_all(&bytes).await
}
