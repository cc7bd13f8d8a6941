//! Two tenants have a group, a queue and a parking lot with the same numbers, and share none.

use admin_api::QueueFiguresReply;

use super::objects::with_sound;
use super::provider::PATIENCE;
use super::provider::Party::{A100, A101, B100};
use super::{Probes, breach_by};
use crate::harness::wait_until;

#[test]
fn no_request_of_one_reaches_the_others_group_queue_or_parked_call() {
    let (mut all, _relay) = with_sound("tenants_waiting");
    for (tenant, recall_s) in [("a", 3_600), ("b", 1)] {
        all.make(&format!("patch {tenant}.test calls_max:=null --adopt"));
        let lot = format!("parkings/70 slots=[71,72] recall_s={recall_s} otherwise=user:101");
        for object in [
            "groups/all number=600 members=[user:101] strategy=longest_idle",
            "queues/700 agents=[user:101] strategy=longest_idle wait_s=1",
            &lot,
        ] {
            all.objects(tenant, &format!("put {tenant}.test/{object}")).succeeded();
        }
    }
    all.client("operator")
        .text("PUT", "/v1/users/100@b.test", r#"{"settings": {"calls_max": 500}}"#)
        .expect("it is sound");
    let transferred = "Referred-By: <sip:100@a.test>\r\n";
    assert_eq!(all.ask(A100, "INVITE sip:71@a.test", transferred), 200);
    assert_eq!(all.ask(B100, "INVITE sip:71@b.test", transferred), 200);
    // The recall is for the namesake in the own domain.
    wait_until("the recall", PATIENCE, || {
        all.listen();
        all.heard.iter().any(|(who, text)| *who == B100 && text.contains("Referred-By"))
    });
    let probes = Probes {
        users: "70 71 71 72 600 700 all",
        hosts: "b.test a.test;rehome-to=parking b.test;rehome-to=parking a.test;rehome-to=group",
        headers: "Referred-By:<sip:100@a.test> Subject:y Subject:z",
        rounds: 600,
    };
    assert_eq!(breach_by(&mut all, &probes), None);
    assert_eq!(all.ask(B100, "INVITE sip:700@b.test", ""), 200);
    let figures =
        |token| all.client(token).get::<QueueFiguresReply>("/v1/queue-figures?tenant=b.test");
    wait_until("the figures of B", PATIENCE, || {
        figures("b").is_ok_and(|reply| reply.queues.iter().any(|queue| queue.total.sent_on > 0))
    });
    assert_eq!(figures("a").expect("it has none").queues, []);
    assert_eq!(all.ask(A101, "INVITE sip:71@a.test", transferred), 486, "its call has left");
}
