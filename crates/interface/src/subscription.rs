//! What a callback can do about subscriptions, publications and other requests outside a call.

use crate::protocol::Action;
use crate::{Body, Call, Refused, Target};

/// The service that keeps the state of resources. Every application may tell it
/// `{"resource": "presence:bob@example.com", "part": "calendar", "body": ..., "expires_s": 60}`,
/// under any name and as often as it likes. `body` is a [`Body`], or null to remove the part.
/// Asked `{"resource": ...}`, it replies with the full state as `body`, and its `version`.
pub const RESOURCES: &str = "rehome.resources";

impl<S> Call<'_, S> {
    /// Sets the state of the resource that has the key of this application's state as its name:
    /// that of `POST /v1/applications/NAME/KEY`, or of [`Key::Shared`](crate::Key::Shared). All
    /// who watch it are told. A key that does not begin with `PACKAGE:` is of the package `update`.
    pub fn publish(&mut self, body: Body) -> Result<(), Refused> {
        self.container.act(Action::Publish { body })
    }

    /// Ends the subscription of the caller with a reason of RFC 6665 §4.1.3. After `deactivated`
    /// or `timeout` a phone subscribes again at once, after `probation` or `giveup` later, and
    /// after `rejected`, `noresource` or `invariant` not at all. [`Self::end`] says `noresource`.
    pub fn terminate(&mut self, reason: &str) -> Result<(), Refused> {
        self.container.act(Action::Terminate { reason: reason.into() })
    }

    /// Tells a caller whose REFER was accepted how far its order has come, such as 180 or 200. A
    /// final status ends its leg. It does nothing if the caller does not listen.
    pub fn report(&mut self, status: u16) -> Result<(), Refused> {
        self.container.act(Action::Report { status })
    }

    /// Subscribes to an event of somebody else, as a new leg: see [`Self::request`].
    pub fn subscribe(
        &mut self,
        leg: &str,
        to: impl Into<Target>,
        event: &str,
    ) -> Result<(), Refused> {
        self.request(leg, "SUBSCRIBE", to, Body::default().header("Event", event))
    }

    /// Sends a request outside any dialog, as a new leg that is answered or fails.
    ///
    /// After SUBSCRIBE and REFER, each NOTIFY gets 200 and is an
    /// [`Event::Request`](crate::Event::Request). After PUBLISH, [`Self::send`] publishes another
    /// state. These three are refreshed until the leg ends. The leg of a NOTIFY, MESSAGE or
    /// OPTIONS ends with its answer.
    pub fn request(
        &mut self,
        leg: &str,
        method: &str,
        to: impl Into<Target>,
        body: Body,
    ) -> Result<(), Refused> {
        let (leg, method) = (leg.into(), method.into());
        self.container.act(Action::Request { leg, method, to: to.into(), body })
    }
}
