//! The clients of a tenant that uses every limit at once.

use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use super::phone::Phone;
use super::tenant::Tenant;

/// With the connections of the clients, these fill the 128 places of the admin API.
const IDLE_CONNECTIONS: usize = 128;
const CALLS: usize = 300;
/// A client pauses so long between two requests, as it would behind a network.
const ROUND_TRIP: Duration = Duration::from_millis(50);
const AFTER_REFUSAL: Duration = Duration::from_millis(500);
/// Five minutes of stereo with 16 bits at 48 kHz.
const LARGE_SOUND_BYTES: u32 = 300 * 48_000 * 4;

/// A client, which repeats one request with each of its bodies in turn.
struct Client {
    line: String,
    bodies: Vec<Vec<u8>>,
}

/// Makes calls for the searches to find.
pub(super) fn make_history(tenant: &Tenant, sip: SocketAddr) -> Result<(), String> {
    let mut phone = Phone::new(sip, tenant.domain)?;
    for _ in 0..CALLS {
        phone.call("+4940123456")?;
    }
    Ok(())
}

/// Runs the clients during `work`, and prints how they have fared.
pub(super) fn during(
    tenant: &Tenant,
    work: impl FnOnce() -> Result<(), String>,
) -> Result<(), String> {
    let clients = clients(tenant);
    let mut idle = Vec::new();
    for _ in 0..IDLE_CONNECTIONS {
        idle.push(idle_connection(tenant).map_err(|error| error.to_string())?);
    }
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for client in &clients {
            threads.push(scope.spawn(|| client.repeat(tenant, &is_over)));
        }
        let result = work();
        is_over.store(true, Ordering::Relaxed);
        for thread in threads {
            thread.join().expect("a client does not panic")?;
        }
        result
    })
}

fn clients(tenant: &Tenant) -> Vec<Client> {
    let office = format!("/v1/tenants/{}", tenant.domain);
    let batches = vec![tenant.full_batch(30), tenant.full_batch(31)];
    let mut all = vec![Client { line: "POST /v1/batch".into(), bodies: batches }];
    for (name, bytes) in [("large", LARGE_SOUND_BYTES), ("small", 8_000_000)] {
        let line = format!("PUT {office}/prompts/{name}/sound");
        all.push(Client { line, bodies: vec![silence(bytes)] });
    }
    for path in [
        "/v1/history?number=123456&limit=1000",
        "/v1/cdrs",
        "/v1/events?wait_ms=1000",
        "/v1/users",
        &format!("{office}/groups?limit=1000"),
        &format!("{office}/files"),
    ] {
        all.push(Client { line: format!("GET {path}"), bodies: vec![Vec::new()] });
    }
    all
}

impl Client {
    /// Fails at any answer but a success or that of a limit, since a wrong request makes no load.
    fn repeat(&self, tenant: &Tenant, is_over: &AtomicBool) -> Result<(), String> {
        let mut answered = 0;
        let mut refused = 0;
        while !is_over.load(Ordering::Relaxed) {
            match tenant.ask(&self.line, &self.bodies[answered % self.bodies.len()]) {
                Ok(_) => answered += 1,
                Err(why) if why.contains(" 429 ") || why.contains(" 503 ") => {
                    refused += 1;
                    std::thread::sleep(AFTER_REFUSAL);
                }
                Err(why) => return Err(why),
            }
            std::thread::sleep(ROUND_TRIP);
        }
        eprintln!("{answered:>5} answered, {refused:>3} refused: {}", self.line);
        Ok(())
    }
}

fn idle_connection(Tenant { admin, token, .. }: &Tenant) -> std::io::Result<TcpStream> {
    let request = format!("GET /v1/token HTTP/1.1\r\nAuthorization: Bearer {token}\r\n\r\n");
    let mut stream = TcpStream::connect(admin)?;
    stream.write_all(request.as_bytes())?;
    Ok(stream)
}

/// A WAV file in stereo with 16 bits at 48 kHz.
fn silence(bytes: u32) -> Vec<u8> {
    let mut file = b"RIFF".to_vec();
    file.extend((bytes + 36).to_le_bytes());
    file.extend(b"WAVEfmt \x10\0\0\0\x01\0\x02\0\x80\xbb\0\0\0\xee\x02\0\x04\0\x10\0data");
    file.extend(bytes.to_le_bytes());
    [file, vec![0; bytes as usize]].concat()
}
