//! Callers who prove each call with a password (RFC 3261, section 22.3). They do not register.

use std::ops::Range;

/// What they dial.
pub(super) const NUMBER: &str = "+4930123456";

/// What follows the first INVITE. Its branch is that of two steps before.
const CHALLENGE: &str = r#"
  <recv response="407" response_txn="first" auth="true"/>
  <send ack_txn="first"><![CDATA[
ACK sip:[service]@[remote_ip]:[remote_port] SIP/2.0
Via: SIP/2.0/[transport] [local_ip]:[local_port];branch=[branch-2];rport
Max-Forwards: 70
From: <sip:[field0]@[remote_ip]>;tag=[pid]c[call_number]
To: <sip:[service]@[remote_ip]:[remote_port]>[peer_tag_param]
Call-ID: [call_id]
CSeq: 1 ACK
Content-Length: 0

  ]]></send>
"#;

/// So many users that each stays below the default bound of 20 calls a minute.
fn users(rate: u32) -> Range<u32> {
    0..4 * rate
}

/// The users in Rehome's file.
pub(super) fn sections(rate: u32) -> String {
    let user = |n| format!("[[user]]\nname = 'u{n}'\npassword = 'secret-of-{n}'\n");
    format!("[users]\nhome_prefixes = ['+49']\n{}", String::from_iter(users(rate).map(user)))
}

/// The same users in SIPp's file of fields.
pub(super) fn fields(rate: u32) -> String {
    let user = |n| format!("u{n};[authentication username=u{n} password=secret-of-{n}]\n");
    format!("SEQUENTIAL\n{}", String::from_iter(users(rate).map(user)))
}

/// The same call after a challenge. A clock that starts before the INVITE includes the challenge.
pub(super) fn challenged(scenario: &str) -> Result<String, String> {
    let scenario = scenario
        .replace("From: <sip:caller@[local_ip]:[local_port]>", "From: <sip:[field0]@[remote_ip]>");
    let lacks = "the caller's scenario lacks its INVITE";
    let (head, call) = scenario.split_at(scenario.find("<send start_txn=\"invite\"").ok_or(lacks)?);
    let first = call.split_once("</send>").ok_or(lacks)?.0.replace("\"invite\"", "\"first\"");
    let call = call
        .replace("CSeq: 2 BYE", "CSeq: 3 BYE")
        .replace("CSeq: 1 ACK", "CSeq: 2 ACK")
        .replace("CSeq: 1 INVITE", "CSeq: 2 INVITE\n[field1]");
    Ok(format!("{head}{first}</send>{CHALLENGE}{call}"))
}
