//! The two forms of a page, and the choice between them.

use super::*;

const PAGE: &str = "\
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
fn the_classic_text_names_a_counter_like_its_samples() {
    let page = format!("{PAGE}{END}");
    assert_eq!(reform(&page, false), page);
    let classic = PAGE.replace(" rehome_waited_seconds ", " rehome_waited_seconds_total ");
    assert_eq!(reform(&page, true), classic);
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
