//! What an engine asks of a call between steps: whether it is steady, and what kind of record it
//! is.

use servlet::Hint;
use vocab::CallKey;

use super::veto::Veto;
use crate::io::outside::News;
use crate::setting::number_of;
use crate::state::call::Call;
use crate::state::trunk;

/// What an engine needs to know of a watcher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Watching<'a> {
    /// The name of its resource.
    pub name: &'a str,
    /// The record of its resource.
    pub resource: CallKey,
    /// The newest version that it has heard of. It sees to it by itself that its phone is told.
    pub version: u64,
    /// It keeps no state, and needs [`Input::News`](crate::Input::News) now, of any version.
    pub wants: bool,
}

impl Call {
    /// Whether it has no dialog and waits only for the timers of a servlet, as a registration does;
    /// or is a subscription or a resource at rest.
    #[must_use]
    pub fn is_only_timers(&self) -> bool {
        let crossing = &self.crossing;
        crossing.legs.is_empty()
            && (crossing.applications.iter().any(|state| !state.timers.is_empty())
                || crossing.is_of_events() && self.watching().is_none_or(|it| !it.wants))
            && self.local.is_quiet()
    }

    /// Whether a phone that has answered its last ping has got a new one, and will soon answer.
    #[must_use]
    pub fn expects_pong(&self) -> bool {
        let mut phones = self.crossing.applications.iter().flat_map(|state| &state.phones);
        phones.any(|kept| {
            kept.unanswered == 1 || kept.second.as_ref().is_some_and(|second| second.misses == 1)
        })
    }

    /// Whether the call is at a transaction boundary: everything is answered and acknowledged, and
    /// nothing of ours is on its way. Another site could go on with it.
    #[must_use]
    pub fn at_boundary(&self) -> bool {
        self.veto().is_none_or(Veto::is_at_boundary)
    }

    /// Why this is no good moment to copy the call elsewhere, by its own history and its
    /// applications' hints; `None` when nothing speaks against it.
    #[must_use]
    pub fn veto(&self) -> Option<Veto> {
        Veto::ALL.into_iter().find(|veto| veto.holds(self))
    }

    /// What each application of the call last said to expect, by [`number_of`] its name; the
    /// container's own rule for those that said nothing.
    #[must_use]
    pub fn hints(&self) -> Vec<(u16, Hint)> {
        self.hints_when(self.at_boundary())
    }

    /// As [`Self::hints`], for one who knows [`Self::at_boundary`] already.
    #[must_use]
    pub fn hints_when(&self, is_at_boundary: bool) -> Vec<(u16, Hint)> {
        let default = if is_at_boundary { Hint::Steady } else { Hint::Busy };
        let states = self.crossing.applications.iter();
        let mut hints: Vec<_> =
            states.map(|state| (state.index, state.hint.unwrap_or(default))).collect();
        let registration = self.crossing.registration.iter();
        hints.extend(registration.map(|_| (number_of(trunk::APPLICATION), default)));
        let chain = &self.crossing.chain;
        let busy = chain.members.iter().filter(|member| member.is_busy);
        hints.extend(busy.map(|member| (number_of(&member.name), Hint::Busy)));
        let names = chain.members.iter().map(|member| &member.name);
        let names = names.chain(chain.questions.iter().map(|open| &open.application));
        let names = names.chain(self.crossing.proxied.iter().map(|proxied| &proxied.application));
        let remembered = chain.remembered.last().map(|last| last.application);
        let subscribed = self.crossing.subscription_legs().map(|leg| leg.application);
        let others = subscribed.chain(self.resource().map(|_| number_of("rehome.notifier")));
        for number in names.map(|name| number_of(name)).chain(remembered).chain(others) {
            if hints.iter().all(|(known, _)| *known != number) {
                hints.push((number, default));
            }
        }
        hints
    }

    /// What it watches, if this is the record of a subscription.
    #[must_use]
    pub fn watching(&self) -> Option<Watching<'_>> {
        let it = self.crossing.subscription.as_ref()?;
        let (name, version, wants) = (&it.resource, it.known, it.wants_news());
        Some(Watching { name, resource: it.resource_key?, version, wants })
    }

    /// Name and version, if this is the record of a resource.
    #[must_use]
    pub fn resource(&self) -> Option<(&str, u64)> {
        self.crossing.resource.as_ref().map(|resource| (resource.name.as_str(), resource.version))
    }

    /// What watchers are to be told, if this is the record of a resource.
    #[must_use]
    pub fn published(&self) -> Option<News> {
        let resource = self.crossing.resource.as_ref()?;
        let body = resource.state().cloned().unwrap_or_default();
        Some(News { name: resource.name.clone(), version: resource.version, body })
    }
}
