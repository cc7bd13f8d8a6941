//! The commands for operators: their arguments, what they ask for, and what they print.

mod applications;
mod calls;
pub(crate) mod cdrs;
mod end;
pub(crate) mod feed;
mod gaps;
mod mail;
mod nouns;
pub(crate) mod objects;
pub(crate) mod partitions;
pub(crate) mod quarantine;
mod registered;
mod resources;
mod statistics;
pub(crate) mod steer;
mod tell;
mod trace;
mod trunks;
pub mod undo;
pub(crate) mod users_at_server;
mod watch;

use std::collections::BTreeMap;
use std::path::PathBuf;

use admin_api::{
    BackupReply, CallStory, CallsReply, RouteOrder, RouteReply, SitesReply, StatusReply,
};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::{Client, ClientError};
use crate::demo::DemoOptions;
use crate::print;
use applications::ApplicationsArguments;
use cdrs::CdrsArguments;
use end::EndArguments;
use nouns::{Noun, RouteVerb, Verb};
use partitions::PartitionsArguments;
use quarantine::QuarantineCommand;
pub use registered::RegisteredArguments;
use resources::ResourcesArguments;
use statistics::StatisticsArguments;
use steer::{EvacuateArguments, ReplicationCommand, ReturnCommand};
use tell::TellArguments;
use trace::TraceArguments;
use watch::WatchArguments;

/// Which node, and for whom to print.
#[derive(Clone, Debug, Args)]
pub struct Target {
    /// The node's admin address; REHOME_ADMIN when absent.
    // The last one counts, as a script may add its own to a command that a balancer recommends.
    #[arg(long, default_value = crate::address::first_by_default(), value_name = "URL")]
    #[arg(overrides_with = "admin")]
    pub admin: String,
    /// The node's token; REHOME_TOKEN when absent.
    #[arg(long)]
    pub token: Option<String>,
    /// Prints the answer as JSON.
    #[arg(long)]
    pub json: bool,
}

/// An operator's command.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Customers, each with its own users, numbers and routes.
    #[command(subcommand, mut_subcommands = |verb| Noun::Tenant.describe(verb))]
    Tenants(Verb),
    /// Phone numbers (DIDs), and where each one rings.
    #[command(subcommand, mut_subcommands = |verb| Noun::Number.describe(verb))]
    Numbers(Verb),
    /// The dial plan: which trunks carry which outside calls.
    #[command(subcommand, mut_subcommands = |verb| Noun::Route.describe(verb))]
    Routes(RouteVerb),
    /// Logins for the console and the API.
    #[command(subcommand, mut_subcommands = |verb| Noun::Token.describe(verb))]
    Tokens(Verb),
    /// Moves tenants, trunks and routes out of the file, into objects.
    #[command(after_help = "Examples:\n  rehome adopt --dry-run\n  rehome adopt")]
    Adopt(nouns::How),
    /// Takes back the last change of an office or an object, an earlier one, or all since a time.
    ///
    /// It shows what it would change, and asks. It revives no token, and erases no tenant.
    #[command(after_help = "Examples:\n  rehome undo acme.example\n  \
        rehome undo acme.example/menus/main --change 5be1c09a7d3f2e46\n  \
        rehome undo acme.example --since 2h --dry-run")]
    Undo(undo::UndoArguments),
    /// One process in detail: calls, trunk registrations, relays, replication.
    #[command(after_help = "Examples:\n  rehome status\n  \
        rehome status --admin http://10.0.0.5:8080 --json")]
    Status(Target),
    /// Prints the admin token of a running process, for its console and for other programs.
    ///
    /// Run it on the machine of that process, as its account or as root. Other commands find the
    /// token by themselves there.
    #[command(after_help = "Examples:\n  rehome admin-token\n  \
        rehome admin-token --admin http://127.0.9.1:8080")]
    AdminToken {
        /// The node's admin address; REHOME_ADMIN when absent.
        #[arg(long, default_value = crate::address::first_by_default(), value_name = "URL")]
        admin: String,
    },
    /// The health of all hosts, with alarms and what to do about them.
    #[command(after_help = "With --json, it prints a line a second.\n\n\
        Examples:\n  rehome watch --admin http://127.0.9.1:8080\n  \
        rehome watch --once --json")]
    Watch(WatchArguments),
    /// How a large site divides its calls among its state processes.
    Partitions(PartitionsArguments),
    /// Which sites are up, and how many calls a failover would lose now.
    #[command(after_help = "Examples:\n  rehome sites\n  \
        rehome sites --admin http://127.0.9.1:8080 --json")]
    Sites(Target),
    /// Counters of the replication between this site and the others.
    #[command(after_help = "Examples:\n  rehome statistics\n  \
        rehome statistics --admin http://10.0.0.5:8080,http://10.0.0.6:8080 --json")]
    Statistics(StatisticsArguments),
    /// Who is registered: where, since when, and with which phone.
    /// The program declares it, together with the subcommands that change users.
    #[command(skip)]
    Users(RegisteredArguments),
    /// Subscriptions (BLF, presence, MWI), and the progress of their NOTIFYs.
    #[command(after_help = "Examples:\n  rehome resources\n  rehome resources firmware --wait\n  \
        rehome resources presence:bob@example.com --json")]
    Resources(ResourcesArguments),
    /// Live and past calls with route and audio quality; failed logins.
    #[command(after_help = "Examples:\n  rehome calls --limit 20\n  \
        rehome calls --number 4711\n  rehome calls --marked\n  \
        rehome calls --number 01711234567 --at 2026-11-02T14:00+01:00 --steps\n  \
        rehome calls 2f1c0a9b8d7e6f504132a3b4c5d6e7f8")]
    Calls {
        /// The call: 32 hexadecimal digits, or its id as applications know it.
        key: Option<String>,
        /// Lines of a page.
        #[arg(long, default_value_t = 100)]
        limit: usize,
        /// Where the page before said that the next one starts.
        #[arg(long)]
        cursor: Option<String>,
        /// Only calls whose newest state is not replicated yet: those at risk, and those in set-up.
        #[arg(long)]
        marked: bool,
        /// Lists every record that the node holds, also registrations and subscriptions.
        #[arg(long, conflicts_with_all = ["key", "number"])]
        records: bool,
        /// Only calls in which this is a part of a party's number or name, or the caller's Call-ID.
        #[arg(long, conflicts_with_all = ["key", "marked"])]
        number: Option<String>,
        /// Which past calls.
        #[command(flatten)]
        past: calls::Past,
        /// Which node.
        #[command(flatten)]
        target: Target,
    },
    /// SIP trunks to carriers and PBXs; by itself: ASR, ACD and MOS.
    #[command(args_conflicts_with_subcommands = true)]
    #[command(mut_subcommands = |verb| Noun::Trunk.describe(verb))]
    #[command(after_help = "Examples:\n  rehome trunks list\n  rehome trunks\n  \
        rehome trunks carrier --from 2h\n  rehome trunks --from 2026-11-01 --to 2026-12-01 --json")]
    Trunks {
        /// What to do in place of showing the figures.
        #[command(subcommand)]
        verb: Option<Verb>,
        /// Which figures.
        #[command(flatten)]
        figures: trunks::TrunksArguments,
    },
    /// The SIP ladder of a user, number or trunk: recent, and then live.
    ///
    /// Times are in UTC. Digests, keys of SRTP and private bodies are masked.
    #[command(after_help = "Examples:\n  rehome trace alice\n  \
        rehome trace 0170123456 --last 1h --once --pcap call.pcap\n  rehome trace carrier --full")]
    Trace(TraceArguments),
    /// One record for each ended call, internal ones too. For bills, use `legs`.
    ///
    /// Ask an edge, or name the engines of all sites. Those that do not answer are named on
    /// stderr, and the exit status is then 3.
    #[command(after_help = "Examples:\n  rehome cdrs --admin http://127.0.9.1:8080 --from 2h\n  \
        rehome cdrs --from 2026-11-01 --to 2026-12-01 --csv > november.csv\n  \
        rehome cdrs --admin http://10.0.0.5:8080,http://10.1.0.5:8080")]
    Cdrs(CdrsArguments),
    /// Call events for a CRM, the oldest first; exits with 3 if some may be missing.
    #[command(after_help = "Examples:\n  rehome events --from 10m --follow\n  \
        rehome events --types message_left --tenant example.com --json\n  \
        rehome events --follow --json --cursor-file crm.cursor")]
    Events(feed::EventsArguments),
    /// Billing records: each call leg to or from a trunk.
    #[command(after_help = "The exit status is 3 if some may be missing.\n\n\
        Examples:\n  rehome legs --from 2h\n  \
        rehome legs --from 2026-11-01 --to 2026-12-01 --csv > november.csv\n  \
        rehome legs --csv --plain --cursor-file billing.cursor > new.csv")]
    Legs(feed::LegsArguments),
    /// Hangs up a call, or ends a user's calls, registrations and subscriptions.
    ///
    /// Both sides of a call get a BYE, and its CDR is written. A phone that still has a valid
    /// password can register and call again, so change that first.
    #[command(after_help = "Examples:\n  rehome end 2f1c0a9b8d7e6f504132a3b4c5d6e7f8\n  \
        rehome end --user alice\n  rehome end --user alice@example.com --only calls --json\n  \
        rehome end --user alice --contact sip:alice@192.0.2.7:5060\n  \
        rehome end --user alice --resource dialog:bob@example.com")]
    End(EndArguments),
    /// Sends a test mail through the SMTP server that takes voicemail.
    #[command(after_help = "Examples:\n  rehome test-mail ann@example.com")]
    TestMail(mail::TestMailArguments),
    /// IVR menus, queues, ring groups and all other objects; the history of changes.
    ///
    /// A path is DOMAIN or DOMAIN/KIND/NAME. The kinds are users, numbers, menus, schedules,
    /// groups, queues, rooms, prompts, switches, routes, trunks and tokens.
    /// Your own office has your own domain.
    #[command(
        subcommand,
        after_help = "Examples:\n  rehome objects list\n  \
        rehome objects put acme.example/queues/700 agents=[user:11,user:12]"
    )]
    Objects(objects::ObjectsCommand),
    /// The running applications, with their versions, calls and errors.
    #[command(after_help = "Examples:\n  rehome applications\n  \
        rehome applications --admin http://10.0.0.5:8080,http://10.1.0.5:8080 --json")]
    Applications(ApplicationsArguments),
    /// Sends an event to an application, as for click-to-dial.
    #[command(after_help = "Examples:\n  \
        rehome tell click order-17 '{\"a\": \"sip:ann@10.0.0.7\", \"b\": \"sip:bob@10.0.0.8\"}'\n  \
        rehome tell click order-17 '{\"hang_up\": true}' --idempotency-key end-17 --json")]
    Tell(TellArguments),
    /// Calls that were set aside because processing them kept failing.
    #[command(subcommand)]
    Quarantine(QuarantineCommand),
    /// The standby copies of other sites' calls. To save your data, use `save`.
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Stops, starts or redirects the copying of calls to the standby site.
    #[command(subcommand)]
    Replication(ReplicationCommand),
    /// Moves all calls to another site without dropping any, as for maintenance.
    Evacuate(EvacuateArguments),
    /// Starts, pauses or aborts the failback of calls. `sites` shows its progress.
    #[command(subcommand)]
    Return(ReturnCommand),
    /// Which site an edge sends calls to. For the dial plan, use `routes`.
    #[command(subcommand)]
    Route(RouteCommand),
    /// Shows a failover on this machine: kills one of two sites, and checks each call.
    #[command(after_help = "Examples:\n  rehome demo\n  rehome demo --calls 1000 --keep /tmp/demo")]
    Demo(DemoArguments),
}

/// `rehome backup ...`
#[derive(Clone, Debug, Subcommand)]
pub enum BackupCommand {
    /// How many calls are kept for which site.
    #[command(after_help = "Examples:\n  rehome backup stats")]
    Stats(Target),
    /// Fails over by hand: takes over all calls of a dead site.
    ///
    /// Repeating the command does no harm, and interrupting it does not stop the failover.
    #[command(after_help = "Examples:\n  rehome backup activate --site 1 --wait\n  \
        rehome backup activate --site 1 --force\n  \
        rehome backup activate --site 1 --stop")]
    Activate {
        /// The home of the calls.
        #[arg(long)]
        site: u16,
        /// Takes the calls although the site answers, or although the witness cannot confirm that
        /// it is down. If it answers, nothing goes home from here until `rehome return start`.
        #[arg(long)]
        force: bool,
        /// Ends the order: no more calls are woken, and those that are stay so.
        #[arg(long, conflicts_with_all = ["force", "wait"])]
        stop: bool,
        /// Waits until all are awake, and shows how far it is.
        #[arg(long)]
        wait: bool,
        /// Which node.
        #[command(flatten)]
        target: Target,
    },
    /// Removes every call that is kept for a site.
    #[command(after_help = "Examples:\n  rehome backup delete --site 1 --wait")]
    Delete {
        /// The home of the calls.
        #[arg(long)]
        site: u16,
        /// Although the site answers: its calls are unprotected until they are sent again.
        #[arg(long)]
        force: bool,
        /// Waits until all are removed, and shows how far it is.
        #[arg(long)]
        wait: bool,
        /// Which node.
        #[command(flatten)]
        target: Target,
    },
}

/// `rehome route ...`
#[derive(Clone, Debug, Subcommand)]
pub enum RouteCommand {
    /// Shows which site serves whose calls, and each site's share of new calls.
    #[command(after_help = "Examples:\n  rehome route show --admin http://127.0.0.1:8070")]
    Show(Target),
    /// Sends calls to another site: with 1=2, site 2 serves the calls of site 1.
    #[command(after_help = "Examples:\n  rehome route set 1=2 --weights 1=0,2=1\n  \
        rehome route set 1=1 2=2 --weights 1=1,2=1")]
    Set {
        /// `HOME=SITE`, any number of them.
        #[arg(value_parser = pair::<u16>, value_name = "HOME=SITE")]
        serves: Vec<(u16, u16)>,
        /// `SITE=SHARE,...`: the shares of the sites in new calls.
        #[arg(long, value_delimiter = ',', value_parser = pair::<u32>, value_name = "SITE=SHARE")]
        weights: Vec<(u16, u32)>,
        /// Which node.
        #[command(flatten)]
        target: Target,
    },
}

/// `rehome demo`
#[derive(Clone, Debug, Args)]
pub struct DemoArguments {
    /// Calls to place.
    #[arg(long, default_value_t = DemoOptions::default().calls)]
    pub calls: u32,
    /// Prints the outcome as one line of JSON.
    #[arg(long)]
    pub json: bool,
    /// Breaks the promise on purpose, to show that it is noticed.
    #[arg(long)]
    pub break_promise: bool,
    /// Keeps configurations, data and logs in this directory.
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
}

impl From<DemoArguments> for DemoOptions {
    fn from(arguments: DemoArguments) -> Self {
        let DemoArguments { calls, json, break_promise, keep } = arguments;
        Self { calls, json, break_promise, keep }
    }
}

fn pair<T: std::str::FromStr>(text: &str) -> Result<(u16, T), String> {
    let parsed = text
        .split_once('=')
        .and_then(|(one, other)| Some((one.trim().parse().ok()?, other.trim().parse().ok()?)));
    parsed.ok_or_else(|| format!("`{text}` is not two numbers like 1=2"))
}

impl Target {
    fn client(&self) -> Result<Client, ClientError> {
        let token = self.token.clone().or_else(|| std::env::var("REHOME_TOKEN").ok());
        Client::new(&self.admin, token)
    }

    /// A client that names the account of this command, for the history.
    pub(crate) fn writer(&self) -> Result<Client, ClientError> {
        let mut client = self.client()?;
        client.from = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER")).ok();
        Ok(client)
    }

    pub(crate) fn get<T: DeserializeOwned + Serialize>(
        &self,
        path: &str,
        print: fn(&T) -> String,
    ) -> Result<String, ClientError> {
        let answer = self.client()?.get(path)?;
        self.print(&answer, print)
    }

    fn post<T: DeserializeOwned + Serialize>(
        &self,
        path: &str,
        order: &impl Serialize,
        print: fn(&T) -> String,
    ) -> Result<String, ClientError> {
        let answer = self.client()?.post(path, order)?;
        self.print(&answer, print)
    }

    pub(crate) fn delete<T: DeserializeOwned + Serialize>(
        &self,
        path: &str,
        print: fn(&T) -> String,
    ) -> Result<String, ClientError> {
        let answer = self.client()?.delete(path)?;
        self.print(&answer, print)
    }

    /// Completes the commands that a text for people recommends.
    fn with_hints(&self, text: String) -> Result<String, ClientError> {
        Ok(if self.json { text } else { self.client()?.completed(&text) })
    }

    fn print<T: Serialize>(
        &self,
        answer: &T,
        print: fn(&T) -> String,
    ) -> Result<String, ClientError> {
        if !self.json {
            return Ok(print(answer));
        }
        serde_json::to_string_pretty(answer)
            .map(|text| crate::print::harmless_json(&text) + "\n")
            .map_err(|error| ClientError::Unreadable(error.to_string()))
    }
}

/// Asks and returns what is to be printed.
pub(crate) fn run(command: &Command) -> Result<String, ClientError> {
    match command {
        Command::Status(target) => {
            target.with_hints(target.get::<StatusReply>("/v1/status", print::status)?)
        }
        Command::AdminToken { admin } => Ok(Client::new(admin, None)?.token()? + "\n"),
        Command::Watch(arguments) => watch::run(arguments),
        Command::Partitions(arguments) => partitions::run(arguments),
        Command::Sites(target) => target.get::<SitesReply>("/v1/sites", print::sites),
        Command::Statistics(arguments) => statistics::run(arguments),
        Command::Resources(arguments) => resources::run(arguments),
        Command::Users(arguments) => registered::run(arguments),
        Command::Calls { key: Some(key), target, .. } => {
            target.get::<CallStory>(&format!("/v1/calls/{key}"), print::call)
        }
        Command::Tenants(verb) => Noun::Tenant.run(verb),
        Command::Numbers(verb) => Noun::Number.run(verb),
        Command::Routes(RouteVerb::Usual(verb)) => Noun::Route.run(verb),
        Command::Routes(RouteVerb::Follow(follow)) => follow.run(),
        Command::Tokens(verb) => Noun::Token.run(verb),
        Command::Trunks { verb: Some(verb), .. } => Noun::Trunk.run(verb),
        Command::Trunks { verb: None, figures } => trunks::run(figures),
        Command::Adopt(how) => nouns::adopt(how),
        Command::Undo(arguments) => undo::run(arguments),
        Command::Calls { limit, number, past, target, .. } if past.is_asked() => {
            calls::run_past(past, *limit, number.as_deref(), target)
        }
        Command::Calls { key: None, limit, cursor, marked, records, number, target, .. } => {
            let (is_raw, recent) = (*marked || *records, cursor.is_none().then_some(*limit));
            let cursor = cursor.as_ref().map_or_else(String::new, |at| format!("&cursor={at}"));
            let marked = if *marked { "&marked=true" } else { "" };
            let path = format!("/v1/calls?limit={limit}{cursor}{marked}");
            match is_raw {
                false => calls::run(&path, recent, number.as_deref(), target),
                true => target.get::<CallsReply>(&path, print::calls),
            }
        }
        Command::Applications(arguments) => applications::run(arguments),
        Command::Trace(arguments) => trace::run(arguments),
        Command::End(arguments) => end::run(arguments),
        Command::TestMail(arguments) => mail::run(arguments),
        Command::Objects(command) => objects::run(command),
        Command::Tell(arguments) => tell::run(arguments),
        Command::Quarantine(command) => quarantine::run(command),
        Command::Backup(BackupCommand::Stats(target)) => {
            target.get::<BackupReply>("/v1/backup", print::backup)
        }
        Command::Backup(BackupCommand::Activate { site, force, stop, wait, target }) => {
            match stop {
                true => steer::stop_activating(*site, target),
                false => target.with_hints(steer::activate(*site, *force, *wait, target)?),
            }
        }
        Command::Backup(BackupCommand::Delete { site, force, wait, target }) => {
            steer::delete(*site, *force, *wait, target)
        }
        Command::Replication(command) => steer::replication(command),
        Command::Evacuate(arguments) => steer::evacuate(arguments),
        Command::Return(command) => steer::steer_return(command),
        Command::Route(RouteCommand::Show(target)) => {
            target.get::<RouteReply>("/v1/route", print::route)
        }
        Command::Route(RouteCommand::Set { serves, weights, target }) => {
            let serves: BTreeMap<u16, u16> = serves.iter().copied().collect();
            let shares = weights.iter().copied().collect();
            let weights = (!weights.is_empty()).then_some(shares);
            let order = RouteOrder { version: None, serves, weights };
            target.post::<RouteReply>("/v1/route", &order, print::route)
        }
        Command::Cdrs(_) | Command::Events(_) | Command::Legs(_) | Command::Demo(_) => {
            Ok(String::new())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Program {
        #[command(subcommand)]
        command: Command,
    }

    fn parse(line: &str) -> Result<Command, clap::Error> {
        Program::try_parse_from(std::iter::once("rehome").chain(line.split(' ')))
            .map(|program| program.command)
    }

    #[test]
    fn the_policy_is_written_as_pairs() {
        let command = parse("route set 1=2 2=2 --weights 1=0,2=1").unwrap();
        let Command::Route(RouteCommand::Set { serves, weights, .. }) = command else {
            panic!("{command:?}")
        };
        assert_eq!(serves, [(1, 2), (2, 2)]);
        assert_eq!(weights, [(1, 0), (2, 1)]);
        assert!(parse("route set 1:2").is_err());
        assert!(parse("route set 1=x").is_err());
    }

    #[test]
    fn orders_name_their_site() {
        assert!(parse("backup activate --site 1").is_ok());
        assert!(parse("backup activate").is_err());
        assert!(parse("replication stop --site 2").is_ok());
        assert!(parse("replication --site 2 maybe").is_err());
        assert!(parse("replication retarget --to 3").is_ok());
        assert!(parse("evacuate --from 1 --to 2").is_ok());
        assert!(parse("evacuate --from 1 --abort").is_ok());
        for wrong in ["evacuate --to 2", "evacuate --from 1", "evacuate --from 1 --to 2 --abort"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        assert!(parse("return start --without-keyset").is_ok());
        assert!(parse("return pause --without-keyset").is_err());
    }

    #[test]
    fn every_command_has_examples() {
        use clap::CommandFactory;
        fn check(command: &clap::Command) {
            if command.get_subcommands().next().is_some() {
                command.get_subcommands().for_each(check);
            } else if command.get_name() != "help" {
                let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
                assert!(help.contains("rehome "), "{} has no example", command.get_name());
            }
        }
        check(&Program::command());
    }
}
