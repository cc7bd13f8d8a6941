//! JSON values as parameters of PostgreSQL, and its columns as JSON.
//!
//! The server converts all but the plainest types, so every type that it knows can be used.

use bytes::BytesMut;
use serde_json::Value;
use tokio_postgres::types::{Format, FromSql, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Error, Row};

type Unfit = Box<dyn std::error::Error + Send + Sync>;

/// A field of a question. It is sent as text, which the server reads as the parameter's type.
#[derive(Debug)]
pub(super) struct Bound<'a>(pub(super) &'a Value);

impl ToSql for Bound<'_> {
    fn to_sql(&self, kind: &Type, out: &mut BytesMut) -> Result<IsNull, Unfit> {
        match self.0 {
            Value::Null => return Ok(IsNull::Yes),
            Value::String(text) if !matches!(*kind, Type::JSON | Type::JSONB) => {
                out.extend_from_slice(text.as_bytes());
            }
            value => out.extend_from_slice(value.to_string().as_bytes()),
        }
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

/// A value of any type, in the server's binary form.
#[derive(Debug)]
struct Raw<'a>(&'a [u8]);

impl<'a> FromSql<'a> for Raw<'a> {
    fn from_sql(_: &Type, raw: &'a [u8]) -> Result<Self, Unfit> {
        Ok(Self(raw))
    }

    fn accepts(_: &Type) -> bool {
        true
    }
}

impl ToSql for Raw<'_> {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Unfit> {
        out.extend_from_slice(self.0);
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
}

/// The name of each column, and its value in JSON.
pub(super) async fn columns<'a>(
    client: &Client,
    row: &'a Row,
) -> Result<Vec<(&'a str, String)>, Error> {
    let mut columns = Vec::new();
    for (index, column) in row.columns().iter().enumerate() {
        let json = match (row.try_get::<_, Option<Raw<'_>>>(index)?, column.type_()) {
            (None, _) | (_, &Type::VOID) => "null".into(),
            (_, &Type::BOOL) => row.try_get::<_, bool>(index)?.to_string(),
            (_, &Type::INT2) => row.try_get::<_, i16>(index)?.to_string(),
            (_, &Type::INT4) => row.try_get::<_, i32>(index)?.to_string(),
            (_, &Type::INT8) => row.try_get::<_, i64>(index)?.to_string(),
            (_, &Type::TEXT | &Type::VARCHAR) => Value::String(row.try_get(index)?).to_string(),
            // Wrapping the whole statement in `to_json` would save this round trip, but one whose
            // `WITH` changes rows cannot be wrapped.
            (Some(raw), kind) => {
                let text = "SELECT to_json($1)::text";
                client.query_typed_one(text, &[(&raw, kind.clone())]).await?.try_get(0)?
            }
        };
        columns.push((column.name(), json));
    }
    Ok(columns)
}
