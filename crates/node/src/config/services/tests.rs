//! Statements and URLs are read as their servers read them, and mistakes name their lines.

use super::*;

#[test]
fn fields_become_parameters_outside_quotes_comments_and_casts() {
    let quiet = r#"':a''s' ":a" E'\':a' $x$ :a; $x$ $$:a$$ /* :a */ v[1:2] ü -- :a"#;
    let statement = Statement::parse(&format!("SELECT :b::int, :c_1, :b {quiet}\n; ")).unwrap();
    assert_eq!(statement.text, format!("SELECT $1::int, $2, $1 {quiet}\n "));
    assert_eq!(statement.fields, ["b", "c_1"]);
    for wrong in ["", " ; ", "SELECT 1; SELECT 2", "/**/ Commit", "SELECT 'a", "E'\\", "SELECT $1"]
    {
        assert!(Statement::parse(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn a_query_is_sent_and_not_shown() {
    let url = HttpUrl::parse("https://[::1]?key=k").unwrap();
    assert_eq!((url.host.as_str(), url.port), ("::1", 443));
    assert_eq!([url.target.to_string(), url.to_string()], ["/?key=k", "https://[::1]/"]);
}

#[test]
fn a_mistake_names_its_line() {
    for (section, line, words) in [
        ("url = 'localhost:80'", 2, "neither `http://`"),
        ("url = 'http://localhost:99999/'", 2, "port"),
        ("url = 'http://me:word@localhost/'", 2, "password"),
        ("url = 'postgres://me:word@localhost/d'", 2, "password"),
        ("url = []", 2, "empty"),
        ("url = 5", 2, "a list of texts"),
        ("url = ['http://localhost/', 'sqlite:a']", 2, "cannot be in a list"),
        ("url = 'http://localhost/'\npool = 2", 3, "only for PostgreSQL"),
        ("url = 'http://localhost/'\nsecret = ' '", 3, "empty"),
        ("url = 'http://localhost/'\nin_flight_max = 0", 3, "too small"),
        ("url = 'https://localhost/'\nca_file = 'none.pem'", 3, "cannot read none.pem"),
        ("url = 'sqlite:a'", 1, "no statements"),
        ("url = 'sqlite:a'\nstatements.q = [\n'SELECT 1',\n'COMMIT']", 5, "transaction"),
    ] {
        let text = format!("[service.billing]\n{section}\n[site]\n");
        let mistakes = crate::config::parse("site.toml", &text, None).unwrap_err();
        let is_told = mistakes.iter().any(|one| one.line == line && one.what.contains(words));
        assert!(is_told, "{section}: {mistakes:#?}");
    }
}
