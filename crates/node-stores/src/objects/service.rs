//! The service [`interface::STORAGE`]: what applications can ask of the storage, as JSON.

use bytes::Bytes;
use call::REPLY_BYTES_MAX;
use node_clients::failure::Failure;
use node_config::sections::services::Texts;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Object, Page, Storage};

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum Asked {
    List {
        list: String,
        #[serde(default)]
        after: String,
    },
    Get {
        get: String,
    },
    Put {
        put: String,
        text: String,
    },
    Delete {
        delete: Texts,
    },
}

/// Carries out the body of a question.
pub async fn answer(storage: &Storage, body: &[u8]) -> Result<Bytes, Failure> {
    let forms =
        r#"ask {"list": PREFIX}, {"get": KEY}, {"put": KEY, "text": ..} or {"delete": KEY}"#;
    let reply = match serde_json::from_slice(body).map_err(|_| Failure::Rejected(forms.into()))? {
        Asked::List { list, after } => {
            let after = if after.is_empty() { after } else { format!("{list}{after}") };
            listed(&list, &storage.list(&list, &after).await?)
        }
        Asked::Get { get } => {
            let content = storage.get(&get).await?;
            let text = content.as_deref().map(std::str::from_utf8).transpose();
            json!({ "text": text.map_err(|_| Failure::Rejected(format!("`{get}` is no text")))? })
        }
        Asked::Put { put, text } => storage.put(&put, text.into()).await.map(|()| json!({}))?,
        Asked::Delete { delete } => {
            for key in &delete.0 {
                storage.delete(key).await?;
            }
            json!({})
        }
    };
    let reply = Bytes::from(reply.to_string());
    if reply.len() > REPLY_BYTES_MAX { Err(Failure::too_large()) } else { Ok(reply) }
}

/// As much of a page as fits into a reply.
fn listed(prefix: &str, page: &Page) -> Value {
    let line = |Object { key, bytes, at_risk, .. }: &Object| {
        let name = key.strip_prefix(prefix);
        json!({ "name": name, "bytes": bytes, "at_risk": at_risk })
    };
    let mut bytes = r#"{"objects":[],"more":false,"full":true}"#.len();
    let fits = |line: &Value| {
        bytes += line.to_string().len() + 1;
        bytes <= REPLY_BYTES_MAX
    };
    let objects: Vec<Value> = page.objects.iter().map(line).take_while(fits).collect();
    let has_more = page.has_more || objects.len() < page.objects.len();
    let mut reply = json!({ "more": has_more, "objects": objects });
    if page.is_full {
        reply["full"] = true.into();
    }
    reply
}
