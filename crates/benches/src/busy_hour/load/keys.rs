//! The BLF keys of the phones, each a subscription to a colleague's calls (RFC 6665, RFC 4235).
//!
//! A key keeps no nonce, because that would expire between two renewals. It orders NOTIFYs by their
//! CSeq, and reads neither the version nor partial states of a document.

use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::lamps::Lamps;
use super::leg::Dialog;
use super::message::{Login, Message, between, ending, leading_number};
use super::transactions::{Owner, Transactions};
use crate::busy_hour::provider::{DOMAIN, KEY_EXPIRES_S, PARTY_PORT, PRIVATE, User};

/// The pause between two new keys. With its login a key sends two SUBSCRIBEs, and Rehome takes
/// 1,000 a second by default.
const BEGIN_EVERY: Duration = Duration::from_micros(2500);
const RETRY_AFTER: Duration = Duration::from_secs(5);

struct Key {
    user: User,
    colleague: User,
    dialog: Dialog,
    /// The time of its next or present SUBSCRIBE. The agenda's other entries for it are obsolete.
    due_at: Instant,
    was_challenged: bool,
    is_subscribed: bool,
}

#[derive(Default)]
pub(crate) struct Keys {
    all: Vec<Key>,
    due: Agenda<usize>,
    /// The lamp of each key has the key's index.
    pub(crate) lamps: Lamps,
}

impl Keys {
    /// Lets each phone watch its next colleagues, and gives the time until the last key begins.
    pub(crate) fn switch_on(&mut self, phones: u32, keys_of_phone: u32) -> Duration {
        let now = Instant::now();
        let mut due_at = now;
        for phone in 0..phones {
            for distance in 1..=keys_of_phone {
                let colleague = User((phone + distance) % phones);
                due_at += BEGIN_EVERY;
                self.due.add(due_at, self.all.len());
                self.lamps.add(colleague);
                self.all.push(Key {
                    user: User(phone),
                    colleague,
                    dialog: Dialog::default(),
                    due_at,
                    was_challenged: false,
                    is_subscribed: false,
                });
            }
        }
        due_at - now
    }

    pub(super) fn fire(&mut self, now: Instant, sip: &mut Transactions) {
        while let Some((at, index)) = self.due.take_due(now) {
            let key = &mut self.all[index];
            if at != key.due_at {
                continue;
            }
            if !key.is_subscribed {
                key.begin_dialog(index);
            }
            key.was_challenged = false;
            key.subscribe(index, "", sip);
        }
    }

    /// The index of the key whose present dialog has this message.
    fn key_of(&self, message: Message<'_>) -> Option<usize> {
        let call_id = message.header("Call-ID:");
        let index = leading_number(call_id)? as usize;
        if self.all.get(index)?.dialog.call_id != call_id {
            return None;
        }
        Some(index)
    }

    pub(super) fn take_response(
        &mut self,
        response: Message<'_>,
        status: u16,
        sip: &mut Transactions,
    ) {
        let Some(index) = self.key_of(response) else { return };
        if !sip.conclude((Owner::Key(index), response.cseq()), status) {
            return;
        }
        let key = &mut self.all[index];
        let granted_s = leading_number(response.header("Expires:"));
        match (status, granted_s) {
            (401, _) if !key.was_challenged => {
                let credentials = key.answer_challenge(response, "WWW-Authenticate:");
                key.subscribe(index, &format!("Authorization: {credentials}\r\n"), sip);
            }
            (407, _) if !key.was_challenged => {
                let credentials = key.answer_challenge(response, "Proxy-Authenticate:");
                key.subscribe(index, &format!("Proxy-Authorization: {credentials}\r\n"), sip);
            }
            (200, _) if !key.is_subscribed && !key.was_challenged => {
                self.fail(index, "a key needed no password", sip);
            }
            (200, Some(granted_s)) => self.take_grant(index, response, granted_s, sip),
            _ => self.fail(index, &format!("SUBSCRIBE got {status}"), sip),
        }
    }

    fn take_grant(
        &mut self,
        index: usize,
        response: Message<'_>,
        granted_s: u32,
        sip: &mut Transactions,
    ) {
        let share = (index + 1) as f64 / self.all.len() as f64;
        let key = &mut self.all[index];
        let mut pause = Duration::from_millis(900) * granted_s;
        if key.is_subscribed {
            sip.tally.key_renewals += 1;
        } else {
            key.is_subscribed = true;
            key.dialog.remote = response.header("To:").to_owned();
            // The first renewal comes early, so that each round has its share of the renewals.
            pause = pause.mul_f64(share);
        }
        if let Some(target) = between(response.header("Contact:"), "<", '>') {
            key.dialog.target = target.to_owned();
        }
        key.due_at += pause;
        self.due.add(key.due_at, index);
    }

    /// The caller answers the NOTIFY.
    pub(super) fn take_notify(&mut self, notify: Message<'_>, sip: &mut Transactions) {
        let Some(index) = self.key_of(notify) else { return };
        let dialog = &mut self.all[index].dialog;
        if dialog.remote_cseq >= Some(notify.cseq()) {
            sip.tally.repetitions += 1;
            return;
        }
        dialog.remote_cseq = Some(notify.cseq());
        sip.tally.notifies += 1;
        let state = notify.header("Subscription-State:");
        if state.starts_with("active") {
            self.lamps.show(index, shows_a_call(notify), Instant::now());
        } else if state.starts_with("terminated") {
            self.fail(index, "the server ended a subscription", sip);
        }
    }

    /// The key gives its dialog up, and begins a new one after a pause.
    pub(super) fn fail(&mut self, index: usize, fault: &str, sip: &mut Transactions) {
        sip.tally.fault(fault);
        self.lamps.forget(index);
        let key = &mut self.all[index];
        sip.end((Owner::Key(index), key.dialog.cseq));
        key.is_subscribed = false;
        key.dialog.call_id.clear();
        key.due_at = Instant::now() + RETRY_AFTER;
        self.due.add(key.due_at, index);
    }
}

impl Key {
    /// The CSeq goes on from the dialog before, which keeps Call-IDs and branches unique.
    fn begin_dialog(&mut self, index: usize) {
        let cseq = self.dialog.cseq;
        let target = format!("sip:{}@{DOMAIN}", self.colleague.name());
        self.dialog = Dialog {
            call_id: format!("{index}-key-{cseq}"),
            local: format!("<sip:{}@{DOMAIN}>;tag=k{index}", self.user.name()),
            remote: format!("<{target}>"),
            target,
            cseq,
            ..Dialog::default()
        };
    }

    fn answer_challenge(&mut self, response: Message<'_>, header: &str) -> String {
        self.was_challenged = true;
        let nonce = response.nonce(header).unwrap_or_default().to_owned();
        let mut login = Login { user: self.user, hash: self.user.hash(), nonce, uses: 0 };
        login.credentials("SUBSCRIBE", &self.dialog.target)
    }

    fn subscribe(&mut self, index: usize, authorization: &str, sip: &mut Transactions) {
        self.dialog.cseq += 1;
        let Dialog { call_id, local, remote, target, cseq, .. } = &self.dialog;
        let name = self.user.name();
        let head = format!(
            "SUBSCRIBE {target} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {PRIVATE}:{PARTY_PORT};branch=z9hG4bK-k{index}-{cseq};rport\r\n\
             Max-Forwards: 70\r\nFrom: {local}\r\nTo: {remote}\r\nCall-ID: {call_id}\r\n\
             CSeq: {cseq} SUBSCRIBE\r\nContact: <sip:{name}@{PRIVATE}:{PARTY_PORT}>\r\n\
             Event: dialog\r\nAccept: application/dialog-info+xml\r\n\
             Expires: {KEY_EXPIRES_S}\r\n{authorization}"
        );
        sip.begin((Owner::Key(index), *cseq), self.user.ip(), sip.edge, head + &ending(""));
    }
}

/// Whether the NOTIFY has a dialog that has not ended (RFC 4235 §3.7.1).
fn shows_a_call(notify: Message<'_>) -> bool {
    for element in notify.0.split("<state").skip(1) {
        if between(element, ">", '<') != Some("terminated") {
            return true;
        }
    }
    false
}
