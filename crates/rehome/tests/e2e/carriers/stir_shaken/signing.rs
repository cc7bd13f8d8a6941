//! What Rehome signs is verified by secsipidx.

use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use sip_message::Request;
use user_agent::Dialog;

use super::super::talk::{self, header};
use super::{ANY_NUMBER, Between, issue, secsipidx, text};
use crate::harness::agent::Agent;
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::stage::Stage;

const PASSWORD: &str = "long enough to be one";
const CALLEE: &str = "sip:+13035550100@office.test";

fn holds(identity: &str, files: &CertificateFiles) -> bool {
    let arguments = ["-check", "-expire", "600", "-identity", identity, "-p"];
    secsipidx(&[&arguments[..], &[text(&files.cert_file)]].concat()).is_some()
}

fn claims(identity: &str) -> Value {
    let claims = URL_SAFE_NO_PAD.decode(identity.split('.').nth(1).expect("it is signed"));
    serde_json::from_slice(&claims.expect("base64url")).expect("JSON")
}

/// The Identity of a call that the PBX makes with this number.
fn from_pbx(rig: &mut Between, number: &str, more: &[(&str, &str)]) -> String {
    let mut dialog = Dialog::outgoing(&mut rig.pbx, &format!("sip:{number}@pbx.test"), CALLEE);
    let invite = talk::call([&mut rig.pbx, &mut rig.carrier], &mut dialog, more);
    let invite = invite.expect("the carrier answers");
    assert_eq!(header(&invite.headers, "Rehome-Identity"), "");
    header(&invite.headers, "Identity")
}

/// Alice proves her password, and brings a signature of her own along.
fn from_alice(stage: &Stage, rig: &mut Between) -> Request {
    let mut alice = Agent::new("alice", stage.address(), rig.sip);
    let mut dialog = Dialog::outgoing(&mut alice, "sip:alice@office.test", CALLEE);
    let refusal = talk::call([&mut alice, &mut rig.carrier], &mut dialog, &[]).expect_err("a 407");
    let challenge = refusal.headers.get(&sip_message::HeaderName::ProxyAuthenticate);
    let challenge = String::from_utf8_lossy(challenge.expect("a challenge"));
    let proof = admission::answer(&challenge, "alice", PASSWORD, "INVITE", CALLEE, 1);
    let proof = proof.expect("it is Digest");
    let more = [("Proxy-Authorization", &*proof), ("Identity", "a.b.c;ppt=shaken")];
    talk::call([&mut alice, &mut rig.carrier], &mut dialog, &more).expect("the carrier answers")
}

#[test]
fn a_call_signed_here_is_verified_by_secsipidx_and_one_with_a_changed_number_is_not() {
    let stage = Stage::new("stir_signing");
    let authority = Authority::new("sti");
    let [own, first, second] =
        ["own", "first", "second"].map(|name| issue(&authority, stage.folder(), name, ANY_NUMBER));
    std::fs::copy(&first.cert_file, &own.cert_file).expect("the folder is writable");
    std::fs::copy(&first.key_file, &own.key_file).expect("the folder is writable");
    let url = stage.write("url", "https://repository.invalid/first.pem\n");
    let more = format!(
        "[registrar]\ndomains = ['office.test']\n[users]\nhome_prefixes = ['+1']\n\
         [[user]]\nname = 'alice'\npassword = '{PASSWORD}'\n\
         [accounting]\nfile = {:?}\n[stir_shaken]\nnational = {{ '' = '+1' }}\n\
         [stir_shaken.sign]\nto = ['carrier']\ncert_file = {:?}\nkey_file = {:?}\n\
         url_file = {url:?}\ncustomers = {{ pbx = ['+1202555'] }}\n",
        stage.path("calls.jsonl"),
        own.cert_file,
        own.key_file
    );
    let mut rig = Between::start(&stage, "site", &more);

    // The trunk has made a number of her name, and that number is signed.
    let invite = from_alice(&stage, &mut rig);
    let identity = header(&invite.headers, "Identity");
    assert!(holds(&identity, &first) && !holds(&identity, &second), "{identity}");
    assert!(header(&invite.headers, "Date").ends_with(" GMT"));
    let mut signed = claims(&identity);
    let expected = json!(["A", { "tn": "12025550101" }, { "tn": ["13035550100"] }]);
    assert_eq!(json!([signed["attest"], signed["orig"], signed["dest"]]), expected);
    let origid = signed["origid"].as_str().expect("a text").replace('-', "");
    let id = talk::records(&stage, 1)[0]["id"].clone();
    assert!(id.as_str().is_some_and(|id| id.starts_with(&origid[..12])), "{id} {origid}");
    let part = |claims: &Value| URL_SAFE_NO_PAD.encode(claims.to_string());
    let before = part(&signed);
    signed["orig"]["tn"] = "12025550102".into();
    assert!(
        identity.contains(&before) && !holds(&identity.replace(&before, &part(&signed)), &first)
    );

    for (number, attest, orig) in
        [("2025550155", "A", "12025550155"), ("+14155550100", "B", "14155550100")]
    {
        let identity = from_pbx(&mut rig, number, &[]);
        let signed = claims(&identity);
        assert!(holds(&identity, &first), "{identity}");
        assert_eq!(json!([signed["attest"], signed["orig"]["tn"]]), json!([attest, orig]));
    }
    assert_eq!(from_pbx(&mut rig, "reception", &[]), "");
    assert_eq!(from_pbx(&mut rig, "+12025550101", &[("Identity", &identity)]), identity);
    // The PBX is not in `to`.
    let from = "sip:+13035550100@carrier.test";
    let mut dialog = Dialog::outgoing(&mut rig.carrier, from, "sip:+12025550155@pbx.test");
    let invite =
        talk::call([&mut rig.carrier, &mut rig.pbx], &mut dialog, &[]).expect("it answers");
    assert_eq!(["Identity", "Rehome-Identity"].map(|it| header(&invite.headers, it)), ["", ""]);

    // While the new certificate lies beside the old key, the old pair signs.
    std::fs::copy(&second.cert_file, &own.cert_file).expect("the folder is writable");
    assert!(holds(&from_pbx(&mut rig, "+12025550155", &[]), &first));
    // The new key is in the other form, which `openssl ecparam -genkey` writes.
    let convert = ["ec", "-in", text(&second.key_file), "-out", text(&own.key_file)];
    assert!(Command::new("openssl").args(convert).output().expect("it runs").status.success());
    stage.write("url", "https://repository.invalid/second.pem");
    let renewed = from_pbx(&mut rig, "+12025550155", &[]);
    assert!(holds(&renewed, &second) && renewed.contains("/second.pem>"), "{renewed}");
    let counted = ["signed_a", "signed_b", "signed_by_peer", "unsigned_no_number"];
    assert_eq!(counted.map(|name| rig.counted(name)), [4, 1, 1, 1]);
    stage.say("secsipidx verified 5 signed calls, and refused one with a changed number");
}
