//! Where a command finds the users: in their files and databases, or at a running server.

use admin_api::UserReference;
use cli::UsersAtServer;
use cli::entries::Fields;
use node_config::Config;
use node_stores::users::{Manager, Password, Written};
use serde_json::Value;

use super::told;

const NEEDS_FILE: &str = "this needs the server's configuration: add --config FILE";

pub(super) enum Store<'a> {
    Direct(&'a mut Manager, &'a Config),
    Server(&'a UsersAtServer),
}

impl Store<'_> {
    /// Gives direct access, for what no server offers.
    pub(super) fn direct(&mut self) -> Result<(&mut Manager, &Config), String> {
        match self {
            Self::Direct(users, config) => Ok((users, config)),
            Self::Server(_) => Err(NEEDS_FILE.into()),
        }
    }

    /// Lists the users of one domain or of all, and warns of entries that do not count.
    pub(super) fn list(&mut self, domain: Option<&str>) -> Result<Vec<Value>, String> {
        let (mut all, mistakes) = match self {
            Self::Direct(users, _) => {
                let listing = users.list()?;
                (listing.users().collect(), listing.mistakes)
            }
            Self::Server(server) => server.list(domain).map_err(told)?,
        };
        for mistake in mistakes {
            eprintln!("warning: {mistake}");
        }
        if let Some(domain) = domain {
            let suffix = format!("@{}", domain.to_ascii_lowercase());
            all.retain(|user| text(user, "user").ends_with(&suffix));
        }
        Ok(all)
    }

    pub(super) fn find(&mut self, user: &str) -> Result<Option<Value>, String> {
        match self {
            Self::Direct(users, _) => {
                let Some(mut found) = users.find(user)? else { return Ok(None) };
                complete(&mut found, users)?;
                Ok(Some(found))
            }
            Self::Server(server) => server.find(user).map_err(told),
        }
    }

    /// Adds a user, or changes one who `exists`.
    pub(super) fn put(
        &mut self,
        user: &str,
        exists: bool,
        fields: Fields,
        password: impl FnOnce() -> Result<Password, String>,
    ) -> Result<Written, String> {
        let server = match self {
            Self::Direct(users, _) => return users.put(user, exists, fields, password),
            Self::Server(server) => server,
        };
        let password = match password()? {
            Password::Set(password) => Some(password),
            Password::Remove if exists => return Err(NEEDS_FILE.into()),
            Password::Keep | Password::Remove => None,
        };
        let warning = if exists {
            server.change(user, &fields, password.as_deref()).map_err(told)?
        } else {
            server.add(user, &fields, password.as_deref()).map_err(told)?
        };
        Ok(Written { warning, ..written_at(server, user) })
    }

    /// Checks what [`Self::put`] checks before it asks for the password, and stops there.
    pub(super) fn check(&mut self, user: &str, exists: bool, fields: Fields) -> Result<(), String> {
        let (users, _) = self.direct()?;
        let mut has_passed = false;
        let stopped = users.put(user, exists, fields, || {
            has_passed = true;
            Err("this is a dry run".into())
        });
        if has_passed { Ok(()) } else { stopped.map(drop) }
    }

    pub(super) fn references(&mut self, user: &str) -> Result<Vec<UserReference>, String> {
        match self {
            Self::Direct(users, _) => users.references(user),
            Self::Server(server) => server.references(user).map_err(told),
        }
    }

    pub(super) fn remove(&mut self, user: &str) -> Result<Written, String> {
        match self {
            Self::Direct(users, _) => users.remove(user),
            Self::Server(server) => {
                let written = written_at(server, user);
                let warning = server.remove(user).map_err(told)?;
                Ok(Written { warning, ..written })
            }
        }
    }
}

/// Adds what is kept beside a user's entry, as a server does.
pub(super) fn complete(user: &mut Value, users: &Manager) -> Result<(), String> {
    let address = text(user, "user").to_owned();
    if let Some(name) = users.label(&address)? {
        user["display_name"] = name.into();
    }
    if let Some(forward) = users.forward_of_all(&address)? {
        user["forward_all"] = forward.to.into();
    }
    Ok(())
}

/// Says where a server keeps a user. A failure here must not hide a password that was just set.
fn written_at(server: &UsersAtServer, user: &str) -> Written {
    let Ok(Some(found)) = server.find(user) else {
        return Written { user: user.into(), source: "the server".into(), ..Written::default() };
    };
    Written {
        user: text(&found, "user").into(),
        source: text(&found, "source").into(),
        ..Written::default()
    }
}

fn text<'a>(user: &'a Value, key: &str) -> &'a str {
    user[key].as_str().unwrap_or_default()
}
