//! Whom the calls of an engine can ask: the directory of users, the relays, and the services.

use std::sync::Arc;

use call::Question;
use node_clients::reports::Reports;
use node_config::Config;
use node_media::relays::{self, Media};
use node_services::Connectors;
use node_stores::users::Directory;

pub(crate) struct Responders {
    pub(crate) directory: Directory,
    pub(crate) media: Option<Arc<Media>>,
    pub(crate) services: Connectors,
    pub(super) reports: Reports,
}

impl Responders {
    pub(crate) fn open(config: &Config, reports: &Reports) -> Result<Self, String> {
        let services = Connectors::open(config, reports.clone())?;
        let media = Media::open(config, reports)?;
        Ok(Self { directory: Directory::open(config)?, media, services, reports: reports.clone() })
    }

    /// Sends a question that the directory does not answer on its way. It never waits.
    pub(super) fn ask(&self, question: Box<Question>) {
        match self.media.as_ref().filter(|_| relays::is_order(&question)) {
            Some(media) => media.ask(question),
            None => self.services.ask(question),
        }
    }
}
