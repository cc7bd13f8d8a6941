//! The Diameter port, with a peer that grants whatever it is asked.

use call::Affinity;
use diameter_client::{Avp, Framer, Message};
use rustls::server::WebPkiClientVerifier;
use test_support::certificates::Authority;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;

const NAMES: &str = "[service.billing.diameter]\norigin_host = 'as.test'\norigin_realm = 'test'\n\
                     reconnect_ms = 100\nanswer_ms = 30000";

/// An answer has the CC-Session-Failover of its request, so that a test can choose it.
async fn grant(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let (mut framer, mut bytes) = (Framer::default(), [0; 4096]);
    while let Ok(length @ 1..) = stream.read(&mut bytes).await {
        framer.push(&bytes[..length]);
        while let Some(request) = framer.take().unwrap() {
            let mut avps = vec![Avp::number(268, 2001), Avp::new(264, "ocs"), Avp::number(258, 4)];
            avps.extend(request.avps.iter().find(|avp| avp.code == 418).cloned());
            stream.write_all(&Message { flags: 0, avps, ..request }.print()).await.unwrap();
            stream.flush().await.unwrap();
        }
    }
}

#[tokio::test]
async fn renewed_certificates_count_without_a_restart() {
    let (scratch, authority) = (Scratch::new("diameter-tls"), Authority::new("new"));
    let its = authority.issue(scratch.path(), "localhost");
    let roots = node_config::sections::services::roots(&its.ca_file).unwrap();
    let clients = WebPkiClientVerifier::builder(roots.into()).build().unwrap();
    let chain = node_tls::certificates("", &its.cert_file).map_err(|it| it.what).unwrap();
    let key = node_tls::private_key("", &its.key_file).map_err(|it| it.what).unwrap();
    let config = rustls::ServerConfig::builder().with_client_cert_verifier(clients);
    let acceptor =
        tokio_rustls::TlsAcceptor::from(Arc::new(config.with_single_cert(chain, key).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(stream) = acceptor.accept(stream).await {
                grant(stream).await;
            }
        }
    });
    let ours = Authority::new("old").issue(scratch.path(), "as.test");
    let desk = Desk::new(&format!(
        "[service.billing]\nurl = 'aaas://localhost:{port}'\nca_file = {:?}\n{NAMES}\n\
         cert_file = {:?}\nkey_file = {:?}",
        ours.ca_file, ours.cert_file, ours.key_file
    ));
    let trouble = || desk.status().addresses.remove(0).trouble;
    until(|| trouble().is_some_and(|why| why.contains("TLS failed"))).await;
    authority.issue(scratch.path(), "as.test");
    until(|| trouble().is_none()).await;
}

#[tokio::test]
async fn a_session_stays_pinned_until_its_server_frees_it_and_one_too_many_is_counted() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    tokio::spawn(async move { grant(listener.accept().await.unwrap().0).await });
    let desk = Desk::new(&format!("[service.billing]\nurl = 'aaa://{at}'\n{NAMES}"));
    until(|| desk.status().addresses[0].trouble.is_none()).await;
    let port = desk.ports.diameter().next().unwrap();
    let other = Affinity { session: 0, server: "ocs".into(), is_pinned: true };
    let mut affinities = vec![other; Affinity::KEPT];
    for (failover, is_pinned) in [(None, false), (Some(0), true), (None, true), (Some(1), false)] {
        let avps = json!({ "CC-Request-Type": 2, "CC-Session-Failover": failover });
        let update = ask("update", &json!({ "command": "Credit-Control", "avps": avps }));
        let (update, mut affinity) = (Question { affinities: affinities.clone(), ..update }, None);
        port.ask(&update, &mut affinity).await.unwrap().unwrap();
        affinities[0] = *affinity.unwrap();
        assert_eq!(affinities[0].is_pinned, is_pinned);
    }
    let mut counters = std::collections::BTreeMap::new();
    port.count(&mut counters);
    assert_eq!(counters["diameter_sessions_full"], 1);
}
