//! What can be wrong with a `[[trunk]]`.

use applications::b2bua::Domain;
use call::trunk::CallerProfile;

use super::{NextHop, Trunk, is_number, user_of};
use crate::Resolved;
use crate::check::Findings;
use crate::sections::admission::check_addresses;
use crate::sections::next_hops::{check_group, warn_if_unused};

const TRUNKS_MAX: usize = 64;
const EXPIRES_S_MAX: u32 = 86_400;
const USER_BYTES_MAX: usize = 128;

/// A `host` is easily left over from the time before the trunk, and the carrier then refuses calls.
fn check_default_host(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(b2bua) = &config.b2bua
        && let (Some(NextHop::One(name)), Some(host)) = (&b2bua.next_hop, &b2bua.host)
        && let Some(Trunk { domain, .. }) = config.trunk.iter().find(|it| it.name == *name)
        && !host.eq_ignore_ascii_case(domain)
    {
        let what = format!(
            "calls through the trunk `{name}` are addressed to {host}, not to its domain \
             {domain}: remove `b2bua.host` unless the carrier wants that"
        );
        findings.warning(&["b2bua", "host"], &what);
    }
}

pub(super) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    check_default_host(config, findings);
    if config.trunk.len() > TRUNKS_MAX {
        let what = format!("there are {} trunks", config.trunk.len());
        findings.mistake(&["trunk"], what, &format!("{TRUNKS_MAX} are taken"));
    }
    let is_open = config.users.is_none()
        && config.admission.as_ref().is_some_and(|it| it.peers_only == Some(false));
    for (index, trunk) in config.trunk.iter().enumerate() {
        let number = index.to_string();
        let path = |key| ["trunk", number.as_str(), key];
        let mut others = (config.trunk[..index].iter().map(|it| &it.name))
            .chain(config.next_hops.iter().map(|it| &it.name))
            .chain(config.peer.iter().map(|it| &it.name));
        if others.any(|other| *other == trunk.name) {
            let what = format!("another trunk, a group or a peer is called `{}`", trunk.name);
            let remedy = "rename it; a trunk needs no [[next_hops]] and no [[peer]]";
            findings.mistake(&path("name"), what, remedy);
        }
        check_one(config, index, trunk, findings);
        if !trunk.is_pbx() {
            warn_if_unused(config, ("trunk", index), &trunk.name, findings);
        }
        if is_open {
            let what = "whoever reaches this server can call through the trunk at your cost: add \
                        [users], or `peers_only = true` to [admission]";
            findings.warning(&path("name"), what);
        }
    }
}

pub(super) fn check_one(
    config: &Resolved,
    index: usize,
    trunk: &Trunk,
    findings: &mut Findings<'_>,
) {
    let number = index.to_string();
    let path = |key| ["trunk", number.as_str(), key];
    let mut wrong = |key, what, remedy| findings.mistake(&path(key), what, remedy);
    if trunk.format.is_some() && !config.plan.has_country() {
        let remedy = "add a line like `country = \"DE\"` at the top of the file";
        wrong("format", "numbers cannot be converted without a country".into(), remedy);
    }
    super::outbound::check(config, trunk, &mut wrong);
    check_account(trunk, &mut wrong);
    check_numbers(config, trunk, &mut wrong);
    super::pbx::check(trunk, &mut wrong);
    if trunk.registers_as.is_some() {
        return;
    }
    let host = trunk.domain.split(':').next().unwrap_or_default();
    if trunk.domain.is_empty() {
        wrong("domain", "the trunk has no `domain`".into(), "add the host that it leads to");
    } else if Domain::read(&trunk.domain).is_none() {
        let what = format!("`{}` is no host", trunk.domain);
        wrong("domain", what, "write it like \"sip.carrier.example\", without `sip:`");
    } else if config.trunk.iter().chain([trunk]).any(|any| any.name == host) {
        wrong("domain", format!("`{host}` is the name of a trunk, too"), "rename that trunk");
    } else {
        check_group(config, ("trunk", index), &trunk.group(), findings);
    }
    if !trunk.from.is_empty() {
        check_addresses(&path("from"), &trunk.from, &mut Vec::new(), findings);
    }
}

fn check_account<'a>(trunk: &Trunk, wrong: &mut impl FnMut(&'a str, String, &'a str)) {
    let shows_account = matches!(trunk.caller, CallerProfile::Preferred | CallerProfile::Account);
    let has_user = trunk.user.is_some();
    let has_password = trunk.has_password();
    for (key, is_given, needed, is_there) in [
        ("register", trunk.register, "user", has_user),
        ("caller", shows_account, "user", has_user),
        ("password_file", has_password, "user", has_user),
        ("login", trunk.login.is_some(), "password_file", has_password),
        ("realm", trunk.realm.is_some(), "password_file", has_password),
        ("bulk", trunk.bulk, "register = true", trunk.register),
        ("expires_s", trunk.expires_s.is_some(), "register = true", trunk.register),
    ] {
        if is_given && !is_there {
            wrong(key, format!("this `{key}` needs `{needed}`"), "add that, or remove this line");
        }
    }
    for (key, name) in [("user", &trunk.user), ("login", &trunk.login)] {
        let is_unfit = |name: &&String| {
            !(1..=USER_BYTES_MAX).contains(&name.len())
                || name.contains(char::is_control)
                || key == "user" && name.contains(['@', ':', ' '])
        };
        if let Some(name) = name.as_ref().filter(is_unfit) {
            let remedy = "`user` is what stands before the `@` of the account's address; a name \
                          to log in with that differs from it is `login`";
            wrong(key, format!("{name:?} is no name of an account"), remedy);
        }
    }
    if let Some(time) = trunk.expires_s.filter(|time| !(1..=EXPIRES_S_MAX).contains(time)) {
        let what = format!("expires_s = {time} is not from 1 to {EXPIRES_S_MAX}");
        wrong("expires_s", what, "600 is the default");
    }
    if trunk.password.as_ref().is_some_and(|it| !trunk.carrier.set_password(&it.0)) {
        wrong("password", "this is no password".into(), "give one line of 1 to 1024 bytes");
    }
    if let Some(Err(what)) = trunk.password_file.as_ref().map(|it| trunk.carrier.read_password(it))
    {
        wrong(
            "password_file",
            what,
            "write the password alone into a file that this user can read",
        );
    }
}

fn check_numbers<'a>(
    config: &Resolved,
    trunk: &Trunk,
    wrong: &mut impl FnMut(&'a str, String, &'a str),
) {
    let of_users = trunk.numbers.values().map(|number| ("numbers", number));
    for (key, number) in trunk.number.iter().map(|number| ("number", number)).chain(of_users) {
        // What is no number at all has been reported where it was read.
        if !is_number(number) && telephone::Number::typed(number, config.plan).is_ok() {
            let remedy = "write up to 32 digits, with or without `+`, as the carrier wants them";
            wrong(key, format!("{number:?} cannot be shown as a caller's number"), remedy);
        }
    }
    for user in trunk.numbers.keys().filter(|user| user_of(config, user).is_none()) {
        let what = format!("`{user}` has no domain, and there is no [registrar]");
        wrong("numbers", what, "write the caller like \"alice@example.com\"");
    }
}
