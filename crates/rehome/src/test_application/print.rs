//! The results of `rehome test-application`, for people and for programs.

use serde::Serialize;
use serde_json::{Value, json};
use testkit::{Guarantee, Report};

use super::arguments::Arguments;

/// One scenario.
#[derive(Serialize)]
pub(super) struct Played {
    pub(super) scenario: &'static str,
    /// How the call went, so that an author sees whether the test reached the code that matters.
    pub(super) story: String,
    #[serde(flatten)]
    pub(super) report: Report,
}

impl Played {
    pub(super) fn is_kept(&self) -> bool {
        self.report.misses.is_empty()
    }
}

pub(super) fn json(played: &[Played]) -> Value {
    json!({ "kept": played.iter().all(Played::is_kept), "scenarios": played })
}

pub(super) fn text(played: &[Played], arguments: &Arguments) -> String {
    let mut text = String::new();
    for Played { scenario, report, .. } in played.iter().filter(|_| arguments.verbose) {
        text += &format!("{scenario}\n{}\n", report.ladder);
    }
    let mut verdict = String::new();
    for guarantee in Guarantee::ALL {
        let first = played.iter().find_map(|it| Some((it.scenario, it.report.miss(*guarantee)?)));
        if let Some((scenario, miss)) = first {
            text += &format!("{scenario}: {miss}\n");
            verdict += &format!("MISSED: {guarantee}\n");
        }
    }
    text += &table(played);
    text += match (verdict.as_str(), arguments.waive.as_slice()) {
        ("", []) => "All guarantees are kept.\n",
        ("", _) => "All guarantees that were not waived are kept.\n",
        (verdict, _) => verdict,
    };
    let left_out: usize = played.iter().map(|it| it.report.kills_left_out).sum();
    if left_out > 0 {
        text += &format!("{left_out} kills were left out; --kills-max allows more.\n");
    }
    if arguments.run.is_none() {
        text += "The server was not killed; with --run it is.\n";
    }
    text
}

fn table(played: &[Played]) -> String {
    let mut text = format!("{:32}kills of the\n", "");
    text += "scenario         result  steps  server  engine  site  the call\n";
    for one in played {
        let Report { steps, server_kills, engine_kills, site_kills, .. } = one.report;
        let result = if one.is_kept() { "kept" } else { "MISSED" };
        text += &format!(
            "{:17}{result:6}{steps:7}{server_kills:8}{engine_kills:8}{site_kills:6}  {}\n",
            one.scenario, one.story
        );
    }
    text + "\n"
}
