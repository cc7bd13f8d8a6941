//! A phone at either end of a subscription (RFC 6665). As a watcher it refreshes by itself. As a
//! notifier it grants whatever it is asked, and tells the state that the scenario has given it.

use std::time::Duration;

use interface::Body;
use sip_message::{HeaderName, Method, Request, Response, StatusCode};

use super::{Line, filled};

/// What a line knows that began with SUBSCRIBE or REFER.
#[derive(Default)]
pub(crate) struct Subscription {
    pub(crate) has_ended: bool,
    pub(crate) refresh_at: Option<Duration>,
    /// Of a notifier.
    state: Body,
}

impl Line {
    pub(crate) fn is_subscription(&self) -> bool {
        matches!(self.first.method, Method::Subscribe | Method::Refer)
    }

    /// The last body that a NOTIFY has brought.
    pub(crate) fn notified(&self) -> Option<&str> {
        let notifies = self.received.iter().filter(|it| it.method == "NOTIFY");
        notifies.map(|it| it.body()).rfind(|body| !body.is_empty())
    }

    pub(crate) fn refresh(&mut self, now: Duration) {
        let is_due = self.subscription.refresh_at.take_if(|at| *at <= now).is_some();
        if is_due && !self.subscription.has_ended {
            self.send_event(now, Method::Subscribe, &Body::default());
        }
    }

    pub(crate) fn unsubscribe(&mut self, now: Duration) {
        self.send_event(now, Method::Subscribe, &Body::default().header("Expires", "0"));
    }

    pub(crate) fn notify(&mut self, now: Duration, state: Body) {
        let standing = if self.subscription.has_ended { "terminated" } else { "active" };
        let lines = state.clone().header("Subscription-State", standing);
        self.subscription.state = state;
        self.send_event(now, Method::Notify, &lines);
    }

    fn send_event(&mut self, now: Duration, method: Method, body: &Body) {
        let mut request = filled(self.dialog.request(&mut self.agent, method), body);
        let event = self.first.headers.get(&HeaderName::Event).cloned();
        request.headers.set(HeaderName::Event, event.unwrap_or("refer".into()));
        self.agent.ask(now, &request);
    }

    pub(super) fn on_event_request(&mut self, now: Duration, request: &Request) {
        let mut response = self.agent.answer(request, StatusCode::OK);
        response.headers.push(HeaderName::Contact, format!("<sip:{}>", self.agent.local));
        self.agent.respond(now, request, &response);
        if request.method == Method::Refer {
            self.subscription.has_ended = true;
            self.notify(now, Body::new("message/sipfrag", "SIP/2.0 200 OK\r\n"));
        } else if request.method == Method::Subscribe {
            self.subscription.has_ended = request.headers.expires() == Ok(Some(0));
            self.notify(now, self.subscription.state.clone());
        } else if let Some(state) = request.headers.get(&HeaderName::SubscriptionState) {
            self.subscription.has_ended |= state.starts_with(b"terminated");
        }
    }

    pub(super) fn on_event_response(&mut self, now: Duration, response: &Response) {
        if !response.status.is_success() {
            self.subscription.has_ended = true;
        } else if self.is_caller {
            self.dialog.confirm(response);
            let granted = response.headers.expires().ok().flatten().filter(|it| *it > 0);
            self.subscription.refresh_at =
                granted.map(|seconds| now + Duration::from_secs(seconds.into()) / 2);
        }
    }
}
