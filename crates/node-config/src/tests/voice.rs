//! Tests of the example of an office with sound: mistakes in its configuration, and cases of its
//! menus and its voicemail that the tests with real phones do not cover.

use interface::host::{Container, Hosted, Ran};
use interface::protocol::Action;
use interface::{Refused, Request};
use serde_json::{Value, json};

use super::*;

fn office(more: &str) -> String {
    let file = "/../../docs/operating/examples/office-with-sound.toml";
    let text = std::fs::read_to_string(format!("{}{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    text.replace("id = 1,", &format!("id = 1, secret = \"{SECRET}\",")) + more
}

#[test]
fn mistakes_in_storage_voicemail_and_menus() {
    let menu = r#"[[menu]]
name = "main"
number = ["100", "+49 3x"]
prompt = ["welcome.wav", "tone:440"]
keys = { a = "bob", 1 = "menu:dor", 2 = "voicemail", 3 = "030 1234" }
tries = 0
time_zone = "Berlin"
hours = "mon-fri 9:00-5:00"
holidays = [2027-03-26, "25.12."]
"#;
    // Without [admin] there are no objects, so the file alone decides which menus exist.
    let text = office(menu).replace("\nadmin = ", "\n# admin = ");
    check_golden("menu_wrong", &text, None);
    let bare =
        "[voicemail]\nmessages_max = 101\n[[menu]]\nname = \"a\"\nkeys.1 = \"1\"\nhours = []";
    check_golden("voicemail_alone", &(whole() + bare), None);
    let folder = "[storage]\nfolder = \"/var/lib\"\nmirror = \"127.0.0.1:9300\"";
    check_golden("storage_folder", &(whole() + folder), None);
    let bucket = "[storage]\nbytes_max = 1\n[storage.s3]\nurl = \"s3://a\"\nbucket = \"a\"\n\
                  access_key = \"a\"\nsecret_key_file = \"absent\"";
    check_golden("storage_s3", &(whole() + bucket), None);
}

#[test]
fn mistakes_in_call_queues() {
    let queue =
        |number, agents| format!("[[call_queue]]\nnumber = '{number}'\nagents = [{agents}]\n");
    let wrong = [
        queue("700", "'700'"),
        queue("701", "'bob', 'bob'"),
        queue("702", "'bob'") + "otherwise = '702'",
    ];
    check_golden("call_queue_slips", &office(&queue("bob", "'alcie'")), None);
    check_golden("call_queue_wrong", &office(&wrong.concat()), None);
}

#[test]
fn mistakes_in_parking_and_recording() {
    let lot = |number, slots| format!("[[parking]]\nnumber = '{number}'\nslots = [{slots}]\n");
    let wrong = [
        lot("60", ""),
        lot("70", "'71-79'"),
        lot("80", "'81', '81'"),
        lot("90", "'91'") + "recall_s = 0\notherwise = '91'",
    ];
    check_golden("parking_wrong", &office(&wrong.concat()), None);
    let queue = "[[call_queue]]\nnumber = '700'\nagents = ['bob']\nrecord = true";
    check_golden("recording_alone", &(whole() + queue), None);
}

/// One call of one application, as the steps that it is given and the actions that it takes.
struct Steps {
    application: Box<dyn Hosted>,
    step: Value,
}

struct Actions(Vec<Action>);

impl Container for Actions {
    fn act(&mut self, action: Action) -> Result<(), Refused> {
        self.0.push(action);
        Ok(())
    }
}

impl Steps {
    fn of(application: impl Hosted + 'static, moment: &str) -> Self {
        let now_ms = moment.parse::<jiff::Timestamp>().unwrap().as_millisecond();
        let step =
            json!({ "application": "", "version": "", "call": "5f3a09c1", "now_ms": now_ms });
        Self { application: Box::new(application), step }
    }

    /// A stranger who claims to be Bob calls `user`.
    #[track_caller]
    fn begin(&mut self, user: &str, change: fn(&mut Request), expected: &str) {
        let mut request = Request::default();
        (request.uri, request.callee) = (format!("sip:{user}@127.0.0.1"), user.into());
        (request.caller.uri, request.caller.user) = ("sip:bob@127.0.0.1".into(), "bob".into());
        change(&mut request);
        (self.step["state"], self.step["legs"]) = (Value::Null, json!({ "caller": "calling" }));
        self.event(json!({ "type": "begin", "request": request }), expected);
    }

    #[track_caller]
    fn key(&mut self, digits: &str, expected: &str) {
        self.step["legs"]["caller"] = "answered".into();
        self.event(json!({ "type": "collected", "leg": "caller", "digits": digits }), expected);
    }

    #[track_caller]
    fn reply(&mut self, name: &str, body: &Value, expected: &str) {
        let error = body.is_null().then(|| json!({ "type": "silent" }));
        self.event(
            json!({ "type": "replied", "name": name, "body": body, "error": error }),
            expected,
        );
    }

    /// The actions must have the text `expected`.
    #[track_caller]
    fn event(&mut self, event: Value, expected: &str) {
        self.step["event"] = event;
        let (step, mut actions) = (serde_json::from_value(self.step.clone()), Actions(Vec::new()));
        let ran = self.application.run(&step.unwrap(), &mut actions);
        let Ran::Through(state, Ok(())) = ran else { panic!("{ran:?}") };
        assert!(state.to_string().len() <= 8 * 1024);
        self.step["state"] = state;
        let actions = json!(actions.0).to_string().replace('"', "");
        assert!(actions.contains(expected), "{actions}");
    }
}

#[test]
fn menus_keep_their_hours_count_tries_and_end_loops() {
    let more = "[[menu]]\nname = \"loop\"\nnumber = \"7\"\notherwise = \"7\"\n\
                [[menu]]\nname = \"rows\"\nnumber = \"8\"\n\
                keys = { 2 = \"+4940\", 21 = \"sip:desk@192.0.2.7:5070\", \"#\" = \"hang_up\" }";
    let menus = parse("office.toml", &office(more), None).unwrap().0.menus.clone().unwrap();
    let mut evening = Steps::of(menus.clone(), "2027-07-05T15:00:00Z");
    evening.begin(
        "+4930123456",
        |_| {},
        "note_route},{type:retarget,uri:sip:alice@127.0.0.1;voicemail}",
    );

    let mut day = Steps::of(menus, "2027-07-05T07:00:00Z");
    day.begin("+4930123456", |_| {}, "tone:700/600");
    day.key("9", "tone:300/600");
    day.key("", "tone:700/600");
    day.key("", "uri:sip:alice@127.0.0.1}");
    day.begin("7", |_| {}, "status:482");
    day.begin("100", |request| request.emergency = true, "[{type:pass}]");
    for (second, expected) in [("", "sip:+4940@"), ("#", "sip:+4940@"), ("1", "type:dial")] {
        day.begin("8", |_| {}, "collect");
        day.key("2", "collect");
        day.key(second, expected);
    }
    day.begin("8", |_| {}, "collect");
    day.key("#", "note_route},{type:end}]");
}

#[test]
fn voicemail_opens_no_box_to_strangers_and_keeps_no_empty_message() {
    let (config, _) = parse("office.toml", &office(""), None).unwrap();
    let mut call = Steps::of(
        crate::sections::voicemail::application(&config.office()).unwrap(),
        "2027-07-05T07:00:00Z",
    );
    let private = |request: &mut Request| {
        request.uri.push_str(";voicemail");
        request.headers.push(("Privacy".into(), "id;critical".into()));
    };
    call.begin("*97", |_| {}, "status:403");
    call.begin("nobody", private, "rehome.users");
    call.reply("user", &json!({ "known": false }), "status:404");
    for (list, expected) in
        [(Value::Null, "status:480"), (json!({ "objects": [] }), "word:en/greeting")]
    {
        call.begin("alice", private, "rehome.users");
        call.reply("user", &json!({ "known": true }), "list:voicemail/alice@127.0.0.1/");
        call.reply("list", &list, expected);
    }
    call.key("1", "-anonymous.wav");
    call.key("#", "type:stop");
    call.step["legs"] = json!({});
    let recorded = json!({ "type": "recorded", "leg": "caller", "key": "it", "length_ms": 999 });
    call.event(recorded, "delete:it");

    // The fullest box, with the longest names.
    let names = (0..120).map(|index| format!("{index:013}-5f3a09c1-{}.wav", "x".repeat(32)));
    let names = names.chain(["greeting-1.wav".into()]).map(|name| json!({ "name": name }));
    call.begin("*97", |request| request.caller.proven = true, "sip:bob@127.0.0.1");
    call.reply("user", &json!({ "known": true }), "list:voicemail/bob@127.0.0.1/");
    call.reply("list", &json!({ "objects": Vec::from_iter(names) }), "/0000000000000-");
    call.key("", "/0000000000001-");
    call.key("1", "/0000000000001-");
    call.key("3", "delete:voicemail/bob@127.0.0.1/greeting-1.wav");
}

#[test]
fn a_full_box_takes_further_messages_only_if_they_are_mailed() {
    let mail = "[mail]\nserver = 'smtp://127.0.0.1:25'\nfrom = 'box@d.test'";
    let names = (0..50).map(|index| json!({ "name": format!("{index:013}-5f3a09c1-ann.wav") }));
    let objects = Vec::from_iter(names);
    for (section, has_email, has_more, expected) in [
        ("", true, false, "word:en/full"),
        (mail, false, false, "word:en/full"),
        (mail, true, false, "word:en/greeting"),
        (mail, true, true, "after:greeting-"),
    ] {
        let (config, _) = parse("office.toml", &office(section), None).unwrap();
        let voicemail = crate::sections::voicemail::application(&config.office()).unwrap();
        let mut call = Steps::of(voicemail, "2027-07-05T07:00:00Z");
        call.begin("alice", |request| request.uri.push_str(";voicemail"), "rehome.users");
        call.reply("user", &json!({ "known": true, "has_email": has_email }), "list:");
        call.reply("list", &json!({ "objects": objects, "more": has_more }), expected);
        if has_more {
            let rest = json!({ "objects": [{ "name": "greeting-1.wav" }] });
            call.reply("greeting", &rest, "stored:voicemail/alice@127.0.0.1/greeting-1.wav");
        }
    }
}

#[test]
fn a_queue_asks_its_caller_to_hold_and_says_later_that_all_are_busy() {
    let text = office("[[call_queue]]\nnumber = '700'\nagents = ['bob']");
    let (config, _) = parse("office.toml", &text, None).unwrap();
    let queues = crate::sections::call_queue::application(&config.office());
    let mut call = Steps::of(queues, "2027-07-05T07:00:00Z");
    call.begin("700", |_| {}, "tone:music");
    call.begin("700", |_| {}, "word:en/hold");
    call.event(json!({ "type": "timer", "name": "busy" }), "word:en/busy");
}
