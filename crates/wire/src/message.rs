//! The macros that declare messages.

/// Declares a struct or an enum that becomes bytes.
///
/// ```
/// use vocab::{CallKey, SiteId};
/// use wire::{List, Parts, message};
///
/// message! {
///     /// Documented and derived as any other struct.
///     #[derive(Debug, PartialEq)]
///     pub struct Place {
///         /// Field 1, in the usual form of its type.
///         pub site: SiteId = 1,
///         /// Field 2.
///         pub is_old: bool = 2,
///     }
/// }
///
/// message! {
///     /// Field 1 of an enum is the number of the variant.
///     #[derive(Debug, PartialEq)]
///     pub enum Question {
///         /// Variant 7.
///         Where = 7 {
///             /// Field 2.
///             key: CallKey = 2,
///             /// Field 3, in a form of its own.
///             asked: Vec<SiteId> = 3 as List,
///             /// The fields 1 and 2 of a place are the fields 4 and 5 here.
///             last_seen: Place = 4 as Parts,
///         },
///         /// A field without a name has one for the macro.
///         Who(name: String = 2) = 8,
///     }
/// }
/// ```
///
/// More of it:
///
/// - `impl` in place of `pub` is for a type that is declared elsewhere.
/// - The fields of `pub struct Map = 1 { .. }` begin with 2: field 1 is the version of the struct,
///   and another one is refused.
/// - `WhoElse = 8 with 5 { .. }`, declared before `Who`, is a `Who` for those that do not know its
///   field 5. Messages that are declared in this way belong to the protocol of release 0.5.
/// - Behind an enum, `other Order(SiteOrder)` is a variant that holds another enum, whose variants
///   have other numbers.
#[macro_export]
macro_rules! message {
    (
        $(#[$meta:meta])*
        pub struct $name:ident $(= $version:literal)? {
            $($(#[$doc:meta])* pub $field:ident: $type:ty = $number:literal $(as $form:ident)?),*
            $(,)?
        }
    ) => {
        $(#[$meta])*
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
        }

        $crate::message! {
            impl struct $name $(= $version)? { $($field: $type = $number $(as $form)?),* }
        }

        #[cfg(test)]
        impl $crate::sample::Sample for $name {
            fn sample(from: &mut $crate::sample::Source) -> Self {
                Self { $($field: $crate::sample::Sample::sample(from)),* }
            }
        }
    };

    (
        impl struct $name:ident $(= $version:literal)? {
            $($field:ident: $type:ty = $number:literal $(as $form:ident)?),* $(,)?
        }
    ) => {
        impl $crate::Message for $name {
            const NAME: &'static str = stringify!($name);
            const LAST: u32 = $crate::last_of!($($field: $type = $number $(as $form)?),*);

            fn write_fields(&self, base: u32, out: &mut $crate::Writer<'_>) {
                $(out.number(base + 1, $version);)?
                let Self { $($field),* } = self;
                $crate::write_each!(base, out, $($field: $type = $number $(as $form)?),*);
            }

            fn write_rest(&self, out: &mut $crate::Writer<'_>) {
                let Self { $($field),* } = self;
                $(<$crate::form!($($form)?) as $crate::Form<$type>>::write_rest($field, out);)*
            }

            fn read_fields(from: &$crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                $($crate::expect_version::<Self>(from, $version)?;)?
                $crate::read_each!(from, $($field: $type = $number $(as $form)?),*);
                Ok(Self { $($field),* })
            }
        }

        $crate::within! { $name }
    };

    (
        $(#[$meta:meta])*
        pub enum $name:ident {
            $(
                $(#[$doc:meta])*
                $variant:ident
                $(($inner:ident: $inner_type:ty = $inner_number:literal $(as $inner_form:ident)?))?
                = $kind:literal $(with $flag:literal)?
                $({
                    $(
                        $(#[$field_doc:meta])*
                        $field:ident: $type:ty = $number:literal $(as $form:ident)?
                    ),* $(,)?
                })?
            ),* $(,)?
        }
        $($(#[$other_doc:meta])* other $other:ident($other_type:ty))?
    ) => {
        $(#[$meta])*
        pub enum $name {
            $(
                $(#[$doc])*
                $variant $(($inner_type))? $({ $($(#[$field_doc])* $field: $type,)* })?,
            )*
            $($(#[$other_doc])* $other($other_type),)?
        }

        $crate::message! {
            impl enum $name {
                $(
                    $variant
                    $(($inner: $inner_type = $inner_number $(as $inner_form)?))?
                    = $kind $(with $flag)?
                    $({ $($field: $type = $number $(as $form)?),* })?
                ),*
            }
            $(other $other($other_type))?
        }

        #[cfg(test)]
        impl $crate::sample::Sample for $name {
            fn sample(from: &mut $crate::sample::Source) -> Self {
                let variants: &[fn(&mut $crate::sample::Source) -> Self] = &[
                    $(|_from| Self::$variant {
                        $(0: <$inner_type as $crate::sample::Sample>::sample(_from))?
                        $($($field: $crate::sample::Sample::sample(_from)),*)?
                    },)*
                    $(|from| Self::$other(<$other_type as $crate::sample::Sample>::sample(from)),)?
                ];
                variants[from.below(variants.len())](from)
            }
        }
    };

    (
        impl enum $name:ident {
            $(
                $variant:ident
                $(($inner:ident: $inner_type:ty = $inner_number:literal $(as $inner_form:ident)?))?
                = $kind:literal $(with $flag:literal)?
                $({ $($field:ident: $type:ty = $number:literal $(as $form:ident)?),* $(,)? })?
            ),* $(,)?
        }
        $(other $other:ident($other_type:ty))?
    ) => {
        impl $crate::Variants for $name {
            const KINDS: &'static [u32] = &[$($kind),*];

            fn kind(&self) -> u32 {
                match self {
                    $(Self::$variant { .. } => $kind,)*
                    $(Self::$other(other) => <$other_type as $crate::Variants>::kind(other),)?
                }
            }

            fn write_variant(&self, base: u32, out: &mut $crate::Writer<'_>) {
                match self {
                    $(Self::$variant { $(0: $inner)? $($($field),*)? } => {
                        $crate::write_each!(
                            base, out,
                            $($inner: $inner_type = $inner_number $(as $inner_form)?)?
                            $($($field: $type = $number $(as $form)?),*)?
                        );
                        $(out.number(base + $flag, 1);)?
                    })*
                    $(Self::$other(other) => {
                        <$other_type as $crate::Variants>::write_variant(other, base, out);
                    })?
                }
            }

            fn read_variant(
                kind: u32,
                from: &$crate::Reader<'_>,
            ) -> Result<Self, $crate::DecodeError> {
                $(if kind == $kind $(&& from.find($flag)?.is_some())? {
                    $crate::read_each!(
                        from,
                        $($inner: $inner_type = $inner_number $(as $inner_form)?)?
                        $($($field: $type = $number $(as $form)?),*)?
                    );
                    return Ok(Self::$variant { $(0: $inner)? $($($field),*)? });
                })*
                $(if <$other_type as $crate::Variants>::KINDS.contains(&kind) {
                    let other = <$other_type as $crate::Variants>::read_variant(kind, from)?;
                    return Ok(Self::$other(other));
                })?
                let what = <Self as $crate::Message>::NAME;
                Err($crate::DecodeError::Unknown { what, value: kind })
            }
        }

        impl $crate::Message for $name {
            const NAME: &'static str = stringify!($name);
            const LAST: u32 = $crate::highest(&[
                $($(($flag, 1),)?)*
                $((<$other_type as $crate::Message>::LAST, 1),)?
                ($crate::last_of!(
                    $($($inner: $inner_type = $inner_number $(as $inner_form)?,)?)*
                    $($($($field: $type = $number $(as $form)?,)*)?)*
                ), 1),
            ]);

            fn write_fields(&self, base: u32, out: &mut $crate::Writer<'_>) {
                let kind = $crate::Variants::kind(self);
                <$crate::Plain as $crate::Form<u32>>::write_unless_absent(&kind, base + 1, out);
                $crate::Variants::write_variant(self, base, out);
            }

            fn read_fields(from: &$crate::Reader<'_>) -> Result<Self, $crate::DecodeError> {
                $crate::Variants::read_variant($crate::kind_of(from)?, from)
            }
        }

        $crate::within! { $name }
    };
}

/// Declares an enum without fields, which is a number in a message: `Serving = 2`. What is not said
/// is 0.
#[macro_export]
macro_rules! choice {
    (
        $(#[$meta:meta])*
        pub enum $name:ident {
            $($(#[$doc:meta])* $variant:ident = $number:literal),* $(,)?
        }
    ) => {
        $(#[$meta])*
        pub enum $name {
            $($(#[$doc])* $variant,)*
        }

        impl $name {
            /// All of them, in order.
            pub const ALL: [Self; [$($number),*].len()] = [$(Self::$variant),*];
        }

        $crate::choice! { impl $name { $($variant = $number),* } }

        #[cfg(test)]
        impl $crate::sample::Sample for $name {
            fn sample(from: &mut $crate::sample::Source) -> Self {
                Self::ALL[from.below(Self::ALL.len())]
            }
        }
    };

    // An enum that is declared elsewhere.
    (impl $name:ident { $($variant:ident = $number:literal),* $(,)? }) => {
        impl $crate::Number for $name {
            fn number(&self) -> u64 {
                match self {
                    $(Self::$variant => $number,)*
                }
            }

            fn of(number: u64) -> Result<Self, $crate::DecodeError> {
                match number {
                    $($number => Ok(Self::$variant),)*
                    _ => {
                        let value = number.try_into().unwrap_or(u32::MAX);
                        Err($crate::DecodeError::Unknown { what: stringify!($name), value })
                    }
                }
            }
        }
    };
}

/// Declares a struct that is an element of lists: its fields side by side. None can ever be added.
#[macro_export]
macro_rules! element {
    (
        $(#[$meta:meta])*
        pub struct $name:ident { $($(#[$doc:meta])* pub $field:ident: $type:ty),* $(,)? }
    ) => {
        $(#[$meta])*
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
        }

        $crate::element! { impl $name { $($field: $type),* } }

        #[cfg(test)]
        impl $crate::sample::Sample for $name {
            fn sample(from: &mut $crate::sample::Source) -> Self {
                Self { $($field: $crate::sample::Sample::sample(from)),* }
            }
        }
    };

    // A struct that is declared elsewhere.
    (impl $name:ident { $($field:ident: $type:ty),* }) => {
        impl $crate::Element for $name {
            const BYTES: usize = 0 $(+ <$type as $crate::Element>::BYTES)*;

            fn put(&self, out: &mut $crate::Writer<'_>) {
                $($crate::Element::put(&self.$field, out);)*
            }

            fn get(from: &mut &[u8]) -> Result<Self, $crate::DecodeError> {
                Ok(Self { $($field: $crate::Element::get(from)?),* })
            }
        }
    };
}

/// Gives messages their usual form, in a box or not: a message within a message, which cannot be
/// left out.
#[macro_export]
macro_rules! within {
    (@each $($name:ty),*) => {
        $(impl $crate::Form<$name> for $crate::Plain {
            fn write(value: &$name, number: u32, out: &mut $crate::Writer<'_>) {
                out.message(number, |out| $crate::Message::write(value, out));
            }

            fn read(
                value: $crate::Value<'_>,
                from: &$crate::Reader<'_>,
            ) -> Result<$name, $crate::DecodeError> {
                $crate::Message::read_fields(&from.within(value)?)
            }

            fn absent() -> Result<$name, $crate::DecodeError> {
                let what = <$name as $crate::Message>::NAME;
                Err($crate::DecodeError::Missing { what })
            }
        })*
    };
    ($($name:ty),*) => {
        $($crate::within!(@each $name, Box<$name>);)*
    };
}

/// The form of a field: the usual one of its type, unless it names another.
#[doc(hidden)]
#[macro_export]
macro_rules! form {
    () => {
        $crate::Plain
    };
    ($form:ident) => {
        $form
    };
}

/// The highest number that these fields have.
#[doc(hidden)]
#[macro_export]
macro_rules! last_of {
    ($($field:ident: $type:ty = $number:literal $(as $form:ident)?),* $(,)?) => {
        $crate::highest(&[$((
            $number,
            <$crate::form!($($form)?) as $crate::Form<$type>>::COUNT,
        )),*])
    };
}

/// Writes these fields, of which there are references, by rising number.
#[macro_export]
macro_rules! write_each {
    (
        $base:expr, $out:ident,
        $($field:ident: $type:ty = $number:literal $(as $form:ident)?),* $(,)?
    ) => {
        let start = $out.position();
        $(<$crate::form!($($form)?) as $crate::Form<$type>>::write_unless_absent(
            $field, $base + $number, $out,
        );)*
        // Nearly all are declared in that order: nothing is left of this for them.
        if const { !$crate::is_rising(&[$((
            $number,
            <$crate::form!($($form)?) as $crate::Form<$type>>::COUNT,
        )),*]) } {
            $out.sort(start);
        }
    };
}

/// Reads these fields into variables of their names.
#[macro_export]
macro_rules! read_each {
    ($from:expr, $($field:ident: $type:ty = $number:literal $(as $form:ident)?),* $(,)?) => {
        const {
            $crate::check_rest(&[$((
                $number,
                <$crate::form!($($form)?) as $crate::Form<$type>>::COUNT,
            )),*]);
        }
        $(let mut $field: Option<$type> = None;)*
        let mut fields = *$from;
        while let Some((number, value)) = fields.next_field()? {
            match number {
                $($number => <$crate::form!($($form)?) as $crate::Form<$type>>::take(
                    &mut $field, value, $from,
                )?,)*
                _ => {
                    let _ = value;
                }
            }
        }
        let read = $from.known_by(&fields);
        $(let $field = <$crate::form!($($form)?) as $crate::Form<$type>>::end(
            $field, $number, &read,
        )?;)*
    };
}
