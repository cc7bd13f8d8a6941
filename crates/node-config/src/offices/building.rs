//! Builds one office from the file and its objects, and checks it with the checks of the file.

use std::collections::BTreeMap;

use office::dial_plan;
use office::switch::Switches;
use office::token::Token;
use office::{Address, Claim, Kind, Mistake, OPERATOR, Office as Stored};
use serde::de::DeserializeOwned;
use telephone::{Number, Plan};

use super::trunks::Trunks;
use super::{Catalog, Prompt, fields, rights};
use crate::Office;
use crate::check::{Note, notes_of, split_host_port};
use crate::sections::b2bua::{B2bua, Route};
use crate::sections::next_hops::{NextHop, is_hop};
use crate::sections::tenant::Tenant;
use crate::sections::{destinations, menu};

/// A route whose trunk is gone leads here, and no DNS knows that name (RFC 6761 §6.4). Its own
/// name may be that of another tenant's trunk by now.
pub(crate) const NOWHERE: &str = "trunk-is-gone.invalid:5060";

/// An office, ready for an engine.
#[derive(Default)]
pub struct Built<'a> {
    /// `None` if there is no such tenant.
    pub office: Option<Office<'a>>,
    /// What fails the calls that meet it.
    pub mistakes: Vec<Mistake>,
    /// What works, and should be known.
    pub warnings: Vec<Mistake>,
}

struct Builder<'a> {
    stored: &'a Stored,
    mistakes: Vec<Mistake>,
    warnings: Vec<Mistake>,
    /// The names of the routes that are objects. They stand before all others.
    routes: Vec<String>,
    /// The name of the default route, if that is an object.
    default_route: Option<String>,
}

impl Catalog {
    /// The tenant that is an object, without what an earlier claim has taken from it.
    pub(super) fn stored_tenant(
        &self,
        office: &Stored,
        mistakes: &mut Vec<Mistake>,
    ) -> Option<Tenant> {
        let address = Address::new(&office.tenant, Kind::Tenant, "");
        let given = office.get(Kind::Tenant, "")?.fields.clone();
        if self.is_own(&office.tenant) {
            let remedy = "take it out of there, or erase the tenant";
            mistakes.push(Mistake::new(
                &address,
                "",
                "`registrar.domains` has this domain",
                remedy,
            ));
            return None;
        }
        let mut tenant: Tenant = fields::section(office, &address, given, mistakes)?;
        let mut holds = |claim: Claim| {
            let holder = self.claims.earlier(&claim, &office.tenant);
            mistakes.extend(holder.map(|holder| claim.lost_to(holder, &address)));
            holder.is_none()
        };
        tenant.numbers.retain(|prefix| holds(Claim::numbers(prefix)));
        tenant.token_sha256.take_if(|hash| !holds(Claim::token(hash)));
        tenant.number.take_if(|shown| !tenant.numbers.iter().any(|it| shown.starts_with(it)));
        Some(tenant)
    }

    /// The named tokens of an office that count, each behind its name.
    pub(super) fn tokens_of(
        &self,
        office: &Stored,
        mistakes: &mut Vec<Mistake>,
    ) -> Vec<(String, Token)> {
        let mut tokens = Vec::new();
        for (name, object) in office.of_kind(Kind::Token) {
            let address = Address::new(&office.tenant, Kind::Token, name);
            if let Some(claim) = object.claims.keys().next()
                && let Some(holder) = self.claims.earlier(claim, &office.tenant)
            {
                mistakes.push(claim.lost_to(holder, &address));
                continue;
            }
            match fields::typed(&address, object.fields.clone()) {
                Ok(token) => tokens.push((name.clone(), token)),
                Err(mistake) => mistakes.push(mistake),
            }
        }
        tokens
    }

    /// `own` are the trunks of the office, and `of_operator` those that it may share.
    pub(super) fn build(
        &self,
        stored: &Stored,
        own: Option<&Trunks>,
        of_operator: Option<&Trunks>,
    ) -> Built<'_> {
        let mut mistakes = own.map(|trunks| trunks.mistakes.clone()).unwrap_or_default();
        let mut is_following = false;
        let mut office = if stored.tenant == OPERATOR {
            self.file.office()
        } else if let Some(mut tenant) = self.tenant_of(stored, &mut mistakes) {
            is_following = self.follow(&mut tenant, stored, of_operator);
            self.file.office_of(tenant)
        } else {
            return Built { mistakes, ..Built::default() };
        };
        let trunks = own.into_iter().chain(of_operator);
        office.stored_trunks = trunks.map(|trunks| trunks.usable.clone()).collect();
        office.awaits_objects = false;
        self.tokens_of(stored, &mut mistakes);
        office.life = stored.life;
        office.emergency_calls = stored.emergency_calls.as_slice().into();
        office.switches = Switches::of(stored, office.domains.first().map_or("", String::as_str));
        office.is_full = self.is_full(&stored.tenant);
        let mut builder = Builder {
            stored,
            mistakes,
            warnings: Vec::new(),
            routes: Vec::new(),
            default_route: None,
        };
        // An office that can have no objects was checked as a whole with the file.
        if !stored.objects.is_empty() || is_following || self.file.why_no_objects().is_none() {
            builder.lay_over(&mut office);
            builder.add_routes(&mut office.b2bua, office.plan);
            builder.check(&mut office);
            builder.warnings.extend(rights::withdraw(&mut office, stored));
        }
        // A flaw of the file alone is for `rehome check`, and is no broken object.
        let names_objects = self.file.open_names.iter().any(|name| name.office == stored.tenant);
        if stored.objects.is_empty() && !names_objects {
            builder.mistakes.clear();
        }
        Built { office: Some(office), mistakes: builder.mistakes, warnings: builder.warnings }
    }

    /// Gives a tenant the operator's routes as its table, if it follows them. Says whether it does.
    fn follow(&self, tenant: &mut Tenant, stored: &Stored, of_operator: Option<&Trunks>) -> bool {
        let has_trunk = |name: &str| {
            self.file.trunk.iter().any(|trunk| trunk.name == name)
                || of_operator
                    .and_then(|trunks| trunks.usable.get(name))
                    .is_some_and(|it| it.shared)
        };
        let routes = self.followed_by(tenant, stored, has_trunk);
        // From here on, the checks see an ordinary tenant with or without routes.
        tenant.follows_routes = false;
        let Some(routes) = routes else { return false };
        if !routes.is_empty() {
            let mut table =
                dial_plan::patch_for(&routes).remove(dial_plan::TABLE).unwrap_or_default();
            if let Some(keys) = table.as_object_mut() {
                keys.retain(|_, value| !value.is_null());
            }
            // A route that cannot be read is a mistake of the operator's office.
            tenant.b2bua = serde_json::from_value(table).ok();
        }
        true
    }

    /// An object counts in place of the file's entry, whose menus, groups, queues and rooms stay.
    fn tenant_of(&self, office: &Stored, mistakes: &mut Vec<Mistake>) -> Option<Tenant> {
        let address = Address::new(&office.tenant, Kind::Tenant, "");
        let section = self.section(&office.tenant);
        let Some(mut tenant) = self.stored_tenant(office, mistakes) else {
            if section.is_none() && !office.objects.is_empty() && mistakes.is_empty() {
                let remedy = "keep the tenant, or remove its objects first";
                mistakes.push(Mistake::new(
                    &address,
                    "",
                    "it has objects, and is no tenant",
                    remedy,
                ));
            }
            return section.cloned();
        };
        if self.file.users.is_none() {
            mistakes.push(Mistake::new(
                &address,
                "",
                "tenants need a place for users",
                "add [users]",
            ));
            return None;
        }
        if let Some(section) = section {
            tenant.menu.clone_from(&section.menu);
            tenant.ring_group.clone_from(&section.ring_group);
            tenant.call_queue.clone_from(&section.call_queue);
            tenant.parking.clone_from(&section.parking);
            tenant.conference.clone_from(&section.conference);
        }
        Some(tenant)
    }
}

impl Builder<'_> {
    fn address(&self, kind: Kind, name: &str) -> Address {
        Address::new(&self.stored.tenant, kind, name)
    }

    fn mistake(&mut self, kind: Kind, name: &str, field: &str, what: String, remedy: &str) {
        self.mistakes.push(Mistake::new(&self.address(kind, name), field, what, remedy));
    }

    /// The objects of a kind that can be read, each behind its name.
    fn sections<T: DeserializeOwned>(&mut self, kind: Kind) -> Vec<(String, T)> {
        let mut all = Vec::new();
        for (name, object) in self.stored.of_kind(kind) {
            let address = self.address(kind, name);
            let read =
                fields::section(self.stored, &address, object.fields.clone(), &mut self.mistakes);
            all.extend(read.map(|section| (name.clone(), section)));
        }
        all
    }

    /// The objects of a kind that can be read.
    fn values<T: DeserializeOwned>(&mut self, kind: Kind) -> Vec<T> {
        self.sections(kind).into_iter().map(|(_, section)| section).collect()
    }

    fn lay_over(&mut self, office: &mut Office<'_>) {
        office.menu.retain(|menu| self.stored.get(Kind::Menu, &menu.name).is_none());
        office.ring_group.retain(|group| self.stored.get(Kind::Group, &group.name).is_none());
        office.call_queue.retain(|queue| self.stored.get(Kind::Queue, &queue.number).is_none());
        office.parking.retain(|lot| self.stored.get(Kind::Parking, &lot.number).is_none());
        office.conference.retain(|room| self.stored.get(Kind::Room, &room.number).is_none());
        for menu in &mut office.menu {
            menu.take_recordings(self.stored);
        }
        office.switch = self.values(Kind::Switch);
        for kind in [Kind::Menu, Kind::Schedule, Kind::Number] {
            for mut menu in self.values::<menu::Section>(kind) {
                menu.kind = kind;
                if let Some(name) = &menu.closed_by
                    && self.stored.get(Kind::Switch, name).is_none()
                    && !office::switch::needs_no_making(name)
                {
                    let what = format!("the switch `{name}` is needed here, and is not there");
                    self.mistake(kind, &menu.name, "closed_by", what, "make it, or name another");
                }
                office.menu.push(menu);
            }
        }
        office.ring_group.append(&mut self.values(Kind::Group));
        office.call_queue.append(&mut self.values(Kind::Queue));
        office.parking.append(&mut self.values(Kind::Parking));
        office.conference.append(&mut self.values(Kind::Room));
    }

    /// Puts the routes that are objects before those of the table.
    fn add_routes(&mut self, table: &mut Option<B2bua>, plan: Plan) {
        let mut readable = BTreeMap::from_iter(self.sections::<Route>(Kind::Route));
        let mut matching = Vec::new();
        for dial_plan::Route { name, fields, .. } in dial_plan::objects(self.stored, plan) {
            let Some(route) = readable.remove(&name) else { continue };
            if !dial_plan::is_default(&fields) {
                matching.push(route);
                self.routes.push(name);
            } else if let Some(first) = &self.default_route {
                let what = format!("both `{first}` and `{name}` are default routes");
                self.mistake(Kind::Route, &name, "", what, "keep one, with both trunks in a list");
            } else {
                let table = table.get_or_insert_default();
                if table.next_hop.is_some() {
                    let what = "it takes all calls of `b2bua.next_hop`, which is never used";
                    self.warnings.push(Mistake::new(
                        &self.address(Kind::Route, &name),
                        "",
                        what,
                        "",
                    ));
                }
                table.set_default(route);
                self.default_route = Some(name);
            }
        }
        if !matching.is_empty() {
            table.get_or_insert_default().routes.splice(..0, matching);
        }
    }

    fn check(&mut self, office: &mut Office<'_>) {
        self.check_hops(office);
        for note in notes_of(|findings| office.check(findings)) {
            let Some((object, field)) = self.place(office, &note) else { continue };
            match note.remedy {
                Some(remedy) => {
                    self.mistakes.push(Mistake::new(&object, &field, note.what, &remedy))
                }
                None => self.warnings.push(Mistake::new(&object, &field, note.what, "")),
            }
        }
        self.check_numbers(office);
        for clash in office.clashes_of_pbxs() {
            self.mistake(Kind::Trunk, &clash.trunk, "blocks", clash.what, clash.remedy);
        }
        for (name, _) in self.stored.of_kind(Kind::Prompt) {
            if Prompt::of(self.stored, name).is_none() {
                let what = "these are not the fields of a prompt".into();
                self.mistake(Kind::Prompt, name, "", what, "upload its sound, which makes it");
            }
        }
    }

    /// The object and the field that a finding is about; `None` if it is about the file.
    fn place(&self, office: &Office<'_>, note: &Note) -> Option<(Address, String)> {
        let path: Vec<_> = note.path.iter().map(String::as_str).collect();
        let at = |index: &str| index.parse::<usize>().ok();
        let (kind, name, field) = match &path[..] {
            ["menu", index, field @ ..] => {
                let menu = office.menu.get(at(index)?)?;
                let renamed = fields::of_silent_menu(menu.kind).get(..1);
                let field = if field == ["otherwise"] { renamed.unwrap_or(field) } else { field };
                (menu.kind, menu.name.as_str(), field)
            }
            ["switch", index, field @ ..] => {
                (Kind::Switch, &*office.switch.get(at(index)?)?.name, field)
            }
            ["ring_group", index, field @ ..] => {
                (Kind::Group, &*office.ring_group.get(at(index)?)?.name, field)
            }
            ["call_queue", index, field @ ..] => {
                (Kind::Queue, &*office.call_queue.get(at(index)?)?.number, field)
            }
            ["parking", index, field @ ..] => {
                (Kind::Parking, &*office.parking.get(at(index)?)?.number, field)
            }
            ["conference", index, field @ ..] => {
                (Kind::Room, &*office.conference.get(at(index)?)?.number, field)
            }
            ["b2bua", "routes", index, field @ ..] if at(index)? < self.routes.len() => {
                (Kind::Route, &*self.routes[at(index)?], field)
            }
            ["b2bua", "routes", ..] => (Kind::Tenant, "", &path[..2]),
            ["b2bua", field @ ..] if self.default_route.is_some() => {
                (Kind::Route, self.default_route.as_deref()?, field)
            }
            ["b2bua", ..] | ["ring", "last"] => (Kind::Tenant, "", &path[..]),
            _ if self.stored.tenant == OPERATOR => return None,
            ["record" | "ring", ..] => (Kind::Tenant, "", &path[..]),
            [_, "home_prefixes" | "emergency" | "music" | "language", ..]
            | ["admission", "location" | "emergency_notify", ..] => (Kind::Tenant, "", &path[1..]),
            ["sip"] => (Kind::Tenant, "", &path[1..]),
            _ => return None,
        };
        Some((self.address(kind, name), field.join(".")))
    }

    /// Takes the trunks that the office lacks out of its routes. Only the file may list hosts:
    /// they need a group of next hops, which is what a trunk is.
    fn check_hops(&mut self, office: &mut Office<'_>) {
        let Some(mut table) = office.b2bua.take() else { return };
        let is_usable = |name: &String| {
            office.trunk(name).is_some()
                || split_host_port(name).is_some()
                || office.file.next_hops.iter().any(|group| group.name == *name)
        };
        let is_table_filed = self.stored.get(Kind::Tenant, "").is_none();
        let mut objects: Vec<_> = self.routes.iter().cloned().map(Some).collect();
        objects.resize(table.routes.len(), None);
        objects.push(self.default_route.clone());
        let hops = table.routes.iter_mut().map(|it| &mut it.next_hop).chain(&mut table.next_hop);
        for (object, hop) in objects.into_iter().zip(hops) {
            if object.is_none() && is_table_filed && hop.texts().iter().all(|text| is_hop(text)) {
                continue;
            }
            let is_trunk = |name: &str| office.trunk(name).is_some();
            let mut lacking = hop.texts().to_vec();
            lacking.retain(|name| !is_trunk(name));
            let is_whole = hop.lists_trunks() && lacking.is_empty();
            if is_whole || matches!(&*hop, NextHop::One(name) if is_usable(name)) {
                continue;
            }
            let what =
                format!("it needs the trunk `{}`, as its own or a shared one", lacking.join(", "));
            let remedy =
                "add, share or keep that trunk, or route to another one or one \"host:port\"";
            match object {
                Some(route) => self.mistake(Kind::Route, &route, "next_hop", what, remedy),
                None => self.mistake(Kind::Tenant, "", "b2bua", what, remedy),
            }
            *hop = hop.with_only(is_trunk).unwrap_or_else(|| NextHop::One(NOWHERE.into()));
        }
        self.mistakes.dedup();
        office.b2bua = Some(table);
    }

    /// Each number of an office has one owner, and none hides an emergency number.
    fn check_numbers(&mut self, office: &Office<'_>) {
        let emergency = office.emergency_numbers();
        let reserved = emergency.listed.into_iter().chain(emergency.reserved);
        let mut owners: BTreeMap<String, String> = BTreeMap::new();
        owners.extend(reserved.map(|it| (it, "the emergency service".into())));
        owners
            .extend(office.file.voicemail.iter().map(|it| (it.number.clone(), "voicemail".into())));
        let mut all = destinations::extensions(office);
        all.sort_by_cached_key(|it| self.stored.get(it.kind, &it.name).is_some());
        for extension in &all {
            let office::destination::Extension { kind, name, numbers, .. } = extension;
            for number in numbers {
                let read = Number::typed(number, office.plan);
                let number = read.map_or_else(|_| number.clone(), |it| it.canonical().into_owned());
                let earlier =
                    owners.insert(number.clone(), format!("the {} `{name}`", kind.word()));
                if self.stored.get(*kind, name).is_none() {
                    continue;
                }
                let lacks_it =
                    |it: &Tenant| !it.numbers.iter().any(|block| number.starts_with(block));
                if let Some(owner) = earlier {
                    let what = format!("{number} is the number of {owner}");
                    self.mistake(*kind, name, "number", what, "give each its own number");
                } else if number.starts_with('+') && office.tenant.as_ref().is_some_and(lacks_it) {
                    let what = format!("{number} is no number of this tenant");
                    self.mistake(
                        *kind,
                        name,
                        "number",
                        what,
                        "the tenant's `numbers` have to include it",
                    );
                }
            }
        }
    }
}
