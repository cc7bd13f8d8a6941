//! The calls of the table as SVG: CPU time on a scale on which every peer is 1, and set-up time.
//!
//! It has a background of its own, because a page that shows it may be dark while the reader's
//! system is light. All its text is ours, so nothing is escaped.

use super::row::Row;
use crate::spread::Spread;

const WIDTH: f64 = 860.0;
/// Where the bars begin, and how long the longest is.
const LEFT: f64 = 190.0;
const LONGEST: f64 = 300.0;
/// The same for set-up times.
const SET_UP_LEFT: f64 = 580.0;
const SET_UP_LONGEST: f64 = 130.0;
const TOP: f64 = 68.0;
const ROW: f64 = 86.0;

const STYLE: &str = "text{font:13px sans-serif;fill:#1f2328}.head{font-weight:bold}\
    .note{fill:#59636e}.end{text-anchor:end}.ground{fill:#fff;stroke:#d1d9e0}\
    .own{fill:#54aeff}.peer{fill:#afb8c1}path{stroke:#1f2328;fill:none}\
    .goal{stroke:#cf222e;stroke-width:2;stroke-dasharray:4 2}\
    @media(prefers-color-scheme:dark){text{fill:#f0f6fc}.note{fill:#9198a1}\
    .ground{fill:#0d1117;stroke:#3d444d}.own{fill:#1f6feb}.peer{fill:#59636e}\
    path{stroke:#f0f6fc}.goal{stroke:#ff7b72}}";

pub(super) fn svg(rows: &[Row]) -> String {
    let (rows, set_ups): (Vec<_>, Vec<_>) =
        rows.iter().filter_map(|row| Some((row, row.set_up_ms?))).unzip();
    let per_ms = SET_UP_LONGEST / set_ups.iter().flatten().map(|it| it[0]).fold(1.0, f64::max);
    let height = TOP + ROW * rows.len() as f64;
    let reach = |row: &&Row| {
        (row.own.most.max(row.peer.most) / row.peer.median).max(row.goal.unwrap_or(0.0))
    };
    let unit = LONGEST / rows.iter().map(reach).fold(1.0, f64::max);
    let title = "CPU time (left) and set-up time (right) of a call: shorter is better";
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" \
         viewBox=\"0 0 {WIDTH} {height}\" role=\"img\">\n<title>{title}</title>\n\
         <style>{STYLE}</style>\n\
         <rect class=\"ground\" x=\"0.5\" y=\"0.5\" width=\"{}\" height=\"{}\" rx=\"6\"/>\n",
        WIDTH - 1.0,
        height - 1.0
    );
    svg += &text("head", 16.0, 26.0, title);
    let note = "Bars are medians, whiskers the least and the most of the rounds. The dashed line \
                is the goal.";
    svg += &text("note", 16.0, 45.0, note);
    for (nth, row) in rows.iter().enumerate() {
        let top = TOP + ROW * nth as f64;
        svg += &text("head", 16.0, top + 12.0, &row.what);
        let verdict = format!("{:.2} times the CPU time", row.ratio.median);
        svg += &text("end", SET_UP_LEFT - 24.0, top + 12.0, &verdict);
        for ([median, p99], (class, top)) in
            set_ups[nth].into_iter().zip([("own", top + 23.0), ("peer", top + 45.0)])
        {
            let (length, words) = (median * per_ms, format!("{median:.1} ms, p99 {p99:.1}"));
            svg += &rect(class, SET_UP_LEFT, top, length);
            svg += &text("note", SET_UP_LEFT + length + 8.0, top + 14.0, &words);
        }
        if let Some(wait) = row.wait_ms {
            let words = format!("mean wait for the backup: {wait:.1} ms, twice");
            svg += &text("note", SET_UP_LEFT, top + 12.0, &words);
        }
        let goal = row.goal.map(|goal| LEFT + goal * unit);
        let scale = Scale { per_us: unit / row.peer.median, goal, digits: row.digits() };
        svg += &scale.bar("own", "Rehome", row.own, top + 23.0);
        svg += &scale.bar("peer", row.peer_name, row.peer, top + 45.0);
        if let Some(goal) = goal {
            svg += &format!("<path class=\"goal\" d=\"M{goal:.1} {}v48\"/>\n", top + 19.0);
        }
    }
    svg + "</svg>\n"
}

/// How the times of one row are drawn.
struct Scale {
    per_us: f64,
    /// Where the line of the goal is.
    goal: Option<f64>,
    digits: usize,
}

impl Scale {
    fn bar(&self, class: &str, name: &str, us: Spread, top: f64) -> String {
        let [length, least, most] = [us.median, us.least, us.most].map(|us| us * self.per_us);
        let mut svg = text("end", LEFT - 8.0, top + 14.0, name);
        svg += &rect(class, LEFT, top, length);
        let (from, to) = (LEFT + least, LEFT + most);
        if from < to {
            let top = top + 5.0;
            svg += &format!("<path d=\"M{from:.1} {top}v8m0 -4H{to:.1}m0 -4v8\"/>\n");
        }
        // The figure steps over the line of the goal where that would cross it.
        let left = self.goal.filter(|goal| (to..to + 64.0).contains(goal)).unwrap_or(to);
        svg + &text("note", left + 8.0, top + 14.0, &format!("{:.*} µs", self.digits, us.median))
    }
}

fn text(class: &str, x: f64, y: f64, words: &str) -> String {
    format!("<text class=\"{class}\" x=\"{x:.1}\" y=\"{y}\">{words}</text>\n")
}

fn rect(class: &str, x: f64, y: f64, length: f64) -> String {
    format!("<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{length:.1}\" height=\"18\"/>\n")
}
