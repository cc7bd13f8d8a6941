//! Answers the admin API's requests about resources. The list of resources comes from the replica;
//! the state of one resource is read and written through the engine.

use admin_api::{ResourceLine, ResourcesReply};
use call::{Setting, Told};
use node_config::Config;
use replica::{Replica, ResourceSummary};
use tier_protocol::resource::changed_ms;

use crate::admin::resources::{Access, Listing};
use crate::admin::{Answer, Body, Refusal};

pub(super) fn list(config: &Config, replica: &Replica, listing: Listing) -> Answer {
    let (page, next) = match listing {
        Listing::Page { cursor, limit } => replica.resources(cursor, limit),
        Listing::Named(name) => {
            // A state process does not know which packages the engines have.
            let secret = node_config::cores::secret(config);
            let find = |name: &str| replica.resource(call::resource_key(&secret, name));
            (find(&name).or_else(|| find(&format!("update:{name}"))).into_iter().collect(), None)
        }
    };
    Body::json(&ResourcesReply {
        resources: page.into_iter().map(line).collect(),
        next: next.map(|id| format!("{id:016x}")),
        now_ms: node_base::clock::wall_time().0,
        site: config.site.id,
        partition: replica.view().partition.0,
        partitions: replica.map().partitions.len().max(1) as u64,
    })
}

fn line(summary: ResourceSummary) -> ResourceLine {
    let ResourceSummary { id, name, version, watchers, told, dormant, dormant_told } = summary;
    let (version, changed_ms) =
        (version > 0).then(|| (version.to_string(), changed_ms(version))).unzip();
    let id = format!("{id:016x}");
    ResourceLine { id, name, version, changed_ms, watchers, told, dormant, dormant_told }
}

/// What the engine is to hear, still without a ticket.
pub(super) fn told(setting: &Setting, Access { name, change }: Access) -> Result<Told, Refusal> {
    let key = setting.resource_name(&name);
    // With a misspelt package, a secret profile would become an update that everybody may watch.
    if let Some((package, _)) = name.split_once(':').filter(|_| key != name) {
        return Err(Refusal::bad(format!(
            "the package {package:?} is not served: see `notifier.packages`, or write {key:?}"
        )));
    }
    if let Some(body) = change.as_ref().and_then(|change| change.body.as_ref()) {
        call::check_part(setting, &key, body).map_err(Refusal::bad)?;
    }
    let body = change.map(|it| serde_json::to_vec(&it).expect("a change has only text as keys"));
    let (application, body) = (interface::RESOURCES.into(), body.unwrap_or_default().into());
    Ok(Told { ticket: 0, application, key, idempotency_key: String::new(), body })
}
