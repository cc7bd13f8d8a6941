//! Slow, idle and oversized clients keep nobody from the admin API.

use std::net::SocketAddr;

use axum::routing::any;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;

const SHORT: Duration = Duration::from_millis(50);
/// Less than the server waits by default.
const WITHIN: Duration = Duration::from_secs(20);
const GET: &str = "GET / HTTP/1.1\r\n\r\n";

/// It admits the requests for `/`, and reads their bodies. Each path below `/tenant` is a tenant.
async fn server(bounds: Bounds) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let admit = |request: Request| async {
        vouch_for(&request);
        drop(axum::body::to_bytes(request.into_body(), usize::MAX).await);
    };
    let admit_tenant = |request: Request| async move {
        count_for_tenant(&request, request.uri().path());
    };
    let router = Router::new().route("/", any(admit)).route("/tenant/{name}", any(admit_tenant));
    tokio::spawn(serve(listener, router, bounds));
    address
}

async fn client(address: SocketAddr, sent: &str) -> TcpStream {
    let mut client = TcpStream::connect(address).await.unwrap();
    // The server may close the connection before it has read all.
    drop(client.write_all(sent.as_bytes()).await);
    client
}

/// The status of the next response; empty if the connection is closed.
async fn status(client: &mut TcpStream) -> String {
    let mut bytes = [0; 1024];
    let length = timeout(WITHIN, client.read(&mut bytes)).await.expect("in time").unwrap_or(0);
    String::from_utf8_lossy(&bytes[..length]).split(' ').nth(1).unwrap_or_default().into()
}

#[tokio::test]
async fn idle_connections_give_their_places_to_those_that_wait() {
    let address =
        server(Bounds { connections_max: 1, wait_max: SHORT, grace: WITHIN, ..BOUNDS }).await;
    let (began, mut clients) = (Instant::now(), Vec::new());
    for sent in ["", "GET / HT", GET, ""] {
        clients.push(client(address, sent).await);
    }
    for client in &mut clients {
        while !status(client).await.is_empty() {}
    }
    assert!(began.elapsed() >= 4 * SHORT);
}

#[tokio::test]
async fn a_stranger_makes_room_and_an_admitted_client_does_not() {
    for sent in ["GET / HT", "GET /refused HTTP/1.1\r\n\r\n"] {
        let address = server(Bounds { connections_max: 2, grace: SHORT, ..BOUNDS }).await;
        let mut admitted = client(address, GET).await;
        assert_eq!(status(&mut admitted).await, "200");
        let _stranger = client(address, sent).await;
        assert_eq!(status(&mut client(address, GET).await).await, "200");
        admitted.write_all(GET.as_bytes()).await.unwrap();
        assert_eq!(status(&mut admitted).await, "200");
    }
}

#[tokio::test]
async fn a_client_that_sends_its_whole_upload_first_can_read_the_refusal() {
    let sound = vec![0; 30 << 20];
    let line = "PUT /v1/tenants/a.test/prompts/song/sound HTTP/1.1";
    let head = format!("{line}\r\nContent-Length: {}\r\n\r\n", sound.len());
    let mut client = client(server(BOUNDS).await, &head).await;
    client.write_all(&sound).await.unwrap();
    assert_eq!(status(&mut client).await, "404");
}

#[tokio::test]
async fn a_head_just_above_the_bound_is_refused() {
    static REFUSED: AtomicU64 = AtomicU64::new(0);
    let address = server(Bounds { too_large: &REFUSED, ..BOUNDS }).await;
    for (bytes, wanted) in [(65_000, "200"), (70_000, "431")] {
        let head = format!("GET / HTTP/1.1\r\nFrom: {}\r\n\r\n", "x".repeat(bytes));
        assert_eq!(status(&mut client(address, &head).await).await, wanted);
    }
    assert_eq!(REFUSED.load(Ordering::Relaxed), 1);
}

/// A connection on which a request of this tenant has been answered.
async fn tenant(address: SocketAddr, name: &str) -> TcpStream {
    let mut client = client(address, &format!("GET /tenant/{name} HTTP/1.1\r\n\r\n")).await;
    assert_eq!(status(&mut client).await, "200");
    client
}

#[tokio::test]
async fn a_tenant_with_too_many_connections_loses_only_its_own() {
    let connections_max = 2 * SHARE_OF_TENANT;
    let address = server(Bounds { connections_max, ..BOUNDS }).await;
    let mut operator = client(address, GET).await;
    assert_eq!(status(&mut operator).await, "200");
    let neighbour = tenant(address, "modest").await;
    let stranger = client(address, "").await;
    let mut leaked = Vec::new();
    for _ in 0..2 * connections_max {
        leaked.push(tenant(address, "leaking").await);
    }
    assert_eq!(status(&mut leaked[0]).await, "");
    let probe = client(address, "").await;
    for mut other in [probe, operator, neighbour, stranger] {
        other.write_all(GET.as_bytes()).await.unwrap();
        assert_eq!(status(&mut other).await, "200");
    }
}

#[tokio::test]
async fn tenants_within_their_shares_do_not_keep_the_operator_out() {
    let address = server(Bounds { connections_max: 2, ..BOUNDS }).await;
    let _tenants = [tenant(address, "a").await, tenant(address, "b").await];
    assert_eq!(status(&mut client(address, GET).await).await, "200");
}

#[tokio::test]
async fn a_head_or_a_body_that_trickles_is_cut_off() {
    let address = server(Bounds { wait_max: 6 * SHORT, ..BOUNDS }).await;
    for sent in ["GET / HTTP/1.1\r\nX: ", "PUT / HTTP/1.1\r\nContent-Length: 9999\r\n\r\n"] {
        let mut client = client(address, sent).await;
        let trickle = async {
            while client.write_all(b"a").await.is_ok() {
                sleep(SHORT).await;
            }
        };
        assert!(timeout(WITHIN, trickle).await.is_ok(), "{sent}");
    }
}

#[tokio::test]
async fn a_head_of_300_kb_is_refused() {
    let address = server(BOUNDS).await;
    let with = |bytes| format!("GET / HTTP/1.1\r\nX: {}\r\n\r\n", "a".repeat(bytes));
    assert_eq!(status(&mut client(address, &with(60_000)).await).await, "200");
    // The reset of the connection may overtake the response.
    let refused = status(&mut client(address, &with(300_000)).await).await;
    assert!(["431", ""].contains(&refused.as_str()), "{refused}");
}
