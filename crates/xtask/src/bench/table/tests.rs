//! From the results of two benches to the table and the plot.

use super::*;

fn results() -> (Value, Value) {
    let us = |median: f64| json!({"median": median, "least": median - 5.0, "most": median + 5.0});
    let pair = |own: f64, peer: f64| {
        let ratio = own / peer;
        json!([{
            "calls_per_s": 800,
            "rehome": {"us_per_call": us(own)},
            "kamailio": {"us_per_call": us(peer)},
            "ratio_spread": {"median": ratio, "least": ratio, "most": ratio},
        }])
    };
    let tier = json!({"rows": [
        {"store": "1 replica", "in_flight": 1, "servers_cpu_us_of_rounds": [1.0, 1.0, 1.0]},
        {"store": "2 replicas", "in_flight": 1, "servers_cpu_us_of_rounds": [30.0, 40.0, 90.0]},
        {"store": "redis", "in_flight": 1, "servers_cpu_us_of_rounds": [20.0, 20.0, 30.0]},
        {"store": "2 replicas", "in_flight": 64, "servers_cpu_us_per_turn": 15.0},
        {"store": "redis", "in_flight": 64, "servers_cpu_us_per_turn": 3.0},
    ]});
    (json!({"rows": pair(90.0, 100.0), "protected_rows": pair(750.0, 500.0)}), tier)
}

#[test]
fn each_row_is_judged_by_its_own_goal() {
    let (call, tier) = results();
    let rows = row::all(&call, &tier).unwrap();
    let judged: Vec<_> = rows.iter().map(|row| (row.ratio.median, row.is_met())).collect();
    assert_eq!(judged, [(0.9, true), (1.5, false), (2.0, true), (5.0, false)]);
    assert_eq!(rows[2].noise, Some(1.5));
    assert!(table(&rows).contains("2.00 (1.50 to 3.00)"));
}

#[test]
fn all_bars_share_a_scale_on_which_the_peer_is_one() {
    let (call, tier) = results();
    let svg = plot::svg(&row::all(&call, &tier).unwrap());
    let widths = |class: &str| -> Vec<&str> {
        let bars = svg.lines().filter(|line| line.contains(&format!("<rect class=\"{class}\"")));
        bars.filter_map(|line| line.split_once("width=\"")?.1.split('"').next()).collect()
    };
    assert_eq!(widths("peer"), ["102.0"; 4]);
    assert_eq!(widths("own"), ["91.8", "153.0", "204.0", "510.0"]);
}

#[test]
fn results_without_the_protected_pair_name_the_remedy() {
    let (mut call, tier) = results();
    call["protected_rows"] = json!([]);
    assert!(row::all(&call, &tier).is_err_and(|error| error.contains("bench call --json")));
}
