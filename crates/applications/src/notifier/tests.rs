//! Who gets which resource.

use super::*;

/// The sender, the method, the Event, the Request-URI, and the name of the resource or the status.
const CASES: &str = "\
    user      SUBSCRIBE presence         %62ob@D.test:5060  bob@d.test
    user      SUBSCRIBE dialog;id=1      bob@192.0.2.1      bob@d.test
    user      SUBSCRIBE dialog           bob@e.test         403
    user      SUBSCRIBE presence         bob@elsewhere      404
    user      SUBSCRIBE presence         d.test             404
    user      SUBSCRIBE presence.winfo   al@d.test          489
    user      SUBSCRIBE message-summary  *97@d.test         al@d.test
    user      SUBSCRIBE message-summary  bob@d.test         403
    user      SUBSCRIBE message-summary  al@e.test          403
    user      SUBSCRIBE reg              bob@d.test         403
    user      SUBSCRIBE update           reg%3Abob@d.test   reg:bob
    user      SUBSCRIBE ua-profile;profile-type=user    bob@d.test     403
    user      SUBSCRIBE ua-profile;profile-type=device  MAC%3A1@d.test al@d.test,mac:1
    user      SUBSCRIBE ua-profile;profile-type=device  mac@e.test     403
    user      SUBSCRIBE ua-profile;profile-type=local-network _sipuaconfig.d.test d.test
    user      SUBSCRIBE ua-profile;profile-type=local-network _sipuaconfig.e.test 403
    user      PUBLISH   presence         al@d.test          al@d.test
    user      PUBLISH   presence         bob@d.test         403
    user      PUBLISH   update           al@d.test          403
    user      NOTIFY    message-summary  al@d.test          403
    user+mail SUBSCRIBE reg              bob@d.test         403
    mail      SUBSCRIBE reg              bob@e.test         bob@e.test
    mail      NOTIFY    message-summary  bob@192.0.2.1      bob@d.test
    mail      PUBLISH   dialog           bob@d.test         403
    trunk     SUBSCRIBE message-summary  al@d.test          403
    trunk     PUBLISH   presence         al@d.test          403
    stranger  SUBSCRIBE presence         al@d.test          403
    stranger  SUBSCRIBE update           box@anywhere       box
    stranger  SUBSCRIBE update           a%0Ab@anywhere     404
    stranger  PUBLISH   update           al@d.test          403";

#[test]
fn everybody_gets_what_is_theirs_and_no_more() {
    let notifier = Notifier {
        packages: crate::packages::all().iter().map(|it| it.name().into()).collect(),
        open: vec![UPDATE.into()],
        trusted: vec!["mail".into()],
        domains: vec!["d.test".into(), "e.test".into()],
        host: "192.0.2.1".into(),
        voicemail: Some("*97".into()),
    };
    let long = format!("user SUBSCRIBE dialog {}@d.test 414", "a".repeat(NAME_BYTES_MAX));
    for case in CASES.lines().chain([&*long]) {
        let words: Vec<_> = case.split_whitespace().collect();
        let mut request = Request::default();
        request.caller.uri = "sip:al@d.test".into();
        request.caller.proven = words[0].contains("user");
        let peer = ["mail", "trunk"].into_iter().find(|peer| words[0].contains(peer));
        request.caller.peer = peer.map(str::to_owned);
        (request.method, request.uri) = (words[1].into(), format!("sip:{}", words[3]));
        request.headers.push(("Event".into(), words[2].into()));
        match notifier.resource(&request) {
            Ok(name) => assert_eq!(name, [package_of(&request), words[4]].join(":"), "{case}"),
            Err(refusal) => assert_eq!(refusal.status.to_string(), words[4], "{case}"),
        }
    }
}
