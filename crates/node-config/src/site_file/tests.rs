//! The parts of the shipped site file, and what is said when it is changed for the worse.

use super::*;
use crate::secrets::Secret;

const EXAMPLE: &str = "/../../docs/operating/examples/site.toml";

/// The example with these replacements, and without files of its own.
fn example(changes: &[(&str, &str)]) -> Source {
    let text = std::fs::read_to_string([env!("CARGO_MANIFEST_DIR"), EXAMPLE].concat()).unwrap();
    let secret = format!("secret = '{}'", "0f".repeat(32));
    let text = text.replace("secret_file = \"secret.hex\"", &secret);
    let text = changes.iter().fold(text, |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replacen(old, new, 1)
    });
    let path = std::path::PathBuf::from("site.toml");
    Source { own: path.clone(), path, text: Secret(text), ..Source::default() }
}

/// Its one mistake says `what`, at the line that has `at`.
fn refuses(changes: &[(&str, &str)], at: &str, what: &str) {
    let source = example(changes);
    let mistakes = source.examine_site(None).unwrap_err();
    let [mistake] = &mistakes[..] else { panic!("{mistakes:#?}") };
    let line = source.text.0.lines().nth(mistake.line - 1).unwrap();
    assert!(line.contains(at) && mistake.to_string().contains(what), "{line}\n{mistake}");
}

#[test]
fn the_processes_find_each_other() {
    let parts = example(&[]).examine_site(None).unwrap();
    let [s1, e1, _, edge] = [0, 1, 2, 3].map(|index| &parts[index].0.config);
    let tier = e1.tier.as_ref().unwrap();
    assert_eq!(
        (&*tier.name, tier.connect.0.first().copied()),
        ("e1", s1.tier.as_ref().unwrap().listen)
    );
    let (balancer, sip) = (edge.balancer.as_ref().unwrap(), e1.sip.as_ref().unwrap());
    assert_eq!(sip.edge.as_ref().unwrap().balancers, [balancer.inner]);
    assert_eq!((balancer.site[0].id, balancer.site[0].engines.len()), (1, 2));
}

#[test]
fn a_process_overrides_its_role_and_that_the_top() {
    let source = example(&[
        ("[each.engine]", "[each.engine]\nlimits = { calls_max = 2, turns_max = 2 }\n"),
        ("[process.e2]", "[process.e2]\nlimits.turns_max = 3"),
    ]);
    let parts = source.outline().processes;
    let limits = |it: &Process| (it.config.limits.calls_max.unwrap(), it.config.limits.turns_max);
    let expected = [(100_000, None), (2, Some(2)), (2, Some(3)), (100_000, None)];
    assert_eq!(parts.iter().map(limits).collect::<Vec<_>>(), expected);
}

#[test]
fn mistakes_have_their_lines_and_are_told_once() {
    refuses(&[("next_hop", "next_hops")], "next_hops", "(s1, e1, e2, edge)");
    refuses(&[("\"127.0.9.1:5060\"  ", "\"nowhere\"  ")], "nowhere", "port (e1, e2)");
    refuses(&[("each.engine", "each.engines")], "each.engines", "did you mean `engine`?");
    refuses(&[("\"state\"", "'State'")], "'State'", "did you mean `state`?");
    refuses(&[("id = 1", "id = '1'")], "id = ", "without quotes");
    refuses(&[("process.e2", "process.'../e2'")], "../e2", "no name of a process");
    refuses(&[("[process.e2]", "[[process.e2]]")], "process.e2", "single brackets");
    refuses(&[("[process.e2]", "[process.e2]\nuser = []")], "user =", "at the top");
    let wrong = example(&[]).examine_site(Some("e3")).unwrap_err();
    assert!(wrong[0].what.contains("no [process.e3]"), "{wrong:?}");
    let unnamed = crate::load_source(example(&[])).unwrap_err();
    assert_eq!(unnamed[0].remedy, "add --name with one of: s1, e1, e2, edge");
}

#[test]
fn processes_must_agree() {
    let e2 = |more: &'static str| [("[process.e2]", more)];
    let clash = ("127.0.1.1:8082", "127.0.1.1:9000");
    refuses(&[clash], "admin.listen", "of e2 is used by `tier.listen` of s1");
    let elsewhere = example(&[clash, e2("[process.e2]\nhost = 'b'")[0]]);
    assert_eq!(elsewhere.outline().mistakes, []);
    refuses(&e2("[process.e2]\ntier.connect = '127.0.0.1:1'"), "connect", "to no state process");
    refuses(&e2("[process.e2]\nsip.edge.balancers = ['127.0.0.1:1']"), "balancers", "would drop");
    let only_e1 = "balancer.site = [{ id = 1, engines = ['127.0.1.1:6061'] }]\nbalancer.inner";
    refuses(&[("balancer.inner", only_e1)], "6062", "does not send to e2");
    let file = "[each.engine]\naccounting.file = 'calls'\n";
    refuses(&[("[each.engine]", file)], "accounting", "e2 and e1 have one `accounting.file`");
    let s2 = "[process.s2]\nrole = 'state' # two\nsite.data_dir = 's2'\n\
              tier.listen = '127.0.1.2:9000'\n[process.e1]";
    refuses(&[("[process.e1]", s2)], "# two", "s2 and s1 would not share the calls");
    let other = example(&e2("[process.e2]\nsite.id = 2")).outline().mistakes;
    assert!(other.iter().any(|it| it.what == "e2 and s1 differ in `site.id`"), "{other:?}");
}

#[test]
fn each_process_has_its_own_name_in_snmp() {
    let parts = example(&[("[b2bua]", "[snmp]\n[b2bua]")]).examine_site(None).unwrap();
    for (Process { name, config, .. }, _) in &parts {
        assert_eq!(config.snmp.as_ref().unwrap().name_in(config), *name);
    }
}

#[test]
fn a_process_is_asked_over_tls_where_it_takes_nothing_else() {
    for (listen, more, scheme) in [
        ("10.0.1.1:8080", "", "https"),
        ("10.0.1.1:8080", "allow_plain = true", "http"),
        ("127.0.1.1:8080", "", "http"),
        ("127.0.1.1:8080", "admin_mutual = true", "https"),
    ] {
        let tls = format!("[tls]\ncert_file = 'c'\nkey_file = 'k'\nca_file = 'a'\n{more}\n[b2bua]");
        let source = example(&[("[b2bua]", tls.as_str()), ("127.0.1.1:8080", listen)]);
        let (url, _) = source.admin_of(&source.outline().processes[0]).unwrap();
        assert_eq!(url, format!("{scheme}://{listen}"));
    }
}

#[test]
fn engines_have_the_level_of_protection_of_their_state_process() {
    let sites = "[sites]\nlisten = '127.0.1.1:9100'\nbackup_to = 2\nprotection = 'acknowledged'\n\
                 peer = [{ id = 2, address = '127.0.2.1:9100' }]\n[process.s1]";
    let parts = example(&[("[process.s1]", sites)]).examine_site(None).unwrap();
    assert!(crate::cores::replica(&parts[0].0.config, 1, None).pace.awaits_backup);
    assert!(parts[1..3].iter().all(|(it, _)| crate::cores::protection(&it.config).is_acknowledged));
    let untyped = sites.replace("'acknowledged'", "true");
    refuses(&[("[process.s1]", &untyped)], "protection = true", "`steady` or `acknowledged`");
    let own = ("[process.e2]", "[process.e2]\nsites.protection = 'steady'");
    refuses(&[("[process.s1]", sites), own], "'steady'", "differ in `sites.protection`");
}
