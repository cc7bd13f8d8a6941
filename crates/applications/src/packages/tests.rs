//! How the parts of each package merge, and which parts are refused.

use interface::{Body, Package, Target};

use super::dialog::{self, Dialog, Dialogs, Party, Waiting};
use super::message_summary::MessageSummary;
use super::presence::{Presence, on_the_phone};
use super::reg::Reg;

fn merged(package: &dyn Package, parts: &[&str]) -> String {
    let bodies: Vec<_> = parts.iter().map(|text| Body::new("text/uri-list", *text)).collect();
    bodies.iter().for_each(|body| package.check(body).unwrap());
    package.notice(&package.merge("r&d@d.test", &bodies.iter().collect::<Vec<_>>()), 7).text
}

#[test]
fn presence_keeps_namespaces_and_text_and_puts_the_open_phone_first() {
    let pidf = |x, basic| {
        format!(
            "\u{feff}<presence xmlns='urn:ietf:params:xml:ns:pidf' xmlns:x='{x}' entity='sip:e@f'>\
             <note>&#228; &amp; <![CDATA[<b>]]>\u{1}</note>\r\n\
             <tuple id='t'><status><basic>{basic}</basic><x:y/></status></tuple></presence>"
        )
    };
    let all = merged(&Presence, &[&pidf("a:", "open"), &pidf("b:", "closed")]);
    assert_eq!(
        all.lines().nth(1).unwrap().replace('"', "'"),
        "<presence xmlns='urn:ietf:params:xml:ns:pidf' entity='sip:r&amp;d@d.test' xmlns:x='b:'>\
         <tuple id='t-3' xmlns:x='a:'><status><basic>open</basic><x:y/></status></tuple>\
         <tuple id='t'><status><basic>closed</basic><x:y/></status></tuple>\
         <note>ä &amp; &lt;b&gt;</note><note xmlns:x='a:'>ä &amp; &lt;b&gt;</note></presence>"
    );
    let [old, new] = ["open", "closed"]
        .map(|it| pidf("a:", it).replace("</tuple>", "<contact>sip:e@f</contact></tuple>"));
    assert!(!merged(&Presence, &[&old, &new]).contains("open"), "the same phone has spoken again");
    assert_eq!(
        merged(&Presence, &[&old, &old.replace("open", "unknown")]),
        merged(&Presence, &[&old])
    );
    assert!(merged(&Presence, &[]).contains("<basic>closed<"));
    assert!(merged(&Presence, &[&on_the_phone().text]).contains("<basic>open<"));
}

#[test]
fn xml_that_would_spoil_the_state_is_refused() {
    let deep = format!("<presence>{}{}</presence>", "<a>".repeat(16), "</a>".repeat(16));
    for text in [
        "",
        "<presence>",
        "<other/>",
        "<presence/><presence/>",
        "<presence><a></b></presence>",
        "<presence><x:a/></presence>",
        "<presence><a&b/></presence>",
        "<presence><a b='1' b='2'/></presence>",
        "<presence>&e;</presence>",
        "<!DOCTYPE p [<!ENTITY e 'x'>]><presence/>",
        &deep,
    ] {
        assert!(Presence.check(&Body::new("", text)).is_err(), "{text}");
    }
    merged(&Presence, &["<presence><note xml:lang='de'>da</note></presence>"]);
}

#[test]
fn a_ringing_call_leads_and_watchers_do_not_learn_the_way_to_its_caller() {
    let call = |id, is_answered, caller, waiting| {
        Dialog { id, user: "b.c@d.test", is_callee: true, is_answered, caller, waiting }.body().text
    };
    let party = Party { uri: "sip:a@d.test".into(), display: "\"/><x>".into() };
    let waiting = Waiting { target: Target::new("sip:a@192.0.2.1"), user: None, shown: None };
    let (talks, rings) =
        (call("1", true, None, None), call("2", false, Some(&party), Some(waiting)));
    let told = merged(&Dialogs, &[&talks, &rings]);
    assert_eq!(told, merged(&Dialogs, &[&rings, &talks]));
    assert!(told.find("early").unwrap() < told.find("confirmed").unwrap());
    assert!(told.contains("version=\"7\"") && !told.contains("192.0") && !told.contains("<x>"));
    assert!(told.contains("call-id=\"rehome-pickup.2.b.c@d.test\""));
    assert_eq!(dialog::named_by("rehome-pickup.2.b.c@d.test;to-tag=x"), Some(("2", "b.c@d.test")));
    assert_eq!(dialog::waiting_in(&rings, Some("2")).unwrap().target.uri, "sip:a@192.0.2.1");
    let shown = dialog::waiting_in(&rings, None).unwrap().shown;
    assert_eq!(shown.as_deref(), Some(r#""\"/><x>" <sip:a@d.test>"#));
    assert!(dialog::waiting_in(&rings, Some("1")).or(dialog::waiting_in(&talks, None)).is_none());
}

#[test]
fn summaries_add_up() {
    let one = "messages-waiting: YES\nvoice-message: 2 / 8 (1/0)\nFax-Message: 1/0\n\nSubject";
    let other = "Messages-Waiting: no\r\nVoice-Message: 0/4294967295\r\n";
    assert_eq!(
        merged(&MessageSummary, &[one, other]),
        "Messages-Waiting: yes\r\nVoice-Message: 2/4294967295 (1/0)\r\nFax-Message: 1/0 (0/0)\r\n"
    );
    for text in ["", "Messages-Waiting: maybe", "Messages-Waiting: no\nVoice-Message: -1/0"] {
        assert!(MessageSummary.check(&Body::new("", text)).is_err(), "{text}");
    }
}

#[test]
fn contacts_stay_text() {
    let told = merged(&Reg, &["sip:a&b@192.0.2.1\r\nsip:c@192.0.2.2\r\n"]);
    assert!(told.contains("<uri>sip:a&amp;b@192.0.2.1</uri>") && told.contains("version=\"7\""));
    assert_eq!(told.matches("<contact ").count(), 2);
}

#[test]
fn a_presence_document_is_of_bounded_width() {
    let pidf = |prefixes: usize, tuples: usize| {
        let prefixes: Vec<_> = (0..prefixes).map(|n| format!(" xmlns:p{n}='a:'")).collect();
        format!("<presence{}>{}</presence>", prefixes.concat(), "<tuple id='t'/>".repeat(tuples))
    };
    let all = merged(&Presence, &[&pidf(32, 32), &pidf(32, 32)]);
    assert_eq!([all.matches("<tuple ").count(), all.matches("id=\"t\"").count()], [64, 1]);
    for text in [pidf(33, 1), pidf(1, 33)] {
        assert!(Presence.check(&Body::new("", text)).unwrap_err().contains("more than 32"));
    }
}
