//! The `[[menu]]` sections: voice menus, with their keys and opening hours.

pub(crate) mod recorded;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use applications::menu::hours::{Holiday, Hours, Opening};
use applications::menu::{Goal, Menu, Menus, key};
use applications::ring::{Address, VOICEMAIL};
use jiff::tz::TimeZone;
use office::Kind;
use office::destination::{Destination, Extension, Resolver};
use serde::Deserialize;

use super::destinations;
use super::services::Texts;
use crate::Office;
use crate::check::Findings;

/// Sounds under one key of a section.
const SOUNDS_MAX: usize = 8;
const HANG_UP: &str = "hang_up";

/// One `[[menu]]`.
///
/// Prompts are one or a list of up to 8: files below `media.sounds`, URLs, or
/// `tone:HERTZ/MILLISECONDS`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Section {
    /// What other menus call it.
    pub(crate) name: String,
    /// Schedules and numbers are objects that come to menus without sound.
    #[serde(skip, default = "menu")]
    pub(crate) kind: Kind,
    /// What callers dial: one number or several. They come before users of the same name.
    #[serde(default)]
    pub(super) number: Texts,
    /// The domain of its numbers and targets. Default: the first of `registrar.domains`.
    domain: Option<String>,
    /// Prompts that explain the keys; a key cuts them short. Default: a tone, if there are keys.
    prompt: Option<Texts>,
    /// The target of each DTMF key, or row of keys like `21`. Where one row begins another, `#` or
    /// a pause ends it.
    #[serde(default)]
    keys: BTreeMap<String, String>,
    /// Prompts after a wrong key. Default: a low tone.
    invalid: Option<Texts>,
    /// Prompts that are repeated while the target rings. Default: a ringing tone.
    ringing: Option<Texts>,
    /// Prompts before the call ends, when the target has not taken it. Default: a busy tone.
    busy: Option<Texts>,
    /// How long a key is waited for, 1 to 120. Default: `5`.
    wait_s: Option<u32>,
    /// How often the caller is asked, 1 to 10. Default: `3`.
    tries: Option<u32>,
    /// The target after the last try, and when no relay lives. Default: `hang_up`.
    otherwise: Option<String>,
    /// A name like `Europe/Berlin`, whose rules are read at the start. `hours` and `holidays` need
    /// it.
    time_zone: Option<String>,
    /// Opening hours, each with days and one span, such as `"mon-wed,fri 09:00-17:00"`.
    /// Default: always open.
    hours: Option<Texts>,
    /// Days on which it is closed, such as `"2027-03-26"` or `"12-24..01-01"`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<serde_json::Value>"))]
    holidays: Vec<toml::Value>,
    /// The prompts while it is closed.
    closed_prompt: Option<Texts>,
    /// The target while it is closed. Default: `hang_up`.
    closed: Option<String>,
    /// The name of a switch, such as `night`. While that is on, it is closed whatever the hour.
    pub(crate) closed_by: Option<String>,
    /// The names of the users who may record its prompts by phone.
    #[serde(default)]
    recorded_by: Vec<String>,
}

fn menu() -> Kind {
    Kind::Menu
}

impl Section {
    pub(super) fn extension(&self, office: &Office<'_>) -> Extension {
        let first = office.domains.first();
        Extension {
            kind: self.kind,
            name: self.name.clone(),
            numbers: self.number.0.clone(),
            domain: self.domain.as_ref().or(first).map(|domain| domain.to_ascii_lowercase()),
        }
    }

    /// The [`Self::targets`], each behind the key that has it.
    pub(super) fn targets_by_key(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let keys = self.keys.values().map(|target| ("keys", target));
        let otherwise = self.otherwise.iter().map(|target| ("otherwise", target));
        keys.chain(otherwise).chain(self.closed.iter().map(|target| ("closed", target)))
    }

    /// Each text that says where a caller is sent.
    pub(super) fn targets(&mut self) -> impl Iterator<Item = &mut String> {
        self.keys.values_mut().chain(&mut self.otherwise).chain(&mut self.closed)
    }
}

/// Checks the sections, and makes the application of them; `None` if there is none.
pub(crate) fn install(office: &Office<'_>, findings: &mut Findings<'_>) -> Option<Menus> {
    if !office.file.role.has_engine() || office.menu.is_empty() {
        return None;
    }
    let sip = office.file.sip.as_ref()?;
    let mut all = Menus {
        menus: BTreeMap::new(),
        plan: office.plan,
        domains: office.domains.clone(),
        host: Address::of(&format!("sip:{}", sip.advertise))?.domain,
    };
    let resolver = &destinations::resolver(office);
    let mut numbers_by_domain: BTreeMap<String, BTreeSet<&String>> = BTreeMap::new();
    for (index, section) in office.menu.iter().enumerate() {
        let mut reader =
            Reader { office, resolver, all: &all, section, index: index.to_string(), findings };
        let menu = reader.menu();
        let taken = numbers_by_domain.entry(menu.domain.clone()).or_default();
        reader.check_names(&menu, taken);
        taken.extend(&section.number.0);
        reader.check_relays(&menu);
        reader.check_recording();
        all.menus.insert(key(section.kind, &section.name), menu);
    }
    Some(all)
}

/// Reads one section.
struct Reader<'a, 'f> {
    office: &'a Office<'a>,
    resolver: &'a Resolver,
    /// With the menus before this one.
    all: &'a Menus,
    section: &'a Section,
    index: String,
    findings: &'a mut Findings<'f>,
}

impl Reader<'_, '_> {
    fn menu(&mut self) -> Menu {
        let section = self.section;
        let mut keys = BTreeMap::new();
        for (row, target) in &section.keys {
            if row != "#" && (row.is_empty() || !row.chars().all(|it| "0123456789*".contains(it))) {
                let remedy = "write digits and `*`, or \"#\" alone";
                self.mistake(&["keys", row], format!("nobody can press `{row}`"), remedy);
            }
            keys.insert(row.clone(), self.goal(&["keys", row], Some(target)));
        }
        let prompt: &[&str] = if keys.is_empty() { &[] } else { &["tone:700/600"] };
        let (ringing, busy) = (["tone:425/1000", "tone:0/4000"], ["tone:425/480", "tone:0/480"]);
        Menu {
            numbers: section.number.0.clone(),
            domain: self.domain_of(section),
            prompt: self.sounds("prompt", section.prompt.as_ref(), prompt),
            keys,
            invalid: self.sounds("invalid", section.invalid.as_ref(), &["tone:300/600"]),
            ringing: self.sounds("ringing", section.ringing.as_ref(), &ringing),
            busy: self.sounds("busy", section.busy.as_ref(), &busy.repeat(3)),
            wait: Duration::from_secs(
                self.number("wait_s", section.wait_s.unwrap_or(5), 120).into(),
            ),
            tries: self.number("tries", section.tries.unwrap_or(3), 10),
            otherwise: self.goal(&["otherwise"], section.otherwise.as_ref()),
            hours: self.hours(),
            closed_by: section.closed_by.clone().filter(|name| self.office.switches.is_on(name)),
            closed_prompt: self.sounds("closed_prompt", section.closed_prompt.as_ref(), &[]),
            closed: self.goal(&["closed"], section.closed.as_ref()),
        }
    }

    fn domain_of(&self, section: &Section) -> String {
        let domain = section.domain.as_ref().or(self.all.domains.first());
        domain.unwrap_or(&self.all.host).to_ascii_lowercase()
    }

    /// `taken` has the numbers of the earlier menus of its domain.
    fn check_names(&mut self, menu: &Menu, taken: &BTreeSet<&String>) {
        let (all, name) = (self.all, &self.section.name);
        if all.menus.contains_key(&key(self.section.kind, name)) {
            self.mistake(&["name"], format!("two menus are called `{name}`"), "rename one");
        }
        if self.section.domain.is_some() && !all.domains.contains(&menu.domain) {
            let what = format!("`{}` is not among `registrar.domains`", menu.domain);
            self.mistake(&["domain"], what, "add it there, or remove `domain`");
        }
        let voicemail = self.office.file.voicemail.as_ref().map(|voicemail| &voicemail.number);
        for number in &menu.numbers {
            if taken.contains(number) || voicemail == Some(number) {
                let what = format!("`{number}` is the number of another menu, or of voicemail");
                self.mistake(&["number"], what, "give each its own number");
            } else if !is_name(number) {
                let what = format!("`{number}` cannot be dialled");
                self.mistake(&["number"], what, "write one number, or a name without spaces");
            }
        }
    }

    fn check_relays(&mut self, menu: &Menu) {
        let is_mute =
            menu.keys.is_empty() && menu.prompt.is_empty() && menu.closed_prompt.is_empty();
        if !is_mute && self.office.file.media.is_none() {
            let what = "a menu with keys or prompts needs a relay".into();
            self.mistake(&[], what, "add [[media.relays]] with `name`, `control` and `tap`");
        } else if !menu.keys.is_empty() && !crate::check::prompts::has_taps(self.office.file) {
            let what = "a relay without `tap` hears no keys, so only those sent by INFO count";
            self.findings.warning(&["menu", &self.index, "keys"], what);
        }
    }

    fn goal(&mut self, path: &[&str], target: Option<&String>) -> Goal {
        let Some(target) = target else { return Goal::HangUp };
        self.goal_of(target).unwrap_or_else(|remedy| {
            self.mistake(path, format!("no caller can be sent to `{target}`"), &remedy);
            // A merge can leave an object with this mistake. Its callers then hear the reason.
            match Destination::parse(target) {
                Some(Destination::Mailbox(_)) => Goal::HangUp,
                Some(gone) if gone.names_kind() => {
                    Goal::Onward(gone.uri(&self.domain_of(self.section)))
                }
                _ => Goal::HangUp,
            }
        })
    }

    /// The error is a remedy.
    fn goal_of(&self, target: &str) -> Result<Goal, String> {
        let forms = || format!("{}; \"{HANG_UP}\" ends the call", office::destination::FORMS);
        let written = Destination::parse(target).ok_or_else(forms)?;
        if let Some(remedy) = destinations::lack(self.office, self.resolver, target) {
            return Err(remedy);
        }
        let uri = written.uri(&self.domain_of(self.section));
        let to = Address::of(&uri).filter(|to| !to.name.is_empty()).ok_or_else(forms)?;
        let is_local = self.all.domains.contains(&to.domain);
        let asked = match written {
            Destination::Dialled(HANG_UP) => return Ok(Goal::HangUp),
            Destination::Dialled(VOICEMAIL) => return Err(forms()),
            Destination::Mailbox(_) if !is_local => return Err(forms()),
            Destination::Address(_) if !is_local => return Ok(Goal::Outside(uri)),
            Destination::Address(_) => Destination::Dialled(&to.name),
            other => other,
        };
        Ok(match self.resolver.resolve(asked, &to.domain) {
            Some(Destination::Object(
                kind @ (Kind::Menu | Kind::Schedule | Kind::Number),
                name,
            )) => Goal::Menu(key(kind, name)),
            _ => Goal::Onward(uri),
        })
    }

    fn hours(&mut self) -> Hours {
        let Section { time_zone, hours, holidays, .. } = self.section;
        let time_zone =
            time_zone.as_ref().or_else(|| self.office.tenant.as_ref()?.time_zone.as_ref());
        let zone = time_zone.and_then(|name| crate::time_zone::named(name));
        let remedy = "write for example `time_zone = \"Europe/Berlin\"`";
        if let (Some(name), None) = (time_zone, &zone) {
            self.mistake(&["time_zone"], format!("the time zone `{name}` is unknown"), remedy);
        } else if zone.is_none() && (hours.is_some() || !holidays.is_empty()) {
            self.mistake(&[], "`hours` and `holidays` need a time zone".into(), remedy);
        }
        let remedy =
            "write one span of the 24-hour clock in each text, like \"mon-fri 09:00-17:00\"";
        let open = hours.as_ref().map(|it| self.each("hours", &it.0, Opening::parse, remedy));
        let text = |day: &toml::Value| match day {
            toml::Value::String(text) => text.clone(),
            toml::Value::Datetime(date) => date.to_string(),
            other => other.to_string(),
        };
        let holidays: Vec<String> = holidays.iter().map(text).collect();
        let remedy = "write \"2027-03-26\", month and day like \"12-25\", or \"12-24..01-01\"";
        let holidays = self.each("holidays", &holidays, Holiday::parse, remedy);
        Hours { zone: zone.unwrap_or(TimeZone::UTC), open, holidays }
    }

    fn each<T>(
        &mut self,
        key: &str,
        texts: &[String],
        parse: fn(&str) -> Option<T>,
        remedy: &str,
    ) -> Vec<T> {
        let read = |(index, text): (usize, &String)| {
            parse(text).or_else(|| {
                let what = format!("`{text}` in `{key}` cannot be read");
                self.mistake(&[key, &index.to_string()], what, remedy);
                None
            })
        };
        texts.iter().enumerate().filter_map(read).collect()
    }

    fn sounds(&mut self, key: &str, given: Option<&Texts>, default: &[&str]) -> Vec<String> {
        let Some(Texts(given)) = given else {
            return default.iter().map(|&it| it.into()).collect();
        };
        let sounds: Vec<String> = given.iter().filter(|it| !it.is_empty()).cloned().collect();
        if sounds.len() > SOUNDS_MAX {
            let what = format!("`{key}` has more than {SOUNDS_MAX} prompts");
            self.mistake(&[key], what, "join them into one file");
        }
        for sound in &sounds {
            crate::check::prompts::check(
                self.office.file,
                &["menu", &self.index, key],
                sound,
                self.findings,
            );
        }
        sounds
    }

    fn number(&mut self, key: &str, value: u32, most: u32) -> u32 {
        if !(1..=most).contains(&value) {
            let what = format!("{key} = {value} is not from 1 to {most}");
            self.mistake(&[key], what, "change it, or remove the key");
        }
        value
    }

    fn mistake(&mut self, path: &[&str], what: String, remedy: &str) {
        self.findings.mistake(&[&["menu", &self.index], path].concat(), what, remedy);
    }
}

/// Whether a text can be the name of a user, or a number.
fn is_name(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || ":@".contains(c))
}
