//! `rehome resources`: what is watched, by how many, and how far a push is, summed over the
//! partitions of a site.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin_api::{ResourceLine, ResourcesReply};
use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::Target;
use crate::client::ClientError;
use crate::print::resources::{Resources, table};
use crate::progress::Progress;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// A push that has not moved for this long is not waited for any more.
const PATIENCE: Duration = Duration::from_secs(60);

/// `rehome resources`
#[derive(Clone, Debug, Args)]
pub struct ResourcesArguments {
    /// Shows only this resource. Without a package it is one of `update`.
    #[arg(value_name = "[PACKAGE:]NAME")]
    pub name: Option<String>,
    /// Waits until all its watchers are told, here and at the sites whose copies are kept here.
    #[arg(long, requires = "name")]
    pub wait: bool,
    /// Lines of the table: pushes under way come first, then the most watched resources.
    #[arg(long, default_value_t = 100)]
    pub limit: usize,
    /// The node's admin address; in a larger site, that of one state process of each partition.
    /// REHOME_ADMIN when absent.
    #[arg(
        long,
        default_value = crate::address::all_by_default(),
        value_name = "URL,...",
        value_delimiter = ','
    )]
    pub admin: Vec<String>,
    /// The nodes' token; REHOME_TOKEN when absent.
    #[arg(long)]
    pub token: Option<String>,
    /// Prints the resources as JSON.
    #[arg(long)]
    pub json: bool,
}

impl ResourcesArguments {
    fn target(&self, admin: &str) -> Target {
        Target { admin: admin.into(), token: self.token.clone(), json: self.json }
    }
}

pub(super) fn run(arguments: &ResourcesArguments) -> Result<String, ClientError> {
    let all = if arguments.wait { wait(arguments) } else { gather(arguments) }?;
    arguments.target(&arguments.admin[0]).print(&all, table)
}

fn wait(arguments: &ResourcesArguments) -> Result<Resources, ClientError> {
    let mut progress = Progress::new();
    progress.begin("telling the watchers");
    let mut moved = (0, Instant::now());
    loop {
        let all = gather(arguments)?;
        let Some(line) = all.resources.first() else {
            let why = "this resource has no state and no watcher; `rehome resources` lists all";
            return Err(ClientError::Declined(why.into()));
        };
        let (told, total) = (line.told + line.dormant_told, line.watchers + line.dormant);
        let text = format!("{told} of {total} are told");
        if told == total {
            progress.done(text);
            return Ok(all);
        }
        if told != moved.0 {
            moved = (told, Instant::now());
        } else if moved.1.elapsed() > PATIENCE {
            return Err(ClientError::Declined(format!(
                "{text}, and no more for a minute. Look at `rehome status` for the database, and \
                 at `rehome sites` for a silent site that is not routed here"
            )));
        }
        let [told, total] = [told, total].map(|it| usize::try_from(it).unwrap_or(usize::MAX));
        progress.count(told, total);
        progress.note(text);
        std::thread::sleep(LOOK_EVERY);
    }
}

fn gather(arguments: &ResourcesArguments) -> Result<Resources, ClientError> {
    let first = match &arguments.name {
        Some(name) => format!("&name={}", utf8_percent_encode(name, NON_ALPHANUMERIC)),
        None => String::new(),
    };
    let mut all = Resources { is_named: arguments.name.is_some(), ..Resources::default() };
    let (mut lines, mut asked) = (BTreeMap::<String, ResourceLine>::new(), BTreeMap::new());
    for (at, admin) in arguments.admin.iter().enumerate() {
        let client = arguments.target(admin).client()?;
        let mut query = Some(first.clone());
        while let Some(next) = query {
            let page: ResourcesReply = client.get(&format!("/v1/resources?limit=1000{next}"))?;
            if at > 0 && page.site != all.site {
                let why = format!("{admin} is of another site: ask one site at a time");
                return Err(ClientError::Declined(why));
            }
            // The replicas of a partition hold the same watchers.
            if *asked.entry(page.partition).or_insert(at) != at {
                break;
            }
            (all.site, all.now_ms) = (page.site, page.now_ms);
            all.partitions_missing = page.partitions.saturating_sub(asked.len() as u64);
            for line in page.resources {
                add(lines.entry(line.name.clone()).or_default(), line);
            }
            query = page.next.map(|cursor| format!("&cursor={cursor}"));
        }
    }
    all.resources = lines.into_values().collect();
    all.resources.sort_by_key(|line| {
        let total = line.watchers + line.dormant;
        (line.told + line.dormant_told == total, std::cmp::Reverse(total))
    });
    all.left_out = all.resources.len().saturating_sub(arguments.limit.max(1));
    all.resources.truncate(arguments.limit.max(1));
    Ok(all)
}

/// Adds the line of another partition. One that knows only an older version has told nobody yet.
fn add(sum: &mut ResourceLine, mut line: ResourceLine) {
    if line.changed_ms >= sum.changed_ms {
        std::mem::swap(sum, &mut line);
    }
    sum.watchers += line.watchers;
    sum.dormant += line.dormant;
    if line.version == sum.version {
        sum.told += line.told;
        sum.dormant_told += line.dormant_told;
    }
}

#[cfg(test)]
mod tests;
