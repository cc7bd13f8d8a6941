//! The two registrars of the bench, each with its SIP port, and their users.

use std::path::{Path, PathBuf};
use std::process::Command;

use md5::{Digest, Md5};
use xtask::folder::write;
use xtask::ports;
use xtask::process::Server;

use crate::site::{SECRET, wait_until_taken};

pub(super) const DOMAIN: &str = "bench.example";

/// Writes the same users for Rehome, Kamailio and SIPp; gives the file of SIPp.
pub(super) fn write_users(folder: &Path, count: u32) -> Result<PathBuf, String> {
    let (mut rehome, mut sipp) = (String::new(), "SEQUENTIAL\n".to_owned());
    let mut kamailio =
        "key_name(string) key_type(int) value_type(int) key_value(string) expires(int)\n"
            .to_owned();
    for n in 0..count {
        let hash = Md5::digest(format!("u{n}:{DOMAIN}:secret{n}"));
        let hash = format!("{:032x}", u128::from_be_bytes(hash.into()));
        rehome += &format!("[[user]]\nname = 'u{n}'\nmd5 = '{hash}'\n");
        kamailio += &format!("u{n}:0:0:{hash}:0\n");
        sipp += &format!("u{n};{DOMAIN};[authentication username=u{n} password=secret{n}]\n");
    }
    write(folder, "users.toml", &rehome)?;
    write(folder, "users", &kamailio)?;
    write(folder, "users.csv", &sipp)
}

/// It has its defaults, unless the rate is above what they let in. `keeps`: it writes its file of
/// registrations, as a lone server does.
pub(super) fn rehome(
    program: &Path,
    folder: &Path,
    rate: u32,
    keeps: bool,
) -> Result<(Server, u16), String> {
    let file = if keeps { "registrations.db" } else { "" };
    let (sip, admin) = (ports::port()?, ports::address()?);
    let (data, users) = (folder.join(format!("data-{sip}")), folder.join("users.toml"));
    let text = format!(
        "[site]\nid = 1\ndata_dir = {data:?}\nsecret = '{SECRET}'\n\
         [sip]\nlisten = '127.0.0.1:{sip}'\nadvertise = '127.0.0.1:{sip}'\n\
         [admin]\nlisten = '{admin}'\n[registrar]\ndomains = ['{DOMAIN}']\n\
         keep_file = '{file}'\n[users]\nfile = {users:?}\n\
         [limits]\nregistrations_per_s = {}\n",
        (2 * rate).max(10_000)
    );
    let mut command = Command::new(program);
    command.args(["serve", "--config"]).arg(write(folder, "site.toml", &text)?);
    let log = folder.join("rehome.log");
    let mut server = Server::start_logged("rehome", command, &log)?;
    wait_until_taken(&mut server, admin).map_err(|error| {
        format!("{error}\n{}", std::fs::read_to_string(&log).unwrap_or_default())
    })?;
    Ok((server, sip))
}

pub(super) fn kamailio(root: &Path, folder: &Path) -> Result<(Server, u16), String> {
    let (template, sip) = (root.join("bench/peers/kamailio-register.cfg"), ports::port()?);
    let text = std::fs::read_to_string(&template)
        .map_err(|error| format!("{}: {error}", template.display()))?
        .replace("@LISTEN@", &format!("127.0.0.1:{sip}"))
        .replace("@TABLES@", &folder.to_string_lossy());
    let mut command = Command::new("kamailio");
    command.args(["-DD", "-E", "-m", "768", "-M", "64", "-x", "tlsf", "-X", "tlsf"]);
    command.arg("-w").arg(folder).arg("-Y").arg(folder);
    command.arg("-f").arg(write(folder, "kamailio.cfg", &text)?);
    Ok((Server::start_logged("kamailio", command, &folder.join("kamailio.log"))?, sip))
}
