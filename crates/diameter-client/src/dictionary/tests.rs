//! AVPs by name become the bytes of their formats, and come back.

use super::*;

fn encode(object: &Value) -> Result<Vec<Avp>, String> {
    Dictionary::default().encode(object.as_object().unwrap())
}

#[test]
fn the_built_in_table_has_each_name_and_code_once() {
    let (dictionary, count) = (Dictionary::default(), built_in().count());
    assert_eq!([dictionary.by_name.len(), dictionary.names.len()], [count; 2]);
}

#[test]
fn each_format_has_its_bytes_and_comes_back() {
    let dictionary = Dictionary::default();
    for (object, bytes) in [
        (json!({ "CC-Time": 258 }), &[0, 0, 1, 2][..]),
        (json!({ "Exponent": -2 }), &[255, 255, 255, 254]),
        (json!({ "CC-Total-Octets": u64::MAX }), &[255; 8]),
        (json!({ "CC-Request-Type": "TERMINATION_REQUEST" }), &[0, 0, 0, 3]),
        (json!({ "CC-Request-Type": 9 }), &[0, 0, 0, 9]),
        (json!({ "User-Name": "ü" }), &[0xc3, 0xbc]),
        (json!({ "User-Data": "<a/>\n" }), b"<a/>\n"),
        (json!({ "User-Data": { "hex": "00ff" } }), &[0, 255]),
        (json!({ "MSISDN": "49301" }), &[0x94, 0x03, 0xf1]),
        (json!({ "Host-IP-Address": ["192.0.2.1"] }), &[0, 1, 192, 0, 2, 1]),
        (json!({ "Event-Timestamp": 0 }), &[0x83, 0xaa, 0x7e, 0x80]),
        // 7 February 2036, just after the overflow.
        (json!({ "Event-Timestamp": 2_085_978_497 }), &[0, 0, 0, 1]),
        (
            json!({ "Granted-Service-Unit": { "CC-Time": 1 } }),
            b"\0\0\x01\xa4\x40\0\0\x0c\0\0\0\x01",
        ),
        (json!({ "Requested-Service-Unit": {} }), &[]),
    ] {
        let avps = encode(&object).unwrap();
        assert_eq!(avps[0].data, bytes, "{object}");
        assert_eq!(Value::from(dictionary.decode(&avps)), object);
    }
}

#[test]
fn an_error_names_the_avp_and_not_its_value() {
    let deep = (0..20).fold(json!({}), |inner, _| json!({ "Failed-AVP": inner }));
    for (object, words) in [
        (json!({ "cc_time": 1 }), "is spelled `CC-Time`"),
        (json!({ "Colour": null }), "\"Colour\" is not known"),
        (json!({ "CC-Time": -4930 }), "`CC-Time` needs a whole number"),
        (json!({ "MSISDN": "4930 1" }), "digits"),
        (json!({ "User-Data": { "hex": "49301" } }), "hex"),
        (json!({ "Event-Timestamp": 4930e9 }), "1968"),
        (json!({ "CC-Request-Type": "4930" }), "INITIAL_REQUEST"),
        (json!({ "User-Identity": "4930" }), "an object"),
        (deep, "nested"),
    ] {
        let why = encode(&object).unwrap_err();
        assert!(why.contains(words) && !why.contains("4930"), "{why}");
    }
}

#[test]
fn what_is_unknown_unfit_or_repeated_in_an_answer_is_kept() {
    let mut dictionary = Dictionary::default();
    let own = Avp { code: 1, vendor: 32_473, is_mandatory: false, data: "night".into() };
    let avps = [own.clone(), Avp::new(420, "x"), Avp::number(448, 1), Avp::number(448, 2)];
    assert_eq!(
        Value::from(dictionary.decode(&avps)),
        json!({
            "32473:1": { "hex": "6e69676874" },
            "420": { "hex": "78" },
            "Validity-Time": [1, 2],
        })
    );
    let definition = json!({ "code": 1, "vendor": 32_473, "type": "UTF8String" });
    dictionary.define("Tariff", Definition::deserialize(definition).unwrap()).unwrap();
    let object = dictionary.decode(&avps[..1]);
    assert_eq!(object["Tariff"], "night");
    assert_eq!(dictionary.encode(&object), Ok(vec![own]));
}

#[test]
fn groups_of_any_depth_take_little_stack() {
    let nest = |inner, _| Avp::new(279, Avp::print_all(&[inner]));
    let deep = (0..2_000).fold(Avp::number(420, 1), nest);
    let text = Value::from(Dictionary::default().decode(&[deep])).to_string();
    assert_eq!(text.matches("Failed-AVP").count(), DEPTH_MAX);
}
