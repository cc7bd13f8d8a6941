//! A site file: one file for all processes of a site, each of which takes its *part*.
//!
//! A part is the sections at the top, with `[each.ROLE]` laid over them, and `[process.NAME]` over
//! both. It is put together from the parsed table, in which each key keeps its place in the text.
//! So a part is checked like any other file, and its mistakes have the lines of the site file.

mod agreement;
mod links;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::file::File;
use crate::mistake::{self, Lines, Mistake};
use crate::sections::admin::{Admin, default_token};
use crate::source::Source;
use crate::{Checked, Config, reading};

/// A table whose keys and values know their places in the text.
pub(crate) type Table<'a> = Spanned<DeTable<'a>>;

const ROLES: [&str; 6] = ["all", "state", "engine", "balancer", "witness", "tap"];
/// Processes of one file. Each is checked against each other one.
const PROCESSES_MAX: usize = 512;

/// One process of a file, as far as it can be known without the files that it names.
#[derive(Debug)]
pub struct Process<C = File> {
    /// Empty for the one process of an ordinary file.
    pub name: String,
    /// Its machine. All processes that name none are on one machine.
    pub host: Option<String>,
    /// Its part, which has been read but not checked.
    pub config: C,
}

/// The processes of a file.
#[derive(Debug, Default)]
pub struct Outline {
    /// Those whose parts can be read, in the order of the file.
    pub processes: Vec<Process>,
    /// Mistakes of grammar and type, and where two processes do not agree.
    pub mistakes: Vec<Mistake>,
}

/// The names of the processes in the order of the file; none for an ordinary file.
fn names_in(whole: &DeTable<'_>) -> Vec<String> {
    let processes = whole.get("process").and_then(|it| it.get_ref().as_table());
    let mut keys: Vec<_> = processes.into_iter().flat_map(DeTable::keys).collect();
    keys.sort_by_key(|key| key.span().start);
    keys.into_iter().map(|key| key.get_ref().to_string()).collect()
}

fn at<'t, 'a>(table: &'t DeTable<'a>, path: &[&str]) -> Option<&'t Spanned<DeValue<'a>>> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(table.get(*first)?, |value, key| value.get_ref().as_table()?.get(*key))
}

fn text_at<'t>(table: &'t DeTable<'_>, path: &[&str]) -> Option<&'t str> {
    at(table, path)?.get_ref().as_str()
}

/// Tables are merged key by key. Any other value, and so any list, replaces the one below it.
fn lay_over<'a>(below: &mut DeTable<'a>, above: &DeTable<'a>) {
    for (key, value) in above {
        let mut value = value.clone();
        let name: &str = key.get_ref();
        if let Some(DeValue::Table(mut merged)) = below.remove(name).map(Spanned::into_inner)
            && let DeValue::Table(inner) = value.get_mut()
        {
            lay_over(&mut merged, inner);
            *inner = merged;
        }
        below.insert(key.clone(), value);
    }
}

/// The three layers of a process, without those sections at the top that are not wanted.
fn layers<'a>(whole: &DeTable<'a>, name: &str, is_wanted: fn(&str) -> bool) -> DeTable<'a> {
    let shared = whole.iter().filter(|(key, _)| is_wanted(key.get_ref()));
    let mut part: DeTable<'a> = shared.map(|(key, value)| (key.clone(), value.clone())).collect();
    let role = text_at(whole, &["process", name, "role"]).or(text_at(whole, &["role"]));
    for path in [["each", role.unwrap_or("all")], ["process", name]] {
        if let Some(layer) = at(whole, &path).and_then(|it| it.get_ref().as_table()) {
            lay_over(&mut part, layer);
        }
    }
    part.remove("host");
    part
}

/// What is wrong with `[process]` and `[each]` themselves.
fn check_layers(file: &str, text: &str, whole: &Table<'_>) -> Vec<Mistake> {
    let mut found = Vec::new();
    let mut wrong = |path: &[&str], what: String, remedy: &str| {
        let line = Lines::of_table(file, text, whole.clone()).of(path);
        found.push(Mistake { line, ..Mistake::of_file(file, what, remedy) });
    };
    for (group, example) in [("process", "[process.e1]"), ("each", "[each.engine]")] {
        let Some(value) = whole.get_ref().get(group) else { continue };
        let form = format!("write sections like {example}, in single brackets");
        let Some(layers) = value.get_ref().as_table().filter(|it| it.len() <= PROCESSES_MAX) else {
            wrong(&[group], format!("`{group}` is not up to {PROCESSES_MAX} sections"), &form);
            continue;
        };
        for (key, layer) in layers {
            let name: &str = key.get_ref();
            let Some(layer) = layer.get_ref().as_table() else {
                wrong(&[group, name], format!("`{group}.{name}` is not a section"), &form);
                continue;
            };
            if group == "each" && !ROLES.contains(&name) {
                wrong(&[group, name], format!("`{name}` is no role"), &one_of(name, &ROLES));
            } else if !is_name(name) {
                let remedy = "use up to 32 letters, digits, `-` and `_`";
                wrong(&[group, name], format!("{name:?} is no name of a process"), remedy);
            }
            if layer.contains_key("user") {
                let remedy = "write [[user]] at the top of the file";
                wrong(&[group, name, "user"], "all processes have the same users".into(), remedy);
            }
            // Without its role, the other processes would miss this one.
            if let Some(role) = text_at(layer, &["role"]).filter(|role| !ROLES.contains(role)) {
                wrong(
                    &[group, name, "role"],
                    format!("`{role}` is no role"),
                    &one_of(role, &ROLES),
                );
            }
            for key in ["role", "host"] {
                let Some(value) = layer.get(key) else { continue };
                if group == "each" || key == "host" && !value.get_ref().is_str() {
                    let remedy = format!("write `{key} = \"...\"` in [process.NAME]");
                    wrong(&[group, name, key], format!("this is no `{key}` of a process"), &remedy);
                }
            }
        }
    }
    if whole.get_ref().contains_key("host") {
        wrong(&["host"], "`host` belongs to a process".into(), "move it to [process.NAME]");
    }
    found
}

/// A name becomes part of the names of a unit and of a file.
fn is_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    (1..=32).contains(&name.len()) && name.bytes().all(is_plain)
}

fn one_of(wrong: &str, known: &[&str]) -> String {
    match mistake::nearest(&wrong.to_lowercase(), known) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("use one of: {}", known.join(", ")),
    }
}

/// The part of `process`; an ordinary file is returned whole.
pub(super) fn part<'a>(
    file: &str,
    text: &str,
    whole: Table<'a>,
    process: Option<&str>,
) -> Result<Table<'a>, Vec<Mistake>> {
    let refuse = |what: String, remedy: &str| Err(vec![Mistake::of_file(file, what, remedy)]);
    let is_site_file = whole.get_ref().contains_key("process");
    let mistakes = if is_site_file { check_layers(file, text, &whole) } else { Vec::new() };
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    let names = names_in(whole.get_ref());
    let name = match process {
        None if names.is_empty() => return Ok(whole),
        None => {
            let remedy = format!("add --name with one of: {}", names.join(", "));
            return refuse("this is a site file, and no process of it is named".into(), &remedy);
        }
        Some(name) if names.is_empty() => {
            let remedy = "leave --name out for the file of one process";
            return refuse(format!("the file has no [process.{name}], nor any other"), remedy);
        }
        Some(name) => name,
    };
    let Some(own) = at(whole.get_ref(), &["process", name]) else {
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        return refuse(format!("the file has no [process.{name}]"), &one_of(name, &names));
    };
    let mut part = layers(whole.get_ref(), name, |key| !matches!(key, "process" | "each"));
    let brief = |name: &String| layers(whole.get_ref(), name, |key| links::SECTIONS.contains(&key));
    let all: Vec<_> = names.iter().map(brief).collect();
    links::fill_in(&mut part, (name, own.span()), &all);
    Ok(Spanned::new(own.span(), part))
}

/// Says each mistake once, with the processes that it concerns.
#[must_use]
pub fn told_once(found: Vec<(String, Mistake)>) -> Vec<Mistake> {
    let mut all: Vec<(Mistake, Vec<String>)> = Vec::new();
    for (name, mistake) in found {
        match all.iter_mut().find(|(told, _)| *told == mistake) {
            Some((_, names)) if names.contains(&name) => {}
            Some((_, names)) => names.push(name),
            None => all.push((mistake, vec![name])),
        }
    }
    all.sort_by_key(|(mistake, _)| mistake.line);
    let named = |(mistake, mut names): (Mistake, Vec<String>)| {
        names.retain(|name| !name.is_empty());
        match names.is_empty() {
            true => mistake,
            false => {
                Mistake { what: format!("{} ({})", mistake.what, names.join(", ")), ..mistake }
            }
        }
    };
    all.into_iter().map(named).collect()
}

impl Source {
    /// The processes that a site file names, in its order; none for an ordinary file.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        DeTable::parse(&self.text.0).map(|whole| names_in(whole.get_ref())).unwrap_or_default()
    }

    /// Reads all parts, and compares them. No other file is read, so any machine can do it.
    #[must_use]
    pub fn outline(&self) -> Outline {
        let (processes, found) = self.read_parts();
        Outline { processes, mistakes: told_once(found) }
    }

    /// Examines the part of `only`, or all parts, and compares all. Gives what each part comes to.
    ///
    /// # Errors
    /// With the mistakes of all parts.
    pub fn examine_site(&self, only: Option<&str>) -> Result<Vec<Examined>, Vec<Mistake>> {
        let (processes, mut found) = self.read_parts();
        let names = only.map_or_else(|| self.names(), |only| vec![only.to_owned()]);
        let mut parts = Vec::new();
        for name in names {
            let process = processes.iter().find(|process| process.name == name);
            let checked: Checked = crate::examine_source(self.of_process(Some(&name)));
            match (checked, process) {
                (Ok((config, warnings)), _) => {
                    let host = process.and_then(|process| process.host.clone());
                    parts.push((Process { name, host, config }, warnings));
                }
                (Err(mistakes), Some(_)) => {
                    found.extend(mistakes.into_iter().map(|it| (name.clone(), it)));
                }
                // `found` has them, unless there is no such process.
                (Err(mistakes), None) => {
                    let is_new = |new: &Mistake| found.iter().all(|(_, told)| told != new);
                    let new: Vec<_> = mistakes.into_iter().filter(is_new).collect();
                    found.extend(new.into_iter().map(|it| (String::new(), it)));
                }
            }
        }
        // Only now have the files of secrets been read.
        let secret = |(process, _): &Examined| process.config.site_secret();
        if let Some(other) = parts.iter().find(|part| secret(part) != secret(&parts[0]))
            && found.is_empty()
        {
            let (file, other) = (self.name(), &other.0);
            let what = format!("{} and {} differ in their secret", other.name, parts[0].0.name);
            let line = other.config.source.lines(&file).of(&["site", "secret_file"]);
            let mistake = Mistake::of_file(&file, what, "give all processes one secret");
            found.push((String::new(), Mistake { line, ..mistake }));
        }
        if found.is_empty() { Ok(parts) } else { Err(told_once(found)) }
    }

    /// The URL of the admin API of a process, and its token if this machine has that.
    #[must_use]
    pub fn admin_of(&self, process: &Process) -> Option<(String, Option<String>)> {
        let Admin { listen, token, token_file, .. } = process.config.admin.as_ref()?;
        let name = Some(process.name.as_str()).filter(|name| !name.is_empty());
        let values = self.of_process(name).values()?;
        // With `allow_plain`, the process may not have [tls] yet. A certificate need not name an
        // address of loopback, where plain HTTP is taken.
        let is_local = listen.ip().is_loopback();
        let tls = process.config.tls.as_ref().filter(|tls| !tls.allow_plain);
        let is_secure = tls.is_some_and(|tls| tls.admin_mutual || !is_local);
        let scheme = if is_secure { "https" } else { "http" };
        let url = match (listen.ip().is_unspecified(), process.host.as_deref()) {
            (false, _) => format!("{scheme}://{listen}"),
            (true, Some(host)) if host.contains(':') => {
                format!("{scheme}://[{host}]:{}", listen.port())
            }
            (true, host) => {
                let loopback = if listen.is_ipv4() { "127.0.0.1" } else { "[::1]" };
                format!("{scheme}://{}:{}", host.unwrap_or(loopback), listen.port())
            }
        };
        let in_file = || {
            let file = values.get("admin")?.get("token_file")?.as_str()?;
            Some(connector::text_file::read(file).ok()?.trim().to_owned())
        };
        // At a loopback address, the command asks the running process for its token.
        let is_derived = token_file.is_none() && !is_local;
        let derived = || is_derived.then(|| derived_token(&process.config))?;
        Some((url, token.clone().map(|token| token.0).or_else(in_file).or_else(derived)))
    }

    /// The mistakes come with the name of their process, which is empty for those of the file.
    fn read_parts(&self) -> (Vec<Process>, Vec<(String, Mistake)>) {
        let (file, text) = (self.name(), self.text.0.as_str());
        let (whole, names) = (DeTable::parse(text).ok(), self.names());
        let of_file = |mistakes: Vec<Mistake>| -> Vec<_> {
            mistakes.into_iter().map(|mistake| (String::new(), mistake)).collect()
        };
        let Some(whole) = whole.filter(|_| !names.is_empty()) else {
            return match reading::read(&file, text, None) {
                Ok(reading) => {
                    let lone = Process { name: String::new(), host: None, config: reading.config };
                    (vec![lone], of_file(reading.mistakes))
                }
                Err(mistakes) => (Vec::new(), of_file(mistakes)),
            };
        };
        let mut found = of_file(check_layers(&file, text, &whole));
        if !found.is_empty() {
            return (Vec::new(), found);
        }
        let mut parts = Vec::new();
        for name in &names {
            let mistakes = match reading::read(&file, text, Some(name)) {
                // Values that stand in for mistakes would disagree with those of the others.
                Ok(reading::Reading { config, table, mistakes, .. }) if mistakes.is_empty() => {
                    let host = text_at(whole.get_ref(), &["process", name, "host"]);
                    let process =
                        Process { name: name.clone(), host: host.map(Into::into), config };
                    parts.push((process, Lines::of_table(&file, text, table)));
                    continue;
                }
                Ok(reading) => reading.mistakes,
                Err(mistakes) => mistakes,
            };
            found.extend(mistakes.into_iter().map(|mistake| (name.clone(), mistake)));
        }
        if found.is_empty() {
            found = of_file(agreement::check(&parts));
        }
        (parts.into_iter().map(|(process, _)| process).collect(), found)
    }
}

/// A process whose part is sound, and what an operator should know of it.
pub type Examined = (Process<Config>, Vec<crate::Warning>);

/// The default admin token of a process, if this machine can read its secret.
fn derived_token(config: &File) -> Option<String> {
    let text = match &config.site.secret {
        Some(secret) => secret.0.clone(),
        None => connector::text_file::read(config.site.secret_file.as_ref()?).ok()?,
    };
    let secret = crate::sections::site::secret::parse(&text).ok()?;
    Some(default_token(secret.current()))
}

#[cfg(test)]
mod tests;
