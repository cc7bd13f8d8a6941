//! Goes through the outbox, and decides when each mail is tried again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use node_base::log::redaction;
use node_clients::failure::Failure;
use node_config::sections::mail::Mail;
use node_stores::users::{Manager, mailbox_since_ms};

use super::letter::Letter;
use super::outbox::Flags;
use super::{MailError, Mailer, smtp};
use crate::lock;

/// The longest pause after a failure of the server, and after one of a single mail.
const SERVER_PAUSE_MAX: Duration = Duration::from_secs(60);
const MAIL_PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// The pause after a permanent refusal, unless the address changes. Such a mail is not dropped,
/// because servers also answer so for a full inbox, or for a rule that their operator then mends.
const REFUSED_PAUSE: Duration = Duration::from_hours(24);
const SWEEP_EVERY: Duration = Duration::from_secs(6 * 3_600);
/// A round tries so many mails. New ones then come before those that have failed.
const ROUND_MAX: usize = 50;

pub(super) struct Courier {
    mailer: Arc<Mailer>,
    /// The section with which the mails were tried. Another one ends all pauses.
    section: Option<Mail>,
    flags: Flags,
    server: Pause,
    mails: BTreeMap<String, Tries>,
    sweep_at: Duration,
}

#[derive(Default)]
struct Pause {
    length: Duration,
    until: Duration,
}

impl Pause {
    fn extend(&mut self, now: Duration, max: Duration) {
        self.length = (self.length * 2).clamp(Duration::from_secs(2), max);
        self.until = now + self.length;
    }
}

/// What this process remembers of a mail that waits.
#[derive(Default)]
struct Tries {
    count: u32,
    pause: Pause,
    refusal: Option<String>,
    /// The address that the server has refused for good, and when it is offered again.
    refused_address: Option<(String, Duration)>,
    /// The server has the mail, but its mark may not be stored yet.
    is_sent: bool,
}

enum Outcome {
    Sent,
    /// The user has no address or is gone, or the message was deleted.
    Unwanted,
    /// The recording may be at a host that is away.
    NoSound,
    Refused(String),
    /// The server was not asked, because it has refused this address for good.
    StillRefused,
}

impl Courier {
    pub(super) fn new(mailer: Arc<Mailer>) -> Self {
        Self {
            mailer,
            section: None,
            flags: Flags::default(),
            server: Pause::default(),
            mails: BTreeMap::new(),
            sweep_at: Duration::ZERO,
        }
    }

    /// Tries the mails that are due.
    pub(super) async fn round(&mut self, now: Duration) {
        let Some(mail) = self.mailer.section() else { return };
        if self.section.replace(mail.clone()).as_ref() != Some(&mail) {
            self.server = Pause::default();
            self.mails.retain(|_, tries| tries.is_sent);
        }
        if now < self.server.until {
            return;
        }
        let tried = self.try_all(&mail, now).await;
        if let Err(why) = &tried {
            self.server.extend(now, SERVER_PAUSE_MAX);
            self.mailer.note_trouble(why);
        }
        let mut figures = lock(&self.mailer.figures);
        figures.waiting = self.mails.len() as u64;
        figures.refusal = self.mails.values().find_map(|tries| tries.refusal.clone());
        if tried == Ok(true) {
            self.server = Pause::default();
            figures.trouble = None;
        }
    }

    /// Says `false` if another process has the turn.
    async fn try_all(&mut self, mail: &Mail, now: Duration) -> Result<bool, Failure> {
        if self.sweep_at <= now {
            self.sweep_at = now + SWEEP_EVERY;
            self.mailer.outbox.sweep().await?;
        }
        let mut due = self.mailer.outbox.waiting().await?;
        let mut known = std::mem::take(&mut self.mails);
        for id in &due {
            self.mails.insert(id.clone(), known.remove(id).unwrap_or_default());
        }
        due.retain(|id| self.mails[id].pause.until <= now);
        // A mail at which the server breaks off must not stay the first one.
        due.sort_by_key(|id| self.mails[id].count);
        due.truncate(ROUND_MAX);
        if due.is_empty() {
            return Ok(true);
        }
        let tried = self.try_in_turn(mail, &due, now).await;
        self.mailer.outbox.end_turn().await?;
        tried
    }

    async fn try_in_turn(
        &mut self,
        mail: &Mail,
        ids: &[String],
        now: Duration,
    ) -> Result<bool, Failure> {
        for id in ids {
            if !self.mailer.outbox.take_turn(&mut self.flags, now).await? {
                return Ok(false);
            }
            self.try_one(mail, id, now).await?;
        }
        Ok(true)
    }

    async fn try_one(&mut self, mail: &Mail, id: &str, now: Duration) -> Result<(), Failure> {
        let mailer = &self.mailer;
        let tries = self.mails.entry(id.into()).or_default();
        tries.count += 1;
        if !tries.is_sent
            && let Some(letter) = mailer.outbox.letter(id).await?
        {
            match deliver(mailer, mail, letter.clone(), tries, now).await? {
                Outcome::Sent => {
                    lock(&mailer.figures).sent += 1;
                    tries.is_sent = true;
                }
                Outcome::Refused(why) if letter.is_overdue() => {
                    tracing::error!(why = redaction::text(&why), "a mail is given up");
                }
                Outcome::Refused(why) => {
                    lock(&mailer.figures).refused += 1;
                    if tries.refusal.is_none() {
                        tracing::warn!(why = redaction::text(&why), "a mail is refused, and kept");
                    }
                    tries.refusal = Some(why);
                    tries.pause.extend(now, MAIL_PAUSE_MAX);
                    return Ok(());
                }
                Outcome::StillRefused => {
                    tries.pause.extend(now, MAIL_PAUSE_MAX);
                    return Ok(());
                }
                Outcome::NoSound if !letter.is_overdue() => {
                    tries.refusal = None;
                    tries.pause.extend(now, MAIL_PAUSE_MAX);
                    return Ok(());
                }
                Outcome::NoSound | Outcome::Unwanted => {}
            }
        }
        if tries.is_sent {
            mailer.outbox.mark(id).await?;
        }
        mailer.outbox.remove(id).await?;
        self.mails.remove(id);
        Ok(())
    }
}

async fn deliver(
    mailer: &Mailer,
    mail: &Mail,
    letter: Letter,
    tries: &mut Tries,
    now: Duration,
) -> Result<Outcome, Failure> {
    let Some((name, domain)) = letter.owner() else { return Ok(Outcome::Unwanted) };
    // The domain has passed to another customer since.
    if letter.left_ms < mailer.config.roster.life(&domain).since_ms {
        return Ok(Outcome::Unwanted);
    }
    let user = format!("{name}@{domain}");
    let Some(to) = email_of(mailer, user.clone(), letter.left_ms).await? else {
        return Ok(Outcome::Unwanted);
    };
    if let Some((refused, until)) = &tries.refused_address
        && *refused == to
        && now < *until
    {
        return Ok(Outcome::StillRefused);
    }
    let storage = &mailer.outbox.storage;
    let sound = match storage.get(&letter.message.recording).await {
        Ok(Some(sound)) => sound,
        Ok(None) if storage.is_gone(&letter.message.recording).await => {
            return Ok(Outcome::Unwanted);
        }
        Ok(None) | Err(Failure::Rejected(_)) => return Ok(Outcome::NoSound),
        Err(silence) => return Err(silence),
    };
    let address = to.clone();
    let sent = smtp::send(mail.clone(), move |mail| letter.compose(mail, &address, sound.into()));
    let why = match sent.await {
        Ok(_) => return Ok(Outcome::Sent),
        Err(MailError::Server(why)) => return Err(Failure::Silent(why)),
        Err(MailError::Deferred(why)) => why,
        Err(MailError::Refused(why)) => {
            tries.refused_address = Some((to, now + REFUSED_PAUSE));
            why
        }
    };
    Ok(Outcome::Refused(format!("the mail for {user}: {why}")))
}

/// The address of the user who had this name at `left_ms`; `None` if that user was removed since.
async fn email_of(mailer: &Mailer, user: String, left_ms: u64) -> Result<Option<String>, Failure> {
    let config = mailer.config.clone();
    let found = tokio::task::spawn_blocking(move || {
        let entry = Manager::of(&config.current())?.find(&user)?;
        Ok(if left_ms < mailbox_since_ms(&config, &user)? { None } else { entry })
    });
    let found = found.await.unwrap_or_else(|error| Err(error.to_string()));
    let entry = found.map_err(|why| Failure::Silent(format!("the users cannot be read: {why}")))?;
    Ok(entry.and_then(|entry| entry["email"].as_str().map(str::to_owned)))
}
