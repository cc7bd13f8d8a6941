//! The events that requests cause: a call comes, is refused before it has a leg, or is transferred.

use interface::identity::{Identity, TRANSFER};
use servlet::EndReason;
use sip_message::{HeaderName, Method, NameAddr, Request, StatusCode, Uri};
use vocab::{Instant, Peer};

use super::words::{self, Spelling};
use super::{Entry, conversation};
use crate::io::events::{Bill, Caller, Event, Events};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::message::answer::Answer;
use crate::message::fields::unescaped;
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::crossing::Crossing;

/// How the names of the users begin that `rehome drill` makes.
const DRILL: &str = "rehome-drill-";

/// A first INVITE that admission has judged.
#[derive(Clone, Copy, Debug)]
pub struct Invite<'a> {
    /// The request.
    pub request: &'a Request,
    /// Who has sent it.
    pub identity: &'a Identity,
    /// Where it came from.
    pub source: Option<Peer>,
}

impl Invite<'_> {
    /// The events of an INVITE that is refused before it has a leg. Each retransmission gives the
    /// same ids.
    #[must_use]
    pub fn refused(
        self,
        status: StatusCode,
        phrase: &[u8],
        now: Instant,
        setting: &Setting,
    ) -> Option<Events> {
        let headers = &self.request.headers;
        // The caller answers these with another INVITE, or has one that is being served.
        let goes_on = matches!(status.code(), ..300 | 401 | 407 | 422 | 482);
        if !setting.emits_events || self.request.method != Method::Invite || goes_on {
            return None;
        }
        let tenant = self.identity.tenant.clone().unwrap_or_default();
        let tag = headers.from_tag().ok().flatten().unwrap_or_default();
        let key = setting.secret.call_key(&[headers.call_id().ok()?, &tag]);
        let env = Env { key, now, setting: setting.of_tenant(&tenant) };
        let mut call = Call::begin(key, headers.cseq().ok()?.number, now);
        call.crossing.tenant = tenant;
        call.crossing.note_caller(0, self, &env);
        call.crossing.journal.entry_mut(0)?.reason = Some(words::text(phrase));
        call.crossing.journal.note_end(0, EndReason::Failed(status), b"rehome");
        let mut told = None;
        call.take_events(&env, false, |events| told = Some(events));
        told
    }

    /// The number that the callee is shown, or else the best that is known of the caller.
    fn caller(self, spelling: Spelling) -> String {
        let Some(from) = self.request.headers.parsed_from() else { return String::new() };
        let known = || self.identity.uri()?.parse::<Uri>().ok();
        spelling
            .public(&from.uri)
            .or_else(|| Some(spelling.party(&known()?)))
            .unwrap_or_else(|| words::name(&from.uri))
    }

    /// A tenant may see its own users. But a transfer is the call of its transferor, and shows the
    /// party that was moved.
    fn is_withheld(self) -> bool {
        let Identity { user, dialled_by, is_private, is_withheld, .. } = self.identity;
        let is_outsider =
            user.is_none() || self.identity.has_entered || dialled_by.as_deref() == Some(TRANSFER);
        self.identity.follows_withheld || is_outsider && (*is_private || *is_withheld)
    }
}

impl Outbox {
    /// Tells of a first request that is refused before it has a leg, if it is an INVITE.
    pub(crate) fn note_refusal(
        &mut self,
        request: &Request,
        source: Option<Peer>,
        answer: &Answer,
        env: &Env<'_>,
    ) {
        if request.method != Method::Invite {
            return;
        }
        let identity = &Identity::of(&request.headers).unwrap_or_default();
        let phrase = answer.reason.as_deref().unwrap_or(answer.status.default_reason().as_bytes());
        let invite = Invite { request, identity, source };
        if let Some(events) = invite.refused(answer.status, phrase, env.now, env.setting) {
            self.push(Effect::Events(events));
        }
    }
}

impl Crossing {
    /// Notes the INVITE that opens the leg of a caller.
    pub(crate) fn note_caller(&mut self, leg: u16, invite: Invite<'_>, env: &Env<'_>) {
        let Invite { request, identity, source } = invite;
        // Beyond the hairpin the identity still names the trunk of the first caller.
        let peer = if source.is_some_and(Peer::is_hairpin) { None } else { identity.peer.clone() };
        let trunk = peer.as_deref().and_then(|name| env.setting.trunks.named(name));
        let spelling = Spelling::of(trunk.as_deref(), env.setting);
        let caller = Caller {
            leg,
            from: invite.caller(spelling),
            to: spelling.party(&request.uri),
            call_id: words::call_id(&request.headers),
            user: identity.user.clone(),
            peer,
            source: source.map(|source| source.addr),
            is_emergency: identity.is_emergency,
        };
        let journal = &mut self.journal;
        if journal.entries.is_empty() {
            journal.conversation =
                conversation::of_invite(&request.headers, identity, &env.setting.secret);
            // A tenant can give its users any name, so only the operator's own users count.
            journal.is_drill = identity.is_proven
                && identity.tenant.is_none()
                && caller.from.starts_with(DRILL)
                && caller.to.starts_with(DRILL);
            journal.is_withheld = false;
            journal.dials_for = None;
            journal.newcomer = None;
        }
        journal.is_withheld |= invite.is_withheld();
        // Where Rehome has users, a peer whose caller is none of them brings calls from outside.
        let is_outside = trunk.is_some() || env.setting.has_users() && identity.user.is_none();
        let carrier = if is_outside { caller.peer.clone() } else { None };
        let bill = carrier.map(|trunk| {
            Box::new(Bill {
                is_inbound: true,
                trunk,
                from: caller.from.clone(),
                to: caller.to.clone(),
                payer: self.tenant.clone(),
                call_id: caller.call_id.clone(),
                is_emergency: caller.is_emergency,
                rang_at_takeover: false,
            })
        });
        let entry = Entry { leg, bill, ..Entry::default() };
        self.note_begun(entry, Event::Admitted(Box::new(caller)), env.now);
    }

    /// Keeps a party's REFER until it is accepted. The record before a hairpin tells of its own.
    pub(crate) fn note_refer(&mut self, leg: u16, refer: &Request, env: &Env<'_>) -> Option<()> {
        if !self.journal.follows(leg) || self.leg(leg)?.is_hairpin() {
            return None;
        }
        let target = NameAddr::parse(refer.headers.get(&HeaderName::ReferTo)?).ok()?.uri;
        let replaces = replaced_call_id(&target);
        let mut to = Spelling::of(None, env.setting).party(&target.without_headers());
        if replaces.is_some() && target.user().is_none() {
            // The target is Rehome's own Contact, which names nobody.
            to.clear();
        }
        let transfer =
            Event::Transferred { leg, cseq: refer.headers.cseq().ok()?.number, to, replaces };
        self.journal.entry_mut(leg)?.transfer = Some(Box::new(transfer));
        Some(())
    }
}

fn replaced_call_id(target: &Uri) -> Option<String> {
    let headers = str::from_utf8(target.headers()?).ok()?.split('&');
    let mut headers = headers.filter_map(|header| header.split_once('='));
    let (_, dialog) = headers.find(|(name, _)| name.eq_ignore_ascii_case("Replaces"))?;
    let dialog = unescaped(dialog, |byte| byte.is_ascii_graphic());
    dialog.split(';').next().map(|call_id| words::text(call_id.as_bytes()))
}
