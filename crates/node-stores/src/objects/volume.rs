//! A volume: a folder of objects whose size is limited, and whose changes all reach its mirror.
//!
//! A change is copied to the mirror before it is acknowledged, unless the mirror is unreachable.
//! Each second a volume lists for its mirror the objects that the mirror has not confirmed, and
//! sends those that the mirror wants. After a start of either volume it lists all objects. Both
//! volumes push in this way, and neither fetches.

use std::io::{self, ErrorKind, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use admin_api::StorageStatus;
use bytes::Bytes;
use node_base::clock::wall_time;
use node_base::keyring::Keyring;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::Failure;
use node_config::sections::storage::Section;
use tokio::task::JoinSet;

use super::body::{Body, OpenFile};
use super::channel::{self, Answer, Request};
use super::folder::{Folder, Version};
use super::object::{
    PAGE_MAX, Page, RECORDINGS, RECORDINGS_PERCENT_MAX, check_key, is_piece, is_zeroed_sound,
};
use super::source::{self, PART_BYTES, Reader, Source};

const OFFER_EVERY: Duration = Duration::from_secs(1);
/// A disk hangs when one piece of work has taken so long.
const HANGS_AFTER: Duration = Duration::from_secs(2);
/// A failure of the disk counts for so long. The mirror's copies try it again each second.
const FAILS_FOR: Duration = Duration::from_secs(3);
/// A change waits so long for its copy, and a millisecond more for each kilobyte.
const COPY_WITHIN: Duration = Duration::from_secs(3);
/// A deletion that the mirror has is remembered for this long, since a copy may still be under way.
const DELETIONS_FOR_MS: u64 = 3_600_000;
/// The longest message takes so much.
const MESSAGE_BYTES: u64 = 10 << 20;
const MESSAGE_OBJECTS: u64 = 64;

pub(super) struct Volume {
    pub(super) folder: Arc<Folder>,
    /// Held during work on the disk, so that a disk that hangs takes one thread.
    disk: Arc<tokio::sync::Mutex<()>>,
    /// Held during a read that does not wait for `disk`, so that hung reads take one thread too.
    passing_lane: Arc<tokio::sync::Mutex<()>>,
    mirror: Option<SocketAddr>,
    secret: Keyring,
    life: [u8; 16],
    bytes_max: u64,
    objects_max: u64,
    state: Mutex<State>,
    failed_log: LogLimiter,
    away_log: LogLimiter,
    past_log: LogLimiter,
}

#[derive(Default)]
pub(super) struct State {
    mirror_life: [u8; 16],
    /// Why the last request to the mirror had no answer.
    mirror_trouble: Option<String>,
    /// When the last work on the disk has begun, and when the disk has last failed.
    work_began_at: Option<Instant>,
    failed_at: Option<Instant>,
    full: u64,
    failed: u64,
    pub(super) turned_away: u64,
    /// They end with the volume.
    pub(super) tasks: JoinSet<()>,
}

impl Volume {
    pub(super) fn start(path: &Path, section: &Section, secret: Keyring) -> io::Result<Arc<Self>> {
        let volume = Arc::new(Self {
            folder: Arc::new(Folder::open(path, section.mirror.is_some(), section.objects_max())?),
            disk: Arc::default(),
            passing_lane: Arc::default(),
            mirror: section.mirror,
            secret,
            life: ring::rand::generate(&ring::rand::SystemRandom::new())
                .map_err(|_| std::io::Error::other("the system gives no random numbers"))?
                .expose(),
            bytes_max: section.bytes_max(),
            objects_max: section.objects_max(),
            state: Mutex::default(),
            failed_log: LogLimiter::default(),
            away_log: LogLimiter::default(),
            past_log: LogLimiter::default(),
        });
        volume.state().tasks.spawn(tend(Arc::downgrade(&volume)));
        Ok(volume)
    }

    /// Puts an object, or deletes it.
    pub(super) async fn change(
        &self,
        key: &str,
        content: Option<&dyn Source>,
    ) -> Result<(), Failure> {
        check_key(key)?;
        let name = key.to_owned();
        let spared_percent =
            if key.starts_with(RECORDINGS) { 100 - RECORDINGS_PERCENT_MAX } else { 0 };
        let bytes_max = self.bytes_max - self.bytes_max / 100 * spared_percent;
        let objects_max = self.objects_max - self.objects_max / 100 * spared_percent;
        let kilobytes = content.map_or(0, |content| content.length() as u64 / 1_000);
        // A change that has waited for the disk must not undo what was ordered meanwhile.
        let ordered_ms = wall_time().0;
        let is_deleted = content.is_none();
        let content = self.gather(content.unwrap_or(&Bytes::new())).await?;
        self.on_disk(move |folder| {
            let before = folder.version(&name);
            let bytes = content.length() as u64;
            let has = folder.status();
            let is_absent = before.is_none_or(|before| before.is_deleted);
            if is_deleted && is_absent {
                return Ok(());
            }
            let growth = bytes.saturating_sub(before.map_or(0, |before| before.bytes));
            let is_crowded = has.objects.max(has.deletions) >= objects_max;
            // A message that has been spoken must not fail for its own pieces, which go next.
            let passing = if is_piece(&name) { 0 } else { folder.bytes_of_pieces() };
            if (growth > 0 && has.bytes.saturating_sub(passing) + growth > bytes_max)
                || (is_absent && is_crowded)
            {
                let why = "delete recordings, or raise `storage.bytes_max` or `objects_max`";
                return Err(io::Error::new(ErrorKind::QuotaExceeded, why));
            }
            // A change wins over what it replaces, whatever the clock of the other site said.
            let replaced = before.or_else(|| folder.forgotten_deletion(&name));
            let ms = ordered_ms.max(replaced.map_or(0, |replaced| replaced.ms + 1));
            folder.write(&name, Version { ms, is_deleted, bytes }, &content)
        })
        .await?;
        if self.has_good_mirror() {
            // If it fails, the change stays at risk and is offered later.
            let patience = COPY_WITHIN + Duration::from_millis(kilobytes);
            drop(tokio::time::timeout(patience, self.copy(key)).await);
        }
        Ok(())
    }

    /// Takes all of a source, so that the disk is not held while that is slow.
    async fn gather(&self, source: &dyn Source) -> Result<Body, Failure> {
        let length = source.length();
        if length <= PART_BYTES {
            return source::whole(source).await.map(Body::Small);
        }
        let file = self.on_disk(|folder| folder.nameless_file().map(OpenFile::new)).await?;
        let mut reader = Reader::new(source);
        while let Some(part) = reader.next(PART_BYTES).await? {
            let file = file.clone();
            self.on_disk(move |_| file.get().write_all(&part)).await?;
        }
        Ok(Body::Large { file, length })
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Bytes>, Failure> {
        let body = match self.read_past_work(key).await {
            Some(body) => body,
            None => match self.read(key).await? {
                Some((version, body)) if !version.is_deleted => body,
                Some(_) | None => return Ok(None),
            },
        };
        source::whole(&body).await.map(Some)
    }

    /// Fetches the mirror's copy of a file that the disk has zeroed, and stores it in its place.
    pub(super) async fn repair(&self, key: &str) -> Option<Bytes> {
        let version = self.folder.version(key)?;
        let request = Request::Get { key: key.into(), is_passed_on: true };
        let (_, content) = self.pass_on(&request, &Bytes::new()).await?;
        if is_zeroed_sound(key, &content) {
            return None;
        }
        tracing::warn!("the disk has zeroed a stored sound, which the mirror has replaced");
        let name = key.to_owned();
        let body = Body::Small(content.clone());
        let repaired = Version { bytes: content.len() as u64, ..version };
        let written = self.on_disk(move |folder| {
            if folder.version(&name) == Some(version) {
                folder.write(&name, repaired, &body)?;
            }
            Ok(())
        });
        // A failure has been logged, and the caller has the sound all the same.
        drop(written.await);
        Some(content)
    }

    /// A deletion is forgotten after a while, so the mirror is asked about a key that is unknown.
    pub(super) async fn is_gone(&self, key: &str) -> bool {
        if let Some(version) = self.folder.version(key) {
            return version.is_deleted;
        }
        if !self.has_good_mirror() {
            return self.mirror.is_none();
        }
        let request = Request::Get { key: key.into(), is_passed_on: true };
        matches!(self.pass_on(&request, &Bytes::new()).await, Some((Answer::Absent, _)))
    }

    /// A disk whose writes hang can often still be read, and callers wait for its prompts.
    async fn read_past_work(&self, key: &str) -> Option<Body> {
        if self.disk.try_lock().is_ok() {
            return None;
        }
        let turn = self.passing_lane.clone().lock_owned().await;
        let folder = self.folder.clone();
        let key = key.to_owned();
        let read = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            folder.peek(&key)
        });
        read.await.ok()?
    }

    /// Whether the disk hangs, or has just been full or failed.
    pub(super) fn has_bad_disk(&self) -> bool {
        let state = self.state();
        let is_long_ago = state.work_began_at.is_some_and(|at| at.elapsed() >= HANGS_AFTER);
        let hangs = is_long_ago && self.disk.try_lock().is_err();
        hangs || state.failed_at.is_some_and(|at| at.elapsed() < FAILS_FOR)
    }

    pub(super) fn has_good_mirror(&self) -> bool {
        self.mirror.is_some() && self.state().mirror_trouble.is_none()
    }

    /// The mirror's answer to a request, if there is a mirror and it succeeds.
    pub(super) async fn pass_on(
        &self,
        request: &Request,
        content: &dyn Source,
    ) -> Option<(Answer, Bytes)> {
        channel::ask(self.mirror?, &self.secret, request, content).await.ok()
    }

    pub(super) fn list(&self, prefix: &str, after: &str) -> Page {
        let has = self.folder.status();
        // Low bounds are for short messages.
        let lacks_bytes = has.bytes + MESSAGE_BYTES.min(self.bytes_max / 50) >= self.bytes_max;
        let objects = has.objects.max(has.deletions) + MESSAGE_OBJECTS.min(self.objects_max / 50);
        let is_full = lacks_bytes || objects >= self.objects_max;
        Page { is_full, ..self.folder.list(prefix, after) }
    }

    /// Answers an offer of the mirror.
    pub(super) async fn wanted(&self, versions: &[(String, Version)]) -> Result<Answer, Failure> {
        let mut wanted = Vec::new();
        for (key, version) in versions {
            if !version.is_deleted && self.folder.forgotten_deletion(key) > Some(*version) {
                self.delete_again(key).await?;
            }
            wanted.push(self.folder.version(key) < Some(*version));
        }
        Ok(Answer::Wanted { wanted, life: self.life })
    }

    /// Brings a forgotten deletion back, which then reaches the mirror like any change.
    async fn delete_again(&self, key: &str) -> Result<(), Failure> {
        check_key(key)?;
        if let Some(left_out) = self.past_log.admit() {
            tracing::warn!(left_out, "the mirror has a deleted file again, which is deleted anew");
        }
        let key = key.to_owned();
        self.on_disk(move |folder| match folder.forgotten_deletion(&key) {
            Some(deletion) => folder.write(&key, deletion, &Body::Small(Bytes::new())),
            None => Ok(()),
        })
        .await
    }

    /// Takes a copy from the mirror, whose bounds it has passed.
    pub(super) async fn take(
        &self,
        key: String,
        version: Version,
        content: &dyn Source,
    ) -> Result<(), Failure> {
        check_key(&key)?;
        let content = self.gather(content).await?;
        let is_zeroed = !version.is_deleted && is_zeroed_sound(&key, &content.read_at(0).await?);
        self.on_disk(move |folder| {
            let present = folder.version(&key);
            // Whatever has zeroed the mirror's file may have given it a new time.
            let would_spoil = is_zeroed && present.is_some_and(|it| !it.is_deleted);
            if present < Some(version) && !would_spoil {
                folder.write(&key, version, &content)?;
            }
            folder.confirm(&key, version);
            Ok(())
        })
        .await
    }

    pub(super) fn status(&self) -> StorageStatus {
        let state = self.state();
        StorageStatus {
            objects_max: self.objects_max,
            bytes_max: self.bytes_max,
            mirror: self.mirror.map(|address| address.to_string()),
            mirror_trouble: state.mirror_trouble.clone(),
            full: state.full,
            failed: state.failed,
            turned_away: state.turned_away,
            ..self.folder.status()
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn read(&self, key: &str) -> Result<Option<(Version, Body)>, Failure> {
        let key = key.to_owned();
        self.on_disk(move |folder| folder.read(&key)).await
    }

    async fn copy(&self, key: &str) -> Result<(), Failure> {
        let Some((version, content)) = self.read(key).await? else { return Ok(()) };
        self.ask_mirror(&Request::Copy { key: key.into(), version }, &content).await?;
        self.folder.confirm(key, version);
        Ok(())
    }

    /// Offers one page of what is at risk, and copies what is wanted. Gives the key to go on after,
    /// and whether to go on at once. A copy that fails ends the page, and waits for the next pass.
    async fn offer(&self, after: &str) -> (String, bool) {
        let versions = self.folder.at_risk(after);
        let answer =
            self.ask_mirror(&Request::Offer { versions: versions.clone() }, &Bytes::new()).await;
        let Ok(Answer::Wanted { wanted, life }) = answer else { return (after.into(), false) };
        if std::mem::replace(&mut self.state().mirror_life, life) != life {
            self.folder.doubt_all();
            return (String::new(), true);
        }
        for ((key, version), is_wanted) in versions.iter().zip(wanted) {
            if !is_wanted {
                self.folder.confirm(key, *version);
            } else if self.copy(key).await.is_err() {
                return (key.clone(), false);
            }
        }
        versions.get(PAGE_MAX - 1).map_or((String::new(), false), |(key, _)| (key.clone(), true))
    }

    async fn ask_mirror(&self, request: &Request, content: &dyn Source) -> Result<Answer, Failure> {
        let Some(mirror) = self.mirror else { return Ok(Answer::Absent) };
        let answer = match channel::ask(mirror, &self.secret, request, content).await {
            Ok((Answer::Wanted { life, .. }, _)) if life == self.life => {
                Err(Failure::Silent("`storage.mirror` leads to this very process".into()))
            }
            answered => answered.map(|(answer, _)| answer),
        };
        let trouble = answer.as_ref().err().map(Failure::to_string);
        let before = std::mem::replace(&mut self.state().mirror_trouble, trouble.clone());
        if let (None, Some(why)) = (before, trouble)
            && self.away_log.admit().is_some()
        {
            tracing::warn!(?why, "the mirror of [storage] takes no copies: changes are at risk");
        }
        answer
    }

    pub(super) async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Folder) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Failure> {
        let (turn, folder) = (self.disk.clone().lock_owned().await, self.folder.clone());
        self.state().work_began_at = Some(Instant::now());
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work(&folder)
        });
        done.await.map_err(io::Error::other).flatten().map_err(|error| self.failure(&error))
    }

    fn failure(&self, error: &io::Error) -> Failure {
        let failure = match error.kind() {
            ErrorKind::IsADirectory | ErrorKind::NotADirectory | ErrorKind::AlreadyExists => {
                return Failure::Rejected("a key cannot also be the folder of other keys".into());
            }
            ErrorKind::QuotaExceeded | ErrorKind::StorageFull => {
                self.state().full += 1;
                Failure::Rejected(format!("the storage is full: {error}"))
            }
            _ => {
                self.state().failed += 1;
                Failure::Silent(format!("the disk of `storage.folder` fails: {error}"))
            }
        };
        // The configured bounds are no fault of the disk, and the mirror must not lift them.
        if error.raw_os_error().is_some() {
            self.state().failed_at = Some(Instant::now());
        }
        if let Some(left_out) = self.failed_log.admit() {
            tracing::error!(left_out, "{failure}");
        }
        failure
    }
}

async fn tend(volume: Weak<Volume>) {
    let mut after = String::new();
    while let Some(volume) = volume.upgrade() {
        let has_more;
        (after, has_more) = volume.offer(&after).await;
        if !has_more {
            let before = wall_time().0.saturating_sub(DELETIONS_FOR_MS);
            // A failure has been logged, and the next round tries again.
            drop(volume.on_disk(move |folder| folder.forget_deletions(before)).await);
            drop(volume);
            tokio::time::sleep(OFFER_EVERY).await;
        }
    }
}
