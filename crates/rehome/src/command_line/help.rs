//! The lists of commands: one screen for `rehome --help`, and all of them for `rehome commands`.

use clap::Command;

struct Group {
    title: &'static str,
    /// The names of the commands that `rehome --help` shows.
    common: &'static str,
    rare: &'static str,
}

const GROUPS: [Group; 6] = [
    Group {
        title: "Customers and carriers (each with list, add, set and remove)",
        common: "tenants users numbers trunks routes tokens",
        rare: "",
    },
    Group {
        title: "Calls",
        common: "calls explain trace legs",
        rare: "cdrs events end resources quarantine",
    },
    Group {
        title: "Servers",
        common: "init serve apply watch",
        rare: "join invite check hosts status save restore renew admin-token rotate-token \
            test-mail",
    },
    Group {
        title: "Failover",
        common: "",
        rare: "demo drill sites evacuate return backup replication route statistics partitions",
    },
    Group {
        title: "Applications",
        common: "",
        rare: "dev test-application deploy hosting applications tell",
    },
    Group { title: "Other", common: "", rare: "objects undo export adopt commands completions" },
];

/// Gives the program the help that fits one screen.
pub(super) fn short(program: Command) -> Command {
    let mut template = String::from("{about}\n{usage-heading} {usage}\n\n");
    for group in GROUPS.iter().filter(|group| !group.common.is_empty()) {
        template += &section(&program, group.title, group.common, "tenants".len());
    }
    template += "`rehome commands` lists all, such as demo, dev and drill. Each takes --help.";
    program.help_template(template)
}

/// Gives the program the help that has all commands.
pub(super) fn long(program: Command) -> Command {
    let mut template = String::from("{about}\n\n{usage-heading} {usage}\n\n");
    for Group { title, common, rare } in GROUPS {
        template +=
            &section(&program, title, &format!("{common} {rare}"), "test-application".len());
    }
    program.help_template(template + "Options:\n{options}")
}

fn section(program: &Command, title: &str, names: &str, width: usize) -> String {
    let mut text = format!("{title}:\n");
    for name in names.split_whitespace() {
        if let Some(about) = program.find_subcommand(name).and_then(Command::get_about) {
            text += &format!("  {name:<width$}  {about}\n");
        }
    }
    text + "\n"
}
