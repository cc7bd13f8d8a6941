//! Plans to move the entries of a file into objects, so that every call goes where it went before.

use serde_json::Value;

use crate::dial_plan::{self, Route, TABLE};
use crate::{Address, Base, Edit, Fields, Kind, Model, OPERATOR, Verb, file};

/// What is known of the entries beyond their fields.
pub trait Survey {
    /// The fields that make an object behave as this entry does.
    fn as_object(&self, address: &Address, fields: &Fields) -> Result<Fields, Stays>;
    /// Whether an earlier route of the operator takes all calls of this one.
    fn is_hidden(&self, route: &Route) -> bool;
}

/// The reason why an entry stays in the file.
#[derive(Debug)]
pub struct Stays(pub String);

/// The two changes of a move. The objects come first, and count once the file has changed. So a
/// move that was cut off harms nothing, and can be repeated.
#[derive(Debug, Default)]
pub struct Adoption {
    /// The objects that are made.
    pub objects: Vec<Edit>,
    /// What is taken out of the file.
    pub removals: Vec<file::Edit>,
    /// A sentence for each entry that stays in the file, or is dropped.
    pub notes: Vec<String>,
}

impl Adoption {
    /// Plans the move of `entries`.
    pub fn of<'a>(
        entries: &file::Entries,
        model_of: impl Fn(&str) -> Model<'a>,
        survey: &impl Survey,
    ) -> Self {
        let mut adoption = Self::default();
        // In this order, a tenant leaves the file after the entries within it.
        for (address, fields) in entries.iter().rev() {
            let model = model_of(&address.tenant);
            if address.kind == Kind::Tenant && address.tenant == OPERATOR {
                adoption.add_routes(&model, fields, survey);
                continue;
            }
            let Some(fields) = adoption.fields_of(address, fields, survey) else { continue };
            // An object with the same address is in force already, unless it is a trunk.
            if address.kind == Kind::Trunk
                || model.stored.get(address.kind, &address.name).is_none()
            {
                adoption.put(address.clone(), fields);
            }
            adoption.removals.push(file::Edit { address: address.clone(), keys: None });
        }
        adoption
    }

    fn fields_of(&mut self, at: &Address, filed: &Fields, survey: &impl Survey) -> Option<Fields> {
        match survey.as_object(at, filed) {
            Ok(fields) => Some(fields),
            Err(Stays(why)) => {
                self.notes.push(format!("{at} stays in the file: {why}"));
                None
            }
        }
    }

    fn put(&mut self, address: Address, fields: Fields) {
        self.objects.push(Edit { address, verb: Verb::Put(fields), base: Base::Any });
    }

    /// Among routes that no earlier one hides, the first match is also the longest. So only a
    /// domain behind a prefix, and whatever follows a row that stays, depend on the file's order.
    fn add_routes(&mut self, model: &Model<'_>, holder: &Fields, survey: &impl Survey) {
        let mut staying = Vec::new();
        let mut has_prefix = false;
        for route in model.routes() {
            let address = model.address(Kind::Route, &route.name);
            let would_overtake = if route.fields.contains_key("domain") {
                has_prefix || !staying.is_empty()
            } else {
                !dial_plan::is_default(&route.fields) && !staying.is_empty()
            };
            has_prefix |= route.fields.contains_key("user_prefix");
            if !route.is_in_table() {
                continue;
            }
            if survey.is_hidden(&route) {
                self.notes.push(format!("{address} is dropped, because no call reaches it"));
            } else if would_overtake {
                self.notes.push(format!("{address} stays in the file, to keep its place"));
                staying.push(route);
            } else if let Some(fields) = self.fields_of(&address, &route.fields, survey) {
                self.put(address, fields);
            } else {
                staying.push(route);
            }
        }
        let mut keys = holder.clone();
        crate::change::patch(
            &mut keys,
            &dial_plan::patch_for(staying.iter().map(|route| &route.fields)),
        );
        if keys[TABLE].as_object().is_some_and(Fields::is_empty) {
            keys[TABLE] = Value::Null;
        }
        if holder.get(TABLE).unwrap_or(&Value::Null) != &keys[TABLE] {
            let address = model.address(Kind::Tenant, "");
            self.removals.push(file::Edit { address, keys: Some(keys) });
        }
    }
}
