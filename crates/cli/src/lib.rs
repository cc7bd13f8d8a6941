//! The commands for operators, which are a client of the admin API, and the demo.
//!
//! Each command asks one process and prints the answer for people or, with `--json`, for programs.
//! It fails when the process refused. It keeps no state and knows no call.

mod address;
pub mod apply;
pub mod client;
mod command;
pub mod demo;
mod local;
mod pcap;
mod print;
pub mod progress;
pub mod sheet;
mod tls;
pub mod users_in_force;

use std::process::ExitCode;

pub use client::{Client, ClientError};
pub use command::objects::fields;
pub use command::partitions::{MoveArguments, PartitionsArguments, PartitionsCommand};
pub use command::quarantine::QuarantineCommand;
pub use command::steer::{
    EvacuateArguments, ReplicationCommand, RetargetArguments, ReturnCommand, SiteArguments,
    StartArguments, SweepArguments,
};
pub use command::undo;
pub use command::users_at_server::UsersAtServer;
pub use command::{
    BackupCommand, Command, DemoArguments, RegisteredArguments, RouteCommand, Target,
};
pub use local::Local;
pub use print::entries;
pub use tls::trust;

/// Runs an operator's command and prints its outcome.
#[must_use]
pub fn run(command: Command) -> ExitCode {
    if let Command::Demo(arguments) = command {
        return demo::run(&arguments.into(), &mut std::io::stdout());
    }
    if let Command::Cdrs(arguments) = command {
        return command::cdrs::run(&arguments);
    }
    if let Command::Events(arguments) = command {
        return command::feed::events(&arguments);
    }
    if let Command::Legs(arguments) = command {
        return command::feed::legs(&arguments);
    }
    match command::run(&command) {
        Ok(text) => {
            print!("{text}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
