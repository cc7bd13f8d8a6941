//! The trunks that a route offers to a call (decision 59). The container tries them one by one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use servlet::NextHop;
use servlet::container::{ListedTrunk, TrunkChoice};
use sip_message::{Host, Uri};
use telephone::Number;

use super::{Config, Match, TrunkDomains};

/// An emergency call tries at most so many trunks beside those of its route.
const SPARE_MAX: usize = 16;

/// The trunks of a route that has a choice.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrunkList {
    /// The trunks that count unless the table or the service names others.
    pub trunks: Vec<ListedTrunk>,
    /// The trunks by the prefix of the number.
    pub table: Option<Arc<PrefixTable>>,
    /// The service that is asked for each call.
    pub service: Option<String>,
}

/// Lists of trunks by prefix. The longest prefix of a number counts.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct PrefixTable {
    lists: BTreeMap<String, Arc<[ListedTrunk]>>,
    trunks: BTreeSet<String>,
}

impl PrefixTable {
    /// Adds a prefix that begins with `+`. Returns the list that this prefix had before.
    pub fn insert(
        &mut self,
        prefix: String,
        list: Arc<[ListedTrunk]>,
    ) -> Option<Arc<[ListedTrunk]>> {
        for trunk in list.iter() {
            if !self.trunks.contains(&trunk.name) {
                self.trunks.insert(trunk.name.clone());
            }
        }
        self.lists.insert(prefix, list)
    }

    /// The list of the longest prefix of a number that begins with `+`.
    #[must_use]
    pub fn find(&self, number: &str) -> Option<&[ListedTrunk]> {
        let mut prefixes = (1..=number.len()).rev().filter_map(|length| number.get(..length));
        prefixes.find_map(|prefix| self.lists.get(prefix)).map(Arc::as_ref)
    }

    /// The names of all trunks in the table.
    #[must_use]
    pub fn trunks(&self) -> &BTreeSet<String> {
        &self.trunks
    }
}

impl fmt::Debug for PrefixTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PrefixTable of {} prefixes", self.lists.len())
    }
}

/// Makes an emergency call try the trunks of its own country first. The others stay, because a
/// carrier may serve several countries.
pub fn put_foreign_trunks_last(choice: &mut TrunkChoice, is_abroad: impl Fn(&str) -> bool) {
    let mut names = choice.listed.iter().map(|trunk| &trunk.name).chain(&choice.spare);
    if names.all(|name| is_abroad(name)) {
        return;
    }
    let foreign = choice.listed.extract_if(.., |trunk| is_abroad(&trunk.name));
    let mut spare: Vec<String> = foreign.map(|trunk| trunk.name).collect();
    spare.append(&mut choice.spare);
    spare.sort_by_key(|name| is_abroad(name));
    choice.spare = spare;
}

impl Config {
    /// The choice of an ordinary call on the route at `place`; `None` if that has one next hop.
    pub(super) fn choice(
        &self,
        place: usize,
        called: &Uri,
        trunks: &dyn TrunkDomains,
    ) -> Option<TrunkChoice> {
        let list = self.lists.get(&place)?;
        let number = Number::in_uri(called, self.plan).map(|it| it.canonical().into_owned());
        let usable = |all: &[ListedTrunk]| -> Vec<ListedTrunk> {
            all.iter().filter(|it| trunks.domain_of(&it.name).is_some()).cloned().collect()
        };
        let of_table = list.table.as_ref().and_then(|table| table.find(number.as_ref()?));
        let mut listed = usable(of_table.unwrap_or_default());
        if listed.is_empty() {
            listed = usable(&list.trunks);
        }
        let ask = list.service.clone().zip(number);
        Some(TrunkChoice { listed, ask, ..TrunkChoice::default() })
    }

    /// The choice of an emergency call on the route at `place`: the trunks of that route, then
    /// those of the default route and of all other routes for numbers. It asks no service.
    pub fn emergency_choice(&self, place: usize, may_carry: impl Fn(&str) -> bool) -> TrunkChoice {
        let mut listed = self.names_at(place);
        listed.retain(|trunk| may_carry(&trunk.name));
        let default = self.routes.len();
        let is_for_numbers = |at: &usize| matches!(self.routes[*at].when, Match::UserPrefix(_));
        let places = [default].into_iter().chain((0..default).filter(is_for_numbers));
        let of_routes = places.flat_map(|at| self.names_at(at)).map(|trunk| trunk.name);
        let tables = self.lists.values().filter_map(|list| list.table.as_ref());
        let mut spare = Vec::new();
        for name in of_routes.chain(tables.flat_map(|table| table.trunks()).cloned()) {
            let is_new = !spare.contains(&name) && listed.iter().all(|trunk| trunk.name != name);
            if is_new && spare.len() < SPARE_MAX && may_carry(&name) {
                spare.push(name);
            }
        }
        TrunkChoice { listed, spare, ask: None, is_emergency: true }
    }

    /// The next hop of the route at `place`. The default one is behind the last route.
    pub(super) fn next_hop_at(&self, place: usize) -> Option<&NextHop> {
        self.routes.get(place).map(|route| &route.next_hop).or(self.default_next_hop.as_ref())
    }

    /// The names that the route at `place` leads to. A single name may be that of a host or group.
    fn names_at(&self, place: usize) -> Vec<ListedTrunk> {
        if let Some(list) = self.lists.get(&place) {
            return list.trunks.clone();
        }
        let Some(NextHop::Host { host: Host::Name(name), .. }) = self.next_hop_at(place) else {
            return Vec::new();
        };
        vec![ListedTrunk { name: String::from_utf8_lossy(name).into(), weight: None }]
    }
}
