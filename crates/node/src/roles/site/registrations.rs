//! The registrations that this process holds: listed for the admin API, and restored at a start.

use std::panic::{AssertUnwindSafe, catch_unwind};

use admin_api::{OfficePhone, OfficePhones, RegisteredPhone, RegistrationsReply};
use applications::registrar::Registrar;
use call::Call;
use call::registrations::{Registered, listed};
use node_stores::registration_file::RegistrationFile;
use sip_message::Uri;
use tier_protocol::Record;
use vocab::{CallKey, Instant};

use super::Site;
use crate::admin::{Answer, Body};

impl Site {
    /// Hands the records of the file to the replica. They wake like calls that have come home.
    pub(crate) fn restore(&mut self, (file, records): (RegistrationFile, Vec<Record>)) {
        if let Some(engine) = self.host.engine_mut() {
            engine.keep_file = Some(file);
        }
        self.host.restore(records);
    }

    /// The phones of these users. The copies of another site's records count too.
    pub(super) fn phones_of(&self, now: Instant, users: &[String]) -> Answer {
        let Ok(tier) = self.tier() else { return Body::json(&OfficePhones::default()) };
        let replica = &tier.replica;
        let secret = node_config::cores::secret(&self.config);
        let other_sites = self.config.sites.as_ref().map_or(0, |sites| sites.peer.len());
        let complete = replica.map().partitions.len() <= 1 && other_sites <= 1;
        let mut reply = OfficePhones { complete, ..OfficePhones::default() };
        for user in users {
            let (name, domain) = user.rsplit_once('@').unwrap_or_default();
            // The registrar writes an address of record with its domain first.
            let record = format!("{domain}@{name}");
            let key = secret.call_key(&[b"session", b"registrar", record.as_bytes()]);
            let Some(story) = replica.get(now, key) else { continue };
            if story.summary.is_spilled {
                reply.complete = false;
                continue;
            }
            let before = u128::from_be_bytes(key.0).checked_sub(1);
            let mut records = replica.copy(now, before.map(|it| CallKey(it.to_be_bytes())), 1);
            records.retain(|record| record.header.key == key);
            for phone in records.iter().filter_map(|record| phones(record, now)).flatten() {
                reply.registered.push(OfficePhone {
                    user: user.clone(),
                    agent: phone.agent,
                    transport: phone.transport.unwrap_or_else(|| "udp".into()),
                    address: phone.source.unwrap_or(phone.contact),
                });
            }
        }
        Body::json(&reply)
    }

    /// The phones in the next `limit` records, of whatever kind those are.
    pub(super) fn registrations(
        &self,
        now: Instant,
        cursor: Option<CallKey>,
        limit: usize,
    ) -> Answer {
        let replica = &self.tier()?.replica;
        let page = replica.calls(cursor, limit);
        let in_database = page.iter().filter(|call| call.is_spilled).count();
        let in_memory = page.iter().filter(|call| !call.is_spilled && call.stamp.is_some()).count();
        let records = replica.copy(now, cursor, in_memory);
        let registrar = call::number_of("registrar");
        let records = records.iter().filter(|record| record.header.has_hint_of(registrar));
        Body::json(&RegistrationsReply {
            phones: records.filter_map(|record| phones(record, now)).flatten().collect(),
            next: page.last().filter(|_| page.len() == limit).map(|call| call.key.to_string()),
            now_ms: node_base::clock::wall_time().0,
            in_database: in_database as u64,
            partition: replica.view().partition.0,
            partitions: replica.map().partitions.len().max(1) as u64,
        })
    }
}

fn phones(record: &Record, now: Instant) -> Option<Vec<RegisteredPhone>> {
    let Record { header, crossing, local } = record;
    // No record may end the process that keeps all of them.
    let found = catch_unwind(AssertUnwindSafe(|| {
        let decoded = Call::decode(header.key, header.schema, crossing, local, header.age, now);
        Some(listed(&decoded.ok()?.0, now, &Registrar::default()))
    }));
    let found = found.ok()??;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let user = found.iter().find_map(|registered| {
        let uri = Uri::parse(&registered.phone.user).ok()?;
        Some(format!("{}@{}", text(&uri.user_unescaped()?), uri.host()?.to_string().to_lowercase()))
    });
    let line = |Registered {
                    target, q, phone, source, transport, since_ms, left, edges, ..
                }| RegisteredPhone {
        user: user.clone(),
        contact: target.uri,
        source: source.map(|source| source.to_string()),
        transport: transport.is_stream().then(|| transport.name().into()),
        behind_nat: target.behind_nat,
        path: target.path,
        agent: text(&phone.agent),
        instance: text(&phone.instance),
        q,
        silent: phone.is_silent,
        edges: edges.iter().map(ToString::to_string).collect(),
        since_ms,
        expires_in_s: left.as_secs(),
        site: header.home().0,
        key: header.key.to_string(),
    };
    Some(found.into_iter().map(line).collect())
}
