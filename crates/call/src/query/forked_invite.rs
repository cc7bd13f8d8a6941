//! Two calls with one Call-ID and From tag: a proxy in front forked an INVITE to two of our users.
//!
//! Both copies have the From tag, Call-ID and CSeq by which a call is known. §8.2.2.2 of RFC 3261
//! has a user agent refuse "the same request" that reaches it twice, by different paths. Copies
//! that ask for different users are not the same request: the second copy is a call of its own,
//! under a key of its own.

use bytes::BytesMut;
use sip_message::{Method, Request, Uri};
use vocab::TokenSecret;

use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::server_transaction::{ServerTransaction, is_same_origin};
use crate::transaction::ServerKey;

/// Whom a request asks for when that is not who its To names: a hash that tells users apart. 0 for
/// who the To names: most calls need not remember more.
#[must_use]
pub fn asked_for(secret: &TokenSecret, request: &Request) -> u32 {
    let to = request.headers.parsed_to().map(|to| &to.uri);
    if to == Some(&request.uri) {
        return 0;
    }
    let asked = hash(secret, &request.uri);
    if to.is_some_and(|to| hash(secret, to) == asked) { 0 } else { asked }
}

/// Equal for two spellings of one user.
fn hash(secret: &TokenSecret, uri: &Uri) -> u32 {
    let user = uri.decoded_user().unwrap_or_default();
    let mut host = BytesMut::new();
    uri.host().inspect(|it| it.print_into(&mut host));
    host.make_ascii_lowercase();
    let other = if uri.is_sip() { &[][..] } else { uri.as_bytes() };
    let hash = secret.authenticate(&[b"asked for", &user, &host, other]);
    u32::try_from(hash >> 32).unwrap_or_default().max(1)
}

impl Call {
    /// Whether a request has come to this call by its Call-ID and From tag, and belongs to another
    /// one: that of another user, who was asked for by the same request of the same peer.
    #[must_use]
    pub fn is_for_another(&self, request: &Request, setting: &Setting) -> bool {
        let begins_nothing = || request.headers.to_tag().is_ok_and(|tag| tag.is_some());
        if self.local.server_txs.is_empty() || begins_nothing() || request.method == Method::Ack {
            return false;
        }
        let asked = asked_for(&setting.secret, request);
        let key = ServerKey::of(request);
        let is_its = |server_tx: &ServerTransaction| {
            server_tx.asked == asked
                || key.as_ref() == Some(server_tx.key())
                || server_tx.key().cancelled_by(request)
        };
        let mut same = self.local.server_txs.iter().filter(|one| is_same_origin(one, request));
        // None at all: the request begins something, or repeats what was forgotten.
        same.next().is_some_and(|first| !is_its(first) && !same.any(is_its))
    }
}
