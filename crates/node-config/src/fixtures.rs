//! Smallest configurations, for the tests of this crate and of those that build on it.

use std::path::Path;

use crate::sections::users::domains::Domains;
use crate::{Config, parse};

pub(crate) const SECRET: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

/// The text for a node that has only its site and its SIP address. `more` follows.
pub fn node_text(more: &str) -> String {
    format!(
        "site = {{ id = 1, data_dir = 'data', secret = '{SECRET}' }}\n\
         sip = {{ listen = '127.0.0.1:5060', advertise = '127.0.0.1:5060' }}\n{more}"
    )
}

/// The configuration of [`node_text`].
pub fn node_config(more: &str) -> Config {
    parse("site.toml", &node_text(more), None).expect("the test gives a sound file").0
}

/// The domains of a node that has only this one.
pub fn domains(only: &str) -> Domains {
    Domains::of(&node_config(&format!("registrar.domains = ['{only}']")))
}

/// The configuration of a state process. `more` begins among the keys of `[tier]`.
pub fn state_config(site: u16, data_dir: impl AsRef<Path>, more: &str) -> Config {
    let text = format!(
        "role = 'state'\n[site]\nid = {site}\ndata_dir = {:?}\nsecret = '{SECRET}'\n\
         [tier]\nlisten = '127.0.0.1:9000'\n{more}",
        data_dir.as_ref()
    );
    parse("site.toml", &text, None).expect("the test gives a sound file").0
}
