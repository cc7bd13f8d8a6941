//! Decides which sounds leave the storage, and which tenants have used up their share of it.
//!
//! ```text
//! voicemail/USER@ID/...      a mailbox; ID is the domain with the life of its tenant
//! tenants/ID/prompts/DIGEST  an uploaded prompt
//! recordings/DOMAIN/...      what an application has recorded for a tenant
//! ```
//!
//! Each engine sweeps by itself, so a host that was away erases what it still has. No other key is
//! ever deleted here, apart from old ones below `recordings/`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU16;

use applications::ring::Address;
use applications::voicemail::mailbox;
use node_clients::failure::Failure;
use node_config::offices::{Catalog, Prompt};
use office::life::{self, Life};
use office::{Kind, OPERATOR};

use crate::objects::{Object, Storage};

pub(super) const DAY_MS: u64 = 86_400_000;
/// The storage, or a share of it, is short when this much of it is used.
pub const SHORT_PERCENT: u64 = 80;

/// The rules of all offices.
pub struct Retention {
    tenants: BTreeMap<String, Rules>,
    /// The rules for the operator's own domains.
    usual: Rules,
    /// The keys of the prompts that are in use.
    prompts: BTreeSet<String>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Rules {
    life: Life,
    keep_days: Option<NonZeroU16>,
    bytes_max: Option<u64>,
}

impl Rules {
    fn has_expired(&self, made_ms: Option<u64>, now_ms: u64) -> bool {
        self.keep_days.is_some_and(|days| is_older(made_ms, days.get(), now_ms))
    }

    /// The rules of the present tenant do not hold for a life that was set aside.
    fn verdict(&self, domain: &str, life: u32, has_expired: bool) -> Verdict {
        if life < self.life.erased {
            Verdict::Goes
        } else if life != self.life.number {
            Verdict::Stays
        } else if has_expired {
            Verdict::Goes
        } else {
            Verdict::CountsFor(domain.into())
        }
    }
}

pub(super) fn is_older(made_ms: Option<u64>, days: u16, now_ms: u64) -> bool {
    made_ms.is_some_and(|it| it.saturating_add(u64::from(days) * DAY_MS) < now_ms)
}

/// What a sweep does with an object.
#[derive(PartialEq, Eq)]
pub(super) enum Verdict {
    Goes,
    /// The object is a sound that no prompt of this office has. An undo may still need it.
    Unused(String),
    /// The object stays, and is a part of this domain's share.
    CountsFor(String),
    Stays,
}

/// What a sweep has done and found.
#[derive(Debug, Default)]
pub struct Swept {
    /// How many objects it has deleted.
    pub deleted: u64,
    /// The keys of the sounds that no prompt has, by their offices. The sweep leaves them.
    pub unused_sounds: BTreeMap<String, Vec<String>>,
    /// The owners of the mailboxes among them, whose lamps are outdated.
    pub boxes: Vec<Address>,
    /// The tenants that have used up their share.
    pub full: BTreeSet<String>,
    /// A sentence for each tenant whose share is short or used up, with the fullest share first.
    pub short_shares: Vec<String>,
}

impl Retention {
    /// The rules as they are now; `None` if they leave nothing to do.
    pub fn of(catalog: &Catalog) -> Option<Self> {
        let file = catalog.file();
        let usual = Rules { keep_days: file.storage.as_ref()?.keep_days, ..Rules::default() };
        let in_file: BTreeMap<_, _> = file.tenant.iter().map(|it| (&it.domain, it)).collect();
        let mut tenants = BTreeMap::new();
        for domain in catalog.tenants().into_iter().filter(|domain| !catalog.is_own(domain)) {
            let stored = file.roster.tenant(&domain);
            let tenant = stored.as_deref().or(in_file.get(&domain).copied());
            let rules = Rules {
                life: file.roster.life(&domain),
                // A tenant that has left the file may have had a longer `keep_days` than usual.
                keep_days: tenant.and_then(|it| it.keep_days.or(usual.keep_days)),
                bytes_max: tenant.and_then(|it| it.storage_bytes_max),
            };
            tenants.insert(domain, rules);
        }
        let mut prompts = BTreeSet::new();
        for office in catalog.stored().values() {
            let all = office.of_kind(Kind::Prompt).filter_map(|(name, _)| Prompt::of(office, name));
            prompts.extend(all.map(|prompt| prompt.key(office)));
        }
        let has_rules = tenants.values().chain([&usual]).any(|rules| *rules != Rules::default());
        (has_rules || !catalog.stored().is_empty()).then_some(Self { tenants, usual, prompts })
    }

    fn rules(&self, domain: &str) -> &Rules {
        self.tenants.get(domain).unwrap_or(&self.usual)
    }

    pub(super) fn judge(&self, object: &Object, now_ms: u64) -> Verdict {
        let verdict = match object.key.split('/').collect::<Vec<_>>()[..] {
            ["voicemail", ..] => self.judge_voicemail(object, now_ms),
            ["tenants", id, "prompts", digest] if digest.len() == 64 => {
                self.judge_prompt(id, object, now_ms)
            }
            ["recordings", domain, ..] => Some(self.judge_recording(domain, object, now_ms)),
            _ => None,
        };
        verdict.unwrap_or(Verdict::Stays)
    }

    fn judge_voicemail(&self, object: &Object, now_ms: u64) -> Option<Verdict> {
        let (owner, life, name) = mailbox::owner_of(&object.key)?;
        let rules = self.rules(&owner.domain);
        Some(rules.verdict(&owner.domain, life, rules.has_expired(mailbox::left_ms(name), now_ms)))
    }

    fn judge_prompt(&self, id: &str, object: &Object, now_ms: u64) -> Option<Verdict> {
        let (domain, life) = life::of_id(id)?;
        // A prompt is stored before its object, which may be at another host so far.
        let is_unused =
            !self.prompts.contains(&object.key) && is_older(object.stored_ms, 1, now_ms);
        let is_known = domain == OPERATOR || self.tenants.contains_key(domain);
        let rules = self.rules(domain);
        if is_unused && is_known && life == rules.life.number {
            return Some(Verdict::Unused(domain.into()));
        }
        Some(rules.verdict(domain, life, false))
    }

    fn judge_recording(&self, domain: &str, object: &Object, now_ms: u64) -> Verdict {
        let rules = self.rules(domain);
        match object.stored_ms {
            Some(stored_ms) if stored_ms < rules.life.erased_ms => Verdict::Goes,
            Some(stored_ms) if stored_ms < rules.life.since_ms => Verdict::Stays,
            made_ms => rules.verdict(domain, rules.life.number, rules.has_expired(made_ms, now_ms)),
        }
    }

    /// Goes through the storage once.
    pub async fn sweep(&self, storage: &Storage, now_ms: u64) -> Result<Swept, Failure> {
        let mut swept = Swept::default();
        let mut used: BTreeMap<String, u64> = BTreeMap::new();
        for prefix in ["voicemail/", "tenants/", "recordings/"] {
            let mut after = String::new();
            loop {
                let page = storage.list(prefix, &after).await?;
                for object in &page.objects {
                    match self.judge(object, now_ms) {
                        Verdict::Goes => {
                            storage.delete(&object.key).await?;
                            swept.deleted += 1;
                            swept.boxes.extend(mailbox::owner_of(&object.key).map(|it| it.0));
                        }
                        Verdict::Unused(office) => {
                            swept.unused_sounds.entry(office).or_default().push(object.key.clone());
                        }
                        Verdict::CountsFor(domain) => {
                            *used.entry(domain).or_default() += object.bytes
                        }
                        Verdict::Stays => {}
                    }
                }
                match page.objects.last() {
                    Some(last) if page.has_more => after.clone_from(&last.key),
                    Some(_) | None => break,
                }
                // This may run on the thread that carries SIP.
                tokio::task::yield_now().await;
            }
        }
        swept.boxes.dedup();
        for (domain, rules) in &self.tenants {
            if rules.bytes_max.is_some_and(|max| used.get(domain).copied().unwrap_or(0) >= max) {
                swept.full.insert(domain.clone());
            }
        }
        swept.short_shares = self.short_shares(&used);
        Ok(swept)
    }

    /// See [`Swept::short_shares`]. `used` has the bytes of each domain.
    pub(super) fn short_shares(&self, used: &BTreeMap<String, u64>) -> Vec<String> {
        let mut short = Vec::new();
        for (domain, bytes) in used {
            let Some(bytes_max) = self.rules(domain).bytes_max else { continue };
            // A tenant with a share of 0 is meant to store nothing.
            let Some(percent) = bytes.saturating_mul(100).checked_div(bytes_max) else { continue };
            if percent >= SHORT_PERCENT {
                short.push((percent, domain));
            }
        }
        short.sort_by_key(|(percent, _)| Reverse(*percent));
        short.iter().map(|(percent, domain)| format!("{domain} has used {percent} %")).collect()
    }
}
