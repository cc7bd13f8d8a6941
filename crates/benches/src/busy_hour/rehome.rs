//! Two hosts and a witness, set up with the commands of an operator. No key is tuned.

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use xtask::folder::write;
use xtask::process::{Server, tie};

use super::duties::Books;
use super::network::Network;
use super::provider::{CARRIER, DOMAIN, HOST_NAMES, HOSTS, PARTY_PORT, User};
use crate::call::deployment::{SERVICE_PORT, protects, routes};
use crate::call::host::Host;
use crate::call::rig::wait_until;

/// Each question starts a program.
const ASK_EVERY: Duration = Duration::from_millis(500);
/// On a busy machine, 50,000 users take more than a minute to reach the second host.
const PATIENCE: Duration = Duration::from_secs(150);

pub(super) struct Deployment([Host; 3]);

impl Deployment {
    /// Gives the service of each host too, once both sites know all users.
    pub(super) fn start(
        program: &Path,
        network: &Network,
        files: &Path,
        phones: u32,
        has_keys: bool,
    ) -> Result<(Self, Vec<Server>), String> {
        let program =
            program.canonicalize().map_err(|error| format!("{}: {error}", program.display()))?;
        let hosts = [0, 1, 2].map(|index| Host {
            program: program.clone(),
            home: files.join(HOST_NAMES[index]),
            ip: HOSTS[index],
        });
        let mut init = hosts[0].command();
        init.args(["init", "--no-start", "--host", "a"]).arg(write(
            files,
            "first.toml",
            &file(has_keys),
        )?);
        let begun = network.hosts[0].inside(|| Host::answer(init))?;
        let mut services = Vec::new();
        for ((host, name), namespace) in hosts.iter().zip(HOST_NAMES).zip(&network.hosts) {
            namespace.inside(|| {
                if let Some(line) = begun["join"][name].as_str() {
                    let mut join = host.command();
                    join.args(line.split(' ').skip(1)).arg("--no-start");
                    Host::answer(join)?;
                }
                let mut serve = host.command();
                serve.arg("serve");
                services.push(Server::start_logged(name, serve, &host.home.with_extension("log"))?);
                let listens = || TcpStream::connect((host.ip, SERVICE_PORT)).is_ok();
                wait_until(&mut services, "the service of a host listens", listens)
            })?;
        }
        let deployment = Self(hosts);
        deployment.wait_for_both(network, "both sites protect their calls", |host| {
            host.site().is_ok_and(|site| protects(&site) && has_relays(&site))
        })?;
        let mut import = deployment.0[0].command();
        import.args(["users", "import"]).arg(write(files, "users.csv", &users(phones))?);
        network.hosts[0].inside(|| Host::answer(import))?;
        deployment.wait_for_both(network, "both sites know the users", |host| {
            host.site().is_ok_and(|site| known_users(&site) > u64::from(phones))
        })?;
        Ok((deployment, services))
    }

    /// A site that has joined late counts as healthy only after 30 s.
    pub(super) fn wait_until_healthy(&self, network: &Network) -> Result<(), String> {
        self.wait_for_both(network, "both sites are healthy and protect their calls", |host| {
            host.edge().is_ok_and(|edge| routes(&edge))
                && host.site().is_ok_and(|site| protects(&site))
        })
    }

    fn wait_for_both(
        &self,
        network: &Network,
        what: &str,
        is_so: impl Fn(&Host) -> bool + Sync,
    ) -> Result<(), String> {
        network.outside.inside(|| {
            let began = Instant::now();
            for host in &self.0[..2] {
                while !is_so(host) {
                    if began.elapsed() > PATIENCE {
                        return Err(format!("waited {PATIENCE:?} in vain until {what}"));
                    }
                    std::thread::sleep(ASK_EVERY);
                }
            }
            Ok(())
        })
    }

    /// The status of the site at a host.
    pub(super) fn status(&self, network: &Network, host: usize) -> Result<Value, String> {
        network.outside.inside(|| self.0[host].site())
    }

    pub(super) fn books(&self, network: &Network) -> Result<Books, String> {
        let active = self.status(network, 0)?;
        let standby = self.status(network, 1)?;
        let number = |value: &Value| value.as_u64().ok_or("the status of a site lacks a counter");
        Ok(Books {
            copies: standby["calls_dormant"]["1"].as_u64().unwrap_or(0),
            key_copies: Some(standby["subscriptions"]["dormant"]["1"].as_u64().unwrap_or(0)),
            cdrs: number(&active["counters"]["accounting_written"])?,
            unprotected_puts: number(&active["protection"]["link"]["unprotected_puts"])?,
        })
    }

    /// Asks a site for its status ten times a second. A program and a TLS handshake for each
    /// question would take CPU time from the takeover, so curl keeps one connection.
    pub(super) fn watch(&self, network: &Network, host: usize) -> Result<Watch, String> {
        let Host { home, ip, .. } = &self.0[host];
        let token = std::fs::read_to_string(home.join("admin.token"))
            .map_err(|error| format!("the token in {}: {error}", home.display()))?;
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--no-buffer", "--noproxy", "*", "--rate", "10/s"]);
        curl.args(["--max-time", "10", "--write-out", "\\n", "--oauth2-bearer", token.trim()]);
        curl.arg("--cacert").arg(home.join("ca.pem"));
        curl.arg(format!("https://{ip}:8081/v1/status#[1-1000]")).stdout(Stdio::piped());
        let mut curl = network.outside.inside(|| {
            tie(&mut curl).spawn().map_err(|error| format!("curl did not start: {error}"))
        })?;
        let answers = BufReader::new(curl.stdout.take().expect("it is piped"));
        Ok(Watch { curl, answers })
    }
}

pub(super) struct Watch {
    curl: Child,
    answers: BufReader<ChildStdout>,
}

impl Watch {
    /// Waits for the next status, which is null if the site has not answered.
    pub(super) fn status(&mut self) -> Result<Value, String> {
        let mut line = String::new();
        match self.answers.read_line(&mut line) {
            Ok(0) => Err("curl has ended; `--rate` needs version 7.84".to_owned()),
            Ok(_) => Ok(serde_json::from_str(&line).unwrap_or_default()),
            Err(error) => Err(format!("reading from curl: {error}")),
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // Both fail only if curl has ended already.
        let _ = self.curl.kill();
        let _ = self.curl.wait();
    }
}

fn file(has_keys: bool) -> String {
    let notifier = if has_keys { "notifier = {}\n" } else { "" };
    let [a, b, w] = HOSTS;
    format!(
        "country = 'DE'\n{notifier}[registrar]\ndomains = ['{DOMAIN}']\n\
         [users]\nhome_prefixes = ['+49']\n[accounting]\nfile = 'calls.jsonl'\n\
         [b2bua]\nnext_hop = 'carrier'\n[[trunk]]\nname = 'carrier'\ndomain = 'carrier.test'\n\
         to = ['{CARRIER}:{PARTY_PORT}']\nformat = '+e164'\n\
         [deployment]\nhosts = [{{ name = 'a', site = 1, address = '{a}' }}, \
         {{ name = 'b', site = 2, address = '{b}' }}, {{ name = 'w', address = '{w}' }}]\n"
    )
}

fn users(phones: u32) -> String {
    let mut text = "name,password,numbers\n".to_owned();
    for user in User::all(phones) {
        text += &format!("{},{},{}\n", user.name(), user.password(), user.number());
    }
    text
}

fn known_users(site: &Value) -> u64 {
    let sources = site["directory"].as_array().into_iter().flatten();
    sources.filter_map(|source| source["users"].as_u64()).sum()
}

fn has_relays(site: &Value) -> bool {
    site["relays"].as_array().is_some_and(|all| all.iter().all(|relay| relay["state"] == "alive"))
}
