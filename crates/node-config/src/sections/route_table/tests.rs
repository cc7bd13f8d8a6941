//! Tests of the files of route tables.

use std::fmt::Write as _;

use test_support::scratch::Scratch;

use super::*;
use crate::fixtures::node_config;
use crate::live::{self, values::Values};

fn table(text: &str) -> Result<PrefixTable, String> {
    Ok(rows(text, None)?.table)
}

fn rows(text: &str, trunk: Option<&str>) -> Result<Rows, String> {
    parse(text.as_bytes(), trunk, Plan::default()).map_err(|flaws| flaws[0].what.clone())
}

fn first_for<'a>(table: &'a PrefixTable, number: &str) -> Option<&'a str> {
    Some(&table.find(number)?[0].name)
}

#[test]
fn a_table_is_read_as_spreadsheets_save_it() {
    let plain = table("prefix,trunks\n+49,a\n+49170,b a\n").unwrap();
    for text in [
        "\u{feff}Rates of May\r\n\r\nPrefix;Name;Trunks\r\n49;Germany;a\r\n49170.0;Mobile;b, a\r\n",
        "Trunk 1,Trunk 2,prefix\na,,0049\nb,a,+49 170\nb,a,\"49,170\"\n",
    ] {
        assert_eq!(table(text), Ok(plain.clone()), "{text}");
    }
}

#[test]
fn a_wrong_row_is_told_by_its_line() {
    for (row, told) in [
        ("0170,a", "no prefix with a country code"),
        ("4.917E+10,a", "lost digits"),
        ("49,b", "other trunks for +49"),
        ("43,", "0 trunks"),
        ("43,a a", "twice"),
        ("43,a:1 b", "only some"),
        ("43,a:x", "no trunk"),
        ("43,a,b", "more cells"),
    ] {
        let what = table(&format!("prefix,trunks\n49,a\n{row}\n")).unwrap_err();
        assert!(what.starts_with("line 3: ") && what.contains(told), "{what}");
    }
    assert!(table("49,a\n").unwrap_err().contains("no column is called `prefix`"));
}

#[test]
fn the_longest_of_100_000_prefixes_counts() {
    let mut text = String::from("prefix,trunks\n49,rest\n");
    for prefix in 100_000..200_000 {
        writeln!(text, "49{prefix},t{}", prefix % 7).unwrap();
    }
    let table = table(&text).unwrap();
    assert_eq!(first_for(&table, "+4914000312345"), Some("t3"));
    assert_eq!(first_for(&table, "+4930123456"), Some("rest"));
    assert_eq!(first_for(&table, "+4314000312345"), None);
}

#[test]
fn new_rows_under_the_same_name_are_a_change_without_a_restart() {
    let scratch = Scratch::new("route-table");
    let config = |trunk: &str| {
        let file = scratch.write("rates.csv", format!("prefix,trunks\n49,{trunk}\n"));
        node_config(&format!(
            "country = 'DE'\n[[route_table]]\nname = 'r'\nprefixes_file = {file:?}"
        ))
    };
    let running = config("a");
    assert!(Arc::ptr_eq(&running.route_table[0].prefixes, &config("a").route_table[0].prefixes));
    let new = config("b");
    let (differences, _) = Values::of(&running).compare(&running, &new);
    assert!(matches!(&differences[..], [only] if !only.needs_restart));
    let merged = live::merged(&running, &new);
    assert_eq!(first_for(&merged.route_table[0].prefixes, "+4930"), Some("b"));
}

#[test]
fn a_rate_deck_gives_all_its_prefixes_to_its_trunk() {
    let plain = table("prefix,trunks\n1684,a\n49170,a\n49171,a\n").unwrap();
    for deck in [
        "Rates of May\nCode;Rate\n1-684;0,4\n49170;0,1\n49 171;0,1\n",
        "Origination Prefixes,Destination Prefixes\n,1684\n33,\"49170, 49171\"\n,49170\n",
        "Name,Code\nSamoa,1684\nMobile,49170\nMobile,49171\nTotal,100025\n",
        "Country Code,Dial Code\nAS,1684\n49,49170; 49171\n",
    ] {
        assert_eq!(rows(deck, Some("a")).unwrap().table, plain, "{deck}");
    }
}

#[test]
fn an_unclear_cell_is_a_mistake_in_a_deck_and_a_warning_in_a_table() {
    for row in [";49 170-171", ";4930 49171", ";49170, 171", ";93,937", "49;170"] {
        let what = rows(&format!("Country Code;Code\n{row}\n"), Some("a")).err().expect(row);
        assert!(what.starts_with("line 2: ") && what.contains("several ways"), "{what}");
    }
    let warnings = rows("prefix,trunks\n+49 30,a\n49 170-171,a\n", None).unwrap().remarks.warnings;
    assert!(matches!(&warnings[..], [only] if only.starts_with("line 3: ")), "{warnings:?}");
}

#[test]
fn a_deck_that_is_cut_off_does_not_take_a_whole_zone() {
    let what = rows("Name,Code,Rate\nUK,4420,1\nUK mobile,4", Some("a")).err().unwrap();
    assert!(what.starts_with("line 3: the last row lacks cells"), "{what}");
}

fn flaws_in_the_us(prefixes: &str) -> Vec<String> {
    let deck = format!("prefix\n{}\n", prefixes.replace(' ', "\n"));
    let rows = parse(deck.as_bytes(), Some("a"), Plan::of("US").unwrap()).ok().unwrap();
    rows.remarks.flaws.into_iter().map(|flaw| flaw.what).collect()
}

#[test]
fn a_deck_without_country_codes_is_noticed() {
    assert!(flaws_in_the_us("201200 214555 801555")[0].starts_with("line 3: 214555 begins with"));
    // Each of these also begins with the code of a country.
    assert!(flaws_in_the_us("212555 646555 9175551")[0].contains("North American exchanges"));
    let with_a_withdrawn_code: String = (100..200).map(|it| format!("49{it} ")).collect();
    for good in
        ["1212555 1214555", "+212555 00646555", "4 49 882", &(with_a_withdrawn_code + "388")]
    {
        assert_eq!(flaws_in_the_us(good), [""; 0], "{good}");
    }
}

#[test]
fn a_doubtful_file_is_described_and_fails_the_check_but_does_not_stop_a_start() {
    let scratch = Scratch::new("route-table-flaws");
    for (text, cause) in [
        ("prefix,trunks\n201,a\n214,a\n", "lack country codes"),
        ("prefix,trunks,note\n201,a,\n+214,a", "line 3: the last row lacks cells"),
    ] {
        assert!(rows(text, None).unwrap().remarks.flaws[0].what.contains(cause), "{text}");
        let file = scratch.write("rates.csv", text);
        let config = node_config(&format!(
            "country = 'DE'\n[[route_table]]\nname = 'r'\nprefixes_file = {file:?}"
        ));
        assert_eq!(config.route_table[0].summary, "prefixes: 2, from +201 to +214");
    }
}
