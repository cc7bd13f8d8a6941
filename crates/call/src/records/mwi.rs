//! Has a user's phones told of their voicemail without a subscription. That takes lookups and
//! transactions, so it is left to a record of its own, which a NOTIFY through the hairpin begins.
//! If that is lost with a site, the next REGISTER sends another.

use interface::identity::{Identity, MWI};
use sip_message::{HeaderName, Method, Request, Uri};
use vocab::HAIRPIN;

use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::setting::Env;

const PACKAGE: &str = "message-summary";

/// A resource has a new version.
pub(crate) fn on_change(name: &str, version: u64, env: &Env<'_>, effects: &mut Outbox) {
    if let Some(address) = name.strip_prefix(PACKAGE).filter(|rest| rest.starts_with(':')) {
        tell(format!("sip{address}").as_bytes(), version, env, effects);
    }
}

/// `cause` tells two occasions of one moment apart.
pub(crate) fn tell(user: &[u8], cause: u64, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
    env.setting.deployed(MWI).filter(|_| env.setting.moves_calls())?;
    let id =
        env.setting.secret.authenticate(&[user, &cause.to_be_bytes(), &env.now.0.to_be_bytes()]);
    let user = Uri::parse(&user.to_vec().into()).ok()?;
    let mut request = Request::new(Method::Notify, user.clone());
    let headers = &mut request.headers;
    headers.push(HeaderName::Via, format!("SIP/2.0/UDP {HAIRPIN};branch=z9hG4bK{id:x}"));
    headers.push(HeaderName::From, format!("<{user}>;tag=mwi"));
    headers.push(HeaderName::To, format!("<{user}>"));
    headers.push(HeaderName::CallId, format!("{id:x}"));
    headers.push(HeaderName::CSeq, "1 NOTIFY");
    headers.push(HeaderName::Event, PACKAGE);
    Identity { dialled_by: Some(MWI.into()), ..Identity::default() }.write(headers);
    effects.push(Effect::printed(HAIRPIN.into(), request.print()));
    Some(())
}
