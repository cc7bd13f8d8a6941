//! One `[application.NAME]` with the lines of its keys, and the keys that every kind of
//! application has.

use std::path::PathBuf;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, Deserializer};

use crate::Resolved;
use crate::check::Findings;
use crate::secrets::Secret;
use crate::sections::sites::Protection;

/// The keys of [`Common`], which no application gets as its settings.
pub(super) const COMMON_KEYS: [&str; 6] =
    ["early", "may_order_backup", "takes_emergency_calls", "token", "token_file", "told_per_s"];

/// What every section may say.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Common {
    /// Its calls are replicated while they ring, as with `b2bua.early`.
    pub early: bool,
    /// It may activate and delete the copies of another site.
    pub may_order_backup: bool,
    /// `steady` or `acknowledged` for each call that it takes part in, in place of
    /// `sites.protection`. Any other value is a setting of an application in Rust. State processes
    /// read no application's section: at a `steady` site they report on the link from the first
    /// call that waits. Default: that of the site.
    #[serde(skip)]
    #[cfg_attr(test, schemars(!skip, with = "serde_json::Value"))]
    pub protection: Option<Protection>,
    /// It gets emergency calls too, and must let them through. Default: `false`.
    pub takes_emergency_calls: Option<bool>,
    /// The outside numbers that it may choose besides `users.home_prefixes`, as in the `dial` of a
    /// user. For a servlet, this key is a setting of its own. Default: `[]` where there are users,
    /// else any number.
    #[serde(skip)]
    #[cfg_attr(test, schemars(!skip))]
    pub dial: Option<Vec<String>>,
    /// It gets only the calls to these numbers, and those with the destination `application:NAME`.
    /// The numbers are those of `tenant`, or else of your own domains. An application in Rust that
    /// has a setting of this name keeps it. Default: it gets every call.
    #[serde(skip)]
    #[cfg_attr(test, schemars(!skip))]
    pub numbers: Option<Vec<String>>,
    /// The application gets only calls of the tenant with this domain, or with the destination
    /// `application:NAME`. An application in Rust that has a setting of this name keeps it.
    #[serde(skip)]
    #[cfg_attr(test, schemars(!skip))]
    pub tenant: Option<String>,
    /// Lets a program tell it events and fetch its recordings, and nothing else. One line of ASCII.
    pub token: Option<Secret>,
    /// A file that holds `token`; read at the start, and for a server also at `rehome apply`.
    token_file: Option<PathBuf>,
    /// Events that programs may tell it through this process in a second; at least 1.
    pub told_per_s: u32,
}

impl Default for Common {
    fn default() -> Self {
        Self {
            early: false,
            may_order_backup: false,
            protection: None,
            takes_emergency_calls: None,
            dial: None,
            numbers: None,
            tenant: None,
            token: None,
            token_file: None,
            told_per_s: 100,
        }
    }
}

/// The section of an application. It is empty if the file has none.
pub(super) struct Section<'a> {
    pub(super) name: &'a str,
    pub(super) is_written: bool,
    pub(super) table: Spanned<DeTable<'a>>,
}

impl<'a> Section<'a> {
    /// `None` if the file has something else than a table under this name.
    pub(super) fn find<'f: 'a>(
        name: &'a str,
        config: &Resolved,
        findings: &mut Findings<'f>,
    ) -> Option<Self> {
        let path = ["application", name];
        match findings.lines().table(&path) {
            Some(table) => Some(Self { name, is_written: true, table }),
            None if config.application.contains_key(name) => {
                findings.mistake(
                    &path,
                    format!("`application.{name}` is not the section of an application"),
                    "write [application.NAME] above the keys of one application, and \
                     [applications] above `order`",
                );
                None
            }
            None => {
                Some(Self { name, is_written: false, table: Spanned::new(0..0, DeTable::new()) })
            }
        }
    }

    pub(super) fn deserializer(&self) -> Deserializer<'a> {
        self.table.clone().into()
    }

    pub(super) fn read<T: DeserializeOwned>(&self, findings: &mut Findings<'_>) -> Option<T> {
        T::deserialize(self.deserializer()).map_err(|error| findings.wrong_type(&error)).ok()
    }

    pub(super) fn path<'k>(&'k self, key: &'k str) -> [&'k str; 3] {
        ["application", self.name, key]
    }

    /// Reads the common keys, and leaves the others in the section.
    pub(super) fn take_common(&mut self, findings: &mut Findings<'_>) -> Common {
        let mut common: Common = self.read(findings).unwrap_or_default();
        for key in COMMON_KEYS {
            self.table.get_mut().remove(key);
        }
        // Any other value is left to the application, which may have a setting of this name.
        let level = self.table.get_ref().get("protection").and_then(|it| it.get_ref().as_str());
        common.protection = match level {
            Some("steady") => Some(Protection::Steady),
            Some("acknowledged") => Some(Protection::Acknowledged),
            Some(_) | None => None,
        };
        if common.protection.is_some() {
            self.table.get_mut().remove("protection");
        }
        let key = if common.token.is_some() { "token" } else { "token_file" };
        common.token = self.secret("token", common.token, common.token_file.take(), findings);
        let fits_header = |token: &Secret| token.0.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        if !common.token.as_ref().is_none_or(fits_header) {
            findings.mistake(
                &self.path(key),
                "the token is not one line of ASCII, so that no client could send it".into(),
                "make one with `openssl rand -hex 32`",
            );
        }
        if common.told_per_s == 0 {
            findings.mistake(
                &self.path("told_per_s"),
                "no event would ever be taken".into(),
                "write 1 or more; 100 is the default",
            );
        }
        common
    }

    /// Reads [`Common::dial`], and takes it out of the section.
    pub(super) fn take_dial(
        &mut self,
        config: &Resolved,
        findings: &mut Findings<'_>,
    ) -> Option<Vec<String>> {
        #[derive(Deserialize)]
        struct Keys {
            dial: Option<Vec<String>>,
        }
        let keys: Option<Keys> = self.read(findings);
        self.table.get_mut().remove("dial");
        let mut dial = keys?.dial?;
        let path = self.path("dial");
        crate::sections::country::read_destinations(&path, &mut dial, config.plan, findings);
        if config.users.is_none() {
            let what = "`dial` adds to the destinations of the users, and this file has none";
            findings.mistake(&path, what.into(), "add [users], or remove the key");
        }
        Some(dial)
    }

    /// What `KEY` says or the file `KEY_file` holds, without the white space around it.
    pub(super) fn secret(
        &self,
        key: &str,
        inline: Option<Secret>,
        file: Option<PathBuf>,
        findings: &mut Findings<'_>,
    ) -> Option<Secret> {
        let file_key = format!("{key}_file");
        let path = self.path(if file.is_some() { &file_key } else { key });
        let text = match (inline, file) {
            (None, None) => return None,
            (Some(secret), None) => Ok(secret.0),
            (None, Some(file)) => connector::text_file::read(&file).map_err(|error| {
                let what = format!("cannot read {}: {error}", file.display());
                (what, "name a text file in UTF-8 that this user may read")
            }),
            (Some(_), Some(_)) => {
                Err((format!("both `{key}` and `{file_key}` are given"), "keep one of the two"))
            }
        };
        let secret = text.and_then(|text| match text.trim() {
            "" => Err((format!("the {key} is empty"), "make one with `openssl rand -hex 32`")),
            secret => Ok(Secret(secret.into())),
        });
        secret.map_err(|(what, remedy)| findings.mistake(&path, what, remedy)).ok()
    }
}
