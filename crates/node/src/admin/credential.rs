//! A token of the admin API that a process accepts, or presents to another process.
//!
//! Where the configuration names none, the token is derived from the site's secret. Processes that
//! share the secret therefore know each other's token, also through a rotation: a caller uses the
//! key that signs, and a server accepts both keys.

use node_base::keyring::Keyring;
use node_config::Config;
use node_config::secrets::Secret;
use node_config::sections::admin::default_token;

use super::host_token;

#[derive(Clone)]
pub(crate) enum Credential {
    /// The configuration has the token.
    Written(String),
    /// The token follows the site's secret.
    Derived(Keyring),
}

impl Credential {
    /// The token that a key of `config` has, or else the default token.
    pub(crate) fn new(written: Option<&Secret>, config: &Config) -> Self {
        match written {
            Some(Secret(token)) => Self::Written(token.clone()),
            None => Self::Derived(config.keyring()),
        }
    }

    /// The token that administers this process.
    pub(crate) fn own(config: &Config) -> Self {
        Self::new(config.admin.as_ref().and_then(|admin| admin.token.as_ref()), config)
    }

    /// The token to present now.
    pub(crate) fn current(&self) -> String {
        match self {
            Self::Written(token) => host_token::current(token).into_owned(),
            Self::Derived(keyring) => default_token(keyring.get().current()),
        }
    }

    /// The tokens to accept now.
    pub(super) fn accepted(&self) -> Vec<String> {
        match self {
            Self::Written(_) => vec![self.current()],
            Self::Derived(keyring) => keyring.get().accepted().map(default_token).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processes_that_are_one_step_of_a_rotation_apart_accept_each_other() {
        let steps = node_base::keyring::rotation().map(|it| Credential::Derived(it.into()));
        for (caller_step, caller) in steps.iter().enumerate() {
            for (server_step, server) in steps.iter().enumerate() {
                if caller_step.abs_diff(server_step) <= 1 {
                    assert!(server.accepted().contains(&caller.current()));
                }
            }
        }
        assert!(!steps[3].accepted().contains(&steps[0].current()), "the old token is revoked");
    }
}
