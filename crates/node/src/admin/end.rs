//! `POST /v1/end`: turns an operator's order into an event for the engine, and its answer back.

use admin_api::{EndKind, EndOrder, EndReply};
use admission::Name;
use axum::extract::{Path, State};
use axum::response::Response;
use call::termination::{Order, Tally};
use call::{Heard, Told};

use super::{Answer, Ask, Body, Given, Owner, Refusal, ask, given};
use node_config::sections::users::domains::Domains;

pub(super) async fn end(State(owner): State<Owner>, body: Given) -> Result<Response, Refusal> {
    Ok(ask(&owner, Ask::End(given(body)?)).await)
}

/// `DELETE /v1/calls/ID`.
pub(super) async fn hang_up(State(owner): State<Owner>, Path(key): Path<String>) -> Response {
    let order = EndOrder { key: Some(key), only: Some(EndKind::Calls), ..EndOrder::default() };
    ask(&owner, Ask::End(order.into())).await
}

pub(crate) fn told(order: EndOrder, domains: &Domains, ticket: u64) -> Result<Told, Refusal> {
    let EndOrder { key, user, only, contact, resource } = order;
    if key.is_some() == user.is_some() {
        return Err(Refusal::bad("give either `key` or `user`".into()));
    }
    let kinds = [
        only,
        contact.as_ref().map(|_| EndKind::Registrations),
        resource.as_ref().map(|_| EndKind::Subscriptions),
    ];
    let ends = |kind| kinds.iter().flatten().all(|only| *only == kind);
    let order = Order {
        user: user.map(|user| uri_of(&user, domains)).transpose()?,
        calls: ends(EndKind::Calls),
        registrations: ends(EndKind::Registrations),
        subscriptions: ends(EndKind::Subscriptions),
        origin: key.as_ref().and_then(|id| u32::from_str_radix(id.split_once('-')?.1, 16).ok()),
        contact: contact.map(|uri| uri.trim_matches(['<', '>', ' ']).into()),
        resource,
        fingerprints: None,
    };
    if !(order.calls || order.registrations || order.subscriptions) {
        return Err(Refusal::bad("give at most one of `only`, `contact` and `resource`".into()));
    }
    Ok(order.told(ticket, key.as_deref().map(super::key).transpose()?))
}

/// The directory is not asked, because the user may have been removed from it.
fn uri_of(user: &str, domains: &Domains) -> Result<String, Refusal> {
    let address = user.trim().trim_start_matches("sip:");
    let first = domains.first().map_or("", String::as_str);
    let (name, domain) = address.rsplit_once('@').unwrap_or((address, first));
    if name.is_empty() || !domains.has(domain) {
        return Err(Refusal::bad(format!(
            "{user:?} is no user here: write NAME or NAME@DOMAIN, with one of \
             `registrar.domains` {:?} or a tenant's",
            domains.own
        )));
    }
    Ok(Name { name: name.into(), domain: domain.to_ascii_lowercase() }.uri().to_string())
}

pub(crate) fn answer_of(heard: &Heard) -> Answer {
    if let Some(Tally { calls, registrations, subscriptions }) = Tally::of(heard) {
        tracing::info!(calls, registrations, subscriptions, "an operator's order has ended these");
        return Body::json(&EndReply { calls, registrations, subscriptions });
    }
    let (status, error) = match heard {
        Heard::Nobody => (404, "no site holds this record"),
        Heard::Invalid => (400, "the order is too long"),
        Heard::Taken { .. } | Heard::Full | Heard::NotNow => {
            (503, "not all has ended, because a process is starting or silent: repeat the order")
        }
    };
    Err(Refusal { status, error: error.into() })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn order(body: Value) -> Option<Order> {
        Order::of(
            &told(
                serde_json::from_value(body).unwrap(),
                &node_config::fixtures::domains("A.example"),
                1,
            )
            .ok()?,
        )
    }

    #[test]
    fn a_contact_narrows_an_order_to_one_registration() {
        let (user, contact) = (Some("sip:ann@a.example".into()), Some("sip:1@b".into()));
        let wanted = Some(Order { user, contact, registrations: true, ..Order::default() });
        for user in ["ann", "sip:ann@a.EXAMPLE"] {
            assert_eq!(order(json!({ "user": user, "contact": "<sip:1@b>" })), wanted);
        }
    }

    #[test]
    fn an_order_that_could_only_end_nothing_or_too_much_is_refused() {
        for body in [
            json!({}),
            json!({ "key": "" }),
            json!({ "user": "" }),
            json!({ "user": "ann@b.example" }),
            json!({ "user": "ann", "key": "00".repeat(16) }),
            json!({ "user": "ann", "only": "calls", "contact": "sip:1@b" }),
        ] {
            assert_eq!(order(body.clone()), None, "{body}");
        }
    }
}
