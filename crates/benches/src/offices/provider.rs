//! One server whose tenants are objects, and the work that is measured at it.
//!
//! Of four tenants, one has an account that registers at the carrier, and one has a PBX at an
//! address of its own. All but the first call out through one shared trunk. In a call, a user logs
//! in and dials a colleague's public number, which is forwarded to the carrier.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use xtask::folder::write;
use xtask::ports;
use xtask::process::Server;

use super::carrier::Carrier;
use crate::load;

const USERS: u32 = 10;
pub(crate) const TOKEN: &str = "operator";
const TENANTS_IN_BATCH: usize = 60;
const CHANGES_IN_ROUND: u32 = 100;
const CALLS_FOR_S: u32 = 4;
const PATIENCE: Duration = Duration::from_secs(120);

/// What is done in a round: calls, or changes of one kind of object.
#[derive(Clone, Copy)]
pub(super) enum Work<'a> {
    Calls { root: &'a Path, rate: u32 },
    User,
    Group,
    OwnTrunk,
    SharedTrunk,
    Tenant,
}

pub(crate) struct Provider {
    pub(crate) server: Server,
    folder: PathBuf,
    pub(crate) sip: SocketAddr,
    pub(crate) admin: SocketAddr,
    tenants: u32,
    /// Counts calls and changes, so that each meets another tenant and writes another value.
    turn: u32,
    /// The most CPU time that the thread which carries SIP has used during one change.
    pub(super) sip_thread_ms: f64,
    pub(super) start_s: f64,
    pub(super) start_cpu_s: f64,
}

impl Provider {
    /// Makes the tenants by the API, starts the server again, and waits for its trunks to register.
    pub(crate) fn start(
        program: &Path,
        folder: PathBuf,
        tenants: u32,
        carrier: &Carrier,
        more_settings: &str,
    ) -> Result<Self, String> {
        let sip = ports::address()?;
        let admin = ports::address()?;
        let text = format!(
            "country = 'DE'\nsite = {{ id = 1, data_dir = 'data' }}\nlimits.backlog_ms = 0\n\
             admin = {{ listen = '{admin}', token = '{TOKEN}' }}\n\
             sip = {{ listen = '{sip}', advertise = '{sip}' }}\nregistrar.domains = ['own.test']\n\
             users = {{ home_prefixes = ['+49'], calls_max = 1000, calls_per_minute = 10000 }}\n"
        );
        let file = write(&folder, "site.toml", &(text + more_settings))?;
        let serve = || {
            let mut command = Command::new(program);
            command.current_dir(&folder).args(["serve", "--config"]).arg(&file);
            let server = Server::start_logged("rehome", command, &folder.join("rehome.log"))?;
            wait_until("the start", || request(admin, "GET /v1/ready", "").is_ok())?;
            Ok::<_, String>(server)
        };
        let empty = serve()?;
        let shared = json!({ "domain": format!("127.0.0.1:{}", carrier.port), "shared": true });
        request(admin, "PUT /v1/tenants/-/trunks/carrier", &shared.to_string())?;
        for ids in Vec::from_iter(0..tenants).chunks(TENANTS_IN_BATCH) {
            let edits: Vec<_> = ids.iter().flat_map(|id| edits_for(*id, carrier.port)).collect();
            request(admin, "POST /v1/batch", &json!({ "edits": edits }).to_string())?;
        }
        drop(empty);

        let registers = carrier.registers() + tenants.div_ceil(4);
        let began = Instant::now();
        let server = serve()?;
        let start_s = began.elapsed().as_secs_f64();
        let start_cpu_s = server.cpu_seconds()?;
        wait_until("the registrations", || carrier.registers() >= registers)?;
        Ok(Self {
            server,
            folder,
            sip,
            admin,
            tenants,
            turn: 0,
            sip_thread_ms: 0.0,
            start_s,
            start_cpu_s,
        })
    }

    pub(super) fn rss_bytes(&self) -> Result<u64, String> {
        self.server.rss_bytes()
    }

    /// Does a round of work, and gives the microseconds of CPU time for each call or change.
    pub(super) fn cost_us(&mut self, work: Work<'_>) -> Result<f64, String> {
        let before = self.server.threads()?;
        let count = match work {
            Work::Calls { root, rate } => self.call(root, rate)?,
            Work::User => self.change("tID.test/users/20", "ring_s")?,
            Work::Group => self.change("tID.test/groups/all", "ring_s")?,
            Work::OwnTrunk => self.change("tID.test/trunks/of-ID", "calls_max")?,
            Work::SharedTrunk => self.change("-/trunks/carrier", "calls_max")?,
            Work::Tenant => self.change("tID.test", "calls_max")?,
        };
        Ok(self.server.threads()?.ns_since(&before) as f64 / 1e3 / f64::from(count))
    }

    /// The step is a prime, so the turns are spread over all tenants.
    fn next_tenant(&mut self) -> u32 {
        self.turn += 1;
        (self.turn % self.tenants) * 7_919 % self.tenants
    }

    /// Patches a field of the object at `path`, where `ID` is a tenant that has a trunk.
    fn change(&mut self, path: &str, field: &str) -> Result<u32, String> {
        for _ in 0..CHANGES_IN_ROUND {
            let id = self.next_tenant() / 2 * 2;
            let line = format!("PATCH /v1/tenants/{}", path.replace("ID", &format!("{id:05}")));
            let before = self.server.main_thread_ns()?;
            request(self.admin, &line, &json!({ field: 21 + self.turn % 139 }).to_string())?;
            let used_ns = self.server.main_thread_ns()? - before;
            self.sip_thread_ms = self.sip_thread_ms.max(used_ns as f64 / 1e6);
        }
        Ok(CHANGES_IN_ROUND)
    }

    fn call(&mut self, root: &Path, rate: u32) -> Result<u32, String> {
        let count = rate * CALLS_FOR_S;
        let mut fields = "SEQUENTIAL\n".to_owned();
        for _ in 0..count {
            let id = self.next_tenant();
            let user = self.turn / self.tenants % USERS;
            let login = format!("[authentication username=2{user} password=secret]");
            fields += &format!("2{user};t{id:05}.test;{login};0301{id:05}{}\n", (user + 1) % USERS);
        }
        let Self { sip, folder, turn, .. } = self;
        let figures = folder.join(format!("{turn}.csv"));
        let port = ports::port()?;
        let words = format!("{sip} -i 127.0.0.2 -p {port} -r {rate} -m {count} -timeout 60");
        let mut sipp = load::sipp(folder);
        sipp.args(words.split(' ')).args(["-trace_stat", "-stf"]).arg(&figures);
        sipp.arg("-inf").arg(write(folder, "users.csv", &fields)?);
        sipp.arg("-sf").arg(root.join("interop/sipp/uac_user.xml"));
        sipp.status().map_err(|error| format!("sipp did not start: {error}"))?;
        match load::read(&figures)?.successful {
            done if done == u64::from(count) => Ok(count),
            done => Err(format!("{done} of {count} calls were completed")),
        }
    }
}

/// The objects of one tenant, as edits of a batch.
fn edits_for(id: u32, port: u16) -> Vec<Value> {
    let put = |path: &str, fields: Value| {
        let path = format!("t{id:05}.test{path}");
        json!({ "verb": "put", "path": path, "fields": fields })
    };
    let block = format!("+49301{id:05}");
    let trunk = format!("of-{id:05}");
    let mut next_hop = "carrier";
    let mut edits = vec![put("/groups/all", json!({ "number": "600", "members": ["20", "21"] }))];
    if id.is_multiple_of(4) {
        let domain = format!("127.0.0.1:{port}");
        let account = json!({ "domain": domain, "user": trunk, "password": "p", "register": true });
        edits.push(put(&format!("/trunks/{trunk}"), account));
        next_hop = &trunk;
    } else if id.is_multiple_of(2) {
        let domain = format!("127.1.{}.{}:{port}", id / 200, id % 200 + 1);
        edits.push(put(&format!("/trunks/{trunk}"), json!({ "domain": domain })));
    }
    edits.push(put("", json!({ "numbers": [block], "b2bua": { "next_hop": next_hop } })));
    for user in 0..USERS {
        let numbers = [format!("{block}{user}")];
        let fields =
            json!({ "password": "secret", "numbers": numbers, "forward": ["+4940123456"] });
        edits.push(put(&format!("/users/2{user}"), fields));
    }
    edits
}

/// Sends the method and the path of `line`, and fails unless the answer is a success.
fn request(admin: SocketAddr, line: &str, body: &str) -> Result<(), String> {
    exchange(admin, line, body.as_bytes()).map(drop)
}

/// The body of the answer to a request of the operator.
pub(crate) fn exchange(admin: SocketAddr, line: &str, body: &[u8]) -> Result<String, String> {
    exchange_as(TOKEN, admin, line, body)
}

/// The body of the answer to a request with this token.
pub(crate) fn exchange_as(
    token: &str,
    admin: SocketAddr,
    line: &str,
    body: &[u8],
) -> Result<String, String> {
    let head = format!(
        "{line} HTTP/1.0\r\nHost: {admin}\r\nAuthorization: Bearer {token}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut answer = String::new();
    let exchanged = TcpStream::connect(admin).and_then(|mut stream| {
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.set_nodelay(true)?;
        stream.write_all(head.as_bytes())?;
        stream.write_all(body)?;
        stream.read_to_string(&mut answer)
    });
    exchanged.map_err(|error| format!("{line}: {error}"))?;
    let is_success = answer.split(' ').nth(1).is_some_and(|status| status.starts_with('2'));
    match answer.split_once("\r\n\r\n") {
        Some((_, body)) if is_success => Ok(body.into()),
        Some(_) | None => Err(format!("{line}: {answer:.600}")),
    }
}

pub(crate) fn wait_until(what: &str, is_done: impl Fn() -> bool) -> Result<(), String> {
    let began = Instant::now();
    while !is_done() {
        if began.elapsed() > PATIENCE {
            return Err(format!("waited in vain for {what}"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
