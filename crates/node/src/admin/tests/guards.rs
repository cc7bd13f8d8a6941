//! Tests of the console's protection: its Content Security Policy, the refusal of orders from
//! foreign pages, and what a process without a token refuses.

use std::net::SocketAddr;

use super::*;

async fn exchange(address: SocketAddr, line: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let body = "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}";
    stream.write_all(format!("{line} HTTP/1.0\r\n{headers}{body}").as_bytes()).await.unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).await.unwrap();
    reply
}

#[tokio::test(flavor = "current_thread")]
async fn every_file_of_the_page_is_served_without_a_token_and_with_its_policy() {
    let address = server(Some("open sesame")).await;
    let names = ["", "customer/"].into_iter().flat_map(|folder| {
        let files = std::fs::read_dir(format!("{}/console/{folder}", env!("CARGO_MANIFEST_DIR")));
        files.unwrap().map(move |file| format!("{folder}{}", file.unwrap().file_name().display()))
    });
    let names = names.filter(|name| [".js", ".css", ".svg"].iter().any(|end| name.ends_with(end)));
    for path in names.map(|name| format!("/console/{name}")).chain(["/".into()]) {
        let reply = exchange(address, &format!("GET {path}"), "").await;
        assert!(reply.contains("content-security-policy: default-src 'none';"), "{path}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn no_route_takes_an_order_from_a_foreign_page() {
    let address = server(None).await;
    let foreign = "Host: 127.0.0.1:8080\r\nOrigin: http://127.0.0.1:3000\r\n";
    for (method, path) in admin_api::ROUTES.iter().filter(|it| it.0 != "get") {
        let line = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
        assert!(exchange(address, &line, foreign).await.starts_with("HTTP/1.0 403"), "{line}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn the_own_page_may_give_orders_and_under_a_name_only_with_a_token() {
    let (open, guarded) = (server(None).await, server(Some("t")).await);
    for (address, host, from, status) in [
        (open, "127.0.0.1:80", "Origin: http://127.0.0.1:80", 200),
        (open, "[::1]:80", "Origin: http://[::1]:80", 200),
        (open, "localhost", "Sec-Fetch-Site: same-origin", 200),
        (open, "localhost", "Sec-Fetch-Site: same-site", 403),
        (open, "localhost", "Origin: null", 403),
        (open, "ops.example", "Origin: http://ops.example", 403),
        (guarded, "ops.example", "Origin: https://ops.example", 200),
        (guarded, "ops.example", "Origin: https://other.example", 403),
    ] {
        let headers = format!("Host: {host}\r\n{from}\r\nAuthorization: Bearer t\r\n");
        let reply = exchange(address, "POST /v1/partitions/refound", &headers).await;
        assert!(reply.starts_with(&format!("HTTP/1.0 {status}")), "{host} {from}: {reply}");
    }
}

#[test]
fn a_balancer_without_a_token_does_not_use_those_of_its_sites() {
    let text = "[site]\n[balancer]\nlisten = '127.0.0.1:1'\ninner = '127.0.0.1:2'\n\
        [[balancer.site]]\nid = 1\nengines = []\nadmin = '127.0.0.1:3'\nadmin_token = 's'\n\
        [admin]\nlisten = '127.0.0.1:4'\n";
    let token = |text: &str| remote::of(&toml::from_str(text).unwrap())[&1][0].token.clone();
    assert_eq!((token(text), token(&format!("{text}token = 'b'"))), (None, Some("s".into())));
}

#[tokio::test(flavor = "current_thread")]
async fn a_process_without_a_token_changes_no_user() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, (owner, _events)) = (listener.local_addr().unwrap(), crate::event::channel());
    let config =
        node_config::fixtures::node_config("[registrar]\ndomains = ['a.example']\n[users]");
    let offices = node_stores::offices::Offices::open(&config).unwrap();
    let keeper = crate::offices::Keeper::start(offices, None, None, &owner);
    let inside = Inside::of(&config, address, &owner, feed_in_memory());
    let routes = console(&config, &inside, Some(keeper), &owner);
    start(
        listener,
        owner,
        routes,
        None,
        Tokens::default(),
        &node_config::fixtures::node_config(""),
    );
    assert_eq!(ask_http(address, "GET", "/v1/users", None, "").await, 200);
    for method in ["PUT", "DELETE"] {
        let status = ask_http(address, method, "/v1/users/ann", None, r#"{"settings":{}}"#).await;
        assert_eq!(status, 403);
    }
}

#[tokio::test(flavor = "current_thread")]
async fn without_a_token_nothing_is_read_under_a_foreign_name() {
    let address = server(None).await;
    for (method, path) in
        admin_api::ROUTES.iter().filter(|it| !["/v1/health", "/v1/ready"].contains(&it.1))
    {
        let line = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
        let reply = exchange(address, &line, "Host: page.example:8080\r\n").await;
        assert!(reply.starts_with("HTTP/1.0 403"), "{line}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn an_empty_token_admits_nobody() {
    assert_eq!(ask_http(server(Some("")).await, "GET", "/v1/status", None, "").await, 401);
}

#[tokio::test(flavor = "current_thread")]
async fn the_probes_of_the_kubernetes_manifests_need_no_token() {
    let address = server(Some("open sesame")).await;
    for name in ["alone", "site"] {
        let file = format!("{}/../../deploy/kubernetes/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(file).unwrap();
        let path = text.split_once(", path: ").unwrap().1.split_once('}').unwrap().0;
        let reply = exchange(address, &format!("GET {path}"), "").await;
        assert!(reply.starts_with("HTTP/1.0 200") && text.contains("REHOME_TOKEN"), "{name}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn who_only_looks_reads_no_state_and_nobody_reads_the_tags_of_a_dialog() {
    let path = "/v1/resources/dialog:ann@a.example/state";
    assert_eq!(roles::needed(&axum::http::Method::GET, path), roles::Access::Operate);
    assert_eq!(roles::needed(&axum::http::Method::POST, "/v1/end"), roles::Access::Operate);
    let reply = exchange(server(None).await, &format!("GET {path}"), "").await;
    assert!(reply.contains("shown") && !reply.contains("to-tag"), "{reply}");
}

#[test]
fn a_password_among_the_settings_of_a_user_is_refused_by_name() {
    let body = Json(json!({ "settings": { "password": "new" } }));
    let refusal = given::<admin_api::UserOrder>(Ok(body)).err().unwrap();
    assert!(refusal.error.contains("no field `settings.password`"), "{refusal:?}");
}

#[tokio::test(flavor = "current_thread")]
async fn a_routing_policy_may_be_posted_as_it_was_read() {
    let body = json!(RouteReply { serves: [(1, 2)].into(), ..RouteReply::default() }).to_string();
    assert_eq!(ask_http(server(None).await, "POST", "/v1/route", None, &body).await, 200);
}
