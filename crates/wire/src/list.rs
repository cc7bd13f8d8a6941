//! Lists in one field: of elements of one size, side by side, or of numbers.
//!
//! A list of messages takes dozens of bytes in memory for two on the wire. Elements of one size
//! keep what a hostile frame can make us allocate close to the frame's own size.

use std::collections::{BTreeMap, BTreeSet};

use prost::encoding::{decode_varint, encoded_len_varint};
use vocab::{CallKey, Epoch, Label, LockToken, SiteId, Stamp, Version, ViewNumber};

use crate::{DecodeError, Form, Number, Reader, Value, Writer, element};

/// A list of elements of one size.
#[derive(Debug)]
pub struct List;

/// A list of numbers, each in as few bytes as it needs.
#[derive(Debug)]
pub struct Numbers;

/// An element of a [`List`]: its numbers are big-endian.
pub trait Element: Sized {
    /// How long each is.
    const BYTES: usize;

    /// Writes it.
    fn put(&self, out: &mut Writer<'_>);

    /// Takes it from the front of `from`, which is long enough.
    ///
    /// # Errors
    /// When it makes no sense.
    fn get(from: &mut &[u8]) -> Result<Self, DecodeError>;
}

impl<E: Element> Form<Vec<E>> for List {
    fn write(value: &Vec<E>, number: u32, out: &mut Writer<'_>) {
        if !value.is_empty() {
            out.length(number, value.len() * E::BYTES);
            value.iter().for_each(|element| element.put(out));
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Vec<E>, DecodeError> {
        let bytes = value.bytes()?;
        if !bytes.len().is_multiple_of(E::BYTES) {
            let value = bytes.len() as u64;
            return Err(DecodeError::OutOfRange { what: "length of a list", value });
        }
        bytes.chunks_exact(E::BYTES).map(|mut element| E::get(&mut element)).collect()
    }

    fn absent() -> Result<Vec<E>, DecodeError> {
        Ok(Vec::new())
    }
}

/// Collections are written as the list of what is in them.
macro_rules! collections {
    ($($type:ident<$($of:ident),*>;)*) => {
        $(impl<$($of: Clone + Ord + Element),*> Form<$type<$($of),*>> for List {
            fn write(value: &$type<$($of),*>, number: u32, out: &mut Writer<'_>) {
                Self::write(&value.clone().into_iter().collect::<Vec<_>>(), number, out);
            }

            fn read(
                value: Value<'_>,
                from: &Reader<'_>,
            ) -> Result<$type<$($of),*>, DecodeError> {
                <Self as Form<Vec<_>>>::read(value, from).map(|list| list.into_iter().collect())
            }

            fn absent() -> Result<$type<$($of),*>, DecodeError> {
                Ok($type::new())
            }
        })*
    };
}

collections! {
    BTreeSet<K>;
    BTreeMap<K, V>;
}

impl<N: Number> Form<Vec<N>> for Numbers {
    fn write(value: &Vec<N>, number: u32, out: &mut Writer<'_>) {
        if !value.is_empty() {
            out.length(number, value.iter().map(|one| encoded_len_varint(one.number())).sum());
            value.iter().for_each(|one| out.varint(one.number()));
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Vec<N>, DecodeError> {
        let (mut bytes, mut list) = (value.bytes()?, Vec::new());
        while !bytes.is_empty() {
            list.push(N::of(decode_varint(&mut bytes)?)?);
        }
        Ok(list)
    }

    fn absent() -> Result<Vec<N>, DecodeError> {
        Ok(Vec::new())
    }
}

/// Numbers, and those with a name.
macro_rules! numbers {
    ($($type:ty as $number:ident: |$value:ident| $to:expr, $of:expr;)*) => {
        $(impl Element for $type {
            const BYTES: usize = size_of::<$number>();

            fn put(&self, out: &mut Writer<'_>) {
                let $value = self;
                out.put(&$number::to_be_bytes($to));
            }

            fn get(from: &mut &[u8]) -> Result<Self, DecodeError> {
                let (bytes, rest) = from.split_first_chunk().expect("an element is whole");
                *from = rest;
                let of: fn($number) -> Self = $of;
                Ok(of($number::from_be_bytes(*bytes)))
            }
        })*
    };
}

numbers! {
    u32 as u32: |value| *value, |value| value;
    u64 as u64: |value| *value, |value| value;
    Label as u64: |label| label.0, Label;
    SiteId as u16: |site| site.0, SiteId;
    ViewNumber as u64: |view| view.0, ViewNumber;
    Version as u64: |version| version.0, Version;
    CallKey as u128: |key| u128::from_be_bytes(key.0), |key| CallKey(key.to_be_bytes());
}

element! { impl Epoch { n: u64, site: SiteId } }
element! { impl LockToken { view: ViewNumber, counter: u64 } }
element! { impl Stamp { epoch: Epoch, token: LockToken, version: Version } }

impl<A: Element, B: Element> Element for (A, B) {
    const BYTES: usize = A::BYTES + B::BYTES;

    fn put(&self, out: &mut Writer<'_>) {
        self.0.put(out);
        self.1.put(out);
    }

    fn get(from: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok((A::get(from)?, B::get(from)?))
    }
}
