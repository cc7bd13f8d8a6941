//! Reads and changes users through `/v1/users`, for a command that has no configuration at hand.

use admin_api::{UserLine, UserReference, UserReferences, UserSettings, UsersReply};
use serde_json::{Value, json};

use crate::command::objects::escaped;
use crate::entries::Fields;
use crate::{Client, ClientError, Target};

/// The most PUTs for one change of a user. Each 412 means that another writer has succeeded.
const TRIES_MAX: usize = 20;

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

    /// Adds a user, and returns the server's warning.
    ///
    /// # Errors
    /// Fails if the server cannot be reached, refuses the settings, or already has this user.
    pub fn add(
        &self,
        user: &str,
        fields: &Fields,
        password: Option<&str>,
    ) -> Result<Option<String>, ClientError> {
        let order = order(&UserSettings::default(), fields, password);
        self.0.if_absent().change("PUT", &route(user), &order)
    }

    /// Changes the fields that are named, and returns the server's warning. A null removes its
    /// field. What others change meanwhile stays.
    ///
    /// # Errors
    /// Fails if the server cannot be reached, refuses the settings, or has no such user. It also
    /// fails if another writer comes between the GET and the PUT at each try.
    pub fn change(
        &self,
        user: &str,
        fields: &Fields,
        password: Option<&str>,
    ) -> Result<Option<String>, ClientError> {
        for _ in 0..TRIES_MAX {
            let Some((old, etag)) = self.0.get_with_etag::<UserLine>(&route(user))? else {
                return Err(ClientError::Declined(format!("{user} was removed meanwhile")));
            };
            let order = order(&old.settings, fields, password);
            match self.0.if_match(etag).change("PUT", &route(user), &order) {
                Err(ClientError::Refused { status: 412, .. }) => {}
                answer => return answer,
            }
        }
        let why = format!("others keep changing {user}, so nothing was changed: try again");
        Err(ClientError::Declined(why))
    }

    /// The destinations that lead to a user. A server of release 0.5 lists none.
    ///
    /// # Errors
    /// Fails if the server cannot be reached, or refuses the token.
    pub fn references(&self, user: &str) -> Result<Vec<UserReference>, ClientError> {
        let found =
            self.0.get_if_found::<UserReferences>(&format!("{}/references", route(user)))?;
        Ok(found.unwrap_or_default().references)
    }

    /// Removes a user, and returns the server's warning.
    ///
    /// # Errors
    /// As [`Client::get`].
    pub fn remove(&self, user: &str) -> Result<Option<String>, ClientError> {
        self.0.change("DELETE", &route(user), "")
    }
}

/// The body of a PUT that changes some fields of the settings.
fn order(old: &UserSettings, fields: &Fields, password: Option<&str>) -> String {
    let mut settings = json!(old);
    for (field, value) in fields {
        // This API keeps most fields that are null, and removes those that are empty.
        settings[field] = match (value, &settings[field]) {
            (Value::Null, Value::Null) => continue,
            (Value::Null, Value::Array(_)) => json!([]),
            (Value::Null, Value::String(_)) => json!(""),
            (Value::Null, Value::Bool(_)) => json!(false),
            (value, _) => value.clone(),
        };
    }
    json!({ "settings": settings, "password": password }).to_string()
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
