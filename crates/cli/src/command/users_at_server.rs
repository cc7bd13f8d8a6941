//! Reads and changes users through `/v1/users`, for a command that has no configuration at hand.

use admin_api::{UserLine, UsersReply};
use serde_json::{Value, json};

use crate::command::objects::escaped;
use crate::entries::Fields;
use crate::{Client, ClientError, Target};

/// The users of a running server, wherever it keeps them.
pub struct UsersAtServer(Client);

/// As many users as one answer holds. Longer domains that begin with `domain` may be among them.
pub(crate) fn first_page(client: &Client, domain: Option<&str>) -> Result<UsersReply, ClientError> {
    client.get(&format!("/v1/users?limit=1000&search=%40{}", escaped(domain.unwrap_or_default())))
}

impl UsersAtServer {
    /// The address and the token have the defaults of all commands.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub fn new(admin: Option<&str>, token: Option<String>) -> Result<Self, ClientError> {
        let admin = admin.unwrap_or(crate::address::first_by_default()).into();
        Target { admin, token, json: false }.writer().map(Self)
    }

    /// Returns when the server has read its users again.
    ///
    /// # Errors
    /// Says why it may still serve without a change.
    pub fn await_reading(&self) -> Result<(), String> {
        crate::users_in_force::await_engine(self.0.clone())
    }

    /// Whether the server changes no user, because it has no `admin.token`.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn is_read_only(&self) -> Result<bool, ClientError> {
        Ok(self.0.get::<UsersReply>("/v1/users?limit=1")?.read_only.is_some())
    }

    /// The fields of each user, and the mistakes of entries that do not count.
    ///
    /// # Errors
    /// As [`Client::get`], and when one answer does not hold all users.
    pub fn list(&self, domain: Option<&str>) -> Result<(Vec<Value>, Vec<String>), ClientError> {
        let UsersReply { users, total, mistakes, .. } = first_page(&self.0, domain)?;
        if (users.len() as u64) < total {
            let what = format!("the server lists only {} of {total} users", users.len());
            return Err(ClientError::Declined(format!("{what}: add --tenant or --config")));
        }
        Ok((users.into_iter().map(flat).collect(), mistakes))
    }

    /// The fields of one user.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn find(&self, user: &str) -> Result<Option<Value>, ClientError> {
        Ok(self.0.get_if_found(&route(user))?.map(flat))
    }

    /// Adds a user, or changes the fields that are named. A null removes its field. Returns the
    /// server's warning.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn put(
        &self,
        user: &str,
        fields: Fields,
        password: Option<&str>,
    ) -> Result<Option<String>, ClientError> {
        let old: UserLine = self.0.get_if_found(&route(user))?.unwrap_or_default();
        let mut settings = json!(old.settings);
        for (field, value) in fields {
            // This API keeps most fields that are null, and removes those that are empty.
            settings[&field] = match (value, &settings[&field]) {
                (Value::Null, Value::Null) => continue,
                (Value::Null, Value::Array(_)) => json!([]),
                (Value::Null, Value::String(_)) => json!(""),
                (Value::Null, Value::Bool(_)) => json!(false),
                (value, _) => value,
            };
        }
        let order = json!({ "settings": settings, "password": password });
        self.0.change("PUT", &route(user), &order.to_string())
    }

    /// Removes a user, and returns the server's warning.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn remove(&self, user: &str) -> Result<Option<String>, ClientError> {
        self.0.change("DELETE", &route(user), "")
    }
}

fn route(user: &str) -> String {
    format!("/v1/users/{}", escaped(user))
}

fn flat(line: UserLine) -> Value {
    let mut user = json!(line.settings);
    user["user"] = line.user.into();
    user["source"] = line.source.into();
    user["has_password"] = line.has_password.into();
    user["forward_all"] = line.forward_all.into();
    user
}
