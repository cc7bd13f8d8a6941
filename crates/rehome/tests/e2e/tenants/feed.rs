//! A tenant follows its own events on a stream, and the operator exports the legs.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use cli::ClientError;

use super::provider::Party::{A101, B100, Shared};
use super::provider::{PATIENCE, Provider};
use crate::harness::program::{assert_has, rehome};

struct Stream(BufReader<TcpStream>);

impl Stream {
    /// Opens a stream with the token of A, which asks for B's events in vain.
    fn open(all: &Provider, cursor: &str) -> Self {
        let mut stream = TcpStream::connect(all.admin()).expect("the node listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("it is a socket");
        let request = format!(
            "GET /v1/events/stream?tenant=b.test HTTP/1.0\r\nAuthorization: Bearer a\r\n\
             Last-Event-ID: {cursor}\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).expect("the node reads");
        Self(BufReader::new(stream))
    }

    /// All up to the first cursor behind this text, and that cursor.
    fn until(&mut self, wanted: &str) -> (String, String) {
        let began = std::time::Instant::now();
        let mut text = String::new();
        for line in (&mut self.0).lines().take_while(|_| began.elapsed() < PATIENCE) {
            let line = line.expect("the stream goes on");
            match line.strip_prefix("id: ") {
                Some(cursor) if text.contains(wanted) => return (text, cursor.into()),
                Some(_) | None => text += &line,
            }
        }
        panic!("the stream lacks {wanted}: {text}");
    }
}

#[test]
fn a_stream_has_the_own_calls_and_goes_on_from_its_last_id() {
    let mut all = Provider::start("tenants_feed", true);
    let mut first = Stream::open(&all, "");
    let (head, _) = first.until("text/event-stream");
    assert!(head.contains("x-accel-buffering: no"), "{head}");
    assert_eq!(all.ask(B100, "INVITE tel:101", ""), 486);
    assert_eq!(all.ask(Shared, "INVITE tel:+493011111", "Privacy: id\r\n"), 486);
    let (text, cursor) = first.until("trunk_leg");
    assert_has(&text, &["anonymous", "+493011111"]);
    for hidden in ["69555555", "shared", "b.test", &all.at(Shared).to_string()] {
        assert!(!text.contains(hidden), "{hidden} in {text}");
    }

    assert_eq!(all.ask(A101, "INVITE sip:089123456@a.test", ""), 486);
    let mut further = [(); 3].map(|()| Stream::open(&all, &cursor));
    for stream in &mut further {
        let (text, _) = stream.until("trunk_leg");
        assert!(text.contains("+4989123456") && !text.contains("anonymous"), "{text}");
    }
    let wait = |token| all.client(token).text("GET", "/v1/events?wait_ms=1", "");
    assert!(matches!(wait("a"), Err(ClientError::Refused { status: 429, .. })));
    assert!(wait("b").is_ok());
    let inner = all.client("a").text("POST", "/v1/event-store/question", r#""held""#);
    assert!(matches!(inner, Err(ClientError::Refused { status: 403, .. })));

    let line = format!(
        "legs --csv --plain --token operator --admin {} --cursor-file {}",
        all.admin(),
        all.stage.path("cursor").display()
    );
    let legs = || rehome(&Vec::from_iter(line.split(' '))).succeeded();
    assert_has(
        &legs(),
        &["in,+4969555555,+493011111,", "+4989123456,sip:101@a.test,a.test,shared"],
    );
    assert_eq!(legs().lines().count(), 1);
    let bill =
        super::nouns::run(&all, "legs --tenant a.test --as-tenant --from 1h --csv").succeeded();
    assert_has(&bill, &["anonymous", r#","out","'+4930"#, r#"","'+4989123456","#]);
    assert!(!bill.contains("69555555") && !bill.contains("shared"), "{bill}");
    let of_one_tenant = rehome(&Vec::from_iter(line.split(' ').chain(["--tenant", "a.test"])));
    assert_has(&of_one_tenant.err, &["trunk_leg of all tenants", "a file of its own"]);
}
