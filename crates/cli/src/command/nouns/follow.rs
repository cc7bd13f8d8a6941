//! `rehome routes follow`: replaces the routes of tenants by the operator's.

use std::collections::BTreeSet;

use admin_api::{ObjectEdit, ObjectSource, ObjectVerb, OfficeObject, TrunksReply};
use clap::Args;
use serde_json::Value;

use super::routes::TABLE;
use super::{How, name_of};
use crate::command::objects::{kinds, of_kind, route};
use crate::entries::Fields;
use crate::{Client, ClientError};

/// The field that lets a tenant without a table follow.
const FOLLOWS: &str = "follows_routes";
/// So many tenants are changed by one batch.
const BATCH_MAX: usize = 500;

#[derive(Clone, Debug, Args)]
pub struct Follow {
    /// Replaces all routes of this tenant.
    #[arg(long, value_name = "DOMAIN", required_unless_present = "all")]
    tenant: Option<String>,
    /// Replaces the table of each tenant whose table uses only shared trunks, as a copy does.
    #[arg(long, conflicts_with = "tenant")]
    all: bool,
    /// Makes the change without asking.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    how: How,
}

impl Follow {
    pub(in crate::command) fn run(&self) -> Result<String, ClientError> {
        let client = self.how.target.client()?;
        let (tenants, routes) = match &self.tenant {
            Some(domain) => {
                let tenant: OfficeObject = client.get(&route(domain))?;
                let routes = of_kind(&client, &format!("{}/routes", tenant.path))?;
                (vec![tenant], routes)
            }
            None => (tenants_with_copies(&client)?, Vec::new()),
        };
        let mut of_objects: Vec<_> = routes.iter().map(removal).collect();
        let mut of_file = Vec::new();
        for tenant in &tenants {
            match tenant.source {
                ObjectSource::File => of_file.push(following(tenant)),
                ObjectSource::Directory => of_objects.push(following(tenant)),
            }
        }
        // A batch cannot change both the file and the objects.
        let batches = of_file.chunks(BATCH_MAX).chain(of_objects.chunks(BATCH_MAX));
        self.how.send_all(batches.map(<[_]>::to_vec).collect(), self.yes)
    }
}

fn tenants_with_copies(client: &Client) -> Result<Vec<OfficeObject>, ClientError> {
    let trunks: TrunksReply = client.get("/v1/trunks")?;
    let mut shared = BTreeSet::new();
    for trunk in &trunks.in_force {
        if trunk.fields.get("shared") == Some(&Value::Bool(true)) {
            shared.insert(name_of(&trunk.path));
        }
    }
    let mut tenants = of_kind(client, kinds::TENANTS)?;
    tenants.retain(|tenant| {
        let next_hops = tenant.fields.get(TABLE).map(next_hops).unwrap_or_default();
        // A tenant without any route may be meant to make no outside calls.
        !next_hops.is_empty() && next_hops.iter().all(|name| shared.contains(name))
    });
    Ok(tenants)
}

/// The trunks and hosts that the routes of a table name.
fn next_hops(table: &Value) -> Vec<&str> {
    let mut names = Vec::new();
    for route in table["routes"].as_array().into_iter().flatten().chain([table]) {
        let next_hop = &route["next_hop"];
        let listed = next_hop.as_array().map_or(std::slice::from_ref(next_hop), Vec::as_slice);
        names.extend(listed.iter().filter_map(|hop| hop.as_str().or(hop["trunk"].as_str())));
    }
    names
}

fn following(tenant: &OfficeObject) -> ObjectEdit {
    let fields = Fields::from_iter([(TABLE.into(), Value::Null), (FOLLOWS.into(), true.into())]);
    ObjectEdit { verb: ObjectVerb::Patch, fields: Some(fields), ..removal(tenant) }
}

fn removal(object: &OfficeObject) -> ObjectEdit {
    ObjectEdit {
        verb: ObjectVerb::Delete,
        path: object.path.clone(),
        if_match: object.etag.clone(),
        ..ObjectEdit::default()
    }
}
