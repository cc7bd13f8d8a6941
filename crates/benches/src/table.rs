//! `cargo xtask bench` without a name: Rehome beside all its peers in one table, with the goals.
//!
//! It measures nothing of its own. The rows come from the JSON of `bench call` and `bench tier`,
//! which is either fresh or stored. The first row is the stored one of `bench busy-hour`, because
//! that bench takes root.

mod plot;
mod row;

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use xtask::folder::write;

use super::site;
use super::{busy_hour, call, tier};
use row::Row;

/// Seconds for each figure of the state tier.
const TIER_S: f64 = 3.0;

#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    sizes: call::Sizes,
    /// Measures nothing, and takes call.json and tier.json of bench/results/.
    #[arg(long, conflicts_with = "Sizes")]
    stored: bool,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE", conflicts_with = "stored")]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it and the plot table.svg under bench/results/.
    #[arg(long)]
    json: bool,
}

/// Runs the benches and prints the table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let results = root.join("bench/results");
    let program = site::program(root, options.program.clone());
    let take = |name: &str, measure: &dyn Fn() -> Result<Value, String>| {
        let file = format!("{name}.json");
        if options.stored {
            return read(&results.join(file));
        }
        let fresh = measure()?;
        if options.json {
            write(&results, &file, &format!("{fresh}\n"))?;
        }
        Ok(fresh)
    };
    let call = take("call", &|| call::measure(root, &program, &options.sizes))?;
    let tier = take("tier", &|| tier::measure(root, &program, TIER_S))?;
    let mut rows = row::all(&call, &tier)?;
    match read(&results.join(busy_hour::RESULT)).ok().as_ref().and_then(row::of_busy_hour) {
        Some(headline) => {
            println!("\nThe first row is the stored result of `cargo xtask bench busy-hour`.");
            rows.insert(0, headline);
        }
        None => println!("\n`cargo xtask bench busy-hour --part calls --json` adds a first row."),
    }
    print!("\n{}", table(&rows));
    if options.json {
        let all = json!({"bench": "table", "rows": rows.iter().map(Row::json).collect::<Vec<_>>()});
        println!("\n{all}");
        write(&results, "table.json", &format!("{all}\n"))?;
        write(&results, "table.svg", &plot::svg(&rows))?;
    }
    Ok(())
}

fn read(file: &Path) -> Result<Value, String> {
    let text = std::fs::read_to_string(file).map_err(|error| error.to_string());
    text.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string()))
        .map_err(|error| format!("{}: {error}", file.display()))
}

fn table(rows: &[Row]) -> String {
    let mut text =
        "CPU time in microseconds: the median of the rounds (least to most). The noise is \
                    the peer against itself.\n"
            .to_owned();
    let mut line = |[what, own, name, peer, ratio, noise, goal]: [&str; 7]| {
        text +=
            &format!("{what:<44} {own:<21} {name:<24} {peer:<21} {ratio:<20} {noise:<6} {goal}\n");
    };
    line(["what", "Rehome", "peer", "", "ratio", "noise", "goal"]);
    for row in rows {
        let noise = row.noise.map_or("-".to_owned(), |noise| format!("{noise:.2}"));
        let (own, peer) = (row.own.text(row.digits()), row.peer.text(row.digits()));
        line([&row.what, &own, row.peer_name, &peer, &row.ratio.text(2), &noise, &row.verdict()]);
    }
    text
}

#[cfg(test)]
mod tests;
