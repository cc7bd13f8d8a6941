//! Two hosts with mirrored folders send through a real server. The tests give the time of a round.

use admin_api::call_event::{Happened, MessageLeft};
use node_config::fixtures::node_config;
use test_support::certificates::Authority;
use test_support::scratch::Scratch;
use test_support::servers::free_port;
use test_support::servers::postfix::Postfix;
use test_support::servers::smtp::Smtp;

use super::outbox::{FLAG_LASTS, Flags};
use super::*;

const USERS: &str = "[[user]]\nname = 'ann'\nemail = 'ann@mail.test'\n[[user]]\nname = 'cy'\n\
                     [[user]]\nname = 'bob'\nemail = 'nobody@mail.test'\n";
const HOUR: Duration = Duration::from_secs(3_600);

struct Hosts {
    mailers: [Arc<Mailer>; 2],
    couriers: [Courier; 2],
    server: Smtp,
    scratch: Scratch,
}

impl Hosts {
    fn start(name: &str) -> Self {
        let scratch = Scratch::new(name);
        let server = Smtp::start(scratch.path());
        let users = scratch.write("users.toml", USERS);
        let ports = [free_port(), free_port()];
        let mailers = [0_usize, 1].map(|host| {
            let config = node_config(&format!(
                "registrar.domains = ['d.test']\nusers.file = {users:?}\n[storage]\n\
                 folder = {:?}\nlisten = '127.0.0.1:{}'\nmirror = '127.0.0.1:{}'\n{}",
                scratch.path().join(host.to_string()),
                ports[host],
                ports[1 - host],
                server.section()
            ));
            Mailer::open(&config).unwrap().unwrap()
        });
        Self { couriers: mailers.clone().map(Courier::new), mailers, server, scratch }
    }

    /// Stores a message, and lets both hosts read its event.
    async fn leave(&self, user: &str, number: usize, from: &str) -> CallEvent {
        let recording = format!("voicemail/{user}@d.test/{number}.wav");
        let sound = bytes::Bytes::from_static(b"RIFF\xff\0");
        self.mailers[0].outbox.storage.put(&recording, sound).await.unwrap();
        let mailbox = format!("sip:{user}@d.test");
        let message = MessageLeft { mailbox, recording, from: from.into(), duration_ms: 61_500 };
        let what = Happened::MessageLeft(message);
        let withheld = from == "secret";
        let event = CallEvent { at_ms: wall_time().0, what, withheld, ..CallEvent::default() };
        for mailer in &self.mailers {
            mailer.take(&event).await;
        }
        event
    }

    /// The troubles of the first host with the server, and with single mails.
    fn troubles(&self) -> Vec<Option<String>> {
        let status = self.mailers[0].status().unwrap();
        status.addresses.into_iter().map(|address| address.trouble).collect()
    }
}

#[tokio::test]
async fn two_hosts_send_each_mail_once_when_the_server_is_back() {
    let mut hosts = Hosts::start("mail_once");
    hosts.server.kill();
    let mut events = Vec::new();
    for number in 0..5 {
        events.push(hosts.leave("ann", number, "+4930123456").await);
    }
    hosts.couriers[0].round(HOUR).await;
    assert!(matches!(hosts.troubles()[..], [Some(_), None]), "{:?}", hosts.troubles());
    hosts.server.start_again();
    let [one, other] = &mut hosts.couriers;
    tokio::join!(one.round(2 * HOUR), other.round(2 * HOUR));
    one.round(3 * HOUR).await;
    // The feed may repeat an event at any time.
    hosts.mailers[1].take(&events[0]).await;
    other.round(3 * HOUR).await;

    let mails = hosts.server.mails();
    assert_eq!(mails.len(), 5, "{:?}", hosts.troubles());
    for part in ["To: ann@mail.test", "Voicemail from +4930123456 (1:02)", "audio/wav", "UklGRv8A"]
    {
        assert!(mails[0].contains(part), "{part}: {}", mails[0]);
    }
    assert_eq!(hosts.troubles(), [None, None]);
    assert!(hosts.mailers[0].outbox.waiting().await.unwrap().is_empty());
}

#[tokio::test]
async fn the_other_host_sends_for_one_that_has_died_in_its_turn() {
    let mut hosts = Hosts::start("mail_takeover");
    hosts.leave("ann", 0, "secret").await;
    assert!(hosts.mailers[0].outbox.take_turn(&mut Flags::default(), HOUR).await.unwrap());
    hosts.couriers[1].round(HOUR).await;
    assert!(hosts.server.mails().is_empty());
    hosts.couriers[1].round(HOUR + FLAG_LASTS).await;
    let mail = hosts.server.mails().concat();
    assert!(mail.contains("from anonymous") && !mail.contains("secret"), "{mail}");
}

#[tokio::test]
async fn a_bad_address_blocks_nobody_and_its_mail_follows_the_correction() {
    let mut hosts = Hosts::start("mail_refused");
    for user in ["bob", "cy", "gone", "ann"] {
        hosts.leave(user, 0, "Zoë\r\nBcc: x@mail.test").await;
    }
    hosts.couriers[0].round(HOUR).await;
    let mails = hosts.server.mails();
    assert!(mails.len() == 1 && !mails[0].contains("\nBcc:"), "{mails:?}");
    let troubles = hosts.troubles();
    assert!(
        matches!(&troubles[..], [None, Some(why)] if why.contains("bob@d.test")),
        "{troubles:?}"
    );
    assert_eq!(hosts.mailers[0].status().unwrap().in_flight, 1);
    for (hours, offers) in [(2, 1), (24, 1), (25, 2)] {
        hosts.couriers[0].round(hours * HOUR).await;
        assert_eq!(lock(&hosts.mailers[0].figures).refused, offers, "after {hours} hours");
    }

    hosts.scratch.write("users.toml", USERS.replace("nobody", "bob"));
    hosts.couriers[0].round(26 * HOUR).await;
    assert_eq!(hosts.server.mails().len(), 2);
    assert_eq!(hosts.troubles(), [None, None]);
}

/// The event of a message whose recording no folder knows.
fn without_sound() -> CallEvent {
    let what = Happened::MessageLeft(MessageLeft {
        mailbox: "sip:ann@d.test".into(),
        recording: "voicemail/ann@d.test/unknown.wav".into(),
        from: "bob".into(),
        duration_ms: 1_000,
    });
    CallEvent { at_ms: wall_time().0, what, ..CallEvent::default() }
}

#[tokio::test]
async fn the_mail_of_a_deleted_message_leaves_the_outbox() {
    let mut hosts = Hosts::start("mail_deleted");
    hosts.leave("ann", 0, "bob").await;
    hosts.mailers[1].outbox.storage.delete("voicemail/ann@d.test/0.wav").await.unwrap();
    // Both folders have forgotten the deletion of this one.
    hosts.mailers[0].take(&without_sound()).await;
    hosts.couriers[0].round(HOUR).await;
    assert!(hosts.server.mails().is_empty());
    assert!(hosts.mailers[1].outbox.waiting().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_mail_waits_for_the_host_that_may_have_its_sound() {
    let scratch = Scratch::new("mail_away");
    let config = node_config(&format!(
        "registrar.domains = ['d.test']\nusers.file = {:?}\n[storage]\nfolder = {:?}\n\
         listen = '127.0.0.1:{}'\nmirror = '127.0.0.1:{}'\n\
         [mail]\nserver = 'smtp://127.0.0.1:{}'\nfrom = 'box@d.test'\n",
        scratch.write("users.toml", USERS),
        scratch.path().join("folder"),
        free_port(),
        free_port(),
        free_port()
    ));
    let mailer = Mailer::open(&config).unwrap().unwrap();
    mailer.take(&without_sound()).await;
    Courier::new(mailer.clone()).round(HOUR).await;
    assert_eq!(mailer.outbox.waiting().await.unwrap().len(), 1);
    assert_eq!(lock(&mailer.figures).trouble, None);
}

#[tokio::test]
async fn both_kinds_of_tls_need_a_known_authority_and_the_right_password() {
    for scheme in ["smtp", "smtps"] {
        let scratch = Scratch::new(&format!("mail_{scheme}"));
        let files = Authority::new("mail").issue(scratch.path(), "127.0.0.1");
        let server = Smtp::start_secure(scratch.path(), scheme, &files.cert_file, &files.key_file);
        let password = scratch.write("password", "\u{feff}sesame\r\n");
        let config = node_config(&format!(
            "registrar.domains = ['d.test']\nstorage.folder = 'unused'\n{}starttls = true\n\
             user = 'rehome'\npassword_file = {password:?}\nca_file = {:?}",
            server.section(),
            files.ca_file
        ));
        let mail = config.mail.clone().unwrap();
        let mut wrong = [mail.clone(), mail.clone()];
        wrong[0].ca_file = None;
        wrong[1].password_file = Some(scratch.write("wrong", "wrong"));
        for mail in wrong {
            let sent = send_test(mail, "ann@mail.test".into()).await;
            assert!(matches!(sent, Err(MailError::Server(_))), "{sent:?}");
        }
        assert_eq!(send_test(mail, "ann@mail.test".into()).await.unwrap(), "250 OK");
        assert_eq!(server.mails().len(), 1);
    }
}

#[tokio::test]
async fn a_failure_is_judged_by_its_stage_and_its_class() {
    let hosts = Hosts::start("mail_stages");
    for (from, to, expected) in [
        ("nobody@own.test", "ann@mail.test", "Err(Server("),
        ("zoë@own.test", "ann@mail.test", "Err(Server("),
        ("box@own.test", "nobody@mail.test", "Err(Refused("),
        ("box@own.test", "zoë@mail.test", "Err(Refused("),
        ("box@own.test", "later@mail.test", "Err(Deferred("),
        ("Büro <box@büro.test>", "ann@müller.test", "Ok("),
    ] {
        let mut mail = hosts.mailers[0].section().unwrap();
        mail.from = from.into();
        let sent = format!("{:?}", send_test(mail, to.into()).await);
        assert!(sent.starts_with(expected), "{from} to {to}: {sent}");
    }
    assert!(hosts.server.mails().concat().contains("To: ann@xn--mller-kva.test"));
}

#[tokio::test]
async fn postfix_refuses_the_sender_which_is_the_servers_trouble_until_it_is_fixed() {
    let scratch = Scratch::new("mail_postfix_sender");
    let mut server = Postfix::start(scratch.path(), "smtpd_sender_restrictions = reject");
    let config = node_config(&format!(
        "registrar.domains = ['d.test']\nusers.file = {:?}\nstorage.folder = {:?}\n{}",
        scratch.write("users.toml", USERS),
        scratch.path().join("sounds"),
        server.section()
    ));
    let mailer = Mailer::open(&config).unwrap().unwrap();
    let sound = bytes::Bytes::from_static(b"RIFF\xff\0");
    mailer.outbox.storage.put("voicemail/ann@d.test/unknown.wav", sound).await.unwrap();
    mailer.take(&without_sound()).await;
    let mut courier = Courier::new(mailer.clone());
    courier.round(HOUR).await;
    // The trouble of the server raises the alarm, and a refusal only a warning.
    let trouble = lock(&mailer.figures).trouble.clone();
    assert!(
        trouble.as_ref().is_some_and(|it| it.contains("Sender address rejected")),
        "{trouble:?}"
    );
    assert_eq!(lock(&mailer.figures).refusal, None);

    server.restart("");
    courier.round(HOUR + Duration::from_secs(60)).await;
    let figures = lock(&mailer.figures);
    assert_eq!((figures.sent, &figures.trouble), (1, &None));
}

#[tokio::test]
async fn postfix_is_at_fault_for_every_refusal_except_that_of_the_recipient() {
    let scratch = Scratch::new("mail_postfix_stages");
    for (number, (settings, expected)) in [
        ("smtpd_client_restrictions = reject", "Err(Server("),
        ("smtpd_helo_restrictions = reject", "Err(Server("),
        (
            "smtpd_sender_restrictions = check_sender_access inline:{box@own.test=DEFER}",
            "Err(Server(",
        ),
        ("smtpd_relay_restrictions = defer_unauth_destination", "Err(Server("),
        (
            "smtpd_recipient_restrictions = check_recipient_access inline:{ann@mail.test=REJECT}",
            "Err(Refused(",
        ),
    ]
    .into_iter()
    .enumerate()
    {
        let server = Postfix::start(&scratch.path().join(number.to_string()), settings);
        let text = format!(
            "registrar.domains = ['d.test']\nstorage.folder = 'unused'\n{}",
            server.section()
        );
        let mail = node_config(&text).mail.clone().unwrap();
        let sent = format!("{:?}", send_test(mail, "ann@mail.test".into()).await);
        assert!(sent.starts_with(expected), "{settings}: {sent}");
    }
}

#[test]
fn the_words_of_other_servers_say_whether_every_mail_is_refused() {
    use smtp::Stage::{Content, Recipient};
    let (from, to) = ("box@own.test".parse().unwrap(), "ann@mail.test".parse().unwrap());
    let envelope = lettre::address::Envelope::new(Some(from), vec![to]).unwrap();
    for (reply, stage, expected) in [
        ("450 4.1.8 Domain of sender does not resolve", Recipient, true),
        ("550 5.7.1 Not allowed", Recipient, true),
        ("550 5.7.1 <ann@mail.test> is not allowed", Recipient, false),
        ("550 5.1.1 No such user", Recipient, false),
        ("450 4.2.0 <box@own.test>: Sender address rejected: Greylisted", Recipient, false),
        ("554 5.7.1 This looks like spam", Content, false),
        ("554 The address Box@own.test is not verified", Content, true),
    ] {
        assert_eq!(smtp::refuses_every_mail(reply, stage, &envelope), expected, "{reply}");
    }
}

#[tokio::test]
async fn a_self_signed_server_is_trusted_only_by_its_very_certificate() {
    let scratch = Scratch::new("mail_self_signed");
    let [(own, key), (other, _)] = ["own", "other"].map(|name| {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut fields = rcgen::CertificateParams::default();
        fields.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let certificate = scratch.write(name, fields.self_signed(&key).unwrap().pem());
        (certificate, scratch.write(&format!("{name}.key"), key.serialize_pem()))
    });
    let server = Smtp::start_secure(scratch.path(), "smtp", &own, &key);
    let password = scratch.write("password", "sesame");
    for (ca_file, is_trusted) in [(other, false), (own, true)] {
        let config = node_config(&format!(
            "registrar.domains = ['d.test']\nstorage.folder = 'unused'\n{}starttls = true\n\
             user = 'rehome'\npassword_file = {password:?}\nca_file = {ca_file:?}",
            server.section(),
        ));
        let sent = send_test(config.mail.clone().unwrap(), "ann@mail.test".into()).await;
        assert_eq!(sent.is_ok(), is_trusted, "{sent:?}");
    }
}

#[tokio::test]
async fn a_mail_that_waits_does_not_go_to_the_next_user_of_its_mailbox() {
    let scratch = Scratch::new("mail_successor");
    let server = Smtp::start(scratch.path());
    let text = node_config::fixtures::node_text(&format!(
        "admin = {{ listen = '127.0.0.1:8080', token = 'operator' }}\n\
         registrar.domains = ['d.test']\nusers.file = {:?}\nstorage.folder = {:?}\n{}",
        scratch.write("users.toml", USERS),
        scratch.path().join("sounds"),
        server.section()
    ));
    let text = text.replace("'data'", &format!("{:?}", scratch.path()));
    let (config, _) = node_config::parse("office.toml", &text, None).unwrap();
    node_stores::offices::Offices::open_to_serve(&config).unwrap();
    let mailer = Mailer::open(&config).unwrap().unwrap();
    let sound = bytes::Bytes::from_static(b"RIFF\xff\0");
    mailer.outbox.storage.put("voicemail/ann@d.test/unknown.wav", sound).await.unwrap();
    mailer.take(&CallEvent { at_ms: wall_time().0 - 1_000, ..without_sound() }).await;
    assert_eq!(mailer.outbox.waiting().await.unwrap().len(), 1);

    node_stores::users::Manager::of(&config).unwrap().remove("ann").unwrap();
    scratch.write("users.toml", USERS);
    Courier::new(mailer.clone()).round(HOUR).await;
    assert!(server.mails().is_empty() && mailer.outbox.waiting().await.unwrap().is_empty());
}
