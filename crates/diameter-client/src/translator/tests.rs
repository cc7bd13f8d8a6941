//! What identifies a request, what templates put in, and what results mean.

use super::*;

const ASKED: Asked<'static> = Asked {
    id: [0x10; 16],
    call: "the-call",
    application: "prepaid",
    name: "any",
    body: b"",
    is_repeated: false,
};

fn translator() -> Translator {
    let reserve = json!({
        "command": "Credit-Control",
        "avps": {
            "CC-Request-Type": "INITIAL_REQUEST",
            "User-Name": "sip:{account}@{{home}",
            "Requested-Service-Unit": { "CC-Time": "{seconds}" },
        },
        "reply": { "seconds": "Multiple-Services-Credit-Control.Granted-Service-Unit.CC-Time" },
    });
    Translator {
        dictionary: Dictionary::default(),
        names: Names {
            origin_host: "*.as.example.net".into(),
            origin_realm: "example.net".into(),
            destination_realm: "ocs.example.net".into(),
        },
        interfaces: vec![Interface::Ro, Interface::Sh],
        templates: [("reserve".into(), Template::deserialize(reserve).unwrap())].into(),
    }
}

/// The request, and its AVPs by name.
fn request(asked: Asked<'_>, body: &Value) -> Result<(Message, Value), String> {
    let (translator, body) = (translator(), body.to_string());
    let (message, _) = translator.request(&Asked { body: body.as_bytes(), ..asked })?;
    let avps = translator.dictionary.decode(&message.avps).into();
    Ok((message, avps))
}

fn credit(kind: u32) -> Value {
    json!({ "command": "Credit-Control", "avps": { "CC-Request-Type": kind } })
}

/// Sites of different versions must agree on these values, or a call would be charged twice.
#[test]
fn what_identifies_a_request_never_changes() {
    let (message, avps) = request(ASKED, &credit(3)).unwrap();
    assert_eq!((message.flags, message.command, message.application), (0xc0, 272, 4));
    assert_eq!((message.end_to_end, message.avps[0].code), (0x1010_1010, code::SESSION_ID));
    let wanted = json!({
        "Session-Id": "aae0a8c9.as.example.net;383943271;4231974399;the-call",
        "Origin-Host": "aae0a8c9.as.example.net",
        "Origin-Realm": "example.net",
        "Destination-Realm": "ocs.example.net",
        "Auth-Application-Id": 4,
        "Service-Context-Id": "32260@3gpp.org",
        "CC-Request-Type": "TERMINATION_REQUEST",
        "CC-Request-Number": 0x0808_0809,
    });
    assert_eq!(avps, wanted);
    let (again, _) = request(Asked { is_repeated: true, ..ASKED }, &credit(3)).unwrap();
    assert_eq!(again, Message { flags: 0xd0, ..message });
}

#[test]
fn a_call_has_one_session_for_each_application_and_name_and_one_for_each_event() {
    let session = |asked, body: &Value| request(asked, body).unwrap().1["Session-Id"].clone();
    let later = Asked { id: [7; 16], ..ASKED };
    let first = session(ASKED, &credit(1));
    assert_eq!(first, session(later, &credit(3)));
    let mut named = credit(1);
    named["session"] = json!("second leg");
    assert_ne!(first, session(ASKED, &named));
    assert_ne!(first, session(Asked { application: "other", ..ASKED }, &credit(1)));
    assert_ne!(first, session(Asked { call: "other", ..ASKED }, &credit(1)));
    assert_ne!(session(ASKED, &credit(4)), session(later, &credit(4)));
    assert_eq!(request(ASKED, &credit(1)).unwrap().1["CC-Request-Number"], 0);
}

#[test]
fn an_application_may_replace_what_is_added() {
    let mut body = credit(2);
    body["avps"]["CC-Request-Number"] = json!(1);
    body["avps"]["Session-Id"] = json!("mine");
    let (message, avps) = request(ASKED, &body).unwrap();
    assert_eq!((&avps["CC-Request-Number"], &avps["Session-Id"]), (&json!(1), &json!("mine")));
    assert_eq!(message.avps[0].code, code::SESSION_ID);
}

#[test]
fn a_template_takes_fields_as_they_are() {
    let reserve = Asked { name: "reserve", ..ASKED };
    let (_, avps) = request(reserve, &json!({ "account": "{seconds}", "seconds": 60 })).unwrap();
    assert_eq!(avps["User-Name"], "sip:{seconds}@{home}");
    assert_eq!(avps["Requested-Service-Unit"], json!({ "CC-Time": 60 }));
    let (_, avps) = request(reserve, &json!({ "account": null, "seconds": null })).unwrap();
    assert_eq!((avps.get("User-Name"), &avps["Requested-Service-Unit"]), (None, &json!({})));
    assert!(request(reserve, &json!({ "account": "a" })).unwrap_err().contains("`seconds`"));
}

#[test]
fn an_unfit_question_is_told_why() {
    let with = |avps: Value| json!({ "command": "Credit-Control", "avps": avps });
    for (body, words) in [
        (json!(null), "has no `command`"),
        (json!({ "command": "Abort-Session" }), "Credit-Control"),
        (json!({ "command": "Accounting" }), "lack Rf"),
        (json!({ "command": "User-Data" }), "`User-Identity`"),
        (with(json!({ "CC-Request-Type": 1, "Origin-Host": "me" })), "configuration"),
        (with(json!({ "CC-Request-Type": 1, "CC-Time": vec![1; 9_000] })), "65000 bytes"),
    ] {
        let why = request(ASKED, &body).unwrap_err();
        assert!(why.contains(words), "{why}");
    }
}

#[test]
fn results_become_replies_rejections_or_silence() {
    let translator = translator();
    let verdict = |is_tell, avps: Value| {
        let avps = translator.dictionary.encode(avps.as_object().unwrap()).unwrap();
        let answer = Message { avps, ..Message::default() };
        translator.verdict(&translator.templates["reserve"], is_tell, &answer)
    };
    let services = json!([{ "Rating-Group": 1 }, { "Granted-Service-Unit": { "CC-Time": 60 } }]);
    let granted = json!({ "Result-Code": 2001, "Multiple-Services-Credit-Control": services });
    assert_eq!(verdict(false, granted.clone()), Verdict::Reply(json!({ "seconds": 60 })));
    assert_eq!(verdict(true, granted), Verdict::Reply(Value::Null));
    let poor = json!({ "Result-Code": 4012 });
    let unknown = json!({ "Experimental-Result": { "Experimental-Result-Code": 5001 } });
    for refusal in [poor, unknown] {
        assert_eq!(verdict(false, refusal.clone()), Verdict::Reply(json!({ "seconds": null })));
        assert!(matches!(verdict(true, refusal), Verdict::Rejected(_)));
    }
    let faulty =
        json!({ "Result-Code": 5005, "Error-Message": "a\nb", "Failed-AVP": { "CC-Time": 0 } });
    let why = "it answers 5005 (ab), about CC-Time".into();
    assert_eq!(verdict(false, faulty), Verdict::Rejected(why));
    assert!(matches!(verdict(true, json!({ "Result-Code": 4001 })), Verdict::Silent(_)));
    assert!(matches!(verdict(false, json!({})), Verdict::Silent(_)));
}

#[test]
fn a_server_is_remembered_for_a_session_whose_application_names_none() {
    let session = |body: &Value, service| request(ASKED, body).unwrap().0.session_at(service);
    let first = session(&credit(1), "billing");
    assert!(first.is_some() && first == session(&credit(3), "billing"));
    assert_ne!(first, session(&credit(3), "other"));
    let mut named = credit(3);
    named["avps"]["Destination-Host"] = json!("mine");
    assert_eq!([session(&named, "billing"), session(&credit(4), "billing")], [None; 2]);
}
