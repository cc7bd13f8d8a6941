//! Warns of what lets an office start, and then fails at the first call that needs it.

use std::net::IpAddr;

use applications::ring::{Address, Ring, VOICEMAIL};

use crate::config::check::Findings;
use crate::config::file::Config;

/// How the passwords of the example files begin.
const EXAMPLE_PASSWORD: &str = "change-me";

pub(super) fn warn(
    config: &Config,
    (ring, rules): (&Ring, &admission::Config),
    findings: &mut Findings<'_>,
) {
    let Some(first) = ring.domains.first() else { return };
    let is_public = !ring.host.is_empty() && !is_loopback(&ring.host);
    if is_public && ring.domains.iter().all(|domain| is_loopback(domain)) {
        let what = format!("phones that use {} as their domain are refused: list it", ring.host);
        findings.warning(&["registrar", "domains"], &what);
    }
    let users = config.user.iter().map(|user| Address {
        name: user.name.clone(),
        domain: user.domain.as_ref().unwrap_or(first).to_ascii_lowercase(),
    });
    let users: Vec<Address> = users.collect();
    let are_all = config.users.as_ref().is_some_and(|it| it.file.is_none() && it.url.is_none());
    // The URI of a target that is surely no user.
    let outside = |text: &str, of: &Address| {
        let uri = ring.target(text, of).filter(|_| are_all && text != VOICEMAIL)?;
        (!users.contains(&Address::of(&uri)?)).then_some(uri)
    };
    for (index, (user, address)) in config.user.iter().zip(&users).enumerate() {
        let mut warn =
            |key: &str, what: &str| findings.warning(&["user", &index.to_string(), key], what);
        if rules.emergency.contains(&user.name) {
            warn("name", "whoever dials this user makes an emergency call: choose another name");
        }
        if is_public && user.password.as_ref().is_some_and(|it| it.0.starts_with(EXAMPLE_PASSWORD))
        {
            warn("password", "everybody knows the password of the example: choose another");
        }
        for target in &user.forward {
            let uri = outside(target, address).and_then(|uri| uri.parse().ok());
            if let Some(what) = out_of_reach(config, ring, target, address) {
                warn("forward", &what);
            } else if uri.is_some_and(|uri| !rules.may_dial(&user.dial, &uri)) {
                let why = "it is no user, and neither `home_prefixes` nor `dial` allows it";
                warn("forward", &format!("no call is forwarded to `{target}`: {why}"));
            }
        }
    }
    let anybody = Address { name: String::new(), domain: first.clone() };
    let numbers = ring.numbers.values().map(|target| ("numbers", target));
    for (key, target) in numbers.chain(ring.last.iter().map(|target| ("last", target))) {
        let address = outside(target, &anybody).and_then(|uri| Address::of(&uri));
        let is_nobody = address.is_some_and(|it| {
            ring.domains.contains(&it.domain)
                && it.name.starts_with(char::is_alphabetic)
                && !ring.routed.iter().any(|prefix| it.name.starts_with(prefix))
        });
        if let Some(what) = out_of_reach(config, ring, target, &anybody) {
            findings.warning(&["ring", key], &what);
        } else if is_nobody {
            findings.warning(&["ring", key], &format!("`{target}` is no user: its calls fail"));
        }
    }
}

/// Menus and conferences stand before the ringing of users, and a call never goes back to them.
fn out_of_reach(config: &Config, ring: &Ring, target: &str, of: &Address) -> Option<String> {
    let to = Address::of(&ring.target(target, of)?)?;
    let mut menus = config.menus.iter().flat_map(|all| all.menus.values());
    let is_taken = menus.any(|menu| menu.domain == to.domain && menu.numbers.contains(&to.name))
        || config.conference.iter().any(|room| room.number == to.name);
    (is_taken && target != VOICEMAIL && ring.domains.contains(&to.domain)).then(|| {
        format!("a menu or a conference cannot be a target: name a user in place of `{target}`")
    })
}

fn is_loopback(host: &str) -> bool {
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}
