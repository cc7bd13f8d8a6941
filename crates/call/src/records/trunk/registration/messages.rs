//! The REGISTER and the ping of a trunk, and what a 2xx grants (RFC 3261 §10.2, RFC 6140 §5.1).

use sip_message::{CSeq, HeaderName, Method, NameAddr, Request, Response, Uri};

use super::Registrant;
use crate::message::fields::MAX_FORWARDS;
use crate::query::Known;

/// The parameter of our Contact that names the trunk. Calls from the carrier bring it back.
const LINE: &str = "line";

impl Registrant<'_> {
    fn request(&self, known: Known<'_>, method: Method, branch: u16, id: u64) -> Request {
        let account = &self.trunk.account;
        let domain = account.host().map(|host| Uri::sip(None, host.clone(), account.port()));
        let mut request = Request::new(method.clone(), domain.unwrap_or(account.clone()));
        let headers = &mut request.headers;
        headers.push(HeaderName::Via, [&known.via(branch)[..], b";rport"].concat());
        headers.push(HeaderName::MaxForwards, MAX_FORWARDS.to_string());
        headers.push(HeaderName::From, format!("<{account}>;tag={:x}", id >> 32));
        headers.push(HeaderName::To, format!("<{account}>"));
        headers.push(HeaderName::CallId, format!("{id:016x}"));
        headers.push(HeaderName::CSeq, CSeq { number: self.state.cseq, method }.print());
        request
    }

    pub(super) fn register_request(&self, known: Known<'_>, branch: u16) -> Request {
        let mut request = self.request(known, Method::Register, branch, self.state.id);
        let (headers, edge) = (&mut request.headers, &self.env.setting.edge);
        let user = self.trunk.account.decoded_user().filter(|_| !self.rules.is_bulk);
        let user = user.as_deref().and_then(|user| str::from_utf8(user).ok());
        let mut contact = Uri::sip(user, edge.host.clone(), Some(edge.port))
            .with_param(LINE, Some(&self.trunk.name));
        if self.rules.is_bulk {
            contact = contact.with_param("bnc", None);
            headers.push(HeaderName::Require, "gin");
            headers.push(HeaderName::ProxyRequire, "gin");
        }
        let instance = self.instance();
        headers.push(HeaderName::Contact, format!("<{contact}>;+sip.instance=\"<{instance}>\""));
        headers.push(HeaderName::Supported, "path");
        headers.push(HeaderName::Expires, self.expires_s().to_string());
        request
    }

    /// It is the same at every site, so that a new address can replace the old (RFC 5626 §4.1).
    fn instance(&self) -> String {
        let hex = self.env.setting.secret.call_key(&[b"instance", &self.env.key.0]);
        let hex = hex.to_string();
        let [a, b, c, d, e] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &hex[part]);
        format!("urn:uuid:{a}-{b}-4{c}-8{d}-{e}")
    }

    /// It takes no number of the record, which therefore need not cross for it.
    pub(super) fn ping_request(&self, known: Known<'_>) -> Request {
        let parts = [self.state.id, self.env.now.0].map(u64::to_be_bytes);
        let id = self.env.setting.secret.authenticate(&[&parts[0], &parts[1]]);
        let [high, low, ..] = id.to_be_bytes();
        let mut request = self.request(known, Method::Options, u16::from_be_bytes([high, low]), id);
        request.headers.set(HeaderName::To, format!("<{}>", request.uri));
        // Some carriers know their customer by the host of the Contact, also in an OPTIONS.
        let edge = &self.env.setting.edge;
        let contact = Uri::sip(None, edge.host.clone(), Some(edge.port));
        request.headers.push(HeaderName::Contact, format!("<{contact}>"));
        request
    }

    /// §10.2.4. An edge or a NAT may have changed the address in our Contact, so it is known by its
    /// parameter; of several, the newest has the most time left.
    pub(super) fn granted_s(&self, response: &Response) -> u32 {
        let contacts = response.headers.contacts().unwrap_or_default();
        let time = |it: &NameAddr| str::from_utf8(it.params.value("expires")?).ok()?.parse().ok();
        let is_ours =
            |it: &&NameAddr| it.uri.param(LINE).flatten().is_some_and(|it| *it == self.trunk.name);
        let granted = (contacts.iter().filter(is_ours).filter_map(time).max())
            .or(response.headers.expires().ok().flatten())
            .or(contacts.iter().filter_map(time).filter(|time| *time > 0).min());
        granted.unwrap_or(u32::MAX).min(self.expires_s())
    }
}
