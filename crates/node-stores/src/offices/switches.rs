//! The changes of switches that come by no request to the admin API.

use node_clients::failure::Failure;
use office::history::Author;
use office::switch::{PERSONAL, Position, Switches, Wish, needs_no_making};
use office::{Address, Base, Cause, Edit, Fields, Kind, OPERATOR, Order, Verb};
use serde_json::Value;

use super::{ChangeError, Offices};

impl From<ChangeError> for Failure {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Closed(why) => Self::Rejected(why),
            ChangeError::Store(why) => Self::Silent(why),
            ChangeError::Refused(refusal) => {
                let why = refusal.mistakes.first().map(ToString::to_string).unwrap_or_default();
                // Another host's change has come in between, and the question is asked again.
                if refusal.cause == Cause::Outdated {
                    Self::Silent(why)
                } else {
                    Self::Rejected(why)
                }
            }
        }
    }
}

impl Offices {
    /// The address of an object that an application has named.
    pub fn named(&self, tenant: Option<&str>, kind: Kind, name: &str) -> Result<Address, Failure> {
        let path = Address::new(tenant.unwrap_or(OPERATOR), kind, name).to_string();
        match Address::parse(&path) {
            Some(address) if self.has(&address.tenant) => Ok(self.canonical(address)),
            Some(_) | None => Err(Failure::Rejected(format!("there can be no object {path}"))),
        }
    }

    /// Answers a question to [`interface::SWITCHES`].
    pub fn fulfil(&mut self, wish: &Wish, asker: &Author) -> Result<Position, Failure> {
        let address = self.named(wish.tenant.as_deref(), Kind::Switch, &wish.switch)?;
        let store = super::writable(&self.catalog, self.store.as_ref())?;
        let order = store.read(|log| wish.order(log, &address, asker)).map_err(Failure::Silent)?;
        match order {
            Some(order) => drop(self.change(&order, false)?),
            None => self.catch_up().map_err(Failure::Silent)?,
        }
        match self.catalog.office(&address.tenant).get(Kind::Switch, &address.name) {
            Some(object) => Ok(Position::of(object)),
            None if needs_no_making(&address.name) => Ok(Position::default()),
            None => Err(Failure::Rejected(format!("there is no switch {address}"))),
        }
    }

    /// Turns off the switches of an office whose time is over.
    pub fn expire_switches(&mut self, tenant: &str, now_ms: u64) -> Result<(), Failure> {
        let off = Fields::from_iter([
            ("on".into(), Value::Bool(false)),
            ("until_ms".into(), Value::Null),
        ]);
        let mut orders = Vec::new();
        for (name, object) in self.catalog.office(tenant).of_kind(Kind::Switch) {
            let Some(at_ms) = Position::of(object).until_ms.filter(|it| *it <= now_ms) else {
                continue;
            };
            let edit = Edit {
                address: Address::new(tenant, Kind::Switch, name),
                verb: Verb::Patch(off.clone()),
                base: Base::Version(object.version.clone()),
            };
            // With this time all hosts write the same entry, even one that was away for long.
            let author = Author { by: "its `until_ms`".into(), at_ms };
            orders.push(Order { edits: vec![edit], author, ..Order::default() });
        }
        for order in orders {
            self.change(&order, false)?;
        }
        Ok(())
    }

    /// Removes the switches of a user, or the next user of that name would get them.
    pub fn forget_switches(&mut self, user: &str, removed_ms: u64) -> Result<(), Failure> {
        let Some((name, domain)) = user.rsplit_once('@') else { return Ok(()) };
        let tenant = self.canonical(Address::new(domain, Kind::Switch, "")).tenant;
        // A tenant that has left the file by a slip gets its users back.
        if !self.has(&tenant) {
            return Ok(());
        }
        let first = self.canonical(Address::new(&tenant, Kind::User, "")).tenant;
        let names = Switches { domain: first, ..Switches::default() };
        let uri = format!("sip:{}", interface::user_resource(name, domain));
        let mut edits = Vec::new();
        for switch in PERSONAL.iter().filter_map(|feature| names.name_of(*feature, &uri)) {
            if let Some(object) = self.catalog.office(&tenant).get(Kind::Switch, &switch)
                && object.changed_ms <= removed_ms
            {
                let address = Address::new(&tenant, Kind::Switch, &switch);
                edits.push(Edit { address, verb: Verb::Delete, base: Base::Any });
            }
        }
        if !edits.is_empty() {
            let author = Author { by: "the removal of its user".into(), at_ms: removed_ms };
            self.change(&Order { edits, author, ..Order::default() }, false)?;
        }
        Ok(())
    }
}
