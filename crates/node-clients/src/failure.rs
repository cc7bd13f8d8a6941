//! The two ways in which a question gets no reply: a *rejection*, after which asking again would
//! not help, and *silence*, after which the question may be asked again.

mod sql;

use std::error::Error;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use call::REPLY_BYTES_MAX;

/// Characters of a text that a server chose.
const TEXT_MAX: usize = 200;

/// What a call is told: a reply, or why asking again would not help.
pub type Verdict = Result<Bytes, String>;

/// Why a question got no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Asking again would not help.
    Rejected(String),
    /// It may be asked again, here or at another address. It may have been acted upon.
    Silent(String),
}

impl Failure {
    /// A timeout, which counts as silence.
    pub fn late(within: Duration) -> Self {
        Self::Silent(format!("no answer within {} ms", within.as_millis()))
    }

    /// A reply above the limit, which counts as a rejection.
    pub fn too_large() -> Self {
        Self::Rejected(format!("the reply has more than {REPLY_BYTES_MAX} bytes"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Rejected(why) | Self::Silent(why)) = self;
        f.write_str(why)
    }
}

impl Error for Failure {}

/// An error with its causes, since libraries often say little in the outermost one.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&error| error.source());
    shortened(causes.map(ToString::to_string).collect::<Vec<_>>().join(": ").as_bytes())
}

/// The beginning of a server's text, on one line.
pub fn shortened(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    text.trim().chars().take(TEXT_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
