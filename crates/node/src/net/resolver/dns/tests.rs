//! Name servers on loopback that fail some questions.

use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::Record;
use hickory_resolver::proto::rr::rdata::{A, SRV};
use tokio::net::UdpSocket;

use super::*;

/// The last byte of the address of the carrier's bare domain.
const WEB: u8 = 80;

/// Serves a carrier with SIP servers at 192.0.2.1 and on. Questions that begin with `failing`, as
/// in `SRV _sip`, get `code`.
async fn name_server(servers: u8, failing: &'static str, code: ResponseCode) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let srv = |n: u8| RData::SRV(SRV::new(n.into(), 1, 5060, format!("s{n}.c.").parse().unwrap()));
    let host = |n: u8| RData::A(A::new(192, 0, 2, n));
    tokio::spawn(async move {
        let mut bytes = [0; 1500];
        while let Ok((length, from)) = socket.recv_from(&mut bytes).await {
            let mut message = Message::from_vec(&bytes[..length]).unwrap().into_response();
            let query = message.queries[0].clone();
            let records = match format!("{} {}", query.query_type(), query.name()).as_str() {
                asked if asked.starts_with(failing) => {
                    message.metadata.response_code = code;
                    Vec::new()
                }
                "SRV _sip._udp.carrier.example." => (1..=servers).map(srv).collect(),
                "A carrier.example." => vec![host(WEB)],
                asked => {
                    (1..=servers).filter(|n| asked == format!("A s{n}.c.")).map(host).collect()
                }
            };
            let record = |data| Record::from_rdata(query.name().clone(), 60, data);
            message.add_answers(records.into_iter().map(record));
            socket.send_to(&message.to_vec().unwrap(), from).await.unwrap();
        }
    });
    address
}

/// The last bytes of the carrier's addresses, and whether that is partial.
async fn located(name_servers: Vec<SocketAddr>, had_srv: bool) -> (Vec<u8>, bool) {
    let query = Query::read("carrier.example").unwrap();
    let found = Dns::new(name_servers).locate(&query, had_srv).await;
    let last = |it: &Server| it.place.addr.ip().to_string()["192.0.2.".len()..].parse().unwrap();
    (node_config::cores::Family::Both.of(found.all).iter().map(last).collect(), found.is_partial)
}

#[tokio::test]
async fn a_failed_question_hides_no_server_and_never_leads_to_the_web_server() {
    use ResponseCode::{NXDomain, NotImp, ServFail};
    for (servers, failing, code, had_srv, expected) in [
        (2, "NAPTR", NotImp, false, (vec![1, 2], true)),
        (2, "SRV _sips", ServFail, false, (vec![1, 2], true)),
        (2, "SRV _sip._udp", ServFail, false, (vec![], true)),
        (2, "A s1", ServFail, false, (vec![2], true)),
        (2, "", NXDomain, true, (vec![], false)),
        (0, "NAPTR", ServFail, false, (vec![WEB], false)),
        (0, "NAPTR", ServFail, true, (vec![], true)),
    ] {
        let server = name_server(servers, failing, code).await;
        assert_eq!(located(vec![server], had_srv).await, expected, "{failing} {code}");
    }
}

#[tokio::test]
async fn twelve_servers_are_found_behind_name_servers_that_refuse_or_are_mute() {
    let mute = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let refusing = name_server(0, "", ResponseCode::Refused).await;
    let sound = name_server(12, "none", ResponseCode::NoError).await;
    let all = vec![refusing, mute.local_addr().unwrap(), sound];
    assert_eq!(located(all, false).await, ((1..=12).collect(), false));
}

#[tokio::test]
async fn more_records_than_are_followed_are_counted() {
    for (servers, counted) in [(32, 0), (33, 1)] {
        let dns = Dns::new(vec![name_server(servers, "none", ResponseCode::NoError).await]);
        let found = dns.locate(&Query::read("carrier.example").unwrap(), false).await;
        assert_eq!((found.all.len(), dns.truncated()), (TARGETS_MAX, counted));
    }
}
