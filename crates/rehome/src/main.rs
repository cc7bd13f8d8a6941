//! The program `rehome`: the built-in applications, and those that the configuration finds over
//! HTTP.

#[global_allocator]
static ALLOCATOR: rehome::Allocator = rehome::Allocator;

fn main() -> std::process::ExitCode {
    rehome::program().run()
}
