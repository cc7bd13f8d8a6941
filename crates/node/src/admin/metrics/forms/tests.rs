//! Units, names and formats.

use super::*;

const OLD: &str = "\
# TYPE rehome_lag_milliseconds histogram
# HELP rehome_lag_milliseconds Lag of 5
rehome_lag_milliseconds_bucket{site=\"2\",le=\"250\"} 3
rehome_lag_milliseconds_bucket{site=\"2\",le=\"1000\"} 3
rehome_lag_milliseconds_bucket{site=\"2\",le=\"+Inf\"} 4
rehome_lag_milliseconds_count{site=\"2\"} 4
rehome_lag_milliseconds_sum{site=\"2\"} 1500
# TYPE rehome_waited_milliseconds counter
# HELP rehome_waited_milliseconds Time.
rehome_waited_milliseconds_total{name=\"a b # TYPE c\"} 7
# TYPE rehome_start_count gauge
# HELP rehome_start_count Starts.
rehome_start_count 3
";

const NEW: &str = "\
# TYPE rehome_lag_seconds histogram
# HELP rehome_lag_seconds Lag of 5
rehome_lag_seconds_bucket{site=\"2\",le=\"0.25\"} 3
rehome_lag_seconds_bucket{site=\"2\",le=\"1.0\"} 3
rehome_lag_seconds_bucket{site=\"2\",le=\"+Inf\"} 4
rehome_lag_seconds_count{site=\"2\"} 4
rehome_lag_seconds_sum{site=\"2\"} 1.5
# TYPE rehome_waited_seconds counter
# HELP rehome_waited_seconds Time.
rehome_waited_seconds_total{name=\"a b # TYPE c\"} 0.007
# TYPE rehome_starts gauge
# HELP rehome_starts Starts.
rehome_starts 3
";

#[test]
fn each_older_family_has_a_successor_in_seconds() {
    assert_eq!(successors(OLD), NEW);
    assert_eq!(successors(NEW), "");
}

#[test]
fn older_names_stay_unless_they_are_not_wanted() {
    let page = format!("{OLD}{NEW}{END}");
    assert_eq!(reform(&page, false, true), page);
    assert_eq!(reform(&page, false, false), format!("{NEW}{END}"));
    let classic = NEW.replace(" rehome_waited_seconds ", " rehome_waited_seconds_total ");
    assert_eq!(reform(&page, true, false), classic);
}

#[test]
fn the_classic_text_is_for_those_who_like_it_better() {
    let prometheus = "application/openmetrics-text;version=1.0.0,application/openmetrics-text;\
                      version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
    for accept in [prometheus, "", "*/*", "text/plain;q=0", "text/plain;q=x"] {
        assert!(!wants_classic(accept), "{accept}");
    }
    for accept in ["text/plain", "application/openmetrics-text; q=0.2, Text/Plain; version=0.0.4"] {
        assert!(wants_classic(accept), "{accept}");
    }
}
