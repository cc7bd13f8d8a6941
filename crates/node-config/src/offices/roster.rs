//! The tenants that are objects, for all parts of a process that only look one up.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use admin_api::EmergencyRoutes;
use admission::Blocks;
use interface::call_back::EmergencyCall;
use office::life::Life;
use office::token::{Role, Token};
use office::{Mistake, OPERATOR};

use crate::Resolved;
use crate::sections::emergency::routes::Route;
use crate::sections::switch::Duties;
use crate::sections::tenant::Tenant;

/// A handle that all its copies share. Its lock is held for one tenant at a time, because the
/// thread that carries SIP takes it too.
#[derive(Clone, Default)]
pub struct Roster(Arc<Mutex<Lists>>);

/// Whom a token admits.
pub struct Holder {
    /// `None` for the operator.
    pub tenant: Option<Arc<Tenant>>,
    /// The name of the token; `None` for a tenant's `token_sha256`.
    pub name: Option<String>,
    /// What the holder may do.
    pub role: Role,
}

struct NamedToken {
    office: String,
    name: String,
    role: Role,
}

#[derive(Default)]
struct Lists {
    tenants: HashMap<String, Arc<Tenant>>,
    /// The domains that are not in their first life.
    lives: BTreeMap<String, Life>,
    blocks: Blocks,
    /// The domain of each token's hash.
    tokens: HashMap<String, String>,
    /// The tokens that are objects, by their hashes.
    named_tokens: HashMap<String, NamedToken>,
    /// The hashes of the named tokens of each office.
    hashes: HashMap<String, Vec<String>>,
    mistakes: BTreeMap<String, Vec<Mistake>>,
    /// The offices whose emergency numbers all have a route.
    routed: HashSet<String>,
    /// A missing route of each other office.
    unrouted: BTreeMap<String, Route>,
    /// The tenants whose emergency calls depend on the shared trunks.
    without_route: BTreeSet<String>,
    /// The emergency calls of the offices that await a call-back.
    emergency_calls: BTreeMap<String, Arc<[EmergencyCall]>>,
    refuses_tokens: bool,
    /// The offices that were put in force since [`Roster::take_duties`].
    duties: BTreeMap<String, Duties>,
    /// A sentence for each tenant whose share of the storage was short at the last sweep.
    short_shares: Vec<String>,
}

impl Roster {
    fn lists(&self) -> MutexGuard<'_, Lists> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces what is known of a domain. Says whether it is new, gone, or has other numbers.
    pub(super) fn set(&self, domain: &str, life: Life, tenant: Option<Tenant>) -> bool {
        let mut lists = self.lists();
        let old = lists.tenants.remove(domain);
        let before = old.as_ref().map(|it| &it.numbers[..]);
        let after = tenant.as_ref().map(|it| &it.numbers[..]);
        let has_changed = before != after;
        lists.blocks.replace(domain, before.unwrap_or_default(), after.unwrap_or_default());
        if let Some(hash) = old.as_ref().and_then(|it| it.token_sha256.as_ref())
            && lists.tokens.get(hash).is_some_and(|owner| owner == domain)
        {
            lists.tokens.remove(hash);
        }
        if life.number > 0 {
            lists.lives.insert(domain.into(), life);
        }
        if let Some(tenant) = tenant {
            lists.tokens.extend(tenant.token_sha256.clone().map(|hash| (hash, domain.to_owned())));
            lists.tenants.insert(domain.into(), Arc::new(tenant));
        }
        has_changed
    }

    pub(super) fn set_named_tokens(&self, office: &str, tokens: Vec<(String, Token)>) {
        let mut lists = self.lists();
        for hash in lists.hashes.remove(office).unwrap_or_default() {
            if lists.named_tokens.get(&hash).is_some_and(|token| token.office == office) {
                lists.named_tokens.remove(&hash);
            }
        }
        for (name, Token { role, sha256 }) in tokens {
            let Some(hash) = sha256 else { continue };
            lists.hashes.entry(office.into()).or_default().push(hash.0.clone());
            lists.named_tokens.insert(hash.0, NamedToken { office: office.into(), name, role });
        }
    }

    pub(super) fn set_mistakes(&self, tenant: &str, mistakes: Vec<Mistake>) {
        if mistakes.is_empty() {
            self.lists().mistakes.remove(tenant);
        } else {
            self.lists().mistakes.insert(tenant.into(), mistakes);
        }
    }

    pub(super) fn set_duties(&self, tenant: &str, duties: Duties) {
        self.lists().duties.insert(tenant.into(), duties);
    }

    /// What the switches need of each office that may have changed since the last time.
    pub fn take_duties(&self) -> BTreeMap<String, Duties> {
        std::mem::take(&mut self.lists().duties)
    }

    pub(super) fn set_emergency_routes(&self, tenant: &str, routes: Vec<Route>) {
        let mut lists = self.lists();
        lists.routed.remove(tenant);
        lists.unrouted.remove(tenant);
        lists.without_route.remove(tenant);
        if routes.iter().any(|route| route.needs_fallback) {
            lists.without_route.insert(tenant.into());
        }
        let has_numbers = !routes.is_empty();
        if let Some(missing) =
            routes.into_iter().find(|route| route.via.is_empty() || route.is_lost)
        {
            lists.unrouted.insert(tenant.into(), missing);
        } else if has_numbers {
            lists.routed.insert(tenant.into());
        }
    }

    pub(super) fn tenants_without_route(&self) -> BTreeSet<String> {
        self.lists().without_route.clone()
    }

    pub(super) fn set_emergency_calls(&self, tenant: &str, calls: Arc<[EmergencyCall]>) {
        if calls.is_empty() {
            self.lists().emergency_calls.remove(tenant);
        } else {
            self.lists().emergency_calls.insert(tenant.into(), calls);
        }
    }

    /// The emergency calls that await a call-back, office by office.
    pub fn emergency_calls(&self) -> Vec<Arc<[EmergencyCall]>> {
        self.lists().emergency_calls.values().cloned().collect()
    }

    /// Counts the offices in force that reach the emergency service, and names `max` of the others.
    pub fn emergency_routes(&self, max: usize) -> EmergencyRoutes {
        let lists = self.lists();
        let (lost, others): (Vec<_>, Vec<_>) = lists.unrouted.values().partition(|it| it.is_lost);
        EmergencyRoutes {
            offices: (lists.routed.len() + lists.unrouted.len()) as u64,
            routed: lists.routed.len() as u64,
            lost: lost.len() as u64,
            fails: lost.iter().any(|route| route.fails_drill),
            missing: lost.into_iter().chain(others).take(max).map(Route::sentence).collect(),
        }
    }

    /// Without its directory, a process cannot know whether a token of the file still counts.
    pub fn refuse_tokens(&self) {
        self.lists().refuses_tokens = true;
    }

    /// The first mistakes of the objects that are in force.
    pub fn mistakes(&self, max: usize) -> Vec<String> {
        self.lists().mistakes.values().flatten().take(max).map(Mistake::to_string).collect()
    }

    /// Keeps what a sweep of the storage has found, for the warning.
    pub fn set_short_shares(&self, sentences: Vec<String>) {
        self.lists().short_shares = sentences;
    }

    /// The first sentences about tenants whose share of the storage is short.
    pub fn short_shares(&self, max: usize) -> Vec<String> {
        self.lists().short_shares.iter().take(max).cloned().collect()
    }

    /// The tenant with this domain, if it is an object.
    pub fn tenant(&self, domain: &str) -> Option<Arc<Tenant>> {
        self.lists().tenants.get(domain).cloned()
    }

    /// The present life of a domain, also of a tenant of the file.
    pub fn life(&self, domain: &str) -> Life {
        self.lists().lives.get(domain).copied().unwrap_or_default()
    }

    /// The domains that are not in their first life.
    pub fn later_lives(&self) -> BTreeMap<String, Life> {
        self.lists().lives.clone()
    }

    pub(crate) fn owner(&self, number: &str) -> Option<String> {
        self.lists().blocks.owner(number).map(Into::into)
    }
}

/// A roster is no part of what a file says, so it makes no difference between two files.
impl PartialEq for Roster {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Roster {}

impl fmt::Debug for Roster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Roster")
    }
}

impl Resolved {
    /// Why this process can keep no objects, in the form of a remedy.
    pub fn why_no_objects(&self) -> Option<&'static str> {
        if self.member.is_none() && !self.stands_alone() {
            Some("sites with files of their own share no objects: change the files")
        } else if self.users.is_none() || self.registrar.is_none() {
            Some("objects need [users], and [registrar] with a domain of your own")
        } else if self.admin.is_none() {
            Some("objects are changed through the admin API: add [admin], and restart the process")
        } else {
            None
        }
    }

    /// The holder of the token with this hash. An object counts in place of the file's entry.
    pub fn holder_of_token(&self, hash: &str) -> Option<Holder> {
        let lists = self.roster.lists();
        if lists.refuses_tokens {
            return None;
        }
        let mut holder = Holder { tenant: None, name: None, role: Role::Administer };
        let domain = if let Some(token) = lists.named_tokens.get(hash) {
            holder.name = Some(token.name.clone());
            holder.role = token.role;
            &token.office
        } else if let Some(domain) = lists.tokens.get(hash) {
            domain
        } else {
            let filed = self.tenant.iter().find(|it| it.token_sha256.as_deref() == Some(hash))?;
            if lists.tenants.contains_key(&filed.domain) {
                return None;
            }
            &filed.domain
        };
        if domain != OPERATOR {
            let filed =
                || self.tenant.iter().find(|it| it.domain == *domain).cloned().map(Arc::new);
            holder.tenant = Some(lists.tenants.get(domain).cloned().or_else(filed)?);
        }
        Some(holder)
    }
}
