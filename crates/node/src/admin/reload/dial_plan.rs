//! `/v1/dial-plan`: shows all routes of an office, and replaces those that the file has. So a
//! script that reads a plan and writes it back neither copies nor removes an object.

use admin_api::{DialPlan, DialPlanReply, KeyChange, TrunkChange};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Json, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use axum::routing::get;
use office::dial_plan::TABLE;
use office::file::{Edit, Entries};
use office::{Address, Fields, Kind, OPERATOR};
use serde::Deserialize;
use serde_json::{Value, json};

use super::file::shown;
use super::{Changer, FileWriter, with};
use crate::admin::scope::Scope;
use crate::admin::{Given, Refusal, given};

pub(super) fn routes<S>(writer: &FileWriter) -> Router<S> {
    Router::new().route("/v1/dial-plan", get(show).put(replace)).with_state(writer.clone())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Whose {
    tenant: Option<String>,
    #[serde(default)]
    preview: bool,
}

type Asked = Result<Query<Whose>, QueryRejection>;

impl Whose {
    /// The address of the entry that has the table of routes.
    fn holder(&self, changer: &Changer) -> Address {
        let tenant = self.tenant.as_deref().unwrap_or(OPERATOR).to_ascii_lowercase();
        changer.keeper.lock().offices.canonical(Address::new(&tenant, Kind::Tenant, ""))
    }
}

/// An object counts in place of the file's entry, so a plan in the file would do nothing.
fn why_not_in_file(changer: &Changer, domain: &str) -> Option<String> {
    changer.running.roster.tenant(domain)?;
    Some(format!("{domain} is an object: change its routes by /v1/batch with `in_place`"))
}

fn table(entries: &Entries, holder: &Address) -> Result<Value, Refusal> {
    let Some(fields) = entries.get(holder) else {
        let error = format!("there is no tenant {:?}", holder.tenant);
        return Err(Refusal { status: 404, error });
    };
    Ok(fields.get(TABLE).filter(|table| table.is_object()).cloned().unwrap_or(json!({})))
}

fn plan_in(table: &Value) -> DialPlan {
    let routes = table["routes"].as_array().cloned().unwrap_or_default();
    DialPlan { routes, next_hop: table["next_hop"].clone() }
}

fn edit(holder: &Address, mut table: Value, new: &DialPlan) -> Edit {
    table["routes"] = if new.routes.is_empty() { Value::Null } else { json!(new.routes) };
    table["next_hop"] = new.next_hop.clone();
    Edit { address: holder.clone(), keys: Some(Fields::from_iter([(TABLE.into(), table)])) }
}

fn changes(old: &DialPlan, new: &DialPlan) -> Vec<KeyChange> {
    let change = |key, before, after| KeyChange { key, before: shown(before), after: shown(after) };
    (0..old.routes.len().max(new.routes.len()))
        .map(|at| change(format!("route {}", at + 1), old.routes.get(at), new.routes.get(at)))
        .chain([change("next_hop".into(), Some(&old.next_hop), Some(&new.next_hop))])
        .filter(|it| it.before != it.after)
        .collect()
}

/// The ETag of a plan (RFC 9110 §8.8.3), without its quotes.
fn version(plan: &DialPlan) -> String {
    format!("{:.16}", node_config::source::applied::digest(&json!(plan).to_string()))
}

async fn show(
    State(writer): State<FileWriter>,
    whose: Asked,
) -> Result<impl IntoResponse, Refusal> {
    let Query(whose) = whose.map_err(|error| Refusal::bad(error.body_text()))?;
    let shown = with(writer.changer, move |changer| {
        let holder = whose.holder(changer);
        let in_force = changer.keeper.lock().run(|offices| offices.routes(&holder.tenant));
        let file = changer.open()?;
        let read_only = why_not_in_file(changer, &holder.tenant);
        let mut reply = DialPlanReply { in_force, read_only, ..DialPlanReply::default() };
        if reply.read_only.is_none() {
            reply.plan = plan_in(&table(&file.entries, &holder)?);
            let closed = changer.may_change().err().map(|refusal| refusal.error);
            reply.read_only = closed.or(file.read_only(Kind::Tenant).map(Into::into));
        }
        for tenant in json!(file.source.values())["tenant"].as_array().into_iter().flatten() {
            reply.tenants.extend(tenant["domain"].as_str().map(str::to_ascii_lowercase));
        }
        Ok(([(header::ETAG, format!("\"{}\"", version(&reply.plan)))], Json(reply)))
    });
    shown.await?
}

async fn replace(
    State(writer): State<FileWriter>,
    Extension(scope): Extension<Scope>,
    whose: Asked,
    headers: HeaderMap,
    body: Given,
) -> Result<Json<TrunkChange>, Refusal> {
    let Query(whose) = whose.map_err(|error| Refusal::bad(error.body_text()))?;
    let new: DialPlan = given(body)?;
    let seen = crate::admin::objects::if_match(&headers);
    let changed = writer.in_turn(move |changer| {
        let holder = whose.holder(changer);
        if let Some(why) = why_not_in_file(changer, &holder.tenant) {
            return Err(Refusal::conflict(why));
        }
        let mut old = DialPlan::default();
        let change = changer.write(&scope.author(&headers), whose.preview, |file| {
            let table = table(&file.entries, &holder)?;
            old = plan_in(&table);
            if seen.as_ref().is_some_and(|seen| seen != "*" && *seen != version(&old)) {
                let error = "the plan has changed since it was read: read it again".into();
                return Err(Refusal { status: 412, error });
            }
            Ok(vec![edit(&holder, table, &new)])
        })?;
        Ok(TrunkChange { changes: changes(&old, &new), ..change })
    });
    writer.once_stored(changed.await??).await.map(Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_is_written_into_every_form_of_file() {
        let routes = vec![json!({ "user_prefix": "\"0", "next_hop": ["x:1", "y:1"] })];
        let new = DialPlan { routes, next_hop: Value::Null };
        let none = DialPlan { routes: Vec::new(), next_hop: Value::Null };
        for text in [
            "tenant = [{ domain = 'a' }, { domain = 'b' }]",
            "b2bua = { next_hop = 'z' }\n[[tenant]]\ndomain = 'A'\n[[tenant]]\ndomain = 'b'",
            "[[b2bua.routes]]\nnext_hop = 'z'\n[[tenant]]\ndomain = 'a'\nb2bua.next_hop = 'z'\n\
             [users]\n[[tenant]]\ndomain = 'b'\n[[tenant.b2bua.routes]]\nnext_hop = 'z'",
        ] {
            let all = [OPERATOR, "a", "b"].map(|it| Address::new(it, Kind::Tenant, ""));
            let table_in = |text: &str, whose| {
                table(&office::file::entries(text.parse().unwrap()), whose).unwrap()
            };
            let plans = |text: &str| all.each_ref().map(|whose| plan_in(&table_in(text, whose)));
            for (at, whose) in all.iter().enumerate() {
                let mut wanted = plans(text);
                let mut text = text.to_owned();
                for plan in [&new, &none, &new] {
                    wanted[at] = plan.clone();
                    let edit = edit(whose, table_in(&text, whose), plan);
                    text =
                        crate::admin::reload::file::edited(&text, &[edit], |_, _| unreachable!())
                            .expect(&text);
                    assert_eq!(plans(&text), wanted, "{text}");
                }
            }
        }
    }
}
