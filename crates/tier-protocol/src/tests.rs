//! Tests with arbitrary values of each message, with single records, and of how much memory a
//! hostile list can take.

use bytes::{Bytes, BytesMut};
use proptest::collection::vec;
use proptest::prelude::*;
use wire::sample::{Sample, Source};
use wire::{DecodeError, Form, Frame, List, Reader, Value, Writer};

use crate::batch::Entry;
use crate::frame::SiteFrame;
use crate::peer::CopiedState;
use crate::record::{Newer, Record};
use crate::site::{KeysetEntry, PullAnswer, Superseded};
use crate::view::SlotSet;

/// Any value of a type. It shrinks with the bytes that it is made of.
pub(crate) fn any_of<T: Sample + std::fmt::Debug>() -> impl Strategy<Value = T> {
    // Enough for the largest messages; what is sampled later is 0 or empty.
    vec(any::<u8>(), 0..4_000).prop_map(|bytes| T::sample(&mut Source::new(bytes)))
}

/// Types that no macro declares.
macro_rules! samples {
    ($($type:ty: |$from:ident| $sample:expr;)*) => {
        $(impl Sample for $type {
            fn sample($from: &mut Source) -> Self {
                $sample
            }
        })*
    };
}

samples! {
    Newer: |from| {
        let mut fields = BytesMut::new();
        let mut out = Writer::new(&mut fields);
        for _ in 0..from.below(3) {
            let number = 14 + u32::from(u16::sample(from));
            match bool::sample(from) {
                true => out.number(number, u64::sample(from)),
                false => out.bytes(number, &Bytes::sample(from)),
            }
        }
        fields.freeze().into()
    };
    Entry: |from| match from.below(2) {
        0 => Self::Record(Sample::sample(from)),
        _ => Self::Tombstone(Sample::sample(from)),
    };
    PullAnswer: |from| match from.below(5) {
        0 => Self::Yours(Sample::sample(from)),
        1 => Self::Lives(Sample::sample(from)),
        2 => Self::NoSuch,
        3 => Self::AskLater,
        _ => Self::Copy(Sample::sample(from)),
    };
    CopiedState: |from| Self { veto: Sample::sample(from), ..Self::of_bits(u32::sample(from)) };
    SlotSet: |from| {
        let count = 1 + u16::sample(from) % 4;
        Self::share(u16::sample(from) % count, count)
    };
    SiteFrame: |from| Self(Sample::sample(from));
}

proptest! {
    #[test]
    fn a_record_is_read_back_as_written(record in any_of::<Record>()) {
        let mut out = BytesMut::new();
        record.encode(&mut out);
        prop_assert_eq!(Record::decode(out.freeze()), Ok(record));
    }

    #[test]
    fn a_topic_comes_and_goes_beside_newer_fields(
        mut record in any_of::<Record>(),
        topic in any_of::<crate::resource::Topic>(),
    ) {
        let newer = Newer::from(Bytes::from_static(&[15 << 3, 1]));
        record.header.newer = newer.clone();
        record.header.set_topic(Some(topic.clone()));
        let mut out = BytesMut::new();
        record.encode(&mut out);
        prop_assert_eq!(Record::decode(out.freeze()).unwrap().header.topic(), Some(topic));
        record.header.set_topic(None);
        prop_assert_eq!(record.header.newer, newer);
    }

    #[test]
    fn any_bytes_are_a_record_or_an_error(
        bytes in proptest::collection::vec(any::<u8>(), 0..300),
    ) {
        let _ = Record::decode(Bytes::from(bytes));
    }
}

#[test]
fn an_empty_record_lacks_its_key() {
    assert_eq!(Record::decode(Bytes::new()), Err(DecodeError::Missing { what: "call key" }));
}

#[test]
fn a_list_of_odd_length_is_refused() {
    let odd = DecodeError::OutOfRange { what: "length of a list", value: 27 };
    assert_eq!(unpack::<Superseded>(&[0; 27]), Err(odd));
}

#[test]
fn a_keyset_kind_of_tomorrow_is_refused() {
    let mut entry = [0; 27];
    entry[26] = 9;
    let unknown = DecodeError::Unknown { what: "KeysetKind", value: 9 };
    assert_eq!(unpack::<KeysetEntry>(&entry), Err(unknown));
}

fn unpack<E>(bytes: &[u8]) -> Result<Vec<E>, DecodeError>
where
    List: Form<Vec<E>>,
{
    List::read(Value::Bytes(bytes), &Reader::new(&Frame::from(Bytes::new())))
}
