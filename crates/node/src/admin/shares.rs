//! Gives each tenant a bounded part of what all clients of the admin API share.
//!
//! A tenant has one job at a time in each [`Queue`], so another client waits for at most one job of
//! that tenant. What is held for as long as the client likes has [`Places`] instead.

use std::cell::Cell;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use axum::extract::Request;

use super::Refusal;
use super::scope::Scope;
use crate::offices::Turns;

tokio::task_local! {
    /// How long stores have worked for the tenant's job that this task does.
    static WORK: Cell<Duration>;
}

/// Charges the work of a store to the tenant whose job this is, if it is a tenant's.
pub(super) fn note_work(took: Duration) {
    let _is_of_operator = WORK.try_with(|work| work.set(work.get().saturating_add(took)));
}

/// Something that works for all tenants, on one job or on a few at a time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Queue {
    Cdrs,
    Events,
    Storage,
    Decoding,
}

impl Queue {
    /// The queue in which a whole request waits. Uploads and the readers of the feed take their
    /// turns themselves, so that they hold none while they wait for a body or for events.
    pub(super) fn of(request: &Request) -> Option<Self> {
        if !request.method().is_safe() {
            return None;
        }
        let segments: Vec<_> = request.uri().path().split('/').skip(2).collect();
        match segments[..] {
            ["cdrs"] => Some(Self::Cdrs),
            ["history" | "queue-figures"] => Some(Self::Events),
            ["voicemail", ..] | ["tenants", _, "files", ..] | ["tenants", _, _, _, "sound"] => {
                Some(Self::Storage)
            }
            _ => None,
        }
    }

    /// Does a tenant's job after that tenant's earlier ones, and the operator's at once.
    pub(super) async fn in_turn<T: Send + 'static>(
        self,
        scope: &Scope,
        job: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Refusal> {
        match scope.tenant() {
            Some(tenant) => self.in_turn_of(tenant, job).await,
            None => Ok(job.await),
        }
    }

    async fn in_turn_of<T: Send + 'static>(
        self,
        tenant: &str,
        job: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Refusal> {
        static TURNS: LazyLock<[Turns; 4]> = LazyLock::new(Default::default);
        let mut share = TURNS[self as usize].share_of(tenant).await?;
        // A store goes on with the job of a client that has hung up, so the turn goes on too.
        let task = tokio::spawn(WORK.scope(Cell::default(), async move {
            let began = Instant::now();
            let result = job.await;
            // Most of the time of a read may be the way to the other site, which costs nothing.
            let took = if self == Self::Decoding { began.elapsed() } else { WORK.with(Cell::get) };
            share.charge(began, took);
            result
        }));
        task.await.map_err(|error| Refusal { status: 500, error: error.to_string() })
    }
}

/// A place with its tenant. The place is free again when this is dropped.
pub(super) type Place = Arc<Option<String>>;

/// How many places may be taken, and by whom.
pub(super) struct PlacesMax {
    pub(super) operator: usize,
    pub(super) all_tenants: usize,
    pub(super) one_tenant: usize,
}

pub(super) struct Places {
    max: PlacesMax,
    taken: Mutex<Vec<Weak<Option<String>>>>,
}

impl Places {
    pub(super) const fn new(max: PlacesMax) -> Self {
        Self { max, taken: Mutex::new(Vec::new()) }
    }

    /// Takes a place for a tenant, or else for the operator.
    pub(super) fn take(&self, tenant: Option<&str>) -> Option<Place> {
        let mut places = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        places.retain(|place| place.strong_count() > 0);
        let taken: Vec<Place> = places.iter().filter_map(Weak::upgrade).collect();
        let own = taken.iter().filter(|place| place.as_deref() == tenant).count();
        let of_tenants = taken.iter().filter(|place| place.is_some()).count();
        let is_full = match tenant {
            Some(_) => own >= self.max.one_tenant || of_tenants >= self.max.all_tenants,
            None => own >= self.max.operator,
        };
        if is_full {
            return None;
        }
        let place = Arc::new(tenant.map(str::to_owned));
        places.push(Arc::downgrade(&place));
        Some(place)
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_tenant_rests_after_it_has_used_up_its_share_of_a_store() {
        let costly = async { note_work(Duration::from_secs(60)) };
        Queue::Events.in_turn_of("costly.test", costly).await.unwrap();
        let next = Queue::Events.in_turn_of("costly.test", async {});
        assert!(tokio::time::timeout(Duration::from_millis(50), next).await.is_err());
        assert!(Queue::Events.in_turn_of("modest.test", async {}).await.is_ok());
    }

    #[tokio::test]
    async fn a_job_holds_up_only_its_own_tenant_even_after_its_client_has_left() {
        let (begin, begun) = oneshot::channel();
        let (end, ended) = oneshot::channel::<()>();
        let client = tokio::spawn(Queue::Cdrs.in_turn_of("a.test", async {
            begin.send(()).unwrap();
            ended.await
        }));
        begun.await.unwrap();
        client.abort();
        assert!(Queue::Cdrs.in_turn_of("b.test", async {}).await.is_ok());
        assert!(Queue::Events.in_turn_of("a.test", async {}).await.is_ok());
        assert_eq!(Queue::Cdrs.in_turn_of("a.test", async {}).await.unwrap_err().status, 429);
        end.send(()).unwrap();
        assert!(Queue::Cdrs.in_turn_of("a.test", async {}).await.is_ok());
    }
}
