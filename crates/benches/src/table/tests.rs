//! From the results of two benches to the table and the plot.

use super::*;

fn results() -> (Value, Value) {
    let us = |median: f64| json!({"median": median, "least": median - 5.0, "most": median + 5.0});
    let pair = |own: f64, peer: f64, goal: f64| {
        let ratio = own / peer;
        json!([{
            "calls_per_s": 800,
            "rehome": {"us_per_call": us(own), "set_up_ms_p50": 2.0, "set_up_ms_p99": 9.0},
            "goal": goal,
            "kamailio": {"us_per_call": us(peer), "set_up_ms_p50": 1.0, "set_up_ms_p99": 9.0},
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
    let mut call = json!({
        "rows": pair(90.0, 100.0, 1.0),
        "steady_rows": pair(450.0, 500.0, 0.8),
        "acknowledged_rows": pair(500.0, 500.0, 1.3),
        "protected_rows": pair(600.0, 500.0, 1.5),
        "deployment_rows": pair(700.0, 500.0, 0.0),
    });
    call["deployment_rows"][0]["goal"] = Value::Null;
    call["deployment_rows"][0]["rehome"]["backup_wait_ms_mean"] = json!(0.4);
    (call, tier)
}

#[test]
fn each_row_is_judged_by_its_own_goal() {
    let (call, tier) = results();
    let rows = row::all(&call, &tier).unwrap();
    let judged: Vec<_> =
        rows.iter().filter_map(|row| Some((row.ratio.median, row.is_met()?))).collect();
    assert_eq!(
        judged,
        [(0.9, true), (0.9, false), (1.0, true), (1.2, true), (2.0, true), (5.0, false)]
    );
    assert_eq!(rows[4].verdict(), "none");
    assert_eq!(rows[5].noise, Some(1.5));
    assert!(table(&rows).contains("2.00 (1.50 to 3.00)"));
}

#[test]
fn each_call_has_a_bar_of_set_up_time_and_one_of_cpu_time_on_which_the_peer_is_one() {
    let (call, tier) = results();
    let svg = plot::svg(&row::all(&call, &tier).unwrap());
    let widths = |class: &str| -> Vec<&str> {
        let bars = svg.lines().filter(|line| line.contains(&format!("<rect class=\"{class}\"")));
        bars.filter_map(|line| line.split_once("width=\"")?.1.split('"').next()).collect()
    };
    assert_eq!(widths("peer"), ["65.0", "200.0"].repeat(5));
    assert_eq!(svg.matches("class=\"goal\"").count(), 4);
    assert_eq!(svg.matches("backup: 0.4 ms").count(), 1);
    assert_eq!(
        widths("own"),
        ["180.0", "180.0", "200.0", "240.0", "280.0"].map(|cpu| ["130.0", cpu]).concat()
    );
}

#[test]
fn results_without_the_protected_pair_name_the_remedy() {
    let (mut call, tier) = results();
    call["protected_rows"] = json!([]);
    assert!(row::all(&call, &tier).is_err_and(|error| error.contains("bench call --json")));
}

#[test]
fn the_busy_hour_has_a_row_only_if_both_servers_did_their_duties() {
    let column = |value: f64| {
        let spread = json!({"median": value, "least": value, "most": value});
        json!({"call_cpu_us": spread, "set_up_median_ms": spread, "set_up_p99_ms": spread})
    };
    let mut result = json!({"calls_100": {
        "rehome": column(7.0), "kamailio": column(5.0), "ratio": column(1.4), "missed_duties": [],
    }});
    assert_eq!(row::of_busy_hour(&result).unwrap().verdict(), "at most 1.3: not met");
    result["calls_100"]["missed_duties"] = json!(["rehome, round 2: 0 CDRs"]);
    assert!(row::of_busy_hour(&result).is_none());
}
