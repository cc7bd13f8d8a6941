//! Changes of trunks in real files.

use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use test_support::scratch::Scratch;

use super::*;
use crate::admin::reload::trunks;

const HEAD: &str = r#"# The office.
site.id = 1
site.data_dir = "data"
site.secret = "5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a"
sip = { listen = "127.0.0.1:5060", advertise = "127.0.0.1:5060" }
admission = { peers_only = true }
b2bua = { next_hop = "first" }
"#;
const TRUNKS: &str = r#"
# Our carriers.
[[trunk]]
name = "second"
domain = '127.0.0.3:5060'  # since May
numbers."c@d.example" = "+493"

[[trunk.to]]
at = "127.0.0.4:5060"
weight = 2

# The usual one.
[[trunk]]
name = "first"
# Ask them before you change it.
domain = "127.0.0.2:5060"  # contract 7
user = 'acme'

[trunk.numbers]
"a@d.example" = "+491"  # reception
"b@d.example" = "+492"
"#;

struct Office(Scratch, Source);

impl Office {
    fn new(name: &str, text: &str) -> Self {
        let scratch = Scratch::new(name);
        let path = scratch.write("office.toml", text);
        Self(scratch, Source::read(&path).unwrap())
    }

    fn open(&self) -> ConfigFile {
        ConfigFile::open(&self.1, None).unwrap()
    }

    /// A null removes the trunk.
    fn put(&self, name: &str, order: Value, is_preview: bool) -> Result<TrunkChange, String> {
        let (file, order) = (self.open(), serde_json::from_value::<Option<_>>(order).unwrap());
        let planned = trunks::edit(&file, name, order.as_ref()).and_then(|it| file.plan(&[it]));
        let mut plan = planned.map_err(|refusal| refusal.error)?;
        plan.change.changes = trunks::changes(&file, name, order.as_ref());
        Ok(if is_preview { plan.change } else { file.write(plan).unwrap() })
    }

    fn text(&self) -> String {
        fs::read_to_string(&self.1.path).unwrap()
    }

    fn files(&self) -> usize {
        fs::read_dir(self.0.path()).unwrap().count()
    }
}

#[test]
fn a_change_touches_only_its_own_lines() {
    for end in ["\n", "\r\n"] {
        let text = [HEAD, TRUNKS].concat().replace('\n', end);
        let office = Office::new("trunk-lines", &text);
        let numbers = json!({ "a@d.example": "+499" });
        let settings = json!({ "domain": "127.0.0.6:5060", "user": "acme", "numbers": numbers });
        let order = json!({ "settings": settings });
        let previewed = office.put("first", order.clone(), true).unwrap();
        assert_eq!((office.text(), office.files()), (text.clone(), 1));
        let keys: Vec<_> = previewed.changes.iter().map(|change| change.key.as_str()).collect();
        assert_eq!(keys, ["domain", "numbers"]);
        assert_eq!(
            office.put("first", order, false),
            Ok(TrunkChange { written: true, ..previewed })
        );
        let text = text.replace("\"127.0.0.2:5060\"", "\"127.0.0.6:5060\"").replace("+491", "+499");
        let text = text.replace(&format!("\"b@d.example\" = \"+492\"{end}"), "");
        assert_eq!(office.text(), text);

        office.put("second", Value::Null, false).unwrap();
        let (from, to) = (text.find("[[trunk]]").unwrap(), text.find("# The usual").unwrap());
        assert_eq!(office.text(), [&text[..from], end, &text[to..]].concat());
    }
}

#[test]
fn a_password_is_kept_in_a_private_file_and_never_shown() {
    let inline = "trunk = [{ name = \"first\", domain = \"127.0.0.2:5060\" }]  # ours\n";
    for trunks in [TRUNKS, inline] {
        let office = Office::new("trunk-password", &[HEAD, trunks].concat());
        let settings = json!({ "domain": "127.0.0.5:5060", "user": "u\"]", "register": true });
        let order = json!({ "settings": settings, "password": "se cret" });
        let added = office.put("third", order, false).unwrap();
        let listed = trunks::listed(&office.open()).pop().unwrap();
        assert_eq!((listed.has_password, json!(listed.settings)), (true, settings));
        assert!(!format!("{added:?}{}", office.text()).contains("se cret"));
        let file = office.0.path().join("office.toml.third.password");
        assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
        office.put("third", json!({ "password": "other" }), true).unwrap();
        office.put("third", json!({ "settings": { "register": null } }), false).unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), "se cret\n");
        assert!(!office.text().contains("register"));

        for changes in [4, 0] {
            assert_eq!(office.put("third", Value::Null, false).unwrap().changes.len(), changes);
        }
        assert_eq!(
            (office.text().trim_end(), office.files()),
            ([HEAD, trunks].concat().trim_end(), 1)
        );
    }
}

#[test]
fn a_mistake_is_refused_in_the_words_of_the_check_and_changes_nothing() {
    let text = [HEAD, TRUNKS].concat();
    let office = Office::new("trunk-mistakes", &text);
    let by_hand = office.open().check(text.replace("\"127.0.0.2:5060\"", "\"sip:a\"")).unwrap_err();
    let refused = office.put("first", json!({ "settings": { "domain": "sip:a" } }), false);
    assert_eq!(refused, Err(told(&by_hand)));
    let account = json!({ "domain": "127.0.0.5:5060", "user": "u" });
    for (name, order, expected) in [
        ("first", json!({ "settings": { "regster": true } }), "did you mean `register`?"),
        ("first", json!({ "settings": { "calls_max": 1.5 } }), "write a whole number"),
        ("first", json!({ "settings": { "password_file": "x" } }), "cannot be set here"),
        ("first", json!({ "password": "two\nlines" }), "a password of one line"),
        ("a/b", json!({ "settings": account, "password": "p" }), "is no name"),
        ("third", json!({}), "has no `domain`"),
    ] {
        let refused = office.put(name, order, false);
        assert!(matches!(&refused, Err(why) if why.contains(expected)), "{refused:?}");
    }
    let in_use = office.put("first", Value::Null, false);
    assert!(matches!(&in_use, Err(why) if why.contains("office.toml:7: `first`")));
    assert_eq!((office.text(), office.files()), (text, 1));

    fs::write(&office.1.path, "secret = hush\n").unwrap();
    let broken = ConfigFile::open(&office.1, None).err().unwrap().error;
    assert!(broken.contains("office.toml:1:") && !broken.contains("hush"), "{broken}");
}

#[test]
fn a_file_that_cannot_be_written_is_replaced_by_a_copy_that_the_next_start_takes() {
    let office = Office::new("trunk-copy", "");
    let data = office.0.path().join("data");
    let text = [HEAD, TRUNKS].concat().replace("\"data\"", &format!("{data:?}"));
    fs::write(&office.1.path, &text).unwrap();
    fs::set_permissions(&office.1.path, fs::Permissions::from_mode(0o440)).unwrap();
    let order = json!({ "settings": { "domain": "127.0.0.5:5060", "user": "u" }, "password": "p" });
    for (name, order) in [("third", order), ("second", Value::Null)] {
        let change = office.put(name, order, false).unwrap();
        assert!(change.warnings.last().unwrap().contains("data/applied-office.toml"), "{change:?}");
    }
    let (started, _) = node_config::load_source(office.1.own_again().unwrap()).unwrap();
    let names: Vec<_> = started.trunk.iter().map(|trunk| trunk.name.as_str()).collect();
    assert_eq!((names, office.text()), (vec!["first", "third"], text));
}
