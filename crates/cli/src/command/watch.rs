//! `rehome watch`: the first screen of the console in a terminal, drawn again every second.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use admin_api::Overview;
use clap::Args;

use super::Target;
use crate::client::{Client, ClientError};
use crate::local::Local;
use crate::print::overview::{plain, screen};

const EVERY: Duration = Duration::from_secs(1);
/// An edge waits 1.5 s for a silent process, up to three times in one overview.
const EDGE_ANSWERS_WITHIN: Duration = Duration::from_secs(5);

/// `rehome watch`
#[derive(Clone, Debug, Args)]
pub struct WatchArguments {
    /// Prints one screen and ends.
    #[arg(long)]
    pub once: bool,
    /// Which node.
    #[command(flatten)]
    pub target: Target,
}

/// A first look that fails is an error, since the address or the token is probably wrong. Later
/// ones are shown, and the command goes on until it is interrupted or its reader goes away.
pub(super) fn run(WatchArguments { once, target }: &WatchArguments) -> Result<String, ClientError> {
    let is_screen = io::stdout().is_terminal() && !target.json;
    let has_colour = is_screen && std::env::var_os("NO_COLOR").is_none_or(|it| it.is_empty());
    let mut clients = clients(target)?;
    let mut look = || {
        let overview = ask_in_turn(&mut clients)?;
        Ok::<_, ClientError>(match target.json {
            true => format!("{}\n", serde_json::json!(overview)),
            false => screen(&overview, has_colour),
        })
    };
    let mut text = look()?;
    if *once {
        return Ok(text);
    }
    loop {
        let frame = match (is_screen, target.json) {
            // Drawing over the last screen, and erasing what is left of it, does not flicker.
            (true, _) => format!("\x1b[H{}\x1b[J", text.replace('\n', "\x1b[K\n")),
            (false, true) => text,
            (false, false) => text + "\n",
        };
        let mut out = io::stdout();
        if out.write_all(frame.as_bytes()).and_then(|()| out.flush()).is_err() {
            return Ok(String::new());
        }
        std::thread::sleep(EVERY);
        text = look().unwrap_or_else(|error| match target.json {
            true => format!("{}\n", serde_json::json!({ "error": error.to_string() })),
            false => format!("NO ANSWER  {}\n", plain(&error.to_string())),
        });
    }
}

/// At a host of a deployment either edge will do, unless `--admin` names another process.
fn clients(target: &Target) -> Result<Vec<Client>, ClientError> {
    let edges = Local::edges_in_place_of(&target.admin);
    if edges.is_empty() {
        return Ok(vec![target.client()?]);
    }
    let client =
        |admin| Ok(Target { admin, ..target.clone() }.client()?.waiting(EDGE_ANSWERS_WITHIN));
    edges.into_iter().map(client).collect()
}

/// Moves the client that answers to the front, so that only one look waits for a dead edge.
fn ask_in_turn(clients: &mut [Client]) -> Result<Overview, ClientError> {
    let error = match clients[0].get("/v1/overview") {
        Ok(overview) => return Ok(overview),
        Err(error) => error,
    };
    for place in 1..clients.len() {
        if let Ok(overview) = clients[place].get("/v1/overview") {
            clients.swap(0, place);
            return Ok(overview);
        }
    }
    Err(error)
}
