//! What the hosts keep in the directory about themselves, beside users and settings.

use std::collections::BTreeMap;

use node_stores::directory::{Store, gate};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{About as _, Outcome};

/// A kind of entry, whose value is JSON.
pub(crate) trait Kind: Serialize + DeserializeOwned {
    const PREFIX: &str;

    fn get(store: &Store, name: &str) -> Outcome<Option<Self>> {
        let key = format!("{}{name}", Self::PREFIX);
        store.get(&key)?.map(|value| serde_json::from_str(&value).about(key)).transpose()
    }

    fn all(store: &Store) -> Outcome<BTreeMap<String, Self>> {
        let all = store.list(Self::PREFIX)?.into_iter();
        all.map(|(name, it)| Ok((name, serde_json::from_str(&it).about(Self::PREFIX)?))).collect()
    }

    fn entry(&self, name: &str) -> (String, Option<String>) {
        (format!("{}{name}", Self::PREFIX), Some(serde_json::json!(self).to_string()))
    }

    fn removal(name: &str) -> (String, Option<String>) {
        (format!("{}{name}", Self::PREFIX), None)
    }

    /// Writes it, unless the directory has just this.
    fn put(&self, store: &Store, name: &str) -> Outcome {
        let (key, value) = self.entry(name);
        if store.get(&key)? == value { Ok(()) } else { store.write(vec![(key, value)]) }
    }
}

/// A host that has joined, by its name. It holds nothing secret.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    /// The certificate of its CA, in PEM.
    pub(crate) ca: String,
    /// The digest of its admin token.
    pub(crate) token: String,
    /// The digest of its next or its last token, which counts too while the token is changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) second_token: Option<String>,
}

impl Member {
    /// The digests of the tokens that count.
    pub(crate) fn digests(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.token).chain(&self.second_token)
    }

    pub(crate) fn has_token(&self, token: &str) -> bool {
        let given = node_config::source::applied::digest(token);
        self.digests().any(|digest| *digest == given)
    }
}

impl Kind for Member {
    const PREFIX: &str = gate::MEMBER;
}

/// The digest of a host's token for monitoring, by the digest of its admin token. So both stop
/// counting together.
#[derive(Serialize, Deserialize)]
pub(crate) struct LookToken(pub(crate) String);

impl Kind for LookToken {
    const PREFIX: &str = "look/";
}

/// The name of a host that was replaced or removed, by the digest of its token.
#[derive(Serialize, Deserialize)]
pub(crate) struct Retired(pub(crate) String);

impl Kind for Retired {
    const PREFIX: &str = "retired/";
}

/// Lets one machine join under a name.
#[derive(Serialize, Deserialize)]
pub(crate) struct Invitation {
    /// The digest of the whole token, which also pins the one host that takes it.
    pub(crate) token: String,
    pub(crate) until_s: u64,
    /// The token digest of the machine that has used it, and may repeat a join that broke off.
    pub(crate) used_by: Option<String>,
}

impl Kind for Invitation {
    const PREFIX: &str = "invitation/";
}

/// The secret of the sites. There is one entry, without a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Secret {
    /// The first signs.
    pub(crate) lines: Vec<String>,
    /// The second line is the next secret, and not the last one.
    pub(crate) is_second_new: bool,
    /// How many hosts had been retired when the newest line was made.
    pub(crate) retired: usize,
    pub(crate) founded_s: u64,
}

impl Kind for Secret {
    const PREFIX: &str = "secret";
}

impl Secret {
    pub(crate) fn of(store: &Store) -> Outcome<Self> {
        Self::get(store, "")?.ok_or_else(|| "the directory has no secret".into())
    }

    pub(crate) fn is_known_to_retired(&self, store: &Store) -> Outcome<bool> {
        Ok(self.lines.len() > 1 || Retired::all(store)?.len() > self.retired)
    }

    pub(crate) fn text(&self) -> String {
        self.lines.join("\n") + "\n"
    }

    pub(crate) fn digest(&self) -> String {
        node_config::source::applied::digest(&self.text())
    }
}

/// How a host does, by its name. Only that host writes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct State {
    /// The edition of the settings that it has looked at last.
    pub(crate) seen: String,
    /// The last edition that all its processes have served with.
    pub(crate) runs: String,
    /// The release that the host runs.
    #[serde(flatten)]
    pub(crate) release: Release,
    /// The digest of the secret that all its processes have.
    pub(crate) secret: String,
    /// Calls or subscriptions there need the second line of that secret.
    pub(crate) needs_second: bool,
    /// Why a restart is put off.
    pub(crate) waits: Option<String>,
    pub(crate) problems: Vec<String>,
    pub(crate) crashes: Vec<Crash>,
}

/// What a host reports of its release, as a part of its [`State`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Release {
    /// The minor number of the release. Release 0.5 reports none, which reads as 0.
    #[serde(rename = "release")]
    pub(crate) number: u16,
    // Release 0.5 refuses changes while any host lacks one of these three fields.
    newest_edition: u16,
    knows_keys_after_0_4: bool,
    reads_objects: bool,
}

impl Release {
    /// The release of this program.
    pub(crate) const OWN: Self = Self {
        number: gate::RELEASE,
        newest_edition: 2027,
        knows_keys_after_0_4: true,
        reads_objects: true,
    };
}

impl State {
    /// The state of a host that has not served yet, which says only which release it runs.
    pub(crate) fn of_this_release() -> Self {
        Self { release: Release::OWN, ..Self::default() }
    }
}

/// A program that has crashed or hung within the last hour, whether or not it runs again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub(crate) program: String,
    /// How often, since the program last ran for an hour.
    pub(crate) count: u32,
    /// The last cause, in words that follow the program's name.
    pub(crate) cause: String,
}

impl Kind for State {
    const PREFIX: &str = gate::STATE;
}

/// The last drill. There is one entry, without a name.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Drilled {
    pub(crate) at_s: u64,
    pub(crate) failures: Vec<String>,
}

impl Kind for Drilled {
    const PREFIX: &str = "drill";
}

/// The last backup. There is one entry, without a name.
#[derive(Serialize, Deserialize)]
pub(crate) struct BackedUp {
    pub(crate) at_s: u64,
}

impl Kind for BackedUp {
    const PREFIX: &str = "backup";
}
