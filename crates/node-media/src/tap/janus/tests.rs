//! A mixer on loopback whose plugin says the same to every request.

use tokio::net::{TcpListener, TcpSocket};
use tokio_tungstenite::tungstenite::handshake::server::{
    Callback, ErrorResponse, Request, Response,
};

use super::*;

struct Subprotocol;

impl Callback for Subprotocol {
    fn on_request(self, _: &Request, mut response: Response) -> Result<Response, ErrorResponse> {
        response.headers_mut().insert("sec-websocket-protocol", "janus-protocol".parse().unwrap());
        Ok(response)
    }
}

/// The name of the mixer has the addresses `before`, and then the one at which it listens.
async fn saying(data: Value, before: &[SocketAddr]) -> Janus {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dialler = Dialler::new("ws://mixer.invalid", None).unwrap();
    dialler.way.resolve_to([before, &[listener.local_addr().unwrap()]].concat());
    tokio::spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        let mut socket = tokio_tungstenite::accept_hdr_async(stream, Subprotocol).await.unwrap();
        while let Some(Ok(Message::Text(text))) = socket.next().await {
            let mut reply: Value = serde_json::from_str(&text).unwrap();
            reply["janus"] = "success".into();
            reply["plugindata"] = json!({ "data": data });
            socket.send(Message::text(reply.to_string())).await.unwrap();
        }
    });
    Janus::open(&dialler, None).await.unwrap()
}

#[tokio::test]
async fn a_reply_without_its_list_is_not_taken_for_an_empty_one() {
    let mut janus = saying(json!({}), &[]).await;
    assert_eq!(janus.rooms().await.err().as_deref(), Some("Janus lists no rooms"));
    assert_eq!(janus.members(7).await, Err("Janus lists no participants".into()));
    assert!(janus.exists(7).await.is_err());
    assert!(saying(json!({ "list": [] }), &[]).await.rooms().await.unwrap().is_empty());
    let mut janus = saying(json!({ "error_code": NO_SUCH_ROOM }), &[]).await;
    assert_eq!(janus.members(7).await, Ok(Vec::new()));
}

#[tokio::test]
async fn sound_goes_to_that_address_of_a_mixer_which_has_answered() {
    let deaf = TcpSocket::new_v4().unwrap();
    deaf.bind(([127, 0, 0, 2], 0).into()).unwrap();
    let first = deaf.local_addr().unwrap();
    let mut janus = saying(json!({ "rtp": { "ip": first.ip(), "port": 4000 } }), &[first]).await;
    assert_eq!(janus.join((7, "", ""), "", first).await, Ok(([127, 0, 0, 1], 4000).into()));
}
