//! `[[tenant]]`: one customer. It comes to an [`Office`](crate::Office), which is checked and used
//! like the operator's.

pub(crate) mod check;

use admission::Serves;
use applications::conference::Room;
use applications::menu::Menus;
use serde::Deserialize;

use super::b2bua::B2bua;
use super::ring::Ring;
use super::{menu, ring_group};
use crate::Resolved;

/// `[[tenant]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Tenant {
    /// The domain of its users, and its name everywhere.
    pub domain: String,
    /// What lists and the console call the customer.
    pub display_name: Option<String>,
    /// Its public numbers, or their prefixes. Its users can have only these, and nobody else can.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// What a trunk shows for users without a number, unless a trunk of its own has a `number`.
    /// Default: the lowest number of the first entry of `numbers`.
    pub number: Option<String>,
    /// New calls from and to the tenant get 403; only emergency calls and their call-backs pass.
    /// Calls in progress go on, phones stay registered, and no data is removed.
    #[serde(default)]
    pub suspended: bool,
    /// Says how its users dial, and which emergency numbers they have. Another country than yours
    /// needs its own `home_prefixes`. Default: `country`.
    pub country: Option<String>,
    /// Such as `"030"`. It is put before a local number of 7 digits or more that a phone dials.
    pub area_code: Option<String>,
    /// The time zone of its menus that name none.
    pub time_zone: Option<String>,
    /// Its share of the storage. Beyond it, its mailboxes are full and no prompt can be uploaded.
    pub storage_bytes_max: Option<u64>,
    /// Its voicemail and recordings are deleted after so many days. Default: `storage.keep_days`.
    pub keep_days: Option<std::num::NonZeroU16>,
    /// All its conversations are recorded, but for emergency calls and conferences.
    #[serde(default)]
    pub(crate) record: bool,
    /// Its calls at once: in, out and inside together. More get 403; emergency calls pass.
    pub calls_max: Option<u32>,
    /// Its calls that begin within a minute.
    pub calls_per_minute: Option<u32>,
    /// The minutes of all its outside calls within 24 hours. Then those calls end, and new ones
    /// get 403; emergency calls pass.
    pub outside_minutes_per_day: Option<u32>,
    /// Its token adds no user beyond so many.
    #[serde(default = "users_max")]
    pub users_max: usize,
    /// The hash of its admin token.
    pub token_sha256: Option<String>,
    /// The prefixes that each of its users may dial. Your bars hold beside them.
    /// Default: `users.home_prefixes`.
    pub(super) home_prefixes: Option<Vec<String>>,
    /// Its emergency numbers. Default: `admission.emergency`.
    pub(super) emergency: Option<Vec<String>>,
    /// The service that is told of its emergency calls. Default: `admission.emergency_notify`.
    pub(super) emergency_notify: Option<String>,
    /// The places of its users, with the keys of `[[admission.location]]`.
    #[serde(default)]
    pub(super) location: Vec<super::emergency::location::Location>,
    /// The tenant's routes, with the keys of `[b2bua]`. Emergency calls take them too. Default:
    /// yours with `follows_routes`; else only emergency calls leave, by the shared trunks.
    pub b2bua: Option<B2bua>,
    /// Without `b2bua` and a default route, it uses your routes over the shared trunks.
    /// `tenants add` and the API's `propose` set this.
    #[serde(default)]
    pub(crate) follows_routes: bool,
    /// `ring_s`, `last` and `push`, as in `[ring]`. Default: their defaults, and your `push`.
    pub(super) ring: Option<Ring>,
    /// Its music on hold, or `""` for none. Default: `media.music`.
    pub(super) music: Option<String>,
    /// The language of its voicemail and queues. Default: `media.language`.
    pub(crate) language: Option<String>,
    /// Its voice menus (IVR), with the keys of `[[menu]]`.
    #[serde(default)]
    pub(crate) menu: Vec<menu::Section>,
    /// Its ring groups, with the keys of `[[ring_group]]`.
    #[serde(default)]
    pub(crate) ring_group: Vec<ring_group::Section>,
    /// Its rooms, with the keys of `[[conference]]`. The admin API names one `NUMBER@DOMAIN`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::Room>"))]
    pub(crate) conference: Vec<Room>,
    /// Its queues, with the keys of `[[call_queue]]`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::CallQueue>"))]
    pub(crate) call_queue: Vec<applications::queue::Queue>,
    /// Its parking lots, with the keys of `[[parking]]`.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::ParkingLot>"))]
    pub(crate) parking: Vec<applications::parking::Lot>,
    #[serde(skip)]
    pub(super) menus: Option<Menus>,
}

fn users_max() -> usize {
    1_000
}

/// What the keys `tenant` and `shared` of a trunk or a peer say.
pub(super) fn serves(tenant: Option<&str>, is_shared: bool) -> Serves {
    match tenant {
        Some(domain) => Serves::Tenant(domain.to_ascii_lowercase()),
        None if is_shared => Serves::All,
        None => Serves::Operator,
    }
}

impl Tenant {
    /// The caller ID of the users who have no number. An emergency service needs one to locate
    /// the caller and to call back.
    pub(crate) fn shown_number(&self) -> Option<String> {
        let lowest = || self.numbers.first().map(|block| telephone::lowest_number_of(block));
        self.number.clone().or_else(lowest)
    }

    /// The numbers of its rooms, queues, groups and menus, each behind the key that names it.
    pub(super) fn internal_numbers(&self) -> impl Iterator<Item = (&'static str, &String)> {
        super::admission::numbers_of_office(
            &self.conference,
            &self.call_queue,
            &self.ring_group,
            &self.menu,
            &self.parking,
        )
    }

    /// How its users dial, where the operator's dial by `usual`.
    pub(crate) fn plan(&self, usual: telephone::Plan) -> telephone::Plan {
        self.country.as_deref().and_then(telephone::Plan::of).unwrap_or(usual)
    }

    pub(super) fn is_abroad(&self, home: Option<&String>) -> bool {
        self.country.as_ref().is_some_and(|own| home.is_none_or(|it| !it.eq_ignore_ascii_case(own)))
    }
}

impl Resolved {
    /// The routes of the operator and of each tenant.
    pub fn routing_tables(&self) -> impl Iterator<Item = &B2bua> {
        self.b2bua.iter().chain(self.tenant.iter().flat_map(|it| &it.b2bua))
    }
}

#[cfg(test)]
mod tests;
