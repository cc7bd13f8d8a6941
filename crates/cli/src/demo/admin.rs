//! The few requests that the demo makes to the admin API of a process.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::{BackupOrder, OrderReply, RouteOrder, RouteReply, StatusReply};

use super::problem::Problem;
use crate::client::{Client, ClientError};

const TIMEOUT: Duration = Duration::from_secs(3);

/// Somebody who answers at an admin port.
#[derive(Clone, Copy, Debug)]
pub(super) struct Admin(pub(super) SocketAddr);

impl Admin {
    pub(super) fn status(self) -> Result<StatusReply, Problem> {
        self.ask("status", |client| client.get("/v1/status"))
    }

    pub(super) fn route(self, order: &RouteOrder) -> Result<RouteReply, Problem> {
        self.ask("route", |client| client.post("/v1/route", order))
    }

    pub(super) fn set_firmware(self, state: &str) -> Result<String, Problem> {
        self.ask("update", |client| client.text("PUT", "/v1/resources/firmware/state", state))
    }

    /// Deletes the copies of the calls of `site`, as `rehome backup delete --force` does.
    pub(super) fn delete_copies(self, site: u16) -> Result<OrderReply, Problem> {
        let order = BackupOrder { site, force: true };
        self.ask("deletion", |client| client.post("/v1/backup/delete", &order))
    }

    fn ask<T>(
        self,
        what: &str,
        ask: impl FnOnce(&Client) -> Result<T, ClientError>,
    ) -> Result<T, Problem> {
        Client::new(&self.0.to_string(), None)
            .map(|client| client.waiting(TIMEOUT))
            .and_then(|client| ask(&client))
            .map_err(Problem::during(format!("{what} of {}", self.0)))
    }
}
