//! A site whose calls leave memory for a database as soon as they may.
//!
//! The calls are loaded in rounds, each after the calls of the previous round have left memory. So
//! the figure shows what stays of a call, and not what the allocator keeps from a peak. The first
//! rounds are not measured, because they allocate working memory that the later rounds reuse.

use std::path::Path;
use std::time::Instant;

use xtask::folder::Folder;
use xtask::load::Load;

use super::{DEPTH, ORIGINALS, Row, end_some};
use crate::site::{self, Site};

/// Rounds in all, and those that are not measured.
const ROUNDS: u64 = 20;
const FIRST: u64 = 4;

pub(super) fn measure(
    (root, program): (&Path, &Path),
    folder: &Folder,
    calls: u64,
) -> Result<Row, String> {
    let site = Site::start((root, program), folder, 1, None, calls + 1_000, site::SPILLING)?;
    let mut client = site.client()?;
    let originals = site.originals(&mut client, ORIGINALS)?;
    let round = calls / ROUNDS;
    let (mut before, mut record_bytes, mut names) = (0, 0, Vec::new());
    let began = Instant::now();
    for done in 0..ROUNDS {
        if done == FIRST {
            before = site.at_rest()?[0];
        }
        let name = format!("spilled-{done}");
        let mut load = Load::new(site::secret()?, &name, originals.records.clone(), round, None)?;
        record_bytes = load.run(&mut client, DEPTH)?.record_bytes;
        names.push(name);
        site.wait_left((done + 1) * round + ORIGINALS as u64)?;
    }
    let after = site.at_rest()?[0];
    println!(
        "1 replica with a database: {} calls in {:.2} s, all of them left memory",
        ROUNDS * round,
        began.elapsed().as_secs_f64()
    );
    end_some(&site, &originals, &names)?;
    Ok(Row::new((1, 0), (before, after), (ROUNDS - FIRST) * round, record_bytes))
}
