//! CPU time of a call with many tenants and with one. Each tenant has 100 users with a number each.
//!
//! A user logs in and dials a colleague's public number, which is forwarded through a shared trunk.
//! Calls come from all tenants in turn. The two servers take turns, and medians count.

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, value_parser};
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::load;
use super::site::wait_until_taken;

const RATIO_MAX: f64 = 1.1;
const USERS: u32 = 100;

#[derive(Args)]
pub(crate) struct Options {
    /// Tenants of the larger server.
    #[arg(long, default_value_t = 1_000, value_parser = value_parser!(u32).range(1..=2_000))]
    tenants: u32,
    /// Calls a second, for ten seconds.
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u32).range(1..=10_000))]
    rate: u32,
    /// How often each server is measured.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table.
    #[arg(long)]
    json: bool,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| super::register::build(root), Ok)?;
    let kept = Folder::new("bench-tenants")?;
    let mut figures = [Vec::new(), Vec::new()];
    for round in 0..options.rounds {
        for (side, tenants) in [1, options.tenants].into_iter().enumerate() {
            let folder = kept.below(&format!("{round}-{side}"))?;
            figures[side].push(measure(root, &program, &folder, tenants, options.rate)?);
        }
    }
    let [one, many] = figures.map(|mut all| {
        all.sort_by(f64::total_cmp);
        all[all.len() / 2]
    });
    let (ratio, tenants) = (many / one, options.tenants);
    println!("{many:.0} us against {one:.0} us: {ratio:.2} (at most {RATIO_MAX})");
    if options.json {
        println!(
            "{}",
            serde_json::json!({ "tenants": tenants, "us": [one, many], "ratio": ratio })
        );
    }
    (ratio <= RATIO_MAX).then_some(()).ok_or_else(|| "the tenants make a call too dear".into())
}

/// Writes the users for Rehome and for SIPp, and returns the sections of the tenants.
fn write_tenants(folder: &Path, tenants: u32) -> Result<String, String> {
    let (mut users, mut fields) = (String::new(), "SEQUENTIAL\n".to_owned());
    for (user, id) in (0..tenants * USERS).map(|n| (n / tenants, n % tenants)) {
        users += &format!(
            "[[user]]\nname = '2{user:02}'\ndomain = 't{id:04}.test'\npassword = 'k7Rq2vXp9m'\n\
             numbers = ['+4930{id:04}{user:02}']\nforward = ['+4940123456']\n"
        );
        fields += &format!(
            "2{user:02};t{id:04}.test;[authentication username=2{user:02} password=secret];\
             030{id:04}{:02}\n",
            (user + 1) % USERS
        );
    }
    write(folder, "users.toml", &users)?;
    write(folder, "users.csv", &fields)?;
    let section = |id| {
        format!(
            "[[tenant]]\ndomain = 't{id:04}.test'\nnumbers = ['+4930{id:04}']\n\
             number = '+4930{id:04}00'\ncalls_max = 10000\nb2bua.next_hop = 'carrier'\n"
        )
    };
    Ok((0..tenants).map(section).collect())
}

/// Microseconds of CPU time for a call.
fn measure(
    root: &Path,
    program: &Path,
    folder: &Path,
    tenants: u32,
    rate: u32,
) -> Result<f64, String> {
    let (sip, admin, carrier, phones) =
        (ports::address()?, ports::address()?, ports::port()?, ports::port()?);
    let text = format!(
        "country = 'DE'\nsite = {{ id = 1, data_dir = 'data' }}\nadmin.listen = '{admin}'\n\
         sip = {{ listen = '{sip}', advertise = '{sip}' }}\nregistrar.domains = ['own.test']\n\
         [users]\nfile = 'users.toml'\nhome_prefixes = ['+49']\ncalls_per_minute = 10000\n\
         [[trunk]]\nname = 'carrier'\ndomain = '127.0.0.1:{carrier}'\nwatch_s = 0\nshared = true\n"
    ) + &write_tenants(folder, tenants)?;
    let mut command = Command::new(program);
    command.current_dir(folder).args(["serve", "--config"]).arg(write(folder, "site.toml", &text)?);
    let _callee = load::Callee::start(root, folder, carrier, "uas.xml")?;
    let mut server = Server::start_logged("rehome", command, &folder.join("rehome.log"))?;
    wait_until_taken(&mut server, admin)?;
    let place = |count: u32| {
        let words = format!("{sip} -i 127.0.0.2 -p {phones} -r {rate} -m {count} -timeout 60");
        let (mut sipp, csv) = (load::sipp(folder), folder.join(format!("{count}.csv")));
        sipp.args(words.split(' ')).args(["-trace_stat", "-stf"]).arg(&csv);
        sipp.arg("-inf")
            .arg(folder.join("users.csv"))
            .arg("-sf")
            .arg(root.join("interop/sipp/uac_user.xml"));
        sipp.status().map_err(|error| format!("sipp did not start: {error}"))?;
        match load::read(&csv)?.successful {
            done if done == u64::from(count) => server.cpu_ns(),
            done => Err(format!("{done} of {count} calls were completed")),
        }
    };
    let (warm, loaded) = (place(2 * rate)?, place(10 * rate)?);
    let us = loaded.saturating_sub(warm) as f64 / 1e3 / f64::from(10 * rate);
    println!("{tenants:>5} tenants: {us:.0} us a call, {} MiB", server.rss_bytes()? >> 20);
    Ok(us)
}
