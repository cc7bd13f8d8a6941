//! `GET /v1/calls?number=`: asks the owner for one step of a search after another, so that calls
//! get their turns between the steps.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use admin_api::CallsReply;
use telephone::{Number, NumberError, Plan};
use vocab::CallKey;

use super::{Answer, Ask, Body, Owner, Refusal, answer_to, key};

/// After this time a search answers with what it has, and with where it goes on.
const SEARCH_FOR: Duration = Duration::from_secs(2);
const NUMBER_BYTES_MAX: usize = 256;

pub(super) async fn search(
    owner: &Owner,
    mut cursor: Option<CallKey>,
    limit: usize,
    number: &str,
) -> Answer {
    let (began, mut all) = (Instant::now(), CallsReply::default());
    loop {
        let (limit, number) = (limit - all.calls.len(), Some(number.to_owned()));
        let ask = Ask::Calls { cursor, limit, marked: false, number };
        let step: CallsReply = answer_to(owner, ask).await?.read()?;
        let is_full = step.calls.len() >= limit;
        all.calls.extend(step.calls);
        all.not_searched += step.not_searched;
        (all.next, all.partitions) = (step.next, step.partitions);
        cursor = all.next.as_deref().map(key).transpose()?;
        if cursor.is_none() || is_full || began.elapsed() >= SEARCH_FOR {
            return Body::json(&all);
        }
    }
}

/// A phone number without what people write between its digits; any other text as it is.
pub(super) fn as_dialled(number: &str) -> Result<String, Refusal> {
    let text = telephone::trim(number);
    // Digits with dots are an address, as in many Call-IDs.
    let number = match Number::typed(text, Plan::default()) {
        Ok(number) if text.starts_with('+') || !text.contains('.') => number.keys().to_owned(),
        Err(NumberError::Empty) => String::new(),
        Ok(_) | Err(_) => text.to_owned(),
    };
    if number.is_empty() || number.len() > NUMBER_BYTES_MAX {
        let wanted = format!("1 to {NUMBER_BYTES_MAX} bytes of a number, a user or a Call-ID");
        return Err(Refusal::bad(format!("`number` wants {wanted}, as in `number=4711`")));
    }
    Ok(number)
}

/// The part of a number that all its spellings have. A few digits are sought as they are, because
/// their leading zero may lie in the middle of a number.
pub(crate) fn in_every_spelling(text: &str, plan: Plan) -> &str {
    const DIGITS_MIN: usize = 6;
    let number = Number::dialled(text, plan).filter(|number| number.keys() == text);
    let digits = number.map(|number| number.significant().len()).filter(|it| *it >= DIGITS_MIN);
    digits.map_or(text, |digits| &text[text.len() - digits..])
}

/// Tells whether a number, in any spelling, is one for which `ring.numbers` rings this user.
pub(super) fn rings(
    numbers: &BTreeMap<String, String>,
    user: &str,
    plan: Plan,
) -> impl Fn(&str) -> bool {
    let own = numbers.iter().filter(|(_, it)| *it == user || it.split('@').next() == Some(user));
    let canonical =
        move |text: &str| Some(Number::typed(text, plan).ok()?.canonical().into_owned());
    let own: BTreeSet<_> = own.filter_map(|(number, _)| canonical(number)).collect();
    // Some carriers leave out the plus.
    move |text| {
        !own.is_empty()
            && (canonical(text).is_some_and(|it| own.contains(&it))
                || own.contains(&format!("+{text}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_sought_without_its_spacing() {
        let sought = |text: &str| as_dialled(text).ok();
        assert_eq!(sought("+49 (30) 47-11").as_deref(), Some("+49304711"));
        assert_eq!(sought("\u{202a}+49 (0)30\u{a0}47.11").as_deref(), Some("+49304711"));
        assert_eq!(sought("192.0.2.1").as_deref(), Some("192.0.2.1"));
        assert_eq!(sought(" front-desk ").as_deref(), Some("front-desk"));
        assert_eq!([sought(" - "), sought(&"1".repeat(257))], [None, None]);
    }

    #[test]
    fn a_whole_number_is_sought_by_what_its_spellings_share() {
        let sought = ["+49304711", "0304711", "0044207946", "0815", "bob"];
        let sought = sought.map(|text| in_every_spelling(text, Plan::of("DE").unwrap()));
        assert_eq!(sought, ["304711", "304711", "44207946", "0815", "bob"]);
    }

    #[test]
    fn a_user_is_sought_by_the_whole_numbers_that_ring_her() {
        let numbers = [("+4930123456", "alice"), ("11", "alice@a.test"), ("12", "bob")];
        let numbers = numbers.map(|(number, user)| (number.to_owned(), user.to_owned())).into();
        let rings = rings(&numbers, "alice", Plan::of("DE").unwrap());
        assert_eq!(["+4930123456", "030123456", "4930123456", "11"].map(&rings), [true; 4]);
        assert_eq!(["12", "110", "bob"].map(&rings), [false; 3]);
    }

    /// The owner has a call in every second step, and one record in the database in each.
    #[tokio::test(flavor = "current_thread")]
    async fn steps_go_on_until_the_page_is_full_or_nothing_is_left() {
        let (owner, mut events) = crate::event::channel();
        tokio::spawn(async move {
            while let Some(crate::event::Event::Admin(ask, answer)) = events.recv().await {
                let Ask::Calls { cursor, .. } = ask else { panic!("{ask:?}") };
                let step = cursor.map_or(1, |key| key.0[0] + 1);
                let calls = vec![admin_api::CallLine::default(); usize::from(step % 2 == 0)];
                let next = (step < 7).then(|| CallKey([step; 16]).to_string());
                let reply = CallsReply { calls, next, not_searched: 1, partitions: 1 };
                answer.send(Body::json(&reply)).unwrap();
            }
        });
        for (limit, calls, steps, has_next) in [(2, 2, 4, true), (100, 3, 7, false)] {
            let all: CallsReply = search(&owner, None, limit, "1").await.unwrap().read().unwrap();
            assert_eq!((all.calls.len(), all.not_searched), (calls, steps));
            assert_eq!(all.next.is_some(), has_next);
        }
    }
}
