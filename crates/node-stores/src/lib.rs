//! All that a process keeps outside its memory, one module for each store.
//!
//! A store with several backends has a module for each, and an enum `Backend` that chooses. Stores
//! never decode a call.

pub mod cdr;
pub mod coordination;
pub mod database;
pub mod directory;
pub mod events;
pub mod expiry;
pub mod generated_secret;
pub mod lasting;
pub mod migrate;
pub mod objects;
pub mod offices;
pub mod queue;
mod quota;
pub mod registration_file;
pub mod rewriting;
pub mod route_file;
pub mod sqlite;
pub mod start_count;
pub mod users;
