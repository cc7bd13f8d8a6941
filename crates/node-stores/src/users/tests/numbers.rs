//! A number or a login name has one owner, wherever it is written.

use test_support::servers::postgres::Postgres;

use super::import::import;
use super::*;

fn owner(directory: &mut Directory, name: &str, domain: &str) -> String {
    match directory.find(name, domain) {
        Found::User(address, _) => address,
        Found::Nobody | Found::NotYet => String::new(),
    }
}

#[test]
fn a_public_number_is_found_from_each_domain_and_an_extension_from_its_own() {
    let users = "country = 'DE'\nring.numbers = { '+4930111111' = 'al', '12' = 'al' }\nuser = [
        { name = 'al', numbers = ['11', '007'], login = 'x7' },
        { name = 'al', domain = 'b.example', numbers = ['+49 40 222222'] }]";
    let office = Office::new("owners", users);
    let (mut directory, a, b) = (office.open(), "al@a.example", "al@b.example");
    for (name, owners) in [
        ("030111111", [a, a]),
        ("040222222", [b, b]),
        ("11", [a, ""]),
        ("007", [a, ""]),
        ("12", [a, b]),
        ("x7", [a, ""]),
        (a, [a, ""]),
    ] {
        let found = ["a.example", "b.example"].map(|domain| owner(&mut directory, name, domain));
        assert_eq!(found, owners, "{name}");
    }
}

/// The table is made by `execute` as an older release has it.
fn an_old_table_gets_the_new_columns(office: &Office, execute: impl Fn(&str)) {
    office.add("old").unwrap();
    execute("ALTER TABLE rehome_users DROP numbers; ALTER TABLE rehome_users DROP login");
    assert!(office.manager().has_password("old", "open sesame").unwrap());
    let refusal = office.change("old", json!({ "login": "x7" })).unwrap_err();
    assert!(refusal.contains("needs the password again"), "{refusal}");
    let sheet = "name,numbers,login,password\nold,11,x7,barley-4z\n";
    assert_eq!(import(office, sheet, false).mistakes, []);
    assert!(office.manager().has_password("old", "barley-4z").unwrap());
    assert_eq!(owner(&mut office.open(), "11", "a.example"), "old@a.example");
    assert!(office.add("11").unwrap_err().contains("belongs to both"));
}

#[test]
fn an_old_table_in_sqlite_gets_the_new_columns() {
    let office = Office::new("old-table", "users.url = 'sqlite:FOLDER/u'");
    an_old_table_gets_the_new_columns(&office, |sql| {
        rusqlite::Connection::open(office.path("u")).unwrap().execute_batch(sql).unwrap();
    });
}

#[test]
fn an_old_table_in_postgresql_gets_the_new_columns() {
    let office = Office::new("old-postgres", "");
    let server = Postgres::start(office.0.path());
    office.configure(&format!("users.url = '{}'", server.url()));
    assert_eq!(import(&office, "name\nfirst\n", false).added.len(), 1);
    an_old_table_gets_the_new_columns(&office, |sql| drop(server.query(sql).unwrap()));
}

#[test]
fn users_with_an_emergency_number_of_the_country_are_reported() {
    let office = Office::new("emergency-taken", "country = 'FR'\nusers.file = 'FOLDER/u.toml'");
    office.add("150").unwrap();
    assert!(office.open().emergency_numbers_taken().is_empty());
    let by_hand = "user = [{ name = '15' }, { name = '150', numbers = ['17'] }]";
    std::fs::write(office.path("u.toml"), by_hand).unwrap();
    let [name, extension] = &office.open().emergency_numbers_taken()[..] else { panic!() };
    assert!(name.starts_with("15 reaches the user 15@a.example"), "{name}");
    assert!(extension.starts_with("17 reaches the user 150@a.example"), "{extension}");
}

#[test]
fn no_user_gets_an_emergency_number_of_the_country() {
    let keys = "country = 'FR'\nusers.file = 'FOLDER/u.toml'";
    let office = Office::new("emergency-reserved", keys);
    office.add("150").unwrap();
    assert!(office.add("15").unwrap_err().contains("emergency"));
    assert!(office.change("150", json!({ "numbers": ["17"] })).unwrap_err().contains("emergency"));
    assert!(import(&office, "name\n18\n", false).mistakes[0].1.contains("emergency"));

    std::fs::write(office.path("u.toml"), "[[user]]\nname = '18'").unwrap();
    let checked = node_config::examine(&office.path("office.toml"), None, &Default::default());
    assert!(checked.unwrap_err()[0].what.starts_with("18 reaches"));
}
