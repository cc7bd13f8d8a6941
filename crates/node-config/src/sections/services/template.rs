//! A text with places for the fields of a question: `(uid={user})`, `<number>{number}</number>`.
//!
//! It knows nothing of what the text means. Whoever fills it escapes each value.

use serde_json::Value;

/// A text in which `{field}` stands for a value, and `{{` and `}}` for the braces themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Template {
    /// Each field, with the text before it.
    places: Vec<(String, String)>,
    end: String,
}

impl Template {
    /// The error says what is wrong with the text.
    pub(crate) fn parse(mut rest: &str) -> Result<Self, String> {
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c))
        };
        let mut template = Self::default();
        while let Some(at) = rest.find(['{', '}']) {
            let (brace, after) = rest[at..].split_at(1);
            template.end += &rest[..at];
            if let Some(after) = after.strip_prefix(brace) {
                template.end += brace;
                rest = after;
                continue;
            }
            let place = after.split_once('}').filter(|(name, _)| brace == "{" && is_name(name));
            let (field, after) = place.ok_or_else(|| {
                format!("a `{brace}` belongs to no `{{field}}`; double it to mean the brace itself")
            })?;
            template.places.push((std::mem::take(&mut template.end), field.into()));
            rest = after;
        }
        template.end += rest;
        Ok(template)
    }

    /// The field of each place.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.places.iter().map(|(_, field)| field.as_str())
    }

    /// The text, with what `value` gives for each field.
    pub fn fill<E>(&self, value: impl Fn(&str) -> Result<String, E>) -> Result<String, E> {
        let mut text = String::new();
        for (before, field) in &self.places {
            text += before;
            text += &value(field)?;
        }
        Ok(text + &self.end)
    }

    /// The text with the same value in all places, by which a check sees where they stand.
    pub(crate) fn sample(&self, value: &str) -> String {
        self.fill(|_| Ok::<_, ()>(value.into())).unwrap_or_default()
    }

    /// A field of a question's body as text; the error says why it has none.
    pub fn value(body: &Value, field: &str) -> Result<String, String> {
        match body.get(field) {
            Some(Value::String(text)) => Ok(text.clone()),
            Some(plain @ (Value::Number(_) | Value::Bool(_))) => Ok(plain.to_string()),
            Some(_) => Err(format!("the field `{field}` is no text, number or truth value")),
            None => Err(format!("the body has no field `{field}`")),
        }
    }
}
