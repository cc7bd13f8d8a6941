//! Real files, a real SQLite and a real PostgreSQL are changed and broken under a directory.

mod databases;
mod files;
mod import;
mod numbers;
mod revoked;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use node_config::sections::applications::Compiled;
use test_support::scratch::Scratch;

use super::*;

/// A folder with a configuration, in which `FOLDER` stands for the folder.
struct Office(Scratch);

impl Office {
    fn new(name: &str, users: &str) -> Self {
        let office = Self(Scratch::new(&format!("users-{name}")));
        office.configure(users);
        office
    }

    /// `users` begins at line 5.
    fn configure(&self, users: &str) {
        let text = format!(
            "site = {{ id = 1, data_dir = 'FOLDER', secret = '{}' }}\n\
             sip = {{ listen = '127.0.0.1:5060', advertise = '127.0.0.1:5060' }}\n\
             b2bua.next_hop = '127.0.0.1:5080'\n\
             registrar.domains = ['A.example', 'b.example']\n{users}\n",
            "5a".repeat(32)
        );
        self.write("office.toml", &text.replace("FOLDER", &self.0.path().to_string_lossy()));
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// In one step, since a busy machine may pause for long in the middle of a write.
    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path("new"), text).expect("the folder is writable");
        std::fs::rename(self.path("new"), self.path(name)).expect("the folder is writable");
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).expect("the file is there")
    }

    fn config(&self) -> Config {
        node_config::load(&self.path("office.toml"), None, &Compiled::default())
            .expect("it is good")
            .0
    }

    fn open(&self) -> Directory {
        Directory::open(&self.config()).expect("the files are good")
    }

    fn manager(&self) -> Manager {
        Manager::of(&self.config()).expect("there are users")
    }

    fn add(&self, user: &str) -> Result<(), String> {
        let password = || Ok(Password::Set("open sesame".into()));
        self.manager().put(user, false, Default::default(), password).map(drop)
    }

    fn change(&self, user: &str, fields: Value) -> Result<(), String> {
        let fields = serde_json::from_value(fields).expect("an object");
        self.manager().put(user, true, fields, || Ok(Password::Keep)).map(drop)
    }
}

/// What applications are told of a user of the first domain; null if they are told nothing.
fn ask(directory: &mut Directory, name: &str) -> Value {
    let uri = format!("sip:{name}@a.EXAMPLE:5060;user=phone").parse().expect("a URI");
    directory.describe(&uri).unwrap_or_default()
}

fn last_source(directory: &Directory) -> DirectoryStatus {
    directory.status().pop().expect("there is a source")
}

#[track_caller]
fn wait(mut holds: impl FnMut() -> bool) -> Duration {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(90), "waited in vain");
        std::thread::sleep(Duration::from_millis(20));
    }
    began.elapsed()
}

#[track_caller]
fn wait_for_trouble(directory: &Directory, words: &str) {
    wait(|| last_source(directory).trouble.is_some_and(|why| why.contains(words)));
}

/// What holds wherever users are kept. It leaves `u0` to `u7`.
fn adds_changes_and_removes(office: &Office, directory: &mut Directory) {
    std::thread::scope(|scope| {
        for n in 0..8 {
            scope.spawn(move || office.add(&format!("u{n}")).expect("writers take turns"));
        }
    });
    office.add("o'neil").expect("a quote is text");
    office.add("sip:o'neil@B.example").expect("it is another user");
    assert!(office.add("o'neil").is_err_and(|why| why.contains("--change")));
    assert!(office.add("x@c.example").is_err_and(|why| why.contains("not served")));
    assert!(office.change("x", json!({"ring_s": 5})).is_err_and(|why| why.contains("no user x@")));
    assert!(office.change("u0", json!({"dial": ["abroad"]})).is_err());
    let mut fields = json!({
        "forward": ["u1", "sip:a,b@c.example"], "ring": "in_order", "ring_s": 7, "relay": "nat",
        "dial": ["0044"],
    });
    office.change("o'neil", fields.clone()).expect("the user exists");
    fields["known"] = json!(true);
    wait(|| ask(directory, "o%27neil") == fields);
    assert_eq!(last_source(directory).users, 10);

    office.change("o'neil", json!({"ring_s": null})).expect("the user exists");
    fields["ring_s"] = Value::Null;
    wait(|| ask(directory, "o'neil") == fields);
    let mut manager = office.manager();
    assert_eq!(manager.has_password("o'neil", "open sesame"), Ok(true));
    assert_eq!(manager.has_password("o'neil", "open"), Ok(false));

    let rights = json!({"locked": true, "outside_minutes_per_day": 90});
    office.change("u1", rights).expect("the user exists");
    wait(|| revoked::told(directory).contains(&"u1 is locked".into()));
    let name = Name { name: "u1".into(), domain: "a.example".into() };
    let Some(engine::Input::Is(_, Some(user))) = directory.who_is(name) else { panic!("no user") };
    assert!(user.is_locked);
    assert_eq!(user.outside_minutes_per_day, Some(90));
    office.change("u1", json!({"locked": null})).expect("the user exists");
    wait(|| ask(directory, "u1")["locked"].is_null());
    wait(|| revoked::told(directory).contains(&"u1 is unlocked".into()));

    manager.remove("o'neil").expect("the user exists");
    assert!(manager.remove("o'neil").is_err());
    manager.remove("o'neil@b.example").expect("the other user is still there");
    wait(|| last_source(directory).users == 8);
    assert_eq!(ask(directory, "o'neil")["known"], false);
    let mut revoked = Vec::new();
    wait(|| {
        revoked.extend(revoked::told(directory));
        revoked.iter().filter(|name| *name == "o'neil").count() == 2
    });
}
