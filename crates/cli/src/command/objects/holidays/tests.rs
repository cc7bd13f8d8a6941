//! Calendars and lists, as they are read in 2027.

use jiff::civil::{Date, date};

const TODAY: Date = date(2027, 1, 9);

fn told(text: &str) -> String {
    match super::read(text, TODAY) {
        Ok(holidays) => Vec::from_iter(holidays.spans()).join(" "),
        Err(unclear) => unclear.to_string(),
    }
}

/// The lines of the event begin at line 3.
fn calendar(event: &str) -> String {
    format!(
        "BEGIN:VCALENDAR\r\nBEGIN:VEVENT\r\n{event}\r\nBEGIN:VALARM\r\nDURATION:PT5M\r\n\
         END:VALARM\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"
    )
}

#[test]
fn an_event_closes_its_days_and_not_the_day_of_its_end() {
    for (event, days) in [
        ("DTSTART;VALUE=DATE:2027\r\n 0326", "2027-03-26"),
        ("DTSTART:20270326\nDTEND:20270326", "2027-03-26"),
        ("DTSTART:20271224\nDTEND:20271227", "2027-12-24..2027-12-26"),
        ("DTSTART;TZID=\"UTC+01:00\":20271224T000000\nDURATION:P2D", "2027-12-24..2027-12-25"),
        ("DTSTART:20001231\nDTEND:20010102\nRRULE:FREQ=YEARLY", "12-31..01-01"),
        ("DTSTART:20260501\nRRULE:FREQ=YEARLY;UNTIL=20280101T000000Z", "2027-05-01"),
        (
            "DTSTART:20260525\nRRULE:FREQ=YEARLY;COUNT=3;BYMONTH=5;BYDAY=-1MO",
            "2027-05-31 2028-05-29",
        ),
    ] {
        assert_eq!(told(&calendar(event)), days);
    }
}

#[test]
fn a_list_has_dates_as_people_write_them() {
    for list in [
        "# Closed\n2027-05-01 # 1.5.\n\n2027-12-25\n",
        "Holidays 2027\rName;Date\rMay Day;1.5.2027\r1. Weihnachtstag;25.12.2027",
        "05/01/2027,May Day\n12/25/2027,Christmas",
        "01-05-2027\n25-12-2027\n20271225",
    ] {
        assert_eq!(told(list), "2027-05-01 2027-12-25");
    }
    assert_eq!(told("12-24..01-01\n"), "12-24..01-01");
}

#[test]
fn what_is_unclear_is_refused_with_its_line() {
    for (text, expected) in [
        ("01/01/2027\n01/05/2027", "line 2: it is not clear"),
        ("25/12/2027\n12/26/2027", "line 2: write one date"),
        ("2027-12-24,2027-12-31", "line 1: write one date"),
        ("24. - 26.12.2027", "line 1: write one date"),
        ("May 1, 2027\n2027-12-25", "line 1: write one date"),
        ("2027-12-25\nEaster", "line 2: write one date"),
        ("2027-12-24 to 31", "line 1: write one date"),
        ("2027-12-2", "line 1: write one date"),
        ("2027-02-30", "line 1: write one date"),
        (&calendar("DTSTART:20270326T090000Z"), "line 3: this event is not of whole days"),
        (&calendar("DTSTART:20270326\nRRULE:FREQ=WEEKLY"), "line 4: only a plain yearly"),
        (&calendar("DTSTART:20270326\nSTATUS:CANCELLED"), "line 1: the calendar has no event"),
        (&calendar("DTSTART:20270326")[..45], "line 3: the calendar is cut off"),
    ] {
        assert!(told(text).starts_with(expected), "{text}: {}", told(text));
    }
}

#[test]
fn a_file_of_past_days_is_refused() {
    let past = told(&calendar("DTSTART:20261231\nDTEND:20270102"));
    assert!(past.contains("only past and cancelled ones"), "{past}");
    assert!(told("2026-12-25\n2027-01-08\n").contains("all dates in the file are past"));
    assert_eq!(told("2026-12-24..2027-01-09\n"), "2026-12-24..2027-01-09");
}

#[test]
fn the_description_names_the_events_and_counts_each_closed_day_once() {
    let described = |text: &str| super::read(text, TODAY).unwrap().describe(TODAY);
    let event = "SUMMARY;LANGUAGE=en:Easter: Friday\\, too\nDTSTART:20270326\nDTEND:20270330";
    let expected = [
        "2027-03-26..2027-03-29 Easter: Friday, too",
        "closed days in the next 12 months: 4; from Monday to Friday: 2",
        "the last holiday with a year is 2027-03-29",
    ];
    assert_eq!(described(&calendar(event)), expected);
    let expected = [
        "12-31..01-01",
        "2027-12-31",
        "closed days in the next 12 months: 2; from Monday to Friday: 1",
        "the last holiday with a year is 2029-05-01",
    ];
    assert_eq!(described("2026-05-01\n12-31..01-01\n2027-12-31\n2029-05-01\n"), expected);
}
