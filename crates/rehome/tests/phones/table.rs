//! What was played with which phones, and what came of it.

use std::fmt::{self, Display};

use crate::faults;
use crate::trio::{Cast, Played};

/// All outcomes of a run.
#[derive(Default)]
pub(crate) struct Table {
    rows: Vec<Row>,
    casts: Vec<Cast>,
}

struct Row {
    place: &'static str,
    scenario: &'static str,
    cells: Vec<Cell>,
}

struct Cell {
    /// Index among the casts.
    cast: usize,
    word: Word,
}

enum Word {
    Passes,
    /// With why it is known to, and what was seen.
    Fails(&'static str, String),
    /// With what was seen.
    Broken(String),
    /// Although it is known to fail.
    Mended(&'static str),
}

impl Table {
    /// Adds what was played with `place` behind the edge.
    pub(crate) fn add(&mut self, place: &'static str, played: Vec<Played>) {
        for Played { scenario, cast, outcome } in played {
            let word = match (faults::known(scenario, &cast), outcome) {
                (None, Ok(())) => Word::Passes,
                (Some(why), Err(seen)) => Word::Fails(why, seen),
                (None, Err(seen)) => Word::Broken(seen),
                (Some(why), Ok(())) => Word::Mended(why),
            };
            let index = self.casts.iter().position(|known| *known == cast);
            let cast = index.unwrap_or_else(|| {
                self.casts.push(cast);
                self.casts.len() - 1
            });
            let is_it = |row: &&mut Row| row.place == place && row.scenario == scenario;
            match self.rows.iter_mut().find(is_it) {
                Some(row) => row.cells.push(Cell { cast, word }),
                None => self.rows.push(Row { place, scenario, cells: vec![Cell { cast, word }] }),
            }
        }
    }

    fn cells(&self) -> impl Iterator<Item = (&Row, &Cell)> {
        self.rows.iter().flat_map(|row| row.cells.iter().map(move |cell| (row, cell)))
    }

    /// One line.
    pub(crate) fn summary(&self) -> String {
        let count =
            |is_it: fn(&Word) -> bool| self.cells().filter(|(_, cell)| is_it(&cell.word)).count();
        format!(
            "{} scenarios passed, {} failed as known, {} failed, {} passed against expectation",
            count(|word| matches!(word, Word::Passes)),
            count(|word| matches!(word, Word::Fails(..))),
            count(|word| matches!(word, Word::Broken(_))),
            count(|word| matches!(word, Word::Mended(_))),
        )
    }

    /// Fails the test unless each outcome is the one that is expected.
    pub(crate) fn judge(&self) {
        let is_right = |word: &Word| matches!(word, Word::Passes | Word::Fails(..));
        let wrong = self.cells().filter(|(_, cell)| !is_right(&cell.word)).count();
        assert_eq!(wrong, 0, "the table above tells which scenarios");
    }
}

impl Display for Table {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "\nwho calls, who is called, to whom a call is transferred:")?;
        for (index, cast) in self.casts.iter().enumerate() {
            writeln!(out, "  {} {cast}", index + 1)?;
        }
        let numbers: String = (1..=self.casts.len()).map(|index| format!("{index:>7}")).collect();
        let mut place = "";
        for row in &self.rows {
            if row.place != place {
                place = row.place;
                writeln!(out, "\n{place:<30}{numbers}")?;
            }
            let word = |index: usize| match row.cells.iter().find(|cell| cell.cast == index) {
                None => "",
                Some(Cell { word: Word::Passes, .. }) => "ok",
                Some(Cell { word: Word::Fails(..), .. }) => "fails",
                Some(Cell { word: Word::Broken(_), .. }) => "FAILS",
                Some(Cell { word: Word::Mended(_), .. }) => "PASSES",
            };
            let words: String =
                (0..self.casts.len()).map(|index| format!("{:>7}", word(index))).collect();
            writeln!(out, "  {:<28}{words}", row.scenario)?;
        }
        writeln!(out)?;
        for (Row { place, scenario, .. }, Cell { cast, word }) in self.cells() {
            let at = format!("{place}, {scenario}, {}", cast + 1);
            match word {
                Word::Passes => {}
                Word::Fails(why, seen) => writeln!(out, "{at}: fails: {why} ({seen})")?,
                Word::Broken(seen) => writeln!(out, "{at}: FAILS: {seen}")?,
                Word::Mended(why) => {
                    writeln!(out, "{at}: PASSES: take it from `faults.rs`, where it says: {why}")?;
                }
            }
        }
        Ok(())
    }
}
