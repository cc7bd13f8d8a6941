//! Which differences count at once, and how they are shown.

use admin_api::ConfigDifference;

use super::values::Values;
use super::*;
use crate::secrets::Secret;
use crate::source::Source;

fn config(more: &str) -> Config {
    let text = format!(
        "site = {{ id = 1, data_dir = 'none', secret = '{}' }}\n\
         sip = {{ listen = '127.0.0.1:5060', advertise = '127.0.0.1:5060' }}\n\
         registrar = {{ domains = ['example.com'] }}\n{more}",
        "0f".repeat(32)
    );
    crate::load_source(Source { text: Secret(text), ..Source::default() }).unwrap().0
}

/// Each key, with `!` if it needs a restart.
fn keys(differences: &[ConfigDifference]) -> Vec<String> {
    let mark = |it: &ConfigDifference| if it.needs_restart { "!" } else { "" };
    differences.iter().map(|it| format!("{}{}:{}", mark(it), it.key, it.line)).collect()
}

#[test]
fn what_needs_a_restart_is_not_taken_and_is_told_again() {
    let running = config("[limits]\ncalls_max = 5\n[admission]\nwait_s = 9\n");
    let new = config("[limits]\ndrain_s = 1\n[admission]\nwait_s = 8\npeers_only = true\n");
    let (differences, values) = Values::of(&running).compare(&running, &new);
    let cold = ["!admission.wait_s:7", "!limits.drain_s:5"];
    let all = ["admission.peers_only:8", cold[0], "limits.calls_max:4", cold[1]];
    assert_eq!(keys(&differences), all);
    let next = merged(&running, &new);
    let admission = next.admission.as_ref().unwrap();
    assert_eq!((admission.wait_s, admission.peers_only), (9, Some(true)));
    assert_eq!((next.limits.calls_max, next.limits.drain_s), (None, None));
    assert_eq!(keys(&values.compare(&next, &new).0), cold);
}

#[test]
fn a_new_user_moves_no_other_and_no_password_is_shown() {
    let user = |name: &str| format!("[[user]]\nname = '{name}'\npassword = 'hidden'\n");
    let (running, new) = (config(&user("bob")), config(&(user("ann") + &user("bob"))));
    let (differences, _) = Values::of(&running).compare(&running, &new);
    assert_eq!(keys(&differences), ["user.ann.name:5", "user.ann.password:6"]);
    assert!(!format!("{differences:?}").contains("hidden"));
}

#[test]
fn a_route_waits_for_the_passwords_that_guard_it() {
    let running = config("");
    let new = config("[b2bua]\nnext_hop = '127.0.0.2:5060'\n[[user]]\nname = 'ann'\n");
    let (differences, _) = Values::of(&running).compare(&running, &new);
    assert_eq!(keys(&differences), ["!b2bua.next_hop:5", "!user.ann.name:7"]);
    assert!(merged(&running, &new).b2bua.is_none());
}

#[test]
fn only_a_trunk_that_has_changed_registers_anew() {
    let trunks = |more: &str| {
        let trunk = |name: &str| format!("[[trunk]]\nname = '{name}'\ndomain = '{name}.example'\n");
        config(&[trunk("one"), trunk("two"), more.into()].concat())
    };
    let (running, found) = (trunks(""), std::net::IpAddr::from([192, 0, 2, 1]));
    running.trunk[1].carrier.note(vocab::Instant::default(), [found].into_iter());
    let next = merged(&running, &trunks("calls_max = 3\n"));
    let is_kept = |at: usize| Arc::ptr_eq(&running.trunk[at].carrier, &next.trunk[at].carrier);
    assert_eq!([is_kept(0), is_kept(1)], [true, false]);
    assert_eq!(next.trunk[1].carrier.addresses(), [found], "its calls still come in");
}

#[test]
fn a_renamed_peer_is_signed_for_and_verified_at_once() {
    let naming = |peer: &str| {
        let text = format!(
            "sign = {{ to = ['{peer}'], cert_file = 'c', key_file = 'k' }}\n\
             verify = {{ from = ['{peer}'], authorities_file = 'a' }}"
        );
        let mut config = config("");
        config.0.stir_shaken = Some(toml::from_str(&text).unwrap());
        config
    };
    let (running, new) = (naming("old"), naming("new"));
    let next = merged(&running, &new).stir_shaken.clone().unwrap();
    assert_eq!(next.sign.unwrap().to, ["new"]);
    assert_eq!(next.verify.unwrap().from, ["new"]);
    let key = ["stir_shaken", "sign", "to"];
    assert!(is_live(&running, &new, &key));
    assert!(!is_live(&config(""), &new, &key), "a signer is made only at the start");
}

#[test]
fn the_pin_of_a_conference_is_not_shown() {
    let with = |pin: &str| {
        let text = Secret(format!("[[conference]]\nnumber = '9'\npin = '{pin}'\n"));
        Config(Resolved { source: Source { text, ..Source::default() }, ..config("").0 })
    };
    let (running, new) = (with("471100"), with("471199"));
    let (differences, _) = Values::of(&running).compare(&running, &new);
    assert_eq!(differences.len(), 1);
    assert!(!format!("{differences:?}").contains("4711"));
}

#[test]
fn a_queue_changes_at_once_and_its_application_outlasts_the_last_one() {
    let office = "user = [{ name = 'ann' }, { name = 'bob' }]\n\
                  media.relays = [{ name = 'one', control = '127.0.0.1:2223', \
                  http = '127.0.0.1:2225' }]\n";
    let queue =
        |agent| config(&format!("{office}[[call_queue]]\nnumber = '7'\nagents = ['{agent}']"));
    let running = queue("ann");
    for (new, agents) in [(queue("bob"), &["bob"][..]), (config(office), &[])] {
        let (differences, _) = Values::of(&running).compare(&running, &new);
        assert!(!differences[0].needs_restart);
        let next = merged(&running, &new);
        assert!(next.call_queue.iter().flat_map(|it| &it.agents).eq(agents));
        let setting = crate::cores::setting_of(&next.office(), &Default::default());
        assert!(setting.chain.iter().chain(&setting.retired).any(|it| it.name == "rehome.queue"));
    }
}

#[test]
fn voicemail_and_applications_wait_only_for_what_needs_a_restart() {
    let office = "user = [{ name = 'ann' }]\n\
                  media.relays = [{ name = 'one', control = '127.0.0.1:2223', \
                  http = '127.0.0.1:2225', tap = '127.0.0.1:2227' }]\n";
    let with_storage = format!("{office}storage.folder = '/var/empty/sounds'\n");
    let new = config(&format!(
        "{with_storage}voicemail.wait_s = 9\napplication.crm.url = 'http://127.0.0.1:9/'\n"
    ));
    for (running, is_taken) in [(config(office), false), (config(&with_storage), true)] {
        let (differences, _) = Values::of(&running).compare(&running, &new);
        assert!(differences.iter().all(|it| it.needs_restart != is_taken), "{differences:?}");
        let next = merged(&running, &new);
        assert_eq!(next.voicemail.is_some(), is_taken);
        assert_eq!(next.installed.taking_calls() == ["crm"], is_taken);
    }
}

/// The service of a host compares a file with that of the start, so it would restart nothing here.
#[test]
fn routes_that_have_come_without_a_restart_go_without_one() {
    let started = config("");
    let running = merged(&started, &config("b2bua.next_hop = '127.0.0.2:5060'"));
    assert!(running.b2bua.is_some());
    assert!(merged(&running, &started).b2bua.is_none());
}
