//! Answers as etcd 3.4 and newer write them.

use super::*;

#[test]
fn numbers_are_strings_and_zeros_are_left_out() {
    let range: Range = read(
        br#"{"header":{"cluster_id":"1","revision":"18446744073709551615","raft_term":"2"},
        "kvs":[{"key":"L3AvbWFw","create_revision":"2","mod_revision":"2","version":"1"}],
        "count":"1"}"#,
    )
    .unwrap();
    assert_eq!(range.header.revision, u64::MAX);
    assert_eq!((range.kvs[0].mod_revision, &range.kvs[0].value[..]), (2, &b""[..]));
    let range: Range = read(br#"{"header":{"revision":7}}"#).unwrap();
    assert_eq!((range.header.revision, range.kvs.len()), (7, 0));
    let watched: Watched =
        read_line(br#"{"result":{"header":{},"compact_revision":"5"}}"#).unwrap();
    assert_eq!((watched.compact_revision, watched.events.len()), (5, 0));
}

#[test]
fn an_error_says_whether_anything_may_have_happened() {
    let check = |status, answer: &str, message: &str, may_have_happened| {
        let failure = refusal(status, answer.as_bytes());
        assert_eq!(failure.may_have_happened(), may_have_happened, "{answer}");
        assert!(failure.to_string().contains(message), "{failure} {message}");
    };
    let large = r#"{"error":"etcdserver: request is too large","code":3}"#;
    check(400, large, "request is too large", false);
    check(401, r#"{"code":16,"message":"etcdserver: invalid auth token"}"#, "token", false);
    let late = r#"{"error":"x","message":"etcdserver: request timed out","code":14}"#;
    check(503, late, "request timed out", true);
    let full = r#"{"error":"etcdserver: mvcc: database space exceeded","code":8}"#;
    check(429, full, "database space exceeded", true);
    check(429, r#"{"error":"too many","code":8}"#, "too many", true);
    let in_stream = r#"{"error":{"grpc_code":14,"http_code":503,"message":"no leader"}}"#;
    check(0, in_stream, "no leader (code 14)", false);
    let in_stream = r#"{"error":{"grpc_code":14,"http_code":503,"message":"leader changed"}}"#;
    check(0, in_stream, "leader changed", true);
    check(502, "<html>a proxy</html>", "HTTP status 502", true);
}

/// The codes are those of etcd 3.4 and 3.5, and of 3.6.
#[test]
fn an_error_says_whether_another_member_would_do_better() {
    let of = |code: u32, words: &str| {
        let answer = format!(r#"{{"code":{code},"message":"etcdserver: {words}"}}"#);
        refusal(400, answer.as_bytes())
    };
    for (old, new, words) in [
        (14, 9, "rpc not supported for learner"),
        (14, 9, "not capable"),
        (14, 14, "no leader"),
        (14, 14, "leader changed"),
        (14, 14, "server stopped"),
        (14, 14, "request timed out, possibly due to connection lost"),
        (8, 8, "too many requests"),
        (5, 5, "Not Found"),
    ] {
        assert!(!of(old, words).is_final() && !of(new, words).is_final(), "{words}");
    }
    for (code, words) in [
        (3, "request is too large"),
        (3, "authentication failed, invalid user ID or password"),
        (3, "user name is empty"),
        (7, "permission denied"),
        (9, "authentication is not enabled"),
    ] {
        let failure = of(code, words);
        assert!(failure.is_final() && !failure.is_of_token(), "{words}");
    }
    for (code, words) in [(16, "invalid auth token"), (3, "revision of auth store is old")] {
        let failure = of(code, words);
        assert!(failure.is_of_token() && !failure.may_have_happened(), "{words}");
    }
}

#[test]
fn what_makes_no_sense_is_no_answer() {
    for answer in [
        &b""[..],
        b"{}",
        b"[]",
        br#"{"header":{"revision":"x"}}"#,
        br#"{"header":{},"kvs":[{"value":"?"}]}"#,
    ] {
        let failure = read::<Range>(answer).unwrap_err();
        assert!(failure.may_have_happened() && failure.to_string().contains("no sense"));
    }
}
