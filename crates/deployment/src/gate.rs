//! The one gate of an upgrade: the oldest release among the hosts.
//!
//! A deployment runs this release beside 0.5, and no older one. While a host of 0.5 remains, the
//! gate is closed: nothing may be stored or sent that such a host would misread. All that exists
//! only for 0.5 names it, so that the next release can delete it.

use directory::Message;
use node_stores::directory::Store;

use crate::Outcome;

/// Refuses to exchange the directory with a host that is too old.
pub(crate) fn admit(message: &Message) -> Outcome {
    if message.is_of_unsupported_release() {
        return Err("one of the two hosts runs a release before 0.5: upgrade it first".into());
    }
    Ok(())
}

/// Refuses to remove the key `edition` from the file while a host runs release 0.5, whose defaults
/// are unsafe without it.
pub(crate) fn keep_edition(store: &Store, old_text: &str, new_text: &str) -> Outcome {
    let has_edition =
        |text: &str| text.parse::<toml::Table>().is_ok_and(|file| file.contains_key("edition"));
    if !has_edition(old_text) || has_edition(new_text) {
        return Ok(());
    }
    let older = store.hosts_of_0_5()?;
    if older.is_empty() {
        return Ok(());
    }
    Err(format!(
        "these hosts run release 0.5, which needs `edition = 2027` for its safe defaults: {}\n  \
         remedy: keep that line until they are upgraded",
        older.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::{Kind as _, Member, State};

    const STATE_OF_0_5: &str =
        r#"{"newest_edition":2027,"knows_keys_after_0_4":true,"reads_objects":true}"#;

    #[test]
    fn the_edition_stays_in_the_file_until_the_last_host_is_upgraded() {
        let folder = test_support::scratch::Scratch::new("gate");
        let store = Store::open(folder.path()).unwrap();
        for name in ["a", "b"] {
            Member::default().put(&store, name).unwrap();
        }
        State::of_this_release().put(&store, "a").unwrap();
        store.write(vec![("state/b".into(), Some(STATE_OF_0_5.into()))]).unwrap();
        assert_eq!(store.hosts_of_0_5().unwrap(), ["b"]);
        assert!(keep_edition(&store, "edition = 2027", "").unwrap_err().contains(": b\n"));
        keep_edition(&store, "", "country = 'DE'").unwrap();

        State::of_this_release().put(&store, "b").unwrap();
        keep_edition(&store, "edition = 2027", "").unwrap();
    }

    #[test]
    fn release_0_5_finds_its_fields_in_the_state_of_this_release() {
        let own = serde_json::json!(State::of_this_release());
        let expected: serde_json::Value = STATE_OF_0_5.parse().unwrap();
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(&own[field], value, "{field}");
        }
    }

    #[test]
    fn a_host_that_answers_without_digests_is_refused() {
        let first = Message::default();
        admit(&first).unwrap();
        let answer = Message { cursor: Some((1, 0)), ..first };
        assert!(admit(&answer).unwrap_err().contains("before 0.5"));
        admit(&Message { digests: Some(Default::default()), ..answer }).unwrap();
    }
}
