//! `/v1/gaps`: the periods that bills lack. Each process of a host reads them from its directory.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use admin_api::{Gap, GapsReply};
use axum::Router;
use axum::extract::{Json, State};
use axum::routing::get;
use node_config::Config;
use node_stores::directory::{self, Store};

use super::Refusal;

struct Source {
    /// `None` for a process without a directory.
    folder: Option<PathBuf>,
    /// The sites that keep events and CDRs. It is empty if this process does not know them all.
    sites: BTreeSet<u16>,
    /// The time before the start of an engine that keeps its events only in memory.
    before_start: Option<Gap>,
}

pub(super) fn routes<S>(config: &Config) -> Router<S> {
    let mut sites = BTreeSet::new();
    if let Some(member) = &config.member {
        let engines = member.processes.iter().filter(|process| process.role.has_engine());
        sites.extend(engines.map(|process| process.site));
        sites.extend(config.role.has_engine().then_some(member.site));
    } else if config.stands_alone() {
        sites.insert(config.site.id);
    }
    let is_in_memory =
        config.role.has_engine() && config.has_events() && config.folder_of_events().is_none();
    let before_start = is_in_memory.then(|| Gap {
        to_ms: node_base::clock::wall_time().0,
        lacks_events: true,
        why: "an engine keeps its events only in memory, and has started then".into(),
        ..Gap::default()
    });
    let source = Source { folder: directory::folder(config), sites, before_start };
    Router::new().route("/v1/gaps", get(gaps)).with_state(Arc::new(source))
}

async fn gaps(State(source): State<Arc<Source>>) -> Result<Json<GapsReply>, Refusal> {
    let read = tokio::task::spawn_blocking(move || match &source.folder {
        Some(folder) => Store::open(folder)?.gaps(&source.sites),
        None => Ok(source.before_start.iter().cloned().collect()),
    });
    match read.await {
        Ok(Ok(gaps)) => Ok(Json(GapsReply { gaps })),
        // Tenants may ask too, so the reason stays untold.
        Ok(Err(_)) | Err(_) => {
            Err(Refusal { status: 503, error: "the directory of this host fails".into() })
        }
    }
}
