//! `rehome apply`: reads the file and finds its processes. [`cli::apply`] speaks with them.

use std::process::ExitCode;

use cli::apply::{Arguments, ConfigNote, Named};
use node_config::Mistake;
use node_config::sections::applications::Compiled;
use node_config::site_file::{Outline, Process};
use node_config::source::Source;

pub(crate) const EXAMPLES: &str = "Examples:\n  rehome apply site.toml --dry-run\n  \
    rehome apply site.toml\n  rehome apply site.toml --without e2 --json\n  \
    rehome apply /etc/rehome/rehome.toml";

pub(crate) fn run(arguments: &Arguments, compiled: &Compiled) -> ExitCode {
    if deployment::is_deployment(&arguments.file) {
        return deployment::commands::apply(arguments, compiled);
    }
    let note = |Mistake { line, what, remedy, .. }| ConfigNote { line: line as u64, what, remedy };
    let source = match Source::open(&arguments.file, None, None, compiled) {
        Ok(source) => source,
        Err(mistake) => return cli::apply::run(arguments, Err(vec![note(mistake)])),
    };
    // The files that the parts name are on the machines of the processes, which check them.
    let Outline { processes, mistakes } = source.outline();
    // The first CA counts, and that of `--ca` has come before.
    let mut sections = processes.iter().filter_map(|process| process.config.tls.as_ref());
    if std::env::var_os("REHOME_CA").is_none_or(|file| file.is_empty())
        && let Some(tls) = sections.find(|tls| tls.ca_file.is_file())
    {
        cli::trust(tls.ca_file.clone());
    }
    let named = |process: &Process| {
        let (admin, token) = source.admin_of(process).unzip();
        Named { name: process.name.clone(), admin, token: token.flatten() }
    };
    let file = match mistakes.is_empty() {
        true => Ok((source.whole(), processes.iter().map(named).collect())),
        false => Err(mistakes.into_iter().map(note).collect()),
    };
    cli::apply::run(arguments, file)
}
