//! `rehome test-mail`: shows whether the mail server takes what an engine sends.

use clap::Args;
use serde_json::{Value, json};

use super::Target;
use crate::client::ClientError;

/// `rehome test-mail`
#[derive(Clone, Debug, Args)]
pub struct TestMailArguments {
    /// The address that gets the mail.
    to: String,
    #[command(flatten)]
    target: Target,
}

pub(super) fn run(arguments: &TestMailArguments) -> Result<String, ClientError> {
    arguments.target.post("/v1/mail/test", &json!({ "to": arguments.to }), print)
}

fn print(reply: &Value) -> String {
    let text = |field: &str| reply[field].as_str().unwrap_or_default();
    format!("{} has taken the mail: {}\n", text("server"), text("answer"))
}
