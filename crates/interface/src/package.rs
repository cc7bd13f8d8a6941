//! An event package (RFC 6665 §5): what one kind of state looks like, and how its parts merge.
//!
//! Deliberately absent: partial state. Each NOTIFY has the full state, so that a watcher who has
//! missed one needs only the next.

use std::time::Duration;

use crate::Body;

/// A kind of state that phones can subscribe to, such as `presence`.
///
/// State belongs to a *resource*, which is named `PACKAGE:NAME`, and consists of *parts*: one for
/// each phone, call or program that has said something about it. The methods must give the same
/// result for the same arguments, because any engine of any site may call them.
pub trait Package: Send + Sync + 'static {
    /// Its name in the `Event` header.
    fn name(&self) -> &str;

    /// The content types of its bodies, in lower case. If there is none, any type will do.
    fn body_types(&self) -> &[&str] {
        &[]
    }

    /// How long its subscriptions and publications last.
    fn intervals(&self) -> Intervals {
        Intervals::default()
    }

    /// Looks at a part before it is stored.
    ///
    /// # Errors
    /// With a sentence for its sender, when the part cannot be used.
    fn check(&self, _part: &Body) -> Result<(), String> {
        Ok(())
    }

    /// The full state of the resource `name`, which is given without its package. The part that
    /// was changed last is the last one, and wins unless this method says otherwise. There is no
    /// part while nothing is known of the resource.
    fn merge(&self, _name: &str, parts: &[&Body]) -> Body {
        parts.last().copied().cloned().unwrap_or_default()
    }

    /// The body of one NOTIFY. `count` is 0 in the first NOTIFY of a subscription, and is higher in
    /// each later one.
    fn notice(&self, state: &Body, _count: u32) -> Body {
        state.clone()
    }
}

/// How long a subscription or a publication lasts without a refresh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intervals {
    /// A request for less gets 423.
    pub min: Duration,
    /// For a request that names no time.
    pub default: Duration,
    /// A request for more gets this.
    pub max: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        let hour = Duration::from_secs(3600);
        Self { min: Duration::from_secs(60), default: hour, max: hour }
    }
}

/// `NAME@DOMAIN` in the one spelling by which each built-in package names the resource of a user.
/// `name` is given without escapes.
#[must_use]
pub fn user_resource(name: &str, domain: &str) -> String {
    let escaped = name.bytes().map(|byte| {
        match byte.is_ascii_alphanumeric() || b"-_.!~*'()&=+$,".contains(&byte) {
            true => char::from(byte).to_string(),
            false => format!("%{byte:02X}"),
        }
    });
    format!("{}@{}", escaped.collect::<String>(), domain.to_ascii_lowercase())
}
