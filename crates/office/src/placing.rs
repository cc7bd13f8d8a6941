//! Sends each edit to the place where its entry is kept: an object, a table of routes, or the file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use telephone::Number;

use crate::change::{check_base, edited};
use crate::dial_plan::{self, Route, TABLE};
use crate::{
    Address, Base, Cause, Edit, Fields, Kind, Mistake, Model, OPERATOR, Object, Refusal, Source,
    Step, Verb, file,
};

/// Edits at their places. A file and a ledger cannot change as one, so only one of them does.
#[derive(Debug, Default)]
pub struct Placed {
    /// The edits for [`change`](crate::change()).
    pub of_objects: Vec<Edit>,
    /// The edits of the file. A trunk's may have the key `password`, which belongs into a file.
    pub of_file: Vec<file::Edit>,
    /// What the edits of entries that are no objects come to.
    pub steps: Vec<Step>,
    /// The tenants that get a table of their own, because a route that they followed is edited.
    former_followers: Vec<String>,
}

/// Places the edits of an order. An entry that does not exist yet is made in `of_new_entries`.
pub fn place<'a>(
    edits: &[Edit],
    model_of: impl Fn(&str) -> Model<'a>,
    of_new_entries: Source,
) -> Result<Placed, Refusal> {
    let mut by_office: BTreeMap<&str, Vec<&Edit>> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for edit in edits {
        if !seen.insert(&edit.address) {
            return Err(crate::change::edited_twice(&edit.address));
        }
        by_office.entry(&edit.address.tenant).or_default().push(edit);
    }
    let mut placed = Placed::default();
    for (tenant, edits) in by_office {
        placed.add_office(&model_of(tenant), &edits, of_new_entries)?;
    }
    if let Some(filed) = placed.of_file.first()
        && let Some(object) = placed.of_objects.first()
    {
        let what = format!("it is in the file, and {} is not", object.address);
        let remedy = "make two changes, or move the file's entries into objects: `rehome adopt`";
        return Err(Mistake::new(&filed.address, "", what, remedy).refusal(Cause::Conflict));
    }
    Ok(placed)
}

impl Placed {
    /// Returns a warning for each tenant that stops following the operator's routes by these edits.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let warning = |tenant| {
            format!(
                "{tenant} has routes of its own from now on, and no longer follows yours: \
                 `rehome routes follow --tenant {tenant}` takes that back"
            )
        };
        self.former_followers.iter().map(warning).collect()
    }

    fn add_office(
        &mut self,
        model: &Model<'_>,
        edits: &[&Edit],
        of_new_entries: Source,
    ) -> Result<(), Refusal> {
        let mut rows = model.routes();
        rows.retain(Route::is_in_table);
        let mut has_table_changed = false;
        for edit in edits {
            let Address { kind, name, .. } = &edit.address;
            let entry = model.get(*kind, name);
            let is_filed = entry.map_or(of_new_entries, |it| it.source) == Source::File;
            if *kind == Kind::Route
                && entry.is_none()
                && (is_filed || is_for_table(edit, &rows, model))
            {
                self.steps.push(edit_row(edit, &mut rows, model)?);
                has_table_changed = true;
            } else if is_filed && *kind != Kind::User && file::list_of(*kind).is_some() {
                let step = step(edit, entry.map(|it| it.fields))?;
                self.of_file.push(in_file(&step)?);
                self.steps.push(step);
            } else {
                self.of_objects.push((*edit).clone());
            }
        }
        if !has_table_changed {
            return Ok(());
        }
        let address = model.address(Kind::Tenant, "");
        if edits.iter().any(|edit| edit.address == address) {
            return Err(crate::change::edited_twice(&address));
        }
        let holder = model.get(Kind::Tenant, "");
        if model.followed.is_some() {
            self.former_followers.push(address.tenant.clone());
        }
        let table = dial_plan::patch_for(rows.iter().map(|row| &row.fields));
        let edit = Edit { address, verb: Verb::Patch(table), base: Base::Any };
        match holder.and_then(|it| it.version) {
            Some(seen) => self.of_objects.push(Edit { base: Base::Version(seen.into()), ..edit }),
            None => self.of_file.push(in_file(&step(&edit, holder.map(|it| it.fields))?)?),
        }
        Ok(())
    }
}

/// Whether an edit is about a row of the table, or adds a route that has to stand behind one. As an
/// object, a shorter prefix would take the calls of that row.
fn is_for_table(edit: &Edit, rows: &[Route], model: &Model<'_>) -> bool {
    if rows.iter().any(|row| row.name == edit.address.name) {
        return true;
    }
    let Verb::Put(fields) = &edit.verb else { return false };
    let Some(new) = prefix_of(fields, model) else { return false };
    rows.iter()
        .filter_map(|row| prefix_of(&row.fields, model))
        .any(|narrower| new.covers(&narrower))
}

fn prefix_of(route: &Fields, model: &Model<'_>) -> Option<Number<'static>> {
    let text = route.get("user_prefix")?.as_str()?;
    Some(Number::prefix(text, model.plan).ok()?.into_owned())
}

/// What an edit makes of an entry that is no object.
fn step(edit: &Edit, present: Option<&Fields>) -> Result<Step, Refusal> {
    let before = present.cloned().map(Object::with);
    check_base(edit, before.as_ref())?;
    let mut after = edited(edit, present)?;
    if let Verb::Put(new) | Verb::Patch(new) = &edit.verb
        && let Some(fields) = &mut after
        && let Some(path) = present.and_then(|it| it.get("password_file"))
    {
        // The file of a password stays unless the password is removed, as a secret field does.
        if new.get("password") == Some(&Value::Null) {
            fields.remove("password_file");
        } else {
            fields.entry("password_file").or_insert(path.clone());
        }
    }
    Ok(Step { address: edit.address.clone(), before, after: after.map(Object::with) })
}

fn edit_row(edit: &Edit, rows: &mut Vec<Route>, model: &Model<'_>) -> Result<Step, Refusal> {
    let name = &edit.address.name;
    let found = rows.iter().position(|row| row.name == *name);
    let old = found.map(|place| rows.remove(place));
    let step = step(edit, old.as_ref().map(|row| &row.fields))?;
    let Some(Object { fields, .. }) = &step.after else { return Ok(step) };
    if dial_plan::is_default(fields) && rows.iter().any(|row| dial_plan::is_default(&row.fields)) {
        let what = "the office has a default route already";
        return Err(Mistake::new(&edit.address, "", what, "change that one").into());
    }
    let rank = dial_plan::rank(fields, model.plan);
    let prefix = prefix_of(fields, model);
    let is_wider = |row: &Route| match (prefix_of(&row.fields, model), &prefix) {
        (Some(other), Some(own)) => other.covers(own),
        _ => dial_plan::rank(&row.fields, model.plan) > rank,
    };
    let first_wider = rows.iter().position(is_wider);
    let source = old.map_or(Source::File, |row| row.source);
    let row = Route { name: name.clone(), source, fields: fields.clone(), version: None };
    rows.insert(found.or(first_wider).unwrap_or(rows.len()), row);
    Ok(step)
}

fn in_file(step: &Step) -> Result<file::Edit, Refusal> {
    let address = step.address.clone();
    let Some(after) = &step.after else { return Ok(file::Edit { address, keys: None }) };
    let mut keys = Fields::new();
    for field in step.changed_fields() {
        let value = after.fields.get(field).cloned().unwrap_or_default();
        if let Some(remedy) = objection(&address, field, &value) {
            return Err(Mistake::new(&address, field, "this cannot be set here", remedy).into());
        }
        keys.insert(field.clone(), value);
    }
    Ok(file::Edit { address, keys: Some(keys) })
}

/// The remedy for a key that no request may write. A request that could name a file could have the
/// content of any file sent to a carrier.
fn objection(address: &Address, key: &str, value: &Value) -> Option<&'static str> {
    if address.kind == Kind::Tenant && address.tenant == OPERATOR && key != TABLE {
        Some("change the file, and `rehome apply` it")
    } else if key.ends_with("_file") && !value.is_null() {
        Some("give `password`")
    } else if address.kind.naming_key() == Some(key) || key == "tenant" {
        Some("the path says it")
    } else if file::LISTS.iter().any(|(list, _)| *list == key) {
        Some("change each entry by its own path")
    } else {
        None
    }
}
