//! Tests of the console's protection: its Content Security Policy, the refusal of orders from
//! foreign pages, and the routes that need no token.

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
    let address = server(Some("t")).await;
    let foreign =
        "Host: 127.0.0.1:8080\r\nOrigin: http://127.0.0.1:3000\r\nAuthorization: Bearer t\r\n";
    // An application's web server may post events with its token and its browser's `Origin`.
    let orders = admin_api::ROUTES.iter().filter(|it| it.0 != "get");
    for (method, path) in orders.filter(|it| !it.1.starts_with("/v1/applications/")) {
        let line = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
        assert!(exchange(address, &line, foreign).await.starts_with("HTTP/1.0 403"), "{line}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn only_the_own_page_may_give_orders() {
    let address = server(Some("t")).await;
    for (host, from, status) in [
        ("127.0.0.1:80", "Origin: http://127.0.0.1:80", 200),
        ("[::1]:80", "Origin: http://[::1]:80", 200),
        ("localhost", "Sec-Fetch-Site: same-origin", 200),
        ("localhost", "Sec-Fetch-Site: same-site", 403),
        ("localhost", "Origin: null", 403),
        ("ops.example", "Origin: https://ops.example", 200),
        ("ops.example", "Origin: https://other.example", 403),
    ] {
        let headers = format!("Host: {host}\r\n{from}\r\nAuthorization: Bearer t\r\n");
        let reply = exchange(address, "POST /v1/partitions/refound", &headers).await;
        assert!(reply.starts_with(&format!("HTTP/1.0 {status}")), "{host} {from}: {reply}");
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
        assert!(reply.starts_with("HTTP/1.0 200"), "{name}");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn who_only_looks_reads_no_state_and_nobody_reads_the_tags_of_a_dialog() {
    let path = "/v1/resources/dialog:ann@a.example/state";
    assert_eq!(roles::needed(&axum::http::Method::GET, path), roles::Access::Operate);
    assert_eq!(roles::needed(&axum::http::Method::POST, "/v1/end"), roles::Access::Operate);
    let reply =
        exchange(server(Some("t")).await, &format!("GET {path}"), "Authorization: Bearer t\r\n")
            .await;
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
    assert_eq!(ask_http(server(None).await, "POST", "/v1/route", admitted(), &body).await, 200);
}
