//! What the users' entries mean for an emergency call that awaits its call-back (decision 73).

use admission::Name;
use applications::ring::Address;
use interface::call_back::EmergencyCall;
use node_config::sections::users::account;
use vocab::TokenSecret;

use super::{Directory, Found, revoked};

fn user_of(call: &EmergencyCall) -> Option<Address> {
    Address::of(call.user.as_ref()?)
}

impl Directory {
    /// Writes the own name and the present password of its user into a call. A name that is no
    /// user's is taken out, so that a stranger's From adds no entry to the directory.
    pub fn identify(&mut self, call: &mut EmergencyCall, secret: &TokenSecret) {
        let Some(user) = user_of(call) else { return };
        match self.find(&user.name, &user.domain) {
            Found::User(address, account) => {
                let (name, domain) = address.rsplit_once('@').unwrap_or_default();
                call.user = Some(Address { name: name.into(), domain: domain.into() }.uri());
                call.needs_no_binding |= account.locked;
                call.password = revoked::hashes(&account).fingerprints(secret).next();
            }
            // Admission has known this user, although the source is away now.
            Found::NotYet if call.phone.is_some() => {}
            Found::NotYet | Found::Nobody => call.user = None,
        }
    }

    /// Whether the user of a call has got another password since, or was removed.
    pub fn has_revoked(&self, call: &EmergencyCall, secret: &TokenSecret) -> bool {
        let Some((user, password)) = user_of(call).zip(call.password) else { return false };
        let hashes = self.certain_hashes(&Name { name: user.name, domain: user.domain });
        hashes.is_some_and(|valid| valid.fingerprints(secret).all(|it| it != password))
    }

    /// The address of a call's user, if a call-back rings its phone although it is locked.
    pub fn locked_user_of(&self, call: &EmergencyCall) -> Option<String> {
        let user = user_of(call)?;
        match self.at(account::address(&user.name, &user.domain)) {
            Found::User(address, account) if account.locked && call.phone.is_some() => {
                Some(address)
            }
            Found::User(..) | Found::NotYet | Found::Nobody => None,
        }
    }
}
