//! Finds out whether a relay lives, and whether it is still the same process.
//!
//! A relay may restart between two probes, and lose its sessions. To detect that, the watch leaves
//! a *mark*: it sends a `ping`, and later another command with the same cookie. rtpengine caches
//! replies by cookie, so the process that saw the `ping` repeats its `pong`, whereas a restarted
//! process carries out the command.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use host::relays::{Found, PAUSE};

use crate::ng::Ng;

/// Between the copies of a probe.
const REPEAT_AFTER: Duration = Duration::from_millis(50);
/// A new mark is left after this, well before the relay forgets the old one.
const MARK_EVERY: Duration = Duration::from_secs(5);

pub(super) struct Watch {
    ng: Ng,
    copies: usize,
    mark: Option<(String, Instant)>,
}

impl Watch {
    pub(super) fn new(ng: Ng, dead_after: Duration) -> Self {
        let copies = dead_after.saturating_sub(PAUSE).div_duration_f32(REPEAT_AFTER).round();
        Self { ng, copies: copies as usize, mark: None }
    }

    pub(super) async fn probe(&mut self) -> Found {
        match self.is_same().await {
            Ok(true) => Found::Alive,
            Ok(false) => Found::Restarted,
            Err(ErrorKind::ConnectionRefused) => Found::Closed,
            Err(
                ErrorKind::TimedOut
                | ErrorKind::HostUnreachable
                | ErrorKind::NetworkUnreachable
                | ErrorKind::NetworkDown
                | ErrorKind::PermissionDenied
                | ErrorKind::InvalidData,
            ) => Found::Silent,
            Err(_) => Found::Nothing,
        }
    }

    async fn is_same(&mut self) -> Result<bool, ErrorKind> {
        // The new mark is left before the old one is looked at, so no restart falls between them.
        let is_due = self.mark.as_ref().is_none_or(|(_, at)| at.elapsed() > MARK_EVERY);
        let fresh = if is_due { self.leave_mark().await? } else { None };
        let is_same = match &self.mark {
            Some((cookie, _)) => self.remembers(cookie).await?,
            None => true,
        };
        if is_due || !is_same {
            self.mark = fresh;
        }
        Ok(is_same)
    }

    /// `None` of a relay that remembers no cookies, which must not seem to restart all the time.
    async fn leave_mark(&self) -> Result<Option<(String, Instant)>, ErrorKind> {
        let cookie = crate::ng::cookie();
        self.pongs(&cookie, "d7:command4:pinge").await?;
        Ok(self.remembers(&cookie).await?.then(|| (cookie, Instant::now())))
    }

    async fn remembers(&self, cookie: &str) -> Result<bool, ErrorKind> {
        self.pongs(cookie, "d7:command4:list5:limiti1ee").await
    }

    async fn pongs(&self, cookie: &str, command: &str) -> Result<bool, ErrorKind> {
        let waits = std::iter::repeat_n(REPEAT_AFTER, self.copies);
        let reply = self.ng.exchange(format!("{cookie} {command}").as_bytes(), waits).await;
        let reply = crate::ng::decode(&reply.map_err(|error| error.kind())?);
        Ok(reply.map_err(|_| ErrorKind::InvalidData)?["result"] == "pong")
    }
}
