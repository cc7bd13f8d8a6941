//! The answer to a request of Rehome that cannot be sent.
//!
//! RFC 3261 §8.1.3.1: "If a fatal transport error is reported by the transport layer …, the
//! condition MUST be treated as a 503 (Service Unavailable) status code." An engine keeps no call
//! between turns, so only a message can reach the transaction. So the engine makes this 503,
//! and takes it in as if the next hop had answered.

use bytes::Bytes;
use sip_message::{
    HeaderName, Limits, Message, Method, Request, Response, StatusCode, parse_datagram,
};

/// The 503 to `datagram`, a message of ours that has nowhere to go. It has no To tag: there is
/// nobody else to ask. `None` for an ACK and a response, which nobody answers.
pub(crate) fn unreachable(datagram: &Bytes) -> Option<Bytes> {
    answer(datagram).map(|(_, response)| response.print())
}

/// The 503 to `datagram` of a host that it was sent to and where nobody listens. It has a To tag,
/// as if that host had given it: the next one can be asked.
pub(crate) fn refused(datagram: &Bytes) -> Option<Bytes> {
    let (request, mut response) = answer(datagram)?;
    let mut to = request.headers.to().ok()?;
    if to.tag().is_none() {
        to.set_tag("refused");
        response.headers.set(HeaderName::To, to.to_string());
    }
    Some(response.print())
}

fn answer(datagram: &Bytes) -> Option<(Request, Response)> {
    match parse_datagram(datagram, &Limits::default()) {
        Ok(Message::Request(request)) if request.method != Method::Ack => {
            let response = Response::to_request(&request, StatusCode::SERVICE_UNAVAILABLE);
            Some((request, response))
        }
        Ok(Message::Request(_) | Message::Response(_)) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: &str) -> Bytes {
        format!(
            "{method} sip:bob@example.com SIP/2.0\r\n\
             Via: SIP/2.0/UDP us.example;branch=z9hG4bKa\r\nMax-Forwards: 70\r\n\
             From: <sip:a@us.example>;tag=1\r\nTo: <sip:bob@example.com>\r\nCall-ID: c\r\n\
             CSeq: 7 {method}\r\nContact: <sip:us.example>\r\nContent-Length: 0\r\n\r\n"
        )
        .into()
    }

    #[test]
    fn a_request_is_answered_as_its_receiver_would_have() {
        for (make, has_tag) in [(unreachable as fn(&Bytes) -> _, false), (refused, true)] {
            let answer: Bytes = make(&request("INVITE")).expect("an INVITE is answered");
            let Ok(Message::Response(answer)) = parse_datagram(&answer, &Limits::default()) else {
                panic!("{answer:?}");
            };
            assert_eq!(answer.status, StatusCode::SERVICE_UNAVAILABLE);
            let branch = answer.headers.top_branch().ok().flatten();
            assert_eq!(branch.as_deref(), Some(&b"z9hG4bKa"[..]));
            let cseq = answer.headers.cseq().expect("it is copied");
            assert_eq!((cseq.number, cseq.method), (7, Method::Invite));
            let to = answer.headers.to().expect("it is copied");
            assert_eq!(to.tag().is_some(), has_tag);
        }
    }

    #[test]
    fn what_nobody_answers_gets_no_answer() {
        assert_eq!(unreachable(&request("ACK")), None);
        assert_eq!(refused(&request("ACK")), None);
        let response = unreachable(&request("BYE")).expect("a BYE is answered");
        assert_eq!(unreachable(&response), None);
        assert_eq!(unreachable(&Bytes::from_static(b"\r\n")), None);
    }
}
