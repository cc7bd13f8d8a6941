//! Telephone numbers and prefixes (ITU-T E.164, E.123; RFC 3966).
//!
//! A [`Number`] is read from what a person typed or a phone dialled, by the dialling [`Plan`] of
//! a country. All spellings of one number are equal, and have the same prefixes.
//!
//! ```
//! use telephone::{Number, Plan};
//!
//! let plan = Plan::of("DE").unwrap();
//! let premium = Number::prefix("0900", plan).unwrap();
//! assert!(Number::typed("+49 (0)900 123-456", plan).unwrap().starts_with(&premium));
//! ```
//!
//! Deliberately absent: whether a number is assigned, its price, and local area codes.

mod number;
mod pattern;
mod plan;
mod region;
mod rules;
mod spelling;
mod uri;

pub use number::{Class, Format, Number};
pub use plan::Plan;
pub use region::{
    emergency_numbers, fits_a_country_code, further_emergency_numbers, lowest_number_of,
    national_emergency_number,
};
pub use spelling::{NumberError, is_dash, trim};
pub use uri::{at_host, with_number};

#[cfg(test)]
mod tests;
