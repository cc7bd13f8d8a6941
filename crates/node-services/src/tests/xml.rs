//! XML and SOAP over the HTTP port: what is sent, and what each answer counts as.

use node_base::xml::{SOAP_11, SOAP_12};

use super::web::Web;
use super::*;

fn desk(web: &Web, scratch: &Scratch) -> Desk {
    let file = scratch.write("password", "a<b\n");
    Desk::new(&format!(
        r#"[service.billing]
        url = '{}'
        user = 'me'
        password_file = {file:?}
        [service.billing.requests]
        plain = {{ body = '<a id="{{rehome.id}}">{{n}}{{{{}}}}</a>', lists = ['c'] }}
        new = {{ soap = '1.2', action = 'urn:a', body = '<a/>' }}
        [service.billing.requests.old]
        soap = '1.1'
        action = 'urn:a'
        body = '<a/>'
        header = '<p>{{rehome.password}}</p>'"#,
        web.url
    ))
}

fn envelope(namespace: &str, body: &str) -> String {
    format!("<e:Envelope xmlns:e='{namespace}'><e:Body>{body}</e:Body></e:Envelope>")
}

#[tokio::test]
async fn a_question_goes_as_xml_and_its_reply_comes_as_json() {
    let scratch = Scratch::new("xml-sent");
    let web = Web::start("<b><c>1</c></b>", None).await;
    let mut desk = desk(&web, &scratch);
    let question = ask("plain", &json!({ "n": "</a>&" }));
    assert_eq!(desk.ask(&question).await, Ok(json!({ "b": { "c": ["1"] } })));
    assert_rejected(desk.ask(&ask("old", &json!({}))).await, "no SOAP envelope");
    web.answer(200, &[], &envelope(SOAP_12, "<Fault>none</Fault>"));
    assert_eq!(desk.ask(&ask("new", &json!({}))).await, Ok(json!({ "Fault": "none" })));

    let posts = web.state().posts.clone();
    assert_eq!(posts[0].1, format!("<a id=\"{}\">&lt;/a&gt;&amp;{{}}</a>", question.id));
    assert_eq!(posts[0].0["content-type"], "application/xml; charset=utf-8");
    assert_eq!(posts[0].0["authorization"], "Basic bWU6YTxi");
    assert_eq!(posts[1].0["soapaction"], "\"urn:a\"");
    assert!(String::from_utf8_lossy(&posts[1].1).contains("<soap:Header><p>a&lt;b</p>"));
    assert_eq!(posts[2].0["content-type"], "application/soap+xml; charset=utf-8; action=\"urn:a\"");

    assert_rejected(desk.ask(&ask("plain", &json!({ "n": "\0" }))).await, "cannot hold");
    assert_rejected(desk.ask(&ask("plain", &json!({}))).await, "no field `n`");
    assert_silent(desk.ask(&tell("plain", &json!({}))).await, "no field `n`");
    assert_silent(desk.ask(&tell("other", &json!({}))).await, "no request for `other`");
    assert_eq!(web.posts(), 3);
}

#[tokio::test]
async fn a_fault_is_told_and_a_tell_outlasts_a_fault_of_the_server() {
    let scratch = Scratch::new("xml-faults");
    let web = Web::start("", None).await;
    let mut desk = desk(&web, &scratch);
    let old = |code| {
        let fault = format!("<faultcode>e:{code}</faultcode><faultstring>why</faultstring>");
        envelope(SOAP_11, &format!("<e:Fault>{fault}</e:Fault>"))
    };
    let new = |code| {
        let code = format!("<e:Code><e:Value>e:{code}</e:Value></e:Code>");
        let reason = "<e:Reason><e:Text xml:lang='en'>why</e:Text></e:Reason>";
        envelope(SOAP_12, &format!("<e:Fault>{code}{reason}</e:Fault>"))
    };
    for (status, body, words, is_final) in [
        (500, old("Client.Login"), "SOAP fault Client.Login: why", true),
        (200, old("Server"), "SOAP fault Server: why", false),
        (400, new("Sender"), "SOAP fault Sender: why", true),
        (500, new("Receiver"), "SOAP fault Receiver: why", false),
    ] {
        web.answer(status, &[], &body);
        assert_rejected(desk.ask(&ask("old", &json!({}))).await, words);
        let told = desk.ask(&tell("old", &json!({}))).await;
        if is_final { assert_rejected(told, words) } else { assert_silent(told, words) }
    }
    for (status, words) in [(500, "see its log"), (401, "`password_file`")] {
        web.answer(status, &[], "<html/>");
        assert_silent(desk.ask(&ask("old", &json!({}))).await, words);
    }
    web.answer(200, &[], "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>");
    assert_rejected(desk.ask(&ask("old", &json!({}))).await, "document type");
    assert_eq!(desk.ask(&tell("old", &json!({}))).await, Ok(Value::Null));
    web.answer(200, &[], &envelope(SOAP_11, &format!("<a>{}</a>", "x".repeat(40_000))));
    assert_rejected(desk.ask(&ask("old", &json!({}))).await, "more than 32768 bytes");
}

#[tokio::test]
async fn a_refused_password_rests_until_its_file_changes() {
    let code = "<e:Value>e:Sender</e:Value><e:Subcode><e:Value>w:FailedAuthentication</e:Value>";
    let fault =
        envelope(SOAP_12, &format!("<e:Fault><e:Code>{code}</e:Subcode></e:Code></e:Fault>"));
    for (status, body, words) in [(401, "", "401"), (400, &fault, "FailedAuthentication")] {
        let (scratch, web) = (Scratch::new("xml-lockout"), Web::start("", None).await);
        let mut desk = desk(&web, &scratch);
        web.answer(status, &[], body);
        for _ in 0..30 {
            assert_silent(desk.ask(&tell("old", &json!({}))).await, words);
        }
        // A busy machine may see the first pauses end.
        assert!((2..=5).contains(&web.posts()), "{}", web.posts());
        web.answer(204, &[], "");
        scratch.write("password", "mended");
        assert_eq!(desk.ask(&tell("old", &json!({}))).await, Ok(Value::Null));
    }
}

#[tokio::test]
async fn a_refused_question_or_kind_of_request_keeps_no_other_from_the_service() {
    let (scratch, web) = (Scratch::new("xml-forbidden"), Web::start("", None).await);
    let mut desk = desk(&web, &scratch);
    let different = |name| [(); 9].map(|()| tell(name, &json!({}))).to_vec();
    let repeated = vec![tell("old", &json!({})); 9];
    for (status, refused) in [(401, repeated), (401, different("new")), (403, different("old"))] {
        web.answer(status, &[], "");
        for question in &refused {
            assert_silent(desk.ask(question).await, &status.to_string());
        }
        web.answer(204, &[], "");
        for question in [&tell("old", &json!({})), &refused[0]] {
            assert_eq!(desk.ask(question).await, Ok(Value::Null));
        }
    }
}
