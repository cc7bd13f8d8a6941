//! A tenant of the bench, with its token and the objects that make its office large.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::offices::provider::{exchange, exchange_as};

/// Ten tenths come just below the bounds of 2,000 objects and 1,000 users.
const GROUPS_IN_TENTH: u32 = 199;
const USERS_IN_TENTH: u32 = 99;

pub(super) struct Tenant {
    pub(super) admin: SocketAddr,
    pub(super) domain: &'static str,
    pub(super) token: String,
}

impl Tenant {
    /// Gives a token to a tenant that the server has.
    pub(super) fn with_token(admin: SocketAddr, domain: &'static str) -> Result<Self, String> {
        let path = format!("{domain}/tokens/portal");
        let edit = json!({ "verb": "put", "path": path, "fields": { "role": "administer" } });
        let reply = exchange(admin, "POST /v1/batch?generate=true", &batch(&[edit]))?;
        let reply: Value = serde_json::from_str(&reply).map_err(|error| error.to_string())?;
        let token = reply["tokens"][path].as_str().ok_or("the reply has no token")?.to_owned();
        Ok(Self { admin, domain, token })
    }

    pub(super) fn ask(&self, line: &str, body: &[u8]) -> Result<String, String> {
        exchange_as(&self.token, self.admin, line, body)
    }

    /// Adds so many tenths of the largest office.
    pub(super) fn fill(&self, tenths: u32, numbers_of_group: u32) -> Result<(), String> {
        for tenth in 0..tenths {
            let mut edits = Vec::new();
            for group in tenth * GROUPS_IN_TENTH..(tenth + 1) * GROUPS_IN_TENTH {
                let first = 3_000_000 + group * numbers_of_group;
                let numbers: Vec<_> =
                    (first..first + numbers_of_group).map(|number| number.to_string()).collect();
                let fields = json!({ "members": ["20"], "number": numbers });
                edits.push(self.edit("put", &format!("groups/g{group}"), &fields));
            }
            for user in tenth * USERS_IN_TENTH..(tenth + 1) * USERS_IN_TENTH {
                edits.push(self.edit(
                    "put",
                    &format!("users/u{user}"),
                    &json!({ "password": "secret" }),
                ));
            }
            exchange(self.admin, "POST /v1/batch", &batch(&edits))?;
        }
        Ok(())
    }

    /// A batch with as many edits as one may have, for the largest office.
    pub(super) fn full_batch(&self, ring_s: u32) -> Vec<u8> {
        let fields = json!({ "ring_s": ring_s });
        let edits =
            (0..1_000).map(|group| self.edit("patch", &format!("groups/g{group}"), &fields));
        batch(&Vec::from_iter(edits))
    }

    fn edit(&self, verb: &str, path: &str, fields: &Value) -> Value {
        json!({ "verb": verb, "path": format!("{}/{path}", self.domain), "fields": fields })
    }
}

fn batch(edits: &[Value]) -> Vec<u8> {
    json!({ "edits": edits }).to_string().into_bytes()
}
