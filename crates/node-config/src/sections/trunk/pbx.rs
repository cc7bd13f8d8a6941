//! The trunks that lead to a customer's PBX, and the peers whose callers are checked (decision 62).

use admission::{Name, Pbx, Serves};
use telephone::{Number, Plan};

use super::Trunk;
use crate::Office;
use crate::check::Findings;
use crate::sections::admission::internal_numbers;

/// Each call of a PBX is compared with all its blocks.
const BLOCKS_MAX: usize = 1_000;
/// The remedy for a number that a PBX and something else would have.
pub const ONE_OWNER: &str = "give each number one owner: choose another, or narrow the `blocks`";

/// What is wrong with the `blocks` of a PBX among the other numbers of its tenant.
pub(crate) struct Clash {
    pub(crate) trunk: String,
    pub(crate) what: String,
    pub(crate) remedy: &'static str,
}

impl Trunk {
    /// Whether it leads to a customer's PBX, and not to a carrier.
    pub fn is_pbx(&self) -> bool {
        !self.blocks.is_empty()
    }

    /// Writes the numbers of a PBX with `+`. [`check`] tells of those that cannot be read.
    pub(crate) fn read_blocks(&mut self, plan: Plan) {
        if !self.is_pbx() {
            return;
        }
        for text in self.blocks.iter_mut().chain(&mut self.number) {
            if let Ok(number) = Number::typed(text, plan) {
                *text = number.canonical().into_owned();
            }
        }
    }
}

impl Office<'_> {
    fn pbx_trunks(&self) -> impl Iterator<Item = &Trunk> {
        let stored = self.stored_trunks.iter().flat_map(|all| all.values().map(|trunk| &**trunk));
        let own = self.tenant_domain().map(|domain| Serves::Tenant(domain.into()));
        let all = self.file.trunk.iter().chain(stored);
        all.filter(move |trunk| trunk.is_pbx() && Some(trunk.serves()) == own)
    }

    fn has_block(&self, block: &str) -> bool {
        self.tenant.iter().flat_map(|tenant| &tenant.numbers).any(|own| block.starts_with(own))
    }

    /// The PBXs of the office, without the numbers that its tenant has lost in a merge.
    pub(crate) fn pbxs(&self) -> Vec<Pbx> {
        let domain = self.tenant_domain().unwrap_or_default();
        let pbxs = self.pbx_trunks().map(|trunk| Pbx {
            name: trunk.name.clone(),
            blocks: trunk.blocks.iter().filter(|block| self.has_block(block)).cloned().collect(),
            number: trunk.number.clone().filter(|number| self.has_block(number)),
            user: trunk.registers_as.clone().map(|name| Name { name, domain: domain.into() }),
            format: trunk.format.map(Into::into),
        });
        pbxs.collect()
    }

    /// The name of the PBX that owns a number, in any spelling.
    pub fn pbx_with(&self, number: &str) -> Option<&str> {
        let number = Number::typed(number, self.plan).ok()?.canonical().into_owned();
        let owns = |trunk: &&Trunk| trunk.blocks.iter().any(|block| number.starts_with(block));
        self.pbx_trunks().find(owns).map(|trunk| trunk.name.as_str())
    }

    /// The blocks that are not the tenant's, or have a second owner.
    pub(crate) fn clashes_of_pbxs(&self) -> Vec<Clash> {
        let mut clashes = Vec::new();
        let mut clash = |trunk: &str, what, remedy| {
            clashes.push(Clash { trunk: trunk.into(), what, remedy });
        };
        let mut given = admission::Blocks::default();
        let mut users = Vec::new();
        for trunk in self.pbx_trunks() {
            for block in &trunk.blocks {
                if !self.has_block(block) {
                    let what = format!("{block} is no number of this tenant");
                    clash(&trunk.name, what, "the tenant's `numbers` have to include it");
                } else if let Err(other) = given.give(block, &trunk.name) {
                    let what = format!("{block} overlaps with numbers of the PBX `{other}`");
                    clash(&trunk.name, what, ONE_OWNER);
                }
            }
            let Some(user) = &trunk.registers_as else { continue };
            if users.contains(&user) {
                let what = format!("another PBX registers as `{user}`");
                clash(&trunk.name, what, "give each PBX a user of its own");
            }
            users.push(user);
        }
        if given == admission::Blocks::default() {
            return clashes;
        }
        let listed = self.file.user.iter().flat_map(|user| user.numbers.iter().chain([&user.name]));
        for (key, number) in internal_numbers(self).chain(listed.map(|number| ("user", number))) {
            if let Some(trunk) = self.pbx_with(number) {
                clash(trunk, format!("both this PBX and a `{key}` have {number}"), ONE_OWNER);
            }
        }
        clashes
    }
}

/// Tells of the clashes in an office of the file.
pub(crate) fn check_in_file(office: &Office<'_>, findings: &mut Findings<'_>) {
    for Clash { trunk, what, remedy } in office.clashes_of_pbxs() {
        let index = office.file.trunk.iter().position(|it| it.name == trunk).unwrap_or_default();
        findings.mistake(&["trunk", &index.to_string(), "blocks"], what, remedy);
    }
}

/// Checks the keys of one trunk that concern a PBX.
pub(super) fn check<'a>(trunk: &Trunk, wrong: &mut impl FnMut(&'a str, String, &'a str)) {
    if !trunk.is_pbx() {
        if trunk.registers_as.is_some() {
            let remedy = "add its `blocks`; an account at a carrier has `register = true`";
            wrong("registers_as", "only a customer's PBX registers here".into(), remedy);
        }
        return;
    }
    if trunk.tenant.is_none() {
        wrong("blocks", "a PBX needs a tenant that pays for it".into(), "give it to a tenant");
    }
    if trunk.blocks.len() > BLOCKS_MAX {
        let what = format!("a PBX has at most {BLOCKS_MAX} blocks");
        wrong("blocks", what, "write the prefix that its numbers have in common");
    }
    for block in trunk.blocks.iter().filter(|it| !it.starts_with('+') || !super::is_number(it)) {
        let remedy = "write it like \"+4930123\", which includes all that begin so";
        wrong("blocks", format!("{block:?} is no public number"), remedy);
    }
    let number = trunk.number.as_deref().unwrap_or_default();
    if !trunk.blocks.iter().any(|block| number.starts_with(block)) {
        let remedy = "set `number` to the main number, which is shown in place of a foreign one";
        wrong("number", "a PBX needs a `number` within its `blocks`".into(), remedy);
    }
    let of_carriers = [
        ("register", trunk.register),
        ("numbers", !trunk.numbers.is_empty()),
        ("caller", trunk.caller != call::trunk::CallerProfile::default()),
    ];
    for (key, _) in of_carriers.into_iter().filter(|(_, is_given)| *is_given) {
        let remedy = "remove it; a PBX that registers here has `registers_as`";
        wrong(key, format!("`{key}` is for carriers, and this trunk has `blocks`"), remedy);
    }
    if let Some(user) = &trunk.registers_as {
        check_registered(trunk, user, wrong);
    }
}

fn check_registered<'a>(
    trunk: &Trunk,
    user: &str,
    wrong: &mut impl FnMut(&'a str, String, &'a str),
) {
    if !crate::sections::users::account::is_name(user) {
        let remedy = "write the name of a user of the tenant, without the domain";
        wrong("registers_as", format!("{user:?} is no name of a user"), remedy);
    }
    let unused = [
        ("domain", !trunk.domain.is_empty()),
        ("to", trunk.to.is_some()),
        ("from", !trunk.from.is_empty()),
        ("transport", trunk.transport.is_some()),
        ("user", trunk.user.is_some()),
        ("called", trunk.called != super::Called::default()),
        ("prefix", trunk.prefix.is_some()),
        ("move_on", trunk.move_on.is_some()),
        ("relay", trunk.relay.is_some()),
        ("profile", trunk.profile.is_some()),
        ("channels", trunk.channels.is_some()),
        ("calls_per_s", trunk.calls_per_s.is_some()),
        ("headers", !trunk.headers.is_empty()),
        ("drop_headers", !trunk.drop_headers.is_empty()),
        ("dial", trunk.dial.is_some()),
        ("calls_max", trunk.calls_max.is_some()),
        ("calls_per_minute", trunk.calls_per_minute.is_some()),
    ];
    for (key, _) in unused.into_iter().filter(|(_, is_given)| *is_given) {
        let remedy = "remove it: the address, password, `dial` and bounds are those of its user";
        wrong(key, format!("a PBX that registers has no `{key}`"), remedy);
    }
}
