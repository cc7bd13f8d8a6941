//! Whom the calls of an engine can ask: the directory of users, the relays, and the services.

use std::sync::Arc;

use call::Question;
use node_clients::reports::Reports;
use node_config::Config;
use node_media::relays::{self, Media};
use node_services::Connectors;
use node_stores::users::Directory;

use super::call_backs::CallBacks;
use crate::admin::objects::services::Services;

pub(crate) struct Responders {
    pub(crate) directory: Directory,
    pub(crate) media: Option<Arc<Media>>,
    pub(crate) services: Connectors,
    /// These start after the others, when the offices are kept.
    pub(crate) of_objects: Option<Arc<Services>>,
    pub(crate) call_backs: Option<CallBacks>,
    pub(crate) mailer: Option<Arc<node_services::mail::Mailer>>,
    pub(super) reports: Reports,
}

impl Responders {
    pub(crate) fn open(config: &Config, reports: &Reports) -> Result<Self, String> {
        let services = Connectors::open(config, reports.clone())?;
        let media = Media::open(config, reports)?;
        Ok(Self {
            directory: Directory::open(config)?,
            media,
            services,
            of_objects: None,
            call_backs: None,
            mailer: None,
            reports: reports.clone(),
        })
    }

    /// Sends a question that the directory does not answer on its way. It never waits.
    pub(super) fn ask(&mut self, question: Box<Question>) {
        if let Some(call_backs) = &self.call_backs
            && CallBacks::is_told(&question)
        {
            return call_backs.begin(&question, &mut self.directory);
        }
        if let Some(services) = &self.of_objects
            && Services::is_asked(&question)
        {
            return services.clone().ask(question);
        }
        match self.media.as_ref().filter(|_| relays::is_order(&question)) {
            Some(media) => media.ask(question),
            None => self.services.ask(question),
        }
    }
}
