//! Tests of `[tls]`, of token files and of the warnings about unencrypted links. No shipped
//! configuration may relay calls for strangers or leave the admin API open.

use super::*;

fn warnings(text: &str) -> String {
    let (_, warnings) = parse("site.toml", text, None).unwrap();
    warnings.iter().map(|warning| format!("{}\n", warning.what)).collect()
}

#[test]
fn what_leaves_the_machine_in_the_clear_is_told_until_it_is_closed() {
    let scratch = Scratch::new("closed");
    let CertificateFiles { cert_file, key_file, ca_file } =
        Authority::new("ca").issue(scratch.path(), "site1.rehome");
    let database = "[database]\nurl = \"postgres://rehome@10.0.0.1/calls\"\n";
    let open = (shared() + "token = \"t\"\n" + ETCD + database).replace("127.0.0.1", "10.0.0.1");
    check_golden("closed_not", &open, None);
    let local = open.replace("10.0.0.", "127.0.0.");
    assert!(!warnings(&local).contains("not encrypted"), "{}", warnings(&local));
    let closed = open.replace("http:", "https:").replace("/calls", "/calls?sslmode=require")
        + &format!(
            "[tls]\ncert_file = {cert_file:?}\nkey_file = {key_file:?}\nca_file = {ca_file:?}\n"
        );
    let said = warnings(&closed);
    assert!(!said.contains("not encrypted") && said.contains("add `IP:10.0.0.1`"), "{said}");
    check_golden("closed_misnamed", &closed.replace("id = 1", "id = 2"), None);
}

#[test]
fn a_token_file_holds_one_token_of_its_own() {
    let scratch = Scratch::new("tokens");
    let with = |keys: &[(&str, &str)]| {
        let line = |(key, content): &(&str, &str)| {
            let file = scratch.path().join(key);
            std::fs::write(&file, content).unwrap();
            format!("{key}_file = {file:?}\n")
        };
        parse("site.toml", &(whole() + &keys.iter().map(line).collect::<String>()), None)
    };
    let admin = with(&[("token", "a\r\n"), ("look_token", "b")]).unwrap().0.admin.clone().unwrap();
    assert_eq!((admin.token.unwrap().0, admin.look_token.unwrap().0), ("a".into(), "b".into()));
    assert!(with(&[("look_token", "b")]).is_ok(), "the default token administers");
    for (keys, said) in [
        (&[("token", "\n")][..], "holds no token"),
        (&[("token", "a\nb")], "holds no token"),
        (&[("token", "a"), ("operate_token", "a")], "the same token"),
    ] {
        let mistakes = with(keys).unwrap_err();
        assert!(mistakes.len() == 1 && mistakes[0].what.contains(said), "{mistakes:?}");
    }
}

#[test]
fn no_shipped_file_is_an_open_relay_or_opens_the_admin_api() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let folders = ["docs/operating/examples", "deploy/debian", "sdk/python/examples"];
    let files = folders.iter().flat_map(|folder| std::fs::read_dir(root.join(folder)).unwrap());
    let mut relays = 0;
    for path in files.map(|entry| entry.unwrap().path()) {
        if path.extension().is_none_or(|extension| extension != "toml") {
            continue;
        }
        let file: toml::Table = std::fs::read_to_string(&path).unwrap().parse().unwrap();
        let key = |table: &str, key: &str| file.get(table).and_then(|table| table.get(key));
        let knows_callers = file.contains_key("users")
            || file.contains_key("user")
            || key("admission", "peers_only").and_then(toml::Value::as_bool) == Some(true);
        relays += usize::from(file.contains_key("b2bua"));
        assert!(knows_callers || !file.contains_key("b2bua"), "{path:?} serves strangers");
        let admin = key("admin", "listen").and_then(toml::Value::as_str);
        assert!(admin.is_none_or(|address| address.starts_with("127.")), "{path:?}");
    }
    assert!(relays >= 10, "{relays}");
}

#[test]
fn an_empty_token_is_a_mistake_and_a_short_one_over_plain_http_is_a_flaw() {
    let with = |token: &str| {
        let admin = format!("[admin]\nlisten = '0.0.0.0:8080'\ntoken = '{token}'");
        node_text(&format!("b2bua.next_hop = '127.0.0.1:5080'\n{admin}"))
    };
    for token in ["", " "] {
        assert_mistake(&with(token), 6, "the token is empty");
    }
    let is_flawed = |text: &str| {
        let (_, warnings) = parse("site.toml", text, None).unwrap();
        warnings.iter().any(|it| it.what.contains("guessed") && it.remedy.is_some())
    };
    assert!(is_flawed(&with("a")));
    assert!(!is_flawed(&with(SECRET)));
    assert!(!is_flawed(&with("a").replace("0.0.0.0", "127.0.0.1")));
}

#[test]
fn a_secret_without_quotes_is_not_repeated() {
    let file = crate::sections::users::entries::UsersFile {
        path: "users.toml".into(),
        is_configuration: false,
    };
    for value in ["4711471147", "4711.5", "471147114711471147114711", "x4711", "[4711]"] {
        let user = format!("[[user]]\nname = 'a'\npassword = {value}");
        let admin = node_text(&format!("admin = {{ listen = '127.0.0.1:1', token = {value} }}"));
        for mistakes in [file.entries(&user).unwrap_err(), parse("f", &admin, None).unwrap_err()] {
            assert!(!format!("{mistakes:?}").contains("4711"), "{mistakes:?}");
            assert!(mistakes.iter().any(|it| it.line == 3), "{mistakes:?}");
        }
    }
}

#[test]
fn a_password_in_the_place_of_its_file_is_not_repeated() {
    for value in ["4711", "'4711'"] {
        let trunk = format!("trunk = [{{ name = 'a', domain = 'a.test', password = {value} }}]");
        let mistakes = format!("{:?}", parse("f", &node_text(&trunk), None).unwrap_err());
        assert!(mistakes.contains("did you mean `password_file`"), "{mistakes}");
        assert!(!mistakes.contains("4711"), "{mistakes}");
    }
}
