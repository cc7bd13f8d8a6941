//! Statements and URLs are read as their servers read them, and mistakes name their lines.

use super::*;
use crate::tests::assert_mistake;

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
        assert_mistake(&format!("[service.billing]\n{section}\n[site]\n"), line, words);
    }
}

#[test]
fn a_mistake_of_ldap_or_xml_names_its_line() {
    let search =
        |keys: &str| format!("[service.s]\nurl = 'ldap://h'\n[service.s.searches.q]\n{keys}");
    let request =
        |keys: &str| format!("[service.s]\nurl = 'http://h'\n[service.s.requests.q]\n{keys}");
    let users = |keys: &str| {
        format!("registrar.domains = ['d']\n[users.ldap]\nurl = 'ldap://h'\nbase = ''\n{keys}")
    };
    let service = |keys: &str| format!("[service.s]\n{keys}");
    for (section, line, words) in [
        (service("url = 'ldap://h/dc=a'"), 2, "more than a host"),
        (service("url = ['ldap://h', 'http://h']"), 2, "neither `ldap://`"),
        (service("url = 'ldap://h'"), 1, "no searches"),
        (service("url = 'ldap://h'\nbind_dn = 'cn=a'"), 3, "belong together"),
        (service("url = 'ldap://h'\nbind_dn = 'cn=a'\npassword_file = '/dev/null'"), 4, "empty"),
        (service("url = 'ldaps://h'\nstarttls = true"), 3, "from the start"),
        (service("url = 'http://h'\nstarttls = true"), 3, "only for LDAP"),
        (search("filter = '({a}=b)'\nbase = ''\nattributes = []"), 4, "outside a value"),
        (search("filter = '(a={b)'\nbase = ''\nattributes = []"), 4, "belongs to no"),
        (search("base = '{a},dc=b'\nattributes = []"), 4, "behind a `=`"),
        (search("attributes = ['*']\nbase = ''"), 4, "no name of an attribute"),
        (request("body = '<a>'"), 4, "end tag"),
        (request("body = '<{a}/>'"), 4, "stands in a name"),
        (request("body = '<a><![CDATA[{b}]]></a>'"), 4, "CDATA"),
        (request("body = '<a>{rehome.other}</a>'"), 4, "neither `{rehome.id}`"),
        (request("body = '<a>{rehome.password}</a>'"), 2, "no password"),
        (request("action = 'a'\nbody = '<a/>'"), 4, "needs `soap`"),
        (request("header = '<p:a/>'\nsoap = '1.1'\nbody = '<a/>'"), 4, "not declared"),
        (users("attributes = { md5 = 'a' }"), 5, "lacks `name`"),
        (users("attributes = { name = 'a', password_file = 'b' }"), 5, "is none of"),
        (users("filter = '(a'\nattributes.name = 'a'"), 5, "no filter"),
        (users("every_s = 0\nattributes.name = 'a'"), 5, "out of range"),
    ] {
        assert_mistake(&format!("{section}\n[site]\n"), line, words);
    }
    let urls = ["ldap://h/", "ldaps://[::1]", "ldaps://h:1"].map(String::from);
    let urls = ldap::LdapUrl::list(&urls).unwrap();
    assert_eq!(urls.iter().map(|url| url.server.port).collect::<Vec<_>>(), [389, 636, 1]);
}
