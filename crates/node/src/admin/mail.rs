//! `/v1/mail/test`: sends a mail through `[mail]` at once, and tells what the server has said.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Json, State};
use axum::routing::post;
use node_config::Config;
use node_config::sections::users::account::is_email;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Given, Refusal, given};

#[derive(Deserialize)]
struct Order {
    to: String,
}

pub(crate) fn routes<S>(config: &Config) -> Router<S> {
    Router::new().route("/v1/mail/test", post(test)).with_state(Arc::new(config.clone()))
}

async fn test(State(config): State<Arc<Config>>, body: Given) -> Result<Json<Value>, Refusal> {
    let Order { to } = given(body)?;
    if !is_email(&to) {
        return Err(Refusal::bad("write one address, like \"ann@example.com\"".into()));
    }
    if !config.role.has_engine() {
        return Err(Refusal::wrong_role("only an engine sends mail"));
    }
    let Some(mail) = config.with_current(|config| config.mail.clone()) else {
        return Err(Refusal::conflict("there is no mail server: add [mail]".into()));
    };
    let server = mail.server.clone();
    match node_services::mail::send_test(mail, to).await {
        Ok(answer) => Ok(Json(json!({ "server": server, "answer": answer }))),
        Err(why) => {
            Err(Refusal { status: 502, error: format!("{server} has not taken the mail: {why}") })
        }
    }
}
