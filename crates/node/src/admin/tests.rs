//! The routes are those of the OpenAPI document, and only the token opens them.

mod guards;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;

const DIALOG: &str =
    "<dialog-info><dialog id='shown'><rehome-caller>to-tag</rehome-caller></dialog></dialog-info>";

/// The default token of the tests' configuration.
static DEFAULT_TOKEN: std::sync::LazyLock<String> =
    std::sync::LazyLock::new(|| Credential::own(&node_config::fixtures::node_config("")).current());

fn admitted() -> Option<&'static str> {
    Some(&DEFAULT_TOKEN)
}

fn feed_in_memory() -> feed::Feed {
    // An engine without a file of CDRs has no folder for its events.
    let text = node_config::fixtures::node_text("role = 'engine'\ntier.connect = '127.0.0.1:9000'");
    let (engine, _) = node_config::parse("engine.toml", &text, None).unwrap();
    let settings = node_stores::events::Settings::of(&engine).unwrap();
    let config = node_config::fixtures::node_config("");
    feed::Feed::start(&config, node_stores::events::EventStore::start(settings).ok())
}

/// A server whose owner has a state for every resource, and answers all else with `{}`.
/// Without a `token`, it has the default one.
async fn server(token: Option<&str>) -> std::net::SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (owner, mut events) = crate::event::channel();
    let config = node_config::fixtures::node_config("");
    let mut tokens = Tokens::of(&config);
    if let Some(token) = token {
        tokens.operator = Credential::Written(token.into());
    }
    let mixers = node_media::tap::Mixers::of(&config).unwrap();
    let console =
        console(&config, &Inside::of(&config, address, &owner, feed_in_memory()), None, &owner);
    start(
        listener,
        owner,
        crate::admin::conferences::routes(mixers).merge(console),
        None,
        tokens,
        &node_config::fixtures::node_config(""),
    );
    tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            if let Event::Users(answer) = event {
                drop(answer.send(Some(Vec::new())));
            } else if let Event::Admin(ask, answer) = event {
                let state =
                    json!({ "version": "1", "body": interface::Body::new("text/xml", DIALOG) });
                let reply = match ask {
                    Ask::Resource(_) => json!({ "call": state.to_string(), "repeated": false }),
                    Ask::History(request) => {
                        let log = history::log(&config);
                        answer
                            .send(request.answer(&config, Some((&log, &Default::default()))))
                            .unwrap();
                        continue;
                    }
                    Ask::Tell(tell) if tell.posted.is_err() => {
                        answer.send(Err(tell.posted.unwrap_err())).unwrap();
                        continue;
                    }
                    _ => json!({}),
                };
                answer.send(Body::json(&reply)).unwrap();
            }
        }
    });
    address
}

async fn ask_http(
    address: std::net::SocketAddr,
    method: &str,
    path: &str,
    token: Option<&str>,
    body: &str,
) -> u16 {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let authorization =
        token.map_or_else(String::new, |token| format!("Authorization: Bearer {token}\r\n"));
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n{authorization}\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await.unwrap();
    reply.split(' ').nth(1).unwrap().parse().unwrap()
}

#[tokio::test(flavor = "current_thread")]
async fn every_route_of_the_document_is_served() {
    let address = server(None).await;
    // Those of voicemail and recordings need files, which real phones leave in their own tests.
    // Those of users, trunks and other sites need all three, which the test of the console has.
    // Those of the configuration need a running process, which the test of the site file has.
    // Those of objects need a directory, which their own tests have.
    // Those of CDRs need accounting files, which the tests of accounting have.
    // The stream of events has no end, and its own test.
    let needs_more = |path: &str| {
        [
            "voicemail",
            "recordings",
            "users",
            "trunks",
            "dial-plan",
            "tenants",
            "batch",
            "adopt",
            "undo",
            "restore",
            "mail",
            "{site}",
            "/config/",
            "cdrs",
            "events/stream",
        ]
        .iter()
        .any(|it| path.contains(it))
    };
    for (method, path) in admin_api::ROUTES.iter().filter(|it| !needs_more(it.1)) {
        let success =
            if *method == "post" && path.contains("applications/{name}") { 202 } else { 200 };
        let path =
            path.replace("{name}", "click").replace("{key}", "000102030405060708090a0b0c0d0e0f");
        let body = if path.ends_with("/retarget") {
            r#"{"to":2}"#
        } else if path.ends_with("/evacuate") {
            r#"{"from":1,"to":2}"#
        } else if path.ends_with("/return") {
            r#"{"order":"pause"}"#
        } else if path.ends_with("/replication") {
            r#"{"site":2,"on":true}"#
        } else if path.contains("backup/") || path.ends_with("/sweep") {
            r#"{"site":2}"#
        } else if path.ends_with("/move") {
            r#"{"from":0,"to":2,"replicas":3}"#
        } else if path.ends_with("/cancel") {
            r#"{"from":0,"to":2}"#
        } else {
            "{}"
        };
        let status = ask_http(address, &method.to_uppercase(), &path, admitted(), body).await;
        assert_eq!(status, success, "{method} {path}");
        if *method == "post" && success == 200 {
            let asked = format!("{path}?force=true");
            assert_eq!(ask_http(address, "POST", &asked, admitted(), body).await, 400, "{asked}");
            let mut more: Value = body.parse().unwrap();
            more["forse"] = true.into();
            let status = ask_http(address, "POST", &path, admitted(), &more.to_string()).await;
            assert_eq!(status, 400, "{path} ignores a field");
        }
    }
    assert_eq!(ask_http(address, "GET", "/v1/nothing", admitted(), "").await, 404);
}

#[tokio::test(flavor = "current_thread")]
async fn bad_requests_are_told_so() {
    let address = server(None).await;
    for (method, path, body, want) in [
        ("GET", "/v1/calls/xyz", "", 400),
        ("GET", "/v1/calls?limit=many", "", 400),
        ("GET", "/v1/events?cursor=1", "", 400),
        ("GET", "/v1/events?types=rung", "", 400),
        ("GET", "/v1/events?type=rang", "", 400),
        ("GET", "/v1/events?cursor=v1.1-lost_1.z", "", 410),
        ("POST", "/v1/event-store/chunks/1-other", "[]\n", 400),
        ("GET", "/v1/calls?cursor=1", "", 400),
        ("POST", "/v1/backup/activate", "{}", 400),
        ("POST", "/v1/backup/activate", "not json", 400),
        ("DELETE", "/v1/status", "", 405),
    ] {
        assert_eq!(
            ask_http(address, method, path, admitted(), body).await,
            want,
            "{method} {path}"
        );
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_written_token_replaces_the_default_one() {
    let address = server(Some("open sesame")).await;
    assert_eq!(ask_http(address, "GET", "/v1/status", None, "").await, 401);
    assert_eq!(ask_http(address, "GET", "/v1/voicemail/bob", None, "").await, 401);
    assert_eq!(ask_http(address, "GET", "/v1/status", Some("open sesam"), "").await, 401);
    assert_eq!(ask_http(address, "GET", "/v1/status", admitted(), "").await, 401);
    assert_eq!(ask_http(address, "GET", "/v1/status", Some("open sesame"), "").await, 200);
}

#[test]
fn who_only_looks_sees_the_list_of_the_quarantine_and_no_record() {
    let needed = |path: &str| roles::needed(&axum::http::Method::GET, path);
    assert_eq!(needed("/v1/quarantine"), roles::Access::Look);
    assert_eq!(needed("/v1/quarantine/0f"), roles::Access::Operate);
}

#[test]
fn the_reference_names_the_role_that_each_route_needs() {
    let document: Value = admin_api::OPENAPI.parse().unwrap();
    for (method, path) in admin_api::ROUTES {
        let operation = &document["paths"][path][method];
        // A route that is passed on has no role of its own, and an open one has none at all.
        let has_role = !path.ends_with("{route}") && operation["security"] != json!([{}]);
        let needed = roles::needed(&method.to_uppercase().parse().unwrap(), path).as_str();
        let told = operation["x-role"].as_str();
        assert_eq!(told, has_role.then_some(needed), "`x-role` of {method} {path}");
    }
}
