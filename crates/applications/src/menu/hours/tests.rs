//! Hours follow the clock on the wall, and what could be misread is refused.

use super::*;

#[test]
fn hours_follow_summer_time_nights_and_holidays() {
    let open = ["Mon – Wed, friday 9:00 - 17:00", "sat-sun 22:00-02:00", "thu 00:00-24:00"];
    let holidays = ["12-24..01-01", "2027-03-26", "02-29"];
    let hours = Hours {
        zone: TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap(),
        open: Some(open.map(|text| Opening::parse(text).unwrap()).into()),
        holidays: holidays.map(|text| Holiday::parse(text).unwrap()).into(),
    };
    for (moment, is_open, why) in [
        ("2027-01-04T07:59:59Z", false, "Monday before nine"),
        ("2027-01-04T08:00:00Z", true, "Monday at nine"),
        ("2027-01-04T16:00:00Z", false, "Monday at five"),
        ("2027-07-05T07:00:00Z", true, "Monday at nine in summer"),
        ("2027-07-05T15:00:00Z", false, "Monday at five in summer"),
        ("2027-01-04T00:59:00Z", true, "the night after Sunday"),
        ("2027-01-09T00:59:00Z", false, "the night after Friday"),
        ("2027-01-07T22:59:59Z", true, "the end of Thursday"),
        ("2027-01-01T10:00:00Z", false, "New Year"),
        ("2026-12-23T23:30:00Z", false, "the holiday has begun there"),
        ("2027-03-26T10:00:00Z", false, "a holiday of this year"),
        ("2029-03-26T10:00:00Z", true, "the same day of another year"),
        ("2028-02-29T10:00:00Z", false, "a leap day"),
    ] {
        let now = moment.parse::<Timestamp>().unwrap().try_into().unwrap();
        assert_eq!(hours.is_open(now), is_open, "{why}");
    }
}

#[test]
fn what_could_be_misread_is_refused() {
    let times = ["9-17", "9:00-5:00", "9:00-9:00", "9:60-17:00", "9:00-24:01", "9:00am-5:00pm", ""];
    for text in times.map(|times| format!("mon {times}")) {
        assert!(Opening::parse(&text).is_none(), "{text}");
    }
    for text in ["09:00-17:00", "t 09:00-17:00", "mon 09:00-12:00,13:00-17:00"] {
        assert!(Opening::parse(text).is_none(), "{text}");
    }
    for text in ["25-12", "01/02/2027", "2027-02-29", "2027-02-02..2027-02-01", "12-24..2027-01-01"]
    {
        assert!(Holiday::parse(text).is_none(), "{text}");
    }
}
