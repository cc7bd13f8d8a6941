//! Members of etcd that serve no client, and users and passwords that change.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fs, thread};

use bytes::Bytes;

use super::*;
use crate::coordination::etcd::http::{Ask, Endpoint};

/// What a learner of etcd 3.6 answers, whatever it is asked: an older one gives another code.
struct NewerLearner {
    endpoint: String,
    asked: Arc<AtomicUsize>,
}

impl NewerLearner {
    fn start() -> Self {
        const SAYS: &str =
            r#"{"code":9, "message":"etcdserver: rpc not supported for learner", "details":[]}"#;
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&asked);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                // A request is small, and comes at once.
                if !matches!(stream.read(&mut [0; 4_096]), Ok(1..)) {
                    continue;
                }
                count.fetch_add(1, Ordering::Relaxed);
                let head = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json";
                let length = SAYS.len();
                let answer = format!("{head}\r\nContent-Length: {length}\r\n\r\n{SAYS}");
                // Whoever asked may have gone.
                drop(stream.write_all(answer.as_bytes()));
            }
        });
        Self { endpoint, asked }
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_learner_that_is_listed_first_keeps_nobody_from_the_others() {
    let scratch = Scratch::new("learner");
    let etcd = Etcd::start(scratch.path());
    let learner = etcd.learner(scratch.path());
    let newer = NewerLearner::start();
    let mut revision = 0;
    for (first, id) in [(learner.endpoint(), "1"), (newer.endpoint.clone(), "2")] {
        let mut all = store(&[&etcd]);
        all.endpoints.insert(0, first);
        // A learner did nothing: so even a write goes on to the next one.
        let written = Client::new(all.clone()).compare_and_set(revision, &id.into()).await;
        let Ok(CasOutcome::Written { revision: next }) = written else { panic!("{written:?}") };
        revision = next;
        let mut owner = Owner::start(all);
        owner.document_is(id).await;
    }
    assert!(newer.asked.load(Ordering::Relaxed) >= 2, "it was not asked first");
}

#[tokio::test(flavor = "current_thread")]
async fn a_change_of_users_or_of_the_password_keeps_nobody_out() {
    let scratch = Scratch::new("jwt");
    let (key, password) = (scratch.path().join("key"), scratch.path().join("password"));
    fs::write(&key, "a key of this test alone").unwrap();
    fs::write(&password, "pass\n").unwrap();
    let tokens = format!("jwt,priv-key={},sign-method=HS256,ttl=10m", key.display());
    let etcd = Etcd::start_with(scratch.path(), &["--auth-token", &tokens]);
    etcd.ask("/v3/auth/user/add", "{\"name\":\"root\",\"password\":\"pass\"}");
    etcd.ask("/v3/auth/role/add", "{\"name\":\"root\"}");
    etcd.ask("/v3/auth/user/grant", "{\"user\":\"root\",\"role\":\"root\"}");
    let enabled = etcd.ask("/v3/auth/enable", "{}");
    assert!(enabled.contains("200 OK"), "{enabled}");
    // A password takes etcd a while, on purpose, and much longer on a busy machine.
    let timeout = Duration::from_secs(20);
    let credentials = Some(("root".into(), Secret("pass".into())));
    let password_file = Some(password.clone());
    let client =
        Client::new(EtcdSetting { credentials, password_file, timeout, ..store(&[&etcd]) });
    let write = async |revision| match client.compare_and_set(revision, &"a map".into()).await {
        Ok(CasOutcome::Written { revision }) => revision,
        other => panic!("{other:?}"),
    };
    let first = write(0).await;

    // An operator's orders, each with a token of its own.
    let endpoint = Endpoint::new(&etcd.endpoint());
    let order = async |path: &'static str, body: &'static str| {
        let who = Bytes::from_static(b"{\"name\":\"root\",\"password\":\"pass\"}");
        let log_in = Ask { path: "/v3/auth/authenticate", body: &who, token: None, timeout };
        let token = endpoint.post(log_in).await.unwrap();
        let token = json::read::<json::Token>(&token).unwrap().token;
        let body = Bytes::from_static(body.as_bytes());
        endpoint.post(Ask { path, body: &body, token: Some(&token), timeout }).await.unwrap();
    };
    // A token says which users it knows: it is over when there are others.
    order("/v3/auth/user/add", "{\"name\":\"another\",\"password\":\"x\"}").await;
    let second = write(first).await;
    order("/v3/auth/user/changepw", "{\"name\":\"root\",\"password\":\"new\"}").await;
    assert!(client.document().await.is_err(), "the old password is refused");
    fs::write(&password, "new\n").unwrap();
    write(second).await;
}
