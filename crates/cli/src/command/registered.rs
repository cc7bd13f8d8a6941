//! `rehome users` without a subcommand: who is registered, from all pages of several processes.

use std::collections::BTreeSet;

use admin_api::RegistrationsReply;
use clap::Args;

use super::Target;
use crate::client::ClientError;
use crate::print::registered::{Registered, table};

/// `rehome users`
#[derive(Clone, Debug, Args)]
pub struct RegisteredArguments {
    /// The node's admin address; in a larger site, that of one state process of each partition.
    /// REHOME_ADMIN when absent.
    #[arg(
        long,
        default_value = crate::address::all_by_default(),
        value_name = "URL,...",
        value_delimiter = ','
    )]
    pub admin: Vec<String>,
    /// Shows only this user.
    #[arg(long, value_name = "NAME[@DOMAIN]")]
    pub user: Option<String>,
    /// The nodes' token; REHOME_TOKEN when absent.
    #[arg(long)]
    pub token: Option<String>,
    /// Prints the phones as JSON.
    #[arg(long)]
    pub json: bool,
}

pub(super) fn run(arguments: &RegisteredArguments) -> Result<String, ClientError> {
    let RegisteredArguments { admin, user, token, json } = arguments;
    let target =
        |admin: &String| Target { admin: admin.clone(), token: token.clone(), json: *json };
    let mut all = Registered::default();
    let (mut asked, mut seen) = (BTreeSet::new(), BTreeSet::new());
    for admin in admin {
        let client = target(admin).client()?;
        let mut query = Some(String::new());
        while let Some(next) = query {
            let mut page: RegistrationsReply = client.get(&format!("/v1/registrations{next}"))?;
            // Replicas, and sites that back each other up, hold the same users.
            page.phones.retain(|phone| seen.insert((phone.key.clone(), phone.contact.clone())));
            asked.insert(page.partition);
            all.phones.extend(page.phones);
            all.now_ms = page.now_ms;
            all.in_database += page.in_database;
            all.partitions_missing = page.partitions.saturating_sub(asked.len() as u64);
            query = page.next.map(|cursor| format!("?cursor={cursor}"));
        }
    }
    if let Some(wanted) = user.as_deref().map(|user| user.trim_start_matches("sip:")) {
        let is_it = |user: &str| user == wanted || user.rsplit_once('@').unzip().0 == Some(wanted);
        all.phones.retain(|phone| phone.user.as_deref().is_some_and(is_it));
    }
    all.phones.sort_by(|one, other| one.user.cmp(&other.user));
    target(&admin[0]).print(&all, table)
}
