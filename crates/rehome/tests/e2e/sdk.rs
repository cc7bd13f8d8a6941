//! Applications in Python and TypeScript, on the packages under `sdk/`, against real nodes.

mod away;
mod click_to_call;
mod diameter;
mod examples;
mod mid_call;
mod roles;
pub(crate) mod script;
mod site;
mod virtual_time;
