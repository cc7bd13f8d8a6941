//! The processes of the bench: a balancer with its site, Kamailio, and the phones.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use xtask::folder::write;
use xtask::ports;
use xtask::process::{Server, tie};
use xtask::{load, run};

use crate::site::{SECRET, wait_until_taken};

pub(super) struct Parts<'a> {
    pub(super) root: &'a Path,
    pub(super) folder: &'a Path,
    pub(super) program: &'a Path,
    /// All phones have one address and none logs in, so each bound is raised to this.
    pub(super) sockets_max: u32,
}

impl Parts<'_> {
    pub(super) fn make_certificate(&self) -> Result<(), String> {
        let words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench \
                     -addext subjectAltName=IP:127.0.0.1 -keyout sip.key -out sip.pem";
        let mut command = Command::new("openssl");
        command.current_dir(self.folder).args(words.split(' ')).stderr(Stdio::null());
        run::capture(command).map(drop)
    }

    /// The balancer and its site once they take calls, and the port of `transport` and of UDP.
    pub(super) fn rehome(
        &self,
        transport: &str,
        callee: u16,
    ) -> Result<([Server; 2], u16), String> {
        let (sip, admin, inner, engine) =
            (ports::address()?, ports::address()?, ports::port()?, ports::port()?);
        let [data, pem, key] =
            [&format!("data-{engine}"), "sip.pem", "sip.key"].map(|it| self.folder.join(it));
        let listener = match transport {
            "tls" => format!("transport = 'tls'\ncertificate = {pem:?}\nkey = {key:?}"),
            _ => "transport = 'tcp'".into(),
        };
        let max = self.sockets_max;
        let edge = format!(
            "role = 'balancer'\n[site]\nsecret = '{SECRET}'\n[admin]\nlisten = '{admin}'\n\
             [balancer]\nlisten = '{sip}'\ninner = '127.0.0.1:{inner}'\n\
             [[balancer.site]]\nid = 1\nengines = ['127.0.0.1:{engine}']\nweight = 1\n\
             [[listener]]\nlisten = '{sip}'\n{listener}\n[connections]\nstranger_idle_s = 3600\n\
             per_source_max = {max}\nstrangers_max = {max}\nstrangers_per_source_max = {max}\n"
        );
        let site = format!(
            "[site]\nid = 1\ndata_dir = {data:?}\nsecret = '{SECRET}'\n[sip]\nadvertise = '{sip}'\n\
             edge = {{ listen = '127.0.0.1:{engine}', balancers = ['127.0.0.1:{inner}'] }}\n\
             [admission]\npeers_only = false\n\
             [b2bua]\nnext_hop = '127.0.0.1:{callee}'\n"
        );
        let (site, mut edge) = (self.serve("site", &site)?, self.serve("rehome", &edge)?);
        wait_until_taken(&mut edge, admin).map_err(|error| self.with_log("rehome", &error))?;
        let began = Instant::now();
        while load::ask(admin, "/v1/status")?["balancer"]["engines"][0]["health"] != "up" {
            if began.elapsed() > Duration::from_secs(30) {
                return Err(self.with_log("site", "the site does not serve"));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(([edge, site], sip.port()))
    }

    fn serve(&self, name: &'static str, text: &str) -> Result<Server, String> {
        let config = write(self.folder, &format!("{name}.toml"), text)?;
        let mut command = Command::new(self.program);
        command.args(["serve", "--config"]).arg(&config);
        Server::start_logged(name, command, &config.with_extension("log"))
    }

    pub(super) fn kamailio(&self) -> Result<(Server, u16), String> {
        let (template, sip) =
            (self.root.join("bench/peers/kamailio-connections.cfg"), ports::address()?);
        let text = std::fs::read_to_string(&template)
            .map_err(|error| format!("{}: {error}", template.display()))?
            .replace("@LISTEN@", &sip.to_string())
            .replace("@MAX@", &self.sockets_max.to_string())
            .replace("@FOLDER@", &self.folder.to_string_lossy());
        // Of its shared memory only the pages count that it touches.
        let megabytes = (128 + self.sockets_max / 8).to_string();
        let mut command = Command::new("kamailio");
        command.args(["-DD", "-E", "-m", &megabytes, "-M", "64", "-x", "tlsf", "-X", "tlsf"]);
        command.arg("-w").arg(self.folder).arg("-Y").arg(self.folder);
        command.arg("-f").arg(write(self.folder, "kamailio.cfg", &text)?);
        let mut server =
            Server::start_logged("kamailio", command, &self.folder.join("kamailio.log"))?;
        wait_until_taken(&mut server, sip).map_err(|error| self.with_log("kamailio", &error))?;
        Ok((server, sip.port()))
    }

    fn with_log(&self, name: &str, problem: &str) -> String {
        let log = std::fs::read_to_string(self.folder.join(format!("{name}.log")));
        format!("{problem}\n{}", log.unwrap_or_default())
    }

    /// Returns when all are connected. `load` is sockets, calls a second, and calls.
    pub(super) fn phones(
        &self,
        transport: &str,
        port: u16,
        load: [u32; 3],
    ) -> Result<Phones, String> {
        let mut command = Command::new("python3");
        command.current_dir(self.folder).arg(self.root.join("bench/peers/connections.py"));
        command.arg(transport).arg(port.to_string()).args(load.map(|it| it.to_string()));
        let child = tie(&mut command).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut phones = Phones(child.map_err(|error| format!("python3: {error}"))?);
        phones.line().map(|_| phones)
    }
}

/// They are ended with this value.
pub(super) struct Phones(Child);

impl Phones {
    /// Places the calls, or without calls proves that all are still connected. Returns the seconds.
    pub(super) fn go(&mut self) -> Result<f64, String> {
        let told = self.0.stdin.as_mut().expect("it is piped").write_all(b"\n");
        told.map_err(|error| format!("the phones have ended: {error}"))?;
        self.line()?.parse().map_err(|error| format!("the time of the phones: {error}"))
    }

    fn line(&mut self) -> Result<String, String> {
        let mut lines = BufReader::new(self.0.stdout.as_mut().expect("it is piped")).lines();
        lines.next().and_then(Result::ok).ok_or_else(|| "the phones have failed".into())
    }
}

impl Drop for Phones {
    fn drop(&mut self) {
        // One that has ended already is what is wanted.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
