//! `/v1/dial-plan`: shows and replaces the routes of the operator or of one tenant. A change takes
//! the same way as that of a trunk: it is checked with the whole file, written, and read again.

use std::collections::BTreeSet;

use admin_api::{DialPlan, DialPlanReply, KeyChange, TrunkChange};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Json, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::IntoResponse;
use axum::routing::get;
use serde::Deserialize;
use serde_json::{Value, json};

use super::trunks::file::TrunkFile;
use super::values::{self, shown};
use super::{Changer, Shared, trunks, with};
use crate::admin::scope::operator_as_author;
use crate::admin::{Given, Refusal, given};

const ELSEWHERE: &str = "this process or site has routes of its own: change them in the file";

pub(super) fn routes<S>(changer: &Shared) -> Router<S> {
    Router::new().route("/v1/dial-plan", get(show).put(replace)).with_state(changer.clone())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Whose {
    tenant: Option<String>,
    #[serde(default)]
    preview: bool,
}

type Asked = Result<Query<Whose>, QueryRejection>;

fn tenants(file: &Value) -> Vec<String> {
    let all = file["tenant"].as_array().into_iter().flatten();
    all.map(|it| it["domain"].as_str().unwrap_or_default().to_ascii_lowercase()).collect()
}

impl Whose {
    /// An object counts in place of the file's entry, so a plan in the file would do nothing.
    fn must_be_no_object(&self, changer: &Changer) -> Result<(), Refusal> {
        let domain = self.tenant.as_deref().unwrap_or_default().to_ascii_lowercase();
        if changer.running.roster.tenant(&domain).is_none() {
            return Ok(());
        }
        Err(Refusal::conflict(format!(
            "{domain} is an object: its routes are in its field `b2bua`, and under \
             /v1/tenants/{domain}/routes"
        )))
    }

    /// The index of the tenant in a file, and its plan.
    fn find(&self, file: &Value) -> Result<(Option<usize>, DialPlan), Refusal> {
        let index = self.tenant.as_ref().map(|domain| {
            let found = tenants(file).iter().position(|it| it.eq_ignore_ascii_case(domain));
            found.ok_or(Refusal { status: 404, error: format!("there is no tenant {domain:?}") })
        });
        let index = index.transpose()?;
        let section = &index.map_or(file, |index| &file["tenant"][index])["b2bua"];
        let routes = section["routes"].as_array().cloned().unwrap_or_default();
        Ok((index, DialPlan { routes, next_hop: section["next_hop"].clone() }))
    }

    /// The plan of a process, and why it cannot be changed at the top of the file.
    fn in_force(&self, file: &TrunkFile) -> Result<DialPlanReply, Refusal> {
        let own = json!(file.source.values());
        let (_, plan) = self.find(&own)?;
        let top = self.find(&toml::from_str(file.source.whole()).unwrap_or_default());
        let read_only = (!top.is_ok_and(|(_, top)| top == plan)).then(|| ELSEWHERE.into());
        Ok(DialPlanReply { plan, tenants: tenants(&own), read_only })
    }

    /// The file with the new plan.
    fn edited(&self, text: &str, new: &DialPlan) -> Result<String, Refusal> {
        values::changed(text, |file| {
            let (index, _) = self.find(&json!(file)).ok()?;
            let office = match index {
                Some(index) => file.get_mut("tenant")?.get_mut(index)?.as_table_mut()?,
                None => file,
            };
            let section =
                office.entry("b2bua").or_insert(toml::Table::new().into()).as_table_mut()?;
            let routes = if new.routes.is_empty() { Value::Null } else { json!(new.routes) };
            values::set(section, "routes", &routes);
            values::set(section, "next_hop", &new.next_hop);
            Some(())
        })
    }
}

/// The names in a `next_hop` of any form.
fn names_in(next_hop: &Value) -> Vec<&str> {
    match next_hop.as_array() {
        Some(list) => list.iter().flat_map(names_in).collect(),
        None => next_hop.as_str().or(next_hop["trunk"].as_str()).into_iter().collect(),
    }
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

async fn show(State(changer): State<Shared>, whose: Asked) -> Result<impl IntoResponse, Refusal> {
    let Query(whose) = whose.map_err(|error| Refusal::bad(error.body_text()))?;
    let shown = with(changer, move |changer| {
        whose.must_be_no_object(changer)?;
        let mut reply = whose.in_force(&trunks::open(changer)?)?;
        reply.read_only = trunks::may_change(changer).err().map(|it| it.error).or(reply.read_only);
        Ok(([(header::ETAG, format!("\"{}\"", version(&reply.plan)))], Json(reply)))
    });
    shown.await?
}

async fn replace(
    State(changer): State<Shared>,
    whose: Asked,
    headers: HeaderMap,
    body: Given,
) -> Result<Json<TrunkChange>, Refusal> {
    let Query(whose) = whose.map_err(|error| Refusal::bad(error.body_text()))?;
    let new: DialPlan = given(body)?;
    let seen = crate::admin::objects::if_match(&headers);
    let changed = trunks::in_turn(changer, move |changer| {
        whose.must_be_no_object(changer)?;
        let hops = new.routes.iter().map(|route| &route["next_hop"]).chain([&new.next_hop]);
        for name in hops.flat_map(names_in).collect::<BTreeSet<_>>() {
            trunks::must_be_no_object(changer, name)?;
        }
        let key = whose.tenant.as_ref().map_or("b2bua".into(), |it| format!("tenant.{it}.b2bua"));
        let edit = trunks::Edit {
            prefix: key.to_lowercase(),
            preview: whose.preview,
            by: operator_as_author(&headers),
            plan: &|file| {
                let DialPlanReply { plan: old, read_only, .. } = whose.in_force(file)?;
                read_only.map_or(Ok(()), |why| Err(Refusal::conflict(why)))?;
                if seen.as_ref().is_some_and(|seen| seen != "*" && *seen != version(&old)) {
                    let error = "the plan has changed since it was read: read it again".into();
                    return Err(Refusal { status: 412, error });
                }
                let mut plan = file.plan_text(whose.edited(file.source.whole(), &new)?)?;
                plan.change.changes = changes(&old, &new);
                Ok(plan)
            },
            in_settings: &|settings, _| {
                settings.text = whose.edited(&settings.text, &new)?;
                Ok(())
            },
        };
        trunks::carry_out(changer, &edit)
    });
    changed.await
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
            let all = [None, Some("a"), Some("b")]
                .map(|it| Whose { tenant: it.map(Into::into), preview: false });
            let plans = |text: &str| {
                all.each_ref().map(|it| it.find(&toml::from_str(text).unwrap()).unwrap().1)
            };
            for (at, whose) in all.iter().enumerate() {
                let mut wanted = plans(text);
                let mut text = text.to_owned();
                for plan in [&new, &none, &new] {
                    wanted[at] = plan.clone();
                    text = whose.edited(&text, plan).expect(&text);
                    assert_eq!(plans(&text), wanted, "{text}");
                }
            }
        }
    }
}
