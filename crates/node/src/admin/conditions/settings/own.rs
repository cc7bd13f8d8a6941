//! Keeps the digests of this engine, and makes them anew when its users or settings have changed.

use std::sync::Arc;

use node_config::Config;
use node_config::live::values::shared_now;
use node_config::sections::users::account::Accounts;
use node_config::source::Shared;
use tokio::sync::{Mutex, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::digests::Digests;
use crate::admin::{ANSWER_WITHIN, Owner, Refusal};
use crate::event::Event;

/// The users of each source of an engine.
pub(crate) type Readings = Vec<Arc<Accounts>>;

pub(crate) struct Own {
    config: Arc<Config>,
    owner: Owner,
    made: Arc<Mutex<Option<Made>>>,
}

struct Made {
    values: Shared,
    readings: Readings,
    digests: Arc<Digests>,
}

impl Own {
    pub(crate) fn new(config: &Config, owner: &Owner) -> Self {
        Self { config: Arc::new(config.clone()), owner: owner.clone(), made: Arc::default() }
    }

    pub(crate) async fn digests(&self) -> Result<Arc<Digests>, Refusal> {
        if !self.config.role.has_engine() {
            return Err(Refusal::wrong_role("only an engine has users and routes"));
        }
        let error = "this engine has not read its users yet";
        let digests = timeout(ANSWER_WITHIN, self.renew()).await.ok().flatten();
        digests.ok_or_else(|| Refusal { status: 503, error: error.into() })
    }

    async fn renew(&self) -> Option<Arc<Digests>> {
        let (mut made, config) = (self.made.clone().lock_owned().await, self.config.clone());
        let (answer, readings) = oneshot::channel();
        self.owner.send(Event::Users(answer)).await.ok()?;
        let readings = readings.await.ok()??;
        let renew = move || {
            let (mut values, secret) =
                (Shared::clone(&shared_now(&config)), config.keyring().get());
            for trunk in config.current().trunk.iter().filter(|it| it.password_file.is_some()) {
                let digest = trunk.carrier.password_digest(&secret).to_string();
                values.insert(format!("trunk.{}.password", trunk.name), digest);
            }
            let is_current = made.as_ref().is_some_and(|made| {
                made.values == values
                    && made.readings.iter().map(Arc::as_ptr).eq(readings.iter().map(Arc::as_ptr))
            });
            if !is_current {
                let digests = Digests::of(&secret, &values, &readings);
                *made = Some(Made { values, readings, digests: Arc::new(digests) });
            }
            made.as_ref().map(|made| made.digests.clone())
        };
        spawn_blocking(renew).await.ok()?
    }
}
