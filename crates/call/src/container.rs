//! Runs applications and carries out what they ask for: `chain` those of the crate `interface`, and
//! `servlets` those of the crate `servlet`, among them routing and the registrar.

pub(crate) mod chain;
pub(crate) mod identity;
pub(crate) mod ims;
pub(crate) mod servlets;
