//! A scanner's first guesses are refused, and what people and programs choose well is not.

use super::{Weakness, weakness};
use crate::fixtures::{node_config, node_text};
use crate::tests::assert_flaw;

#[test]
fn first_guesses_are_weak() {
    for (passwords, expected) in [
        ("1 201 x7#kq2z 83920174", Some(Weakness::Short)),
        ("Acme2027! 201@acme.example phone201", Some(Weakness::Name)),
        ("Password1! qwertyuiop abc123456 1q2w3e4r abababab 123456789012", Some(Weakness::Common)),
        ("ghny9igd9zxisdnx7bzj x7#kq2zp 839201746615 correct-horse-201 grüße-aus-köln", None),
    ] {
        for password in passwords.split(' ') {
            assert_eq!(weakness(password, "201", "acme.example"), expected, "{password}");
        }
    }
}

#[test]
fn a_weak_password_is_a_flaw_unless_the_file_allows_it() {
    let office = "user = [{ name = '201', password = '201' }]\nregistrar.domains = ['d.test']\n\
                  b2bua.next_hop = '127.0.8.1:5060'\n";
    assert_flaw(&node_text(office), 3, "easy to guess");
    assert_eq!(node_config(office).refused_password_hashes().len(), 1);
    let allowed = node_config(&format!("{office}users.allow_weak_passwords = true"));
    assert!(allowed.flaws.is_empty() && allowed.refused_password_hashes().is_empty());
}
