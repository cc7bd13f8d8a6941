//! What a phone says into a real relay becomes the prompt of a menu, or arrives by e-mail.

use std::net::UdpSocket;
use std::time::{Duration, Instant};

use test_support::servers::smtp::Smtp;

use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::{let_pass, wait_for, wait_until};
use crate::tenants::objects::with_sound_on;
use crate::tenants::provider::Party::{B100, B101};
use crate::tenants::provider::{PATIENCE, Provider};

/// The phone speaks so many packets of 20 ms, and then presses a key for some more.
const SPOKEN: u16 = 170;
const PRESSED: u16 = 8;

fn packet(number: u16) -> Vec<u8> {
    let pressed = (number % (SPOKEN + PRESSED)).checked_sub(SPOKEN);
    let kind = match pressed {
        None => 8,
        Some(0) => 0x80 | 101,
        Some(_) => 101,
    };
    let mut packet = vec![0x80, kind];
    packet.extend(number.to_be_bytes());
    packet.extend((u32::from(number - pressed.unwrap_or(0)) * 160).to_be_bytes());
    packet.extend([0, 0, 0, 1]);
    if let Some(count) = pressed {
        packet.extend([11, if count < 5 { 10 } else { 0x80 | 10 }]);
        packet.extend((160 * (count.min(5) + 1)).to_be_bytes());
    } else {
        packet.extend([0x25, 0x25, 0xa5, 0xa5].repeat(40));
    }
    packet
}

/// Calls, and speaks until Rehome hangs up. Returns the time since the first key, if there was one.
fn speak_to(all: &mut Provider, uri: &str) -> Option<Duration> {
    let socket = UdpSocket::bind("127.0.44.6:0").expect("it is loopback");
    let offer = format!(
        "v=0\r\no=- 1 1 IN IP4 127.0.44.6\r\ns=-\r\nc=IN IP4 127.0.44.6\r\nt=0 0\r\n\
         m=audio {} RTP/AVP 8 101\r\na=rtpmap:101 telephone-event/8000\r\n",
        socket.local_addr().expect("it is bound").port()
    );
    all.offer = offer.leak();
    assert_eq!(all.ask(B100, &format!("INVITE {uri}"), ""), 200);
    let word = |start| all.answer.split_once(start)?.1.split_whitespace().next();
    let (host, port) = word("c=IN IP4 ").zip(word("m=audio ")).expect("the answer has SDP");
    socket.connect(format!("{host}:{port}")).expect("it is loopback");
    let mut pressed_at = None;
    for number in 0..1_500 {
        if number == SPOKEN {
            pressed_at = Some(Instant::now());
        }
        // The relay closes its port at the end of the call.
        drop(socket.send(&packet(number)));
        let_pass(Duration::from_millis(20));
        all.listen();
        if all.heard.iter().any(|(_, request)| request.starts_with("BYE")) {
            return pressed_at.map(|at| at.elapsed());
        }
    }
    panic!("the call to {uri} does not end");
}

#[test]
fn a_user_who_may_records_the_prompt_of_a_menu() {
    let (mut all, _relay) = with_sound_on(Stage::new("switches_prompt"), "[feature_codes]\n");
    all.objects("b", "put b.test/menus/main number=600 recorded_by=[100]").succeeded();
    assert_eq!(all.dial_code(B101, "*77600"), "403 Not Yours To Record");
    let played_back = speak_to(&mut all, "sip:*77600@b.test");
    assert!(played_back > Some(Duration::from_millis(700)), "{played_back:?}");
    assert_has(&all.make("get b.test/menus/main"), &["prompt:main.prompt"]);
    wait_until("the deletion of the take", PATIENCE, || {
        let folder = all.stage.path("sounds/tenants/b.test/prompts").read_dir();
        let files = folder.into_iter().flatten().flatten();
        files.filter(|file| file.metadata().is_ok_and(|it| it.len() > 4_000)).count() == 1
    });
    // With a relay, a feature code is confirmed by a tone.
    speak_to(&mut all, "sip:*45@b.test");
    assert_eq!(all.switch("login.100")["on"], true);
}

#[test]
fn a_message_is_mailed_when_the_server_is_back() {
    let stage = Stage::new("switches_mail");
    let mut server = Smtp::start(stage.folder());
    let (mut all, _relay) = with_sound_on(stage, &server.section());
    let user = r#"{"settings": {"email": "bea@mail.test"}}"#;
    all.client("b").text("PUT", "/v1/users/101", user).expect("the user is its own");
    server.kill();
    // On a busy machine the key can follow the beep so soon that the message is too short.
    wait_until("a message", PATIENCE, || {
        speak_to(&mut all, "sip:101@b.test;voicemail");
        all.client("b").text("GET", "/v1/voicemail/101", "").is_ok_and(|it| it.contains("left_ms"))
    });
    wait_until("the alarm", PATIENCE, || {
        let status = all.client("operator").text("GET", "/v1/status", "");
        status.is_ok_and(|text| text.contains("MailFails"))
    });
    server.start_again();
    let mail = wait_for("the mail", PATIENCE, || server.mails().pop());
    assert_has(&mail, &["To: bea@mail.test", "Voicemail from 100", "UklGR"]);

    let admin = all.admin().to_string();
    let test = |to| rehome(&["test-mail", to, "--admin", &admin, "--token", "operator"]);
    assert_has(&test("ann@mail.test").succeeded(), &["has taken the mail: 250"]);
    assert_has(&test("nobody@mail.test").err, &["No such mailbox"]);
}
