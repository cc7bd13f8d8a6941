//! `rehome applications`: asks one process or several, and finds where they differ.

use std::collections::{BTreeMap, BTreeSet};

use admin_api::{Application, ApplicationState, ApplicationsReply};
use clap::Args;
use serde::Serialize;

use super::Target;
use crate::client::ClientError;
use crate::print;

/// `rehome applications`
#[derive(Clone, Debug, Args)]
pub struct ApplicationsArguments {
    /// The admin addresses of engines of any site, several with commas between them.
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
    /// Prints the answers and the differences as JSON.
    #[arg(long)]
    pub json: bool,
}

#[derive(Serialize)]
struct Report {
    processes: Vec<Process>,
    differences: Vec<String>,
}

#[derive(Serialize)]
struct Process {
    admin: String,
    #[serde(flatten)]
    reply: ApplicationsReply,
}

impl Process {
    /// Those that its program and its file give it. The others depend on the calls that it has met.
    fn configured(&self) -> impl Iterator<Item = &Application> {
        let all = self.reply.applications.iter();
        all.filter(|one| one.state != ApplicationState::Missing && one.kind != "built_in")
    }

    fn find(&self, name: &str) -> Option<&Application> {
        self.configured().find(|one| one.name == name)
    }
}

/// Asks each process. One that does not answer is an error: it may be the one that differs.
pub(super) fn run(arguments: &ApplicationsArguments) -> Result<String, ClientError> {
    let ApplicationsArguments { admin, token, json } = arguments;
    let target =
        |admin: &String| Target { admin: admin.clone(), token: token.clone(), json: *json };
    let mut processes = Vec::new();
    for admin in admin {
        let reply =
            target(admin).client()?.get("/v1/applications").map_err(|error| match error {
                ClientError::Refused { .. } => ClientError::Declined(format!("{admin}: {error}")),
                _ => error,
            })?;
        processes.push(Process { admin: admin.clone(), reply });
    }
    target(&admin[0]).print(&Report { differences: differences(&processes), processes }, text)
}

fn text(Report { processes, differences }: &Report) -> String {
    if let [alone] = &processes[..] {
        return print::applications::table(&alone.reply.applications);
    }
    let tables = processes.iter().map(|Process { admin, reply }| {
        let table = print::applications::table(&reply.applications);
        format!("{admin} (site {})\n{table}\n", reply.site)
    });
    let same = differences.is_empty().then(|| "These processes do not differ.\n".into());
    tables
        .chain(differences.iter().map(|line| format!("DIFFERENT: {line}\n")))
        .chain(same)
        .collect()
}

fn differences(processes: &[Process]) -> Vec<String> {
    let names: BTreeSet<&str> =
        processes.iter().flat_map(Process::configured).map(|one| &*one.name).collect();
    let mut found = Vec::new();
    for name in names {
        found.extend(compare(processes, &format!("`{name}`"), |process| {
            Some(process.find(name).map_or("absent", |one| one.state.as_str()).into())
        }));
        found.extend(compare(processes, &format!("the kind of `{name}`"), |process| {
            Some(process.find(name)?.kind.clone())
        }));
        found.extend(compare(processes, &format!("the version of `{name}`"), |process| {
            // A server that has not answered this process yet has no version to compare.
            let one = process.find(name)?;
            (one.kind != "http" || !one.versions.is_empty())
                .then(|| print::applications::versions(one))
        }));
    }
    found.extend(compare(processes, "the order", |process| {
        let active = process.configured().filter(|one| one.state == ApplicationState::Active);
        Some(format!("[{}]", active.map(|one| &*one.name).collect::<Vec<_>>().join(", ")))
    }));
    found
}

/// A sentence that says which process has which value, unless all have the same.
fn compare(
    processes: &[Process],
    subject: &str,
    value_at: impl Fn(&Process) -> Option<String>,
) -> Option<String> {
    let mut places: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for process in processes {
        if let Some(value) = value_at(process) {
            places.entry(value).or_default().push(&process.admin);
        }
    }
    let parts: Vec<String> =
        places.iter().map(|(value, at)| format!("{value} at {}", at.join(", "))).collect();
    (parts.len() > 1).then(|| format!("{subject} is {}", parts.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(admin: &str, applications: &[(&str, &[&str])]) -> Process {
        let applications = applications.iter().map(|&(name, versions)| Application {
            name: name.into(),
            kind: "http".into(),
            versions: versions.iter().map(|&version| version.into()).collect(),
            ..Application::default()
        });
        let reply = ApplicationsReply { site: 1, applications: applications.collect() };
        Process { admin: admin.into(), reply }
    }

    #[test]
    fn versions_and_orders_differ_but_not_a_version_that_is_unknown_yet() {
        let processes = [
            process("e1", &[("a", &["1"]), ("b", &["1"])]),
            process("e2", &[("a", &[]), ("b", &["1"])]),
            process("e3", &[("b", &["2"]), ("a", &["1"])]),
        ];
        assert!(differences(&processes[..2]).is_empty());
        let expected = [
            "the version of `b` is 1 at e1, e2; 2 at e3",
            "the order is [a, b] at e1, e2; [b, a] at e3",
        ];
        assert_eq!(differences(&processes), expected);
    }
}
