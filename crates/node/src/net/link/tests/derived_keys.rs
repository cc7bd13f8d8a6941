//! Links without `[tls]`: they are encrypted, except with release 0.5, and cannot be made plain.

use super::*;

const DIALLED: LinkId = LinkId::ToSite(SiteId(2), 0);

/// Takes one link with the hello of release 0.5, which offers no TLS.
pub(super) async fn listen_as_release_0_5(links: Links) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        let (link, lease) = (LinkId::FromSite(1), Lease::default());
        assert!(links.challenge(&mut stream, link, &lease, Next::Frames).await.is_ok());
        links.run::<SiteFrame>(Proven::Plain(stream), link, &lease).await;
    });
    address
}

#[tokio::test(flavor = "current_thread")]
async fn a_link_without_certificates_is_encrypted() {
    let ((there, mut heard), (here, mut inbox)) = (links(7), links(7));
    let _dialling = here.dial::<SiteFrame>(listen(&there).await, DIALLED);
    for outbox in [next_up(&mut inbox).await, next_up(&mut heard).await] {
        assert!(outbox.is_encrypted());
        assert_eq!(outbox.named(), None, "no certificate limits which site the peer may be");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_dialler_of_release_0_5_gets_a_plain_link() {
    let ((there, mut heard), (here, _inbox)) = (links(7), links(7));
    let mut stream = TcpStream::connect(listen(&there).await).await.unwrap();
    assert!(here.prove(&mut stream, DIALLED, &Lease::default(), Next::Frames).await.is_ok());
    assert!(!next_up(&mut heard).await.is_encrypted());
}

#[tokio::test(flavor = "current_thread")]
async fn a_hello_whose_mark_is_removed_on_the_way_is_refused() {
    for spoils_the_offer in [true, false] {
        let ((there, mut heard), (here, _inbox)) = (links(7), links(7));
        let mut to_listener = TcpStream::connect(listen(&there).await).await.unwrap();
        let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = proxy.local_addr().unwrap();
        let tamper = async move {
            let (mut to_dialler, _) = proxy.accept().await.unwrap();
            let (mut offer, mut hello) = ([0; NONCE], [0; NONCE + PROOF]);
            to_listener.read_exact(&mut offer).await.unwrap();
            offer[NONCE - 1] ^= u8::from(spoils_the_offer);
            to_dialler.write_all(&offer).await.unwrap();
            to_dialler.read_exact(&mut hello).await.unwrap();
            hello[NONCE - 1] ^= u8::from(!spoils_the_offer);
            to_listener.write_all(&hello).await.unwrap();
            to_listener.read(&mut [0; PROOF]).await.unwrap()
        };
        let lease = Lease::default();
        let (answered, dialled) = tokio::join!(tamper, here.connect(address, DIALLED, &lease));
        assert_eq!(answered, 0, "the listener closes the connection without its proof");
        assert!(dialled.is_err() && heard.try_recv().is_err());
    }
}
