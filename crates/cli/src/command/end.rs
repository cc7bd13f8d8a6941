//! `rehome end`: ends a call, a registration or a subscription, or all of a user's.

use admin_api::{EndKind, EndOrder, EndReply};
use clap::{Args, ValueEnum};

use super::Target;
use crate::client::ClientError;

/// `rehome end`
#[derive(Clone, Debug, Args)]
pub struct EndArguments {
    /// A key that `rehome calls` shows, or the id of a call as applications know it.
    #[arg(required_unless_present = "user", conflicts_with = "user")]
    key: Option<String>,
    /// All that this user has begun, except emergency calls.
    #[arg(long, value_name = "NAME[@DOMAIN]")]
    user: Option<String>,
    /// Only things of this kind.
    #[arg(long, group = "part", value_name = "KIND")]
    only: Option<Kind>,
    /// Only the registration of this contact, as `rehome users --json` shows it.
    #[arg(long, group = "part", value_name = "URI")]
    contact: Option<String>,
    /// Only the subscriptions to this resource, as `rehome resources` shows it.
    #[arg(long, group = "part", value_name = "NAME")]
    resource: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Kind {
    Calls,
    Registrations,
    Subscriptions,
}

pub(super) fn run(arguments: &EndArguments) -> Result<String, ClientError> {
    let EndArguments { key, user, only, contact, resource, target } = arguments.clone();
    let only = only.map(|kind| match kind {
        Kind::Calls => EndKind::Calls,
        Kind::Registrations => EndKind::Registrations,
        Kind::Subscriptions => EndKind::Subscriptions,
    });
    target.post("/v1/end", &EndOrder { key, user, only, contact, resource }, print)
}

fn print(&EndReply { calls, registrations, subscriptions }: &EndReply) -> String {
    let all = [(calls, "call"), (registrations, "registration"), (subscriptions, "subscription")];
    let each = all.into_iter().filter(|(count, _)| *count > 0);
    let each: Vec<_> = each
        .map(|(count, kind)| format!("{count} {kind}{}", if count == 1 { "" } else { "s" }))
        .collect();
    match each.is_empty() {
        true => "nothing matched, so nothing was ended\n".into(),
        false => format!("ended {}\n", each.join(", ")),
    }
}
