//! Documents become the JSON that the manual shows, and no value or entity changes a document.

use serde_json::json;

use super::*;

fn json_of(text: &[u8], lists: &[&str]) -> Result<Value, String> {
    let lists: Vec<String> = lists.iter().map(ToString::to_string).collect();
    Ok(Element::object(&[Element::read(text)?], &lists).into())
}

#[test]
fn elements_become_fields_without_their_prefixes() {
    let text = format!(
        "\u{feff}<?xml version='1.0'?><!-- c --><p:a xmlns:p='urn:p' xmlns:i='{SCHEMA_INSTANCE}'>
           <b i:type='string'> x &amp; &#252;<![CDATA[<&>]]></b> <c>1</c><c>2</c><c/>
           <d unit='s'>60</d> <e i:nil='true'/> <f>only</f>
         </p:a>"
    );
    let expected = json!({ "a": {
        "b": " x & ü<&>", "c": ["1", "2", ""], "d": { "@unit": "s", "#text": "60" }, "e": null,
        "f": ["only"],
    } });
    assert_eq!(json_of(text.as_bytes(), &["f"]), Ok(expected));
    let latin = b"<?xml version='1.0' encoding='ISO-8859-1'?><a>\xfc</a>";
    assert_eq!(json_of(latin, &[]), Ok(json!({ "a": "ü" })));
    let polish = b"<?xml version='1.0' encoding='windows-1250'?><a>\xa3</a>";
    assert_eq!(json_of(polish, &[]), Ok(json!({ "a": "Ł" })));
    let mislabelled = "<?xml version='1.0' encoding='utf-16'?><a>ü</a>";
    assert_eq!(json_of(mislabelled.as_bytes(), &[]), Ok(json!({ "a": "ü" })));
}

#[test]
fn no_entity_is_expanded_and_what_is_malformed_is_refused() {
    let deep = "<a>".repeat(1_000) + &"</a>".repeat(1_000);
    for (text, words) in [
        ("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "document type"),
        ("<!DOCTYPE a SYSTEM 'a.dtd'><a/>", "document type"),
        ("<a>&b;</a>", "entity"),
        ("<a c='&b;'/>", "entity"),
        (&deep[..], "32 levels"),
        ("<a><b></b>", "end tag"),
        ("<p:a/>", "not declared"),
        ("<a/><a/>", "one element"),
        ("Service Unavailable", "one element"),
    ] {
        let why = json_of(text.as_bytes(), &[]).unwrap_err();
        assert!(why.contains(words), "{text:.40}: {why}");
    }
    assert!(json_of(b"<a>\xfc</a>", &[]).unwrap_err().contains("UTF-8"));
}

#[test]
fn a_value_comes_back_as_it_was_from_text_and_from_both_kinds_of_attribute() {
    let value = "</a><b c=\"'&amp;\t\r\n]]> {ü}";
    let text = format!("<a b='{0}' c=\"{0}\">{0}</a>", escaped(value).unwrap());
    let expected = json!({ "a": { "@b": value, "@c": value, "#text": value } });
    assert_eq!(json_of(text.as_bytes(), &[]), Ok(expected));
    assert_eq!([escaped("a\0"), escaped("\u{1b}"), escaped("\u{ffff}")], [None, None, None]);
}
