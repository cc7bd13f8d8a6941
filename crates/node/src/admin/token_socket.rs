//! Gives the admin token to commands on this machine that run as this account or as root.
//!
//! The kernel says which account has connected. [`connector::local_token`] is the client, and
//! describes the socket. A deployment's processes have no such socket, because their commands read
//! the host's folder.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use nix::unistd::Uid;
use tokio::io::AsyncWriteExt as _;
use tokio::net::UnixListener;

use super::Credential;

/// The pause after a failed `accept`, which usually means that no file descriptor is left.
const RETRY_AFTER: Duration = Duration::from_millis(100);

pub(crate) struct TokenSocket(UnixListener);

impl TokenSocket {
    /// Binds the socket for the admin API at `listen`.
    pub(crate) fn bind(listen: SocketAddr) -> io::Result<Self> {
        let address = connector::local_token::socket_address(listen)?;
        let listener = std::os::unix::net::UnixListener::bind_addr(&address)?;
        listener.set_nonblocking(true)?;
        UnixListener::from_std(listener).map(Self)
    }

    /// Answers for as long as the process lives. Call it only once the process holds the API's
    /// port, or commands would send the token to whoever else holds it.
    pub(crate) async fn serve(self, token: Credential) {
        let own = Uid::effective();
        loop {
            let Ok((mut stream, _)) = self.0.accept().await else {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            };
            let Ok(peer) = stream.peer_cred() else { continue };
            let account = Uid::from_raw(peer.uid());
            if account == own || account.is_root() {
                // A token fits into the socket's buffer, so a client cannot hold up this loop.
                // The write fails only if the client has gone.
                drop(stream.write_all(token.current().as_bytes()).await);
            }
        }
    }
}
