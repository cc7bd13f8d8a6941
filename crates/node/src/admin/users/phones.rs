//! `/v1/tenants/TENANT/phones`: what to enter in a phone, and which phones are registered.

use admin_api::OfficePhones;
use axum::extract::{Extension, Json, Path, State};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::servers;
use office::OPERATOR;

use super::Shared;
use crate::admin::scope::Scope;
use crate::admin::{Ask, Refusal, answer_to};

/// Records are decoded on the thread that carries SIP, so only so many are asked for at a time.
const USERS_AT_ONCE: usize = 100;

pub(super) async fn list(
    Extension(scope): Extension<Scope>,
    State(users): Shared,
    Path(tenant): Path<String>,
) -> Result<Json<OfficePhones>, Refusal> {
    let users = users.ok_or_else(|| Refusal::wrong_role("this process has no [users]"))?;
    let tenant = scope.tenant().unwrap_or(&tenant).to_ascii_lowercase();
    let owner = users.owner.clone();
    let listed = users.read(scope, move |manager, config, scope| {
        let domains = domains_of(&Domains::of(config), &tenant)?;
        let mut names = Vec::new();
        for domain in &domains {
            let listing = manager.list_of(domain).map_err(|why| scope.unreadable(why))?;
            for user in listing.users_of(Some(domain)) {
                names.extend(user["user"].as_str().map(String::from));
            }
        }
        let mut reply = OfficePhones {
            domain: domains.first().cloned().unwrap_or_default(),
            servers: servers::of(config),
            registered: Vec::new(),
            complete: true,
        };
        // The job waits here, so that a tenant has one such question at a time.
        for some in names.chunks(USERS_AT_ONCE) {
            let answer = answer_to(&owner, Ask::Phones(some.to_vec()));
            let found: OfficePhones = tokio::runtime::Handle::current().block_on(answer)?.read()?;
            reply.registered.extend(found.registered);
            reply.complete &= found.complete;
        }
        Ok(reply)
    });
    listed.await.map(Json)
}

fn domains_of(all: &Domains, tenant: &str) -> Result<Vec<String>, Refusal> {
    if tenant == OPERATOR {
        return Ok(all.own.iter().map(|domain| domain.to_ascii_lowercase()).collect());
    }
    if !all.has(tenant) {
        return Err(Refusal { status: 404, error: format!("there is no tenant {tenant}") });
    }
    Ok(vec![tenant.into()])
}
