//! The `[storage]` section: where recordings are kept. It connects to nothing.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::PathBuf;

use rusty_s3::{Bucket, Credentials, UrlStyle};
use serde::Deserialize;

use super::services::{HttpUrl, roots};
use crate::check::Findings;
use crate::file::File;
use crate::secrets::Secret;

/// `[storage]`. It has one of `folder`, `servers` and `s3`.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Section {
    /// A folder that is used for nothing else; it is created. Roles `all`, `state` and `engine`.
    pub folder: Option<PathBuf>,
    /// TCP address for the mirror, and for processes with `servers`.
    pub listen: Option<SocketAddr>,
    /// The `listen` of the other site.
    pub mirror: Option<SocketAddr>,
    /// Bytes of all objects; a minute of audio has about 1 MB. Default: 10737418240 (10 GiB).
    pub bytes_max: Option<NonZeroU64>,
    /// Objects in the folder; a message that was heard is two. Default: `100000`.
    pub objects_max: Option<NonZeroU64>,
    /// Voicemail, and objects below `recordings/`, are deleted after so many days, unless their
    /// tenant has its own `keep_days`. Default: they stay.
    pub keep_days: Option<std::num::NonZeroU16>,
    /// In place of `folder`: the processes that keep one, tried in this order. One is used until it
    /// fails.
    #[serde(default)]
    pub servers: Vec<SocketAddr>,
    /// In place of `folder`: an S3 bucket.
    pub s3: Option<S3>,
}

/// `[storage.s3]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct S3 {
    /// The server, without the bucket; `https` needs TLS 1.2 or 1.3.
    pub url: String,
    /// An existing bucket, in which the key may put, get, list and delete.
    pub bucket: String,
    /// What requests are signed for. Default: `us-east-1`.
    pub region: Option<String>,
    /// `true` puts the bucket in front of the host, and not into the path.
    #[serde(default)]
    pub virtual_host: bool,
    /// The id of the access key, unless `secret_key_file` has it.
    #[serde(default)]
    pub access_key: String,
    /// A file that holds the secret of the access key, or all credentials in the form of
    /// `~/.aws/credentials`. It is read again for each request.
    pub secret_key_file: PathBuf,
    /// What that file held at the start.
    #[serde(skip)]
    pub secret_key: Secret,
    /// Certificates that are trusted in place of the system's.
    pub ca_file: Option<PathBuf>,
}

impl Section {
    /// The key of that name, or its default.
    pub fn bytes_max(&self) -> u64 {
        self.bytes_max.map_or(10 << 30, NonZeroU64::get)
    }

    /// The key of that name, or its default.
    pub fn objects_max(&self) -> u64 {
        self.objects_max.map_or(100_000, NonZeroU64::get)
    }

    /// Where the storage is, for the log and the status.
    pub fn shown(&self) -> String {
        match (&self.folder, &self.s3) {
            (Some(folder), _) => folder.display().to_string(),
            (None, Some(s3)) => format!("{}/{}", s3.url.trim_end_matches('/'), s3.bucket),
            (None, None) => format!("{:?}", self.servers),
        }
    }
}

impl S3 {
    /// The credentials while `secret_key_file` holds `text`. A file that has the id too lets both
    /// change in one step, as AWS changes them.
    pub fn credentials(&self, text: &str) -> Result<Credentials, String> {
        let value = |name: &str| {
            let pairs = text.lines().filter_map(|line| line.split_once('='));
            let mut found = pairs.filter(|(key, _)| key.trim().eq_ignore_ascii_case(name));
            match (found.next(), found.next()) {
                (first, None) => Ok(first.map(|(_, value)| value.trim())),
                (_, Some(_)) => Err("`secret_key_file` has several profiles"),
            }
        };
        let id = value("aws_access_key_id")?.unwrap_or(&self.access_key);
        let secret = value("aws_secret_access_key")?.unwrap_or(text.trim());
        if id.is_empty() {
            return Err("neither `access_key` nor `secret_key_file` has the id of the key".into());
        }
        Ok(match value("aws_session_token")? {
            Some(token) => Credentials::new_with_token(id, secret, token),
            None => Credentials::new(id, secret),
        })
    }

    /// The bucket that the keys name, or what is wrong with them.
    pub fn bucket(&self) -> Result<Bucket, String> {
        HttpUrl::parse(&self.url)?;
        let url = self.url.parse().map_err(|error| format!("it is no URL ({error})"))?;
        let style = if self.virtual_host { UrlStyle::VirtualHost } else { UrlStyle::Path };
        let region = self.region.clone().unwrap_or_else(|| "us-east-1".into());
        Bucket::new(url, style, self.bucket.clone(), region).map_err(|error| error.to_string())
    }
}

/// Checks the section, and reads the secret of a bucket.
pub(crate) fn check(config: &mut File, findings: &mut Findings<'_>) {
    // All processes of a deployment read the operator's bounds, and a witness has no storage.
    if config.member.is_some() && config.role == crate::Role::Witness {
        config.storage.take_if(|section| section.s3.is_none());
    }
    let Some(section) = &mut config.storage else { return };
    if config.member.is_some() && !section.servers.is_empty() {
        section.bytes_max = None;
        section.objects_max = None;
    }
    let places = [section.folder.is_some(), !section.servers.is_empty(), section.s3.is_some()];
    if places.into_iter().filter(|is_given| *is_given).count() != 1 {
        let what = "[storage] needs exactly one of `folder`, `servers` and [storage.s3]".into();
        return findings.mistake(&["storage"], what, "write for example `folder = \"recordings\"`");
    }
    if let Some(s3) = &mut section.s3 {
        check_s3(s3, findings);
    }
    let mut mistake = |key, what: &str, remedy| {
        findings.mistake(&["storage", key], format!("`{key}` {what}"), remedy);
    };
    let Some(folder) = &section.folder else {
        let keys = [
            ("listen", section.listen.is_some()),
            ("mirror", section.mirror.is_some()),
            ("bytes_max", section.bytes_max.is_some()),
            ("objects_max", section.objects_max.is_some()),
        ];
        for (key, _) in keys.into_iter().filter(|(_, is_given)| *is_given) {
            mistake(key, "is only for a `folder`", "remove it");
        }
        return;
    };
    let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_default();
    let others = [PathBuf::from(".")].into_iter().chain(config.site.data_dir.clone());
    if !config.role.is_of_site() {
        let remedy = "write `servers = [...]` with the `storage.listen` of each site";
        mistake("folder", "is only for the roles `all`, `state` and `engine`", remedy);
    } else if others.into_iter().any(|other| absolute(&other).starts_with(absolute(folder))) {
        let what = "holds the working directory or `data_dir`, whose files would become objects";
        mistake("folder", what, "name a folder that is used for nothing else");
    }
    if section.mirror.is_some() && section.listen.is_none() {
        mistake(
            "mirror",
            "cannot reach this folder",
            "add `listen`, and name it as `mirror` there",
        );
    } else if section.mirror.is_some() && section.mirror == section.listen {
        mistake("mirror", "is this process", "write the `storage.listen` of the other site");
    }
    if section.mirror.is_none() && config.sites.is_some() {
        let what = "recordings are lost with this site: add `listen` and `mirror` to [storage]";
        findings.warning(&["storage", "folder"], what);
    }
}

fn check_s3(s3: &mut S3, findings: &mut Findings<'_>) {
    let mut mistake = |key, what, remedy| findings.mistake(&["storage", "s3", key], what, remedy);
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if s3.bucket.is_empty() || !s3.bucket.bytes().all(is_plain) {
        mistake(
            "bucket",
            format!("{:?} is no name of a bucket", s3.bucket),
            "write the name alone",
        );
    } else if let Err(why) = s3.bucket() {
        let remedy = "write for example \"https://s3.example.com\"";
        mistake("url", format!("the URL of S3 cannot be used: {why}"), remedy);
    }
    match connector::text_file::read(&s3.secret_key_file) {
        Ok(text) => {
            if let Err(what) = s3.credentials(&text) {
                let remedy = "give `access_key` and a file with its secret, or one AWS profile";
                mistake("secret_key_file", what, remedy);
            }
            s3.secret_key = Secret(text);
        }
        Err(error) => {
            let what = format!("cannot read {}: {error}", s3.secret_key_file.display());
            mistake("secret_key_file", what, "make the file readable for this user");
        }
    }
    if let Some(Err(what)) = s3.ca_file.as_deref().map(roots) {
        mistake("ca_file", what, "name a readable file of certificates in PEM form");
    }
    if HttpUrl::parse(&s3.url).is_ok_and(|url| !url.is_protected()) {
        findings.warning(&["storage", "s3", "url"], "recordings travel unencrypted: use https");
    }
}
