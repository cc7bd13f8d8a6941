//! The delay from a phone to an echo bot and back, beside a relayed call to an echoing phone.

mod caller;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::load;
use super::site::{SECRET, wait_until_taken};

const MORE_MS_MAX: f64 = 60.0;
/// It is no multiple of a packet's time, so that the phones do not send at one moment.
const CALL_EVERY: Duration = Duration::from_micros(31_300);

#[derive(Args)]
pub(crate) struct Options {
    /// Calls at one time.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..=200))]
    streams: u32,
    /// How long they are measured.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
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
    let kept = Folder::new("bench-streams")?;
    let side = |callee| measure(root, &program, &kept.below(callee)?, callee, options);
    let (phone, bot) = (side("phone")?, side("bot")?);
    let figures = |name: &str| [&phone, &bot].map(|it| it[name].as_f64().unwrap_or(f64::NAN));
    println!("{:<32}{:>8}{:>8}", "echoed by", "phone", "bot");
    for name in bot.as_object().into_iter().flat_map(|all| all.keys()) {
        let [phone, bot] = figures(name);
        println!("{name:<32}{phone:>8.2}{bot:>8.2}");
    }
    if options.json {
        println!("{}", json!({ "streams": options.streams, "phone": phone, "bot": bot }));
    }
    let [phone, bot] = figures("delay_ms_p99");
    println!("the bot takes {:.1} ms more at p99 (at most {MORE_MS_MAX})", bot - phone);
    (bot - phone <= MORE_MS_MAX).then_some(()).ok_or_else(|| "the streams are too slow".into())
}

fn measure(
    root: &Path,
    program: &Path,
    folder: &Path,
    callee: &str,
    options: &Options,
) -> Result<Value, String> {
    let addresses: Vec<_> = (0..6).map(|_| ports::address()).collect::<Result<_, _>>()?;
    let [sip, admin, ng, tap, bot, phone] = std::array::from_fn(|at| addresses[at]);
    let text = format!(
        "site = {{ id = 1, data_dir = 'data', secret = '{SECRET}' }}\nadmin.listen = '{admin}'\n\
         sip = {{ listen = '{sip}', advertise = '{sip}' }}\nb2bua.next_hop = '{phone}'\n\
         admission.peers_only = true\npeer = [{{ name = 'bench', address = '127.0.0.1' }}]\n\
         tap = {{ listen = '{tap}', relay = '{ng}' }}\napplication.bot.url = 'http://{bot}/'\n\
         [media]\nrelay = 'always'\nrelays = [{{ name = 'r', control = '{ng}', tap = '{tap}' }}]\n"
    );
    write(folder, "site.toml", &text)?;
    let start = |name, mut command: Command, words: String| {
        command.current_dir(folder).args(words.split(' '));
        Server::start_logged(name, command, &folder.join(format!("{name}.log")))
    };
    let words = format!(
        "--config-file=none --table=-1 --foreground --log-stderr --log-level=4 \
         --interface=127.0.0.1 --listen-ng={ng} --listen-http={ng} --dtmf-log-dest={tap} \
         --dtmf-no-suppress"
    );
    let mut relay = start("rtpengine", Command::new("rtpengine"), words)?;
    let words =
        format!("-sn uas -i 127.0.0.1 -p {} -rtp_echo -mp {}", phone.port(), ports::port()?);
    let _phone = start("sipp", load::sipp(folder), words)?;
    let mut python = Command::new("python3");
    python.arg(root.join("bench/echo_bot.py"));
    let mut application = start("bot", python, bot.port().to_string())?;
    wait_until_taken(&mut relay, ng).and(wait_until_taken(&mut application, bot))?;
    let mut node = start("rehome", Command::new(program), "serve --config site.toml".into())?;
    wait_until_taken(&mut node, admin)?;

    let (idle, began) = (node.rss_bytes()?, Instant::now() + Duration::from_secs(1));
    let from = began + CALL_EVERY * options.streams + Duration::from_secs(2);
    let window = from..from + Duration::from_secs(options.seconds);
    let callers = Vec::from_iter((0..options.streams).map(|index| {
        let (callee, window) = (callee.to_owned(), window.clone());
        std::thread::spawn(move || caller::talk(sip, &callee, began + CALL_EVERY * index, window))
    }));
    let cpu_at = |moment| {
        caller::sleep_until(moment);
        Ok::<_, String>([node.cpu_seconds()?, relay.cpu_seconds()?])
    };
    let (before, after, loaded) = (cpu_at(window.start)?, cpu_at(window.end)?, node.rss_bytes()?);
    let mut delays = Vec::new();
    for caller in callers {
        let heard = caller.join().map_err(|_| "a caller has panicked")?;
        delays.extend(heard.map_err(|error| format!("a call to the {callee}: {error}"))?);
    }
    delays.sort();
    let ms =
        |percent: usize| delays.get(delays.len() * percent / 100).map(|it| it.as_secs_f64() * 1e3);
    let (streams, seconds) = (f64::from(options.streams), options.seconds as f64);
    let cpu = |at: usize| (after[at] - before[at]) * 100.0 / seconds / streams;
    Ok(json!({
        "delay_ms_median": ms(50), "delay_ms_p99": ms(99),
        "lost_percent": 100.0 - delays.len() as f64 * 2.0 / seconds / streams,
        "rehome_core_percent_each": cpu(0), "rtpengine_core_percent_each": cpu(1),
        "rehome_kib_each": loaded.saturating_sub(idle) as f64 / 1024.0 / streams,
    }))
}
