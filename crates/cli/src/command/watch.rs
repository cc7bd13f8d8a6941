//! `rehome watch`: the first screen of the console in a terminal, drawn again every second.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use admin_api::Overview;
use clap::Args;

use super::Target;
use crate::client::ClientError;
use crate::print::overview::{plain, screen};

const EVERY: Duration = Duration::from_secs(1);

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
    let client = target.client()?;
    let look = || {
        let overview: Overview = client.get("/v1/overview")?;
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
