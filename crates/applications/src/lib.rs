//! The built-in applications. They use `servlet` alone, like the application of any other author,
//! and know nothing of transactions, records or sites.

pub mod b2bua;
pub mod conference;
pub mod faulty;
pub mod lamp;
pub mod lines;
pub mod menu;
pub mod notifier;
pub mod packages;
pub mod redirect;
pub mod registrar;
pub mod ring;
pub mod voicemail;
