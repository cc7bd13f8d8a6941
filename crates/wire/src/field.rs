//! How each type is encoded in a message when its field names no other form.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use vocab::{EngineId, Instant, PartitionId, ReplicaId, SLOTS, SiteId, Slot, Version, ViewNumber};

use crate::{DecodeError, Message, Reader, Value, Writer};

/// How a `T` is written: in one field, or in several from a number on.
pub trait Form<T> {
    /// How many numbers it takes; 0 for what is not known.
    const COUNT: u32 = 1;

    /// Writes the field.
    fn write(value: &T, number: u32, out: &mut Writer<'_>);

    /// Writes the field, unless readers take an absent one for the same value.
    fn write_unless_absent(value: &T, number: u32, out: &mut Writer<'_>) {
        Self::write(value, number, out);
    }

    /// Writes what stands behind all fields.
    fn write_rest(_value: &T, _out: &mut Writer<'_>) {}

    /// Reads a field of `from`.
    ///
    /// # Errors
    /// When it makes no sense.
    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<T, DecodeError>;

    /// What an absent field stands for.
    ///
    /// # Errors
    /// When it must not be absent.
    fn absent() -> Result<T, DecodeError>;

    /// Takes a field as it comes. Of several the last one counts.
    ///
    /// # Errors
    /// As [`Self::read`].
    fn take(slot: &mut Option<T>, value: Value<'_>, from: &Reader<'_>) -> Result<(), DecodeError> {
        *slot = Some(Self::read(value, from)?);
        Ok(())
    }

    /// The value, when all fields of `from` have come.
    ///
    /// # Errors
    /// As [`Self::absent`].
    fn end(slot: Option<T>, _number: u32, _from: &Reader<'_>) -> Result<T, DecodeError> {
        slot.map_or_else(Self::absent, Ok)
    }
}

/// The usual form: of a number, as few bytes as it needs; of a message, a message; of a list of
/// them, a field for each; of an `Option`, no field for `None`.
#[derive(Debug)]
pub struct Plain;

/// A value that is a number in a message. An absent one is 0.
pub trait Number: Sized {
    /// The number.
    fn number(&self) -> u64;

    /// The value of a number.
    ///
    /// # Errors
    /// When there is none.
    fn of(number: u64) -> Result<Self, DecodeError>;
}

impl<T: Number> Form<T> for Plain {
    fn write(value: &T, number: u32, out: &mut Writer<'_>) {
        out.number(number, value.number());
    }

    fn write_unless_absent(value: &T, number: u32, out: &mut Writer<'_>) {
        if value.number() != 0 {
            out.number(number, value.number());
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<T, DecodeError> {
        T::of(value.number()?)
    }

    fn absent() -> Result<T, DecodeError> {
        T::of(0)
    }
}

/// Numbers, and the type that each fits.
macro_rules! numbers {
    ($($type:ty as $short:ty, $what:literal: |$value:ident| $number:expr, $of:expr;)*) => {
        $(impl Number for $type {
            fn number(&self) -> u64 {
                let $value = self;
                u64::from($number)
            }

            fn of(value: u64) -> Result<Self, DecodeError> {
                let short = <$short>::try_from(value);
                short.map($of).map_err(|_| DecodeError::OutOfRange { what: $what, value })
            }
        })*
    };
}

numbers! {
    u64 as u64, "number": |value| *value, |value| value;
    u32 as u32, "number of 32 bits": |value| *value, |value| value;
    u16 as u16, "number of 16 bits": |value| *value, |value| value;
    u8 as u8, "number of 8 bits": |value| *value, |value| value;
    SiteId as u16, "site": |site| site.0, SiteId;
    PartitionId as u16, "partition": |partition| partition.0, PartitionId;
    EngineId as u64, "engine": |engine| engine.0, EngineId;
    ReplicaId as u64, "replica": |replica| replica.0, ReplicaId;
    ViewNumber as u64, "view": |view| view.0, ViewNumber;
    Version as u64, "version": |version| version.0, Version;
}

impl Number for bool {
    fn number(&self) -> u64 {
        u64::from(*self)
    }

    fn of(number: u64) -> Result<Self, DecodeError> {
        Ok(number != 0)
    }
}

impl Number for Slot {
    fn number(&self) -> u64 {
        u64::from(self.0)
    }

    fn of(value: u64) -> Result<Self, DecodeError> {
        let slot = u16::try_from(value).ok().filter(|slot| *slot < SLOTS);
        slot.map(Self).ok_or(DecodeError::OutOfRange { what: "slot", value })
    }
}

/// Nanoseconds; a duration beyond 584 years is written as that.
impl Number for Duration {
    fn number(&self) -> u64 {
        u64::try_from(self.as_nanos()).unwrap_or(u64::MAX)
    }

    fn of(number: u64) -> Result<Self, DecodeError> {
        Ok(Self::from_nanos(number))
    }
}

/// Nanoseconds from the moment of writing, zigzag: small numbers for moments near it.
impl Form<Instant> for Plain {
    fn write(value: &Instant, number: u32, out: &mut Writer<'_>) {
        let offset = out.clock.write(*value);
        out.number(number, (offset << 1 ^ offset >> 63) as u64);
    }

    fn write_unless_absent(value: &Instant, number: u32, out: &mut Writer<'_>) {
        if *value != out.clock.now {
            Self::write(value, number, out);
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Instant, DecodeError> {
        let number = value.number()?;
        Ok(from.clock().read((number >> 1) as i64 ^ -((number & 1) as i64)))
    }

    fn absent() -> Result<Instant, DecodeError> {
        Err(DecodeError::Missing { what: "moment" })
    }

    fn end(slot: Option<Instant>, _number: u32, from: &Reader<'_>) -> Result<Instant, DecodeError> {
        Ok(slot.unwrap_or_else(|| from.clock().read(0)))
    }
}

/// They share the memory of their frame.
impl Form<Bytes> for Plain {
    fn write(value: &Bytes, number: u32, out: &mut Writer<'_>) {
        out.bytes(number, value);
    }

    #[inline]
    fn write_unless_absent(value: &Bytes, number: u32, out: &mut Writer<'_>) {
        if !value.is_empty() {
            out.bytes(number, value);
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Bytes, DecodeError> {
        value.bytes().map(|bytes| from.share(bytes))
    }

    fn absent() -> Result<Bytes, DecodeError> {
        Ok(Bytes::new())
    }
}

impl Form<String> for Plain {
    fn write(value: &String, number: u32, out: &mut Writer<'_>) {
        out.bytes(number, value.as_bytes());
    }

    fn write_unless_absent(value: &String, number: u32, out: &mut Writer<'_>) {
        if !value.is_empty() {
            out.bytes(number, value.as_bytes());
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<String, DecodeError> {
        let text = String::from_utf8(value.bytes()?.to_vec());
        text.map_err(|_| DecodeError::malformed("a text that is none"))
    }

    fn absent() -> Result<String, DecodeError> {
        Ok(String::new())
    }
}

impl<T> Form<Option<T>> for Plain
where
    Self: Form<T>,
{
    fn write(value: &Option<T>, number: u32, out: &mut Writer<'_>) {
        if let Some(value) = value {
            <Self as Form<T>>::write(value, number, out);
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Option<T>, DecodeError> {
        <Self as Form<T>>::read(value, from).map(Some)
    }

    fn absent() -> Result<Option<T>, DecodeError> {
        Ok(None)
    }
}

impl<T: Message> Form<Vec<T>> for Plain {
    fn write(value: &Vec<T>, number: u32, out: &mut Writer<'_>) {
        value.iter().for_each(|one| out.message(number, |out| one.write(out)));
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<T>, DecodeError> {
        T::read_fields(&from.within(value)?).map(|one| vec![one])
    }

    fn absent() -> Result<Vec<T>, DecodeError> {
        Ok(Vec::new())
    }

    fn take(
        slot: &mut Option<Vec<T>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        slot.get_or_insert_default().push(T::read_fields(&from.within(value)?)?);
        Ok(())
    }
}

/// A field for each.
impl Form<Vec<Bytes>> for Plain {
    fn write(value: &Vec<Bytes>, number: u32, out: &mut Writer<'_>) {
        value.iter().for_each(|one| out.bytes(number, one));
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<Vec<Bytes>, DecodeError> {
        value.bytes().map(|bytes| vec![from.share(bytes)])
    }

    fn absent() -> Result<Vec<Bytes>, DecodeError> {
        Ok(Vec::new())
    }

    fn take(
        slot: &mut Option<Vec<Bytes>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        slot.get_or_insert_default().append(&mut Self::read(value, from)?);
        Ok(())
    }
}

/// A message for each pair.
impl<K: Ord, V> Form<BTreeMap<K, V>> for Plain
where
    Self: Form<K> + Form<V>,
{
    fn write(value: &BTreeMap<K, V>, number: u32, out: &mut Writer<'_>) {
        for (key, value) in value {
            out.message(number, |out| {
                <Self as Form<K>>::write_unless_absent(key, 1, out);
                <Self as Form<V>>::write_unless_absent(value, 2, out);
            });
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<BTreeMap<K, V>, DecodeError> {
        let pair = <(K, V)>::read_fields(&from.within(value)?)?;
        Ok(BTreeMap::from([pair]))
    }

    fn absent() -> Result<BTreeMap<K, V>, DecodeError> {
        Ok(BTreeMap::new())
    }

    fn take(
        slot: &mut Option<BTreeMap<K, V>>,
        value: Value<'_>,
        from: &Reader<'_>,
    ) -> Result<(), DecodeError> {
        slot.get_or_insert_default().append(&mut Self::read(value, from)?);
        Ok(())
    }
}
