//! The connectors to the servers of applications, which come and go while the process runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use admin_api::PortStatus;
use node_config::Config;
use node_config::sections::applications::Server;

use crate::http::Http;
use crate::{Backend, Connector, IN_FLIGHT_MAX, lock};

/// A handle that all its copies share. Its lock is never held while a file is read, because the
/// thread that carries SIP takes it too.
#[derive(Clone, Default)]
pub struct Servers(Arc<Mutex<BTreeMap<String, Connected>>>);

struct Connected {
    server: Server,
    connector: Arc<Connector>,
}

impl Servers {
    /// Makes a connector on the current runtime for each server that is new or has changed. This
    /// reads certificates. Questions that are on their way end at the connector that they have.
    pub fn connect(&self, config: &Config) -> Result<(), String> {
        for server in config.servers() {
            let name = server.name.clone();
            if lock(&self.0).get(&name).is_some_and(|known| known.server == server) {
                continue;
            }
            let http =
                Http::of_server(&server).map_err(|why| format!("[application.{name}]: {why}"))?;
            let connector =
                Connector::new("application", &name, Backend::Http(http), IN_FLIGHT_MAX);
            tokio::spawn(greet(connector.clone(), server.clone()));
            lock(&self.0).insert(name, Connected { server, connector });
        }
        Ok(())
    }

    /// Lets go of the servers that `config` lacks.
    pub fn retain(&self, config: &Config) {
        let wanted = config.servers();
        lock(&self.0).retain(|name, _| wanted.iter().any(|server| server.name == *name));
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<Connector>> {
        lock(&self.0).get(name).map(|known| known.connector.clone())
    }

    pub(crate) fn status(&self) -> Vec<PortStatus> {
        lock(&self.0).values().map(|known| known.connector.status()).collect()
    }
}

/// Lets an operator see the versions, and what is amiss, before the first call.
async fn greet(connector: Arc<Connector>, server: Server) {
    if let Backend::Http(http) = &connector.backend {
        for (url, what) in http.greet(&server).await {
            tracing::warn!(%url, "[application.{}] {what}", server.name);
        }
    }
}
