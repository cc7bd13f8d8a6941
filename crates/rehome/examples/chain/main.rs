//! A whole server with eight applications, each in a file of its own. The configuration chooses
//! those that a call passes:
//!
//! ```toml
//! [applications]
//! order = ["screening", "prepaid", "follow-me"]
//! ```
//!
//! Start it with `cargo run --example chain -- serve --config site.toml`.

mod boxes;
mod click;
mod consent;
mod follow_me;
mod prepaid;
mod ring;
mod routing;
mod screening;

#[global_allocator]
static ALLOCATOR: rehome::Allocator = rehome::Allocator;

fn main() -> std::process::ExitCode {
    rehome::program()
        .with::<screening::Screening>()
        .with::<prepaid::Prepaid>()
        .with::<consent::Consent>()
        .with::<follow_me::FollowMe>()
        .with::<ring::Ring>()
        .with::<click::Click>()
        .with::<boxes::Boxes>()
        .with::<routing::Routing>()
        .run()
}
