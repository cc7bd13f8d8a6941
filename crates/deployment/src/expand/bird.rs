//! The file of the BIRD that announces the moving address.
//!
//! Site 2 has the worse route, so that the packets of one connection are not spread over both
//! edges. Until the service enables the protocol `usual`, a route is worse than any usual one.
//! With `outbidding`, it is better than any.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::process::Command;

use crate::layout::{Bgp, Host, Layout};
use crate::{About as _, Outcome};

/// `None` where Rehome announces no address. A password is read from the working directory.
pub(crate) fn file(layout: &Layout, host: &Host) -> Outcome<Option<String>> {
    let Some(bgp) = &host.bgp else { return Ok(None) };
    let address = layout.sip(host).ip();
    let family = if address.is_ipv4() { "ipv4" } else { "ipv6" };
    let id = match layout.ip(&host.address) {
        IpAddr::V4(ip) => ip,
        IpAddr::V6(_) => u32::from(host.site).into(),
    };
    let route = format!("route {} blackhole;", prefix(address, bgp.prefix_length));
    let pace = "{ interval 200 ms; multiplier 5; }";
    let mut text = format!(
        "log stderr {{ warning, error, fatal }};\nrouter id {id};\nprotocol device {{}}\n\
         protocol static outbidding {{ disabled; {family} {{ preference 210; }}; {route} }}\n\
         protocol static usual {{ disabled; {family}; {route} }}\n\
         protocol static yielding {{ {family} {{ preference 100; }}; {route} }}\n\
         protocol bfd {{ interface \"*\" {pace}; multihop {pace}; }}\n"
    );
    let Bgp { own_as, router_as, .. } = bgp;
    let mut lines = vec![match bgp.multihop {
        Some(hops) => {
            format!("local {} as {own_as}; multihop {hops};", layout.ip_here(host.public()))
        }
        None => format!("local as {own_as}; direct;"),
    }];
    lines.extend(bgp.password_file.as_deref().map(password).transpose()?);
    lines.push("bfd on; hold time 9; graceful restart off;".into());
    lines.push("connect delay time 1; connect retry time 3; error wait time 1, 10;".into());
    let rank = rank(bgp, host.site);
    lines.push(format!("{family} {{ import none; export filter {{ {rank} accept; }}; }};"));
    lines.extend(bgp.lines.iter().cloned());
    let lines = lines.join("\n  ");
    for (index, router) in [&bgp.router].into_iter().chain(&bgp.more_routers).enumerate() {
        let name = if index == 0 { "uplink".into() } else { format!("uplink{}", index + 1) };
        text += &format!("protocol bgp {name} {{\n  neighbor {router} as {router_as};\n");
        text += &format!("  {lines}\n}}\n");
    }
    Ok(Some(text))
}

/// A router drops a path that has its own AS (RFC 4271 §9.1.2), so iBGP uses the local preference.
fn rank(bgp: &Bgp, site: u16) -> String {
    let worse_by = |steps: usize| {
        if bgp.own_as == bgp.router_as {
            format!("bgp_local_pref = {}; ", 100 - steps)
        } else {
            format!("bgp_path.prepend({}); ", bgp.own_as).repeat(steps)
        }
    };
    let outbidding = worse_by(0);
    let usual = worse_by(if site == 2 { 3 } else { 1 });
    let yielding = worse_by(if site == 2 { 9 } else { 6 });
    format!(
        "if proto = \"outbidding\" then {{ {outbidding}accept; }} \
         if proto = \"yielding\" then {{ {yielding}accept; }} {usual}"
    )
}

fn prefix(address: IpAddr, length: Option<u8>) -> String {
    match address {
        IpAddr::V4(ip) => {
            let length = length.unwrap_or(32);
            format!("{}/{length}", ip & Ipv4Addr::from(u32::MAX << (32 - length)))
        }
        IpAddr::V6(ip) => {
            let length = length.unwrap_or(128);
            format!("{}/{length}", ip & Ipv6Addr::from(u128::MAX << (128 - length)))
        }
    }
}

fn password(file: &str) -> Outcome<String> {
    let text = std::fs::read_to_string(file).about(file)?;
    let word = text.trim();
    if word.is_empty() || word.contains(['"', '\\', '\n']) {
        return Err(format!("{file} must have one line without `\"` and `\\`, for BIRD's sake"));
    }
    Ok(format!("password \"{word}\";"))
}

/// Has BIRD read a file, if this machine has BIRD.
pub(crate) fn check(file: &Path) -> Outcome {
    match Command::new("bird").args(["-p", "-c"]).arg(file).output() {
        Ok(said) if !said.status.success() => {
            let why = String::from_utf8_lossy(&said.stderr);
            let why = why.trim().replace(&*file.to_string_lossy(), "bird.conf");
            Err(format!("BIRD refuses what `bgp` comes to: {why}\n  remedy: mend its `lines`"))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}
