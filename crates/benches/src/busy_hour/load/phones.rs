//! Phones behind NAT that register, keep their nonce, and refresh (RFC 3261 §10.2).

use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::message::{Login, Message, leading_number};
use super::transactions::{Owner, Transactions};
use crate::busy_hour::provider::{DOMAIN, PARTY_PORT, PING_EVERY, PRIVATE, User, md5};

const RETRY_AFTER: Duration = Duration::from_secs(5);

struct Phone {
    user: User,
    cseq: u32,
    login: Option<Login>,
    /// When its present attempt was due.
    began: Instant,
    was_challenged: bool,
    has_registered: bool,
}

#[derive(Default)]
pub(crate) struct Phones {
    /// The last one has a wrong password, and tries once.
    all: Vec<Phone>,
    due: Agenda<usize>,
    /// The users whose phones have registered, in that order.
    registered: Vec<User>,
    is_wrong_password_refused: bool,
}

impl Phones {
    /// Spreads the logins over one interval of pings. Rehome counts that interval from the login,
    /// so faster logins would leave its pings in bursts, which are cheaper.
    pub(crate) fn switch_on(&mut self, count: u32) {
        let now = Instant::now();
        for user in User::all(count) {
            let began = now + PING_EVERY * user.0 / count.max(1);
            self.due.add(began, self.all.len());
            self.all.push(Phone {
                user,
                cseq: 0,
                login: None,
                began,
                was_challenged: false,
                has_registered: false,
            });
        }
    }

    pub(super) fn have_logged_in(&self) -> bool {
        self.is_wrong_password_refused && self.registered.len() + 1 == self.all.len()
    }

    /// The users take turns. `None` while the phone whose turn it is has not registered.
    pub(super) fn user_of_call(&self, call: usize) -> Option<User> {
        self.registered.get(call % (self.all.len() - 1)).copied()
    }

    pub(super) fn fire(&mut self, now: Instant, sip: &mut Transactions) {
        while let Some((at, index)) = self.due.take_due(now) {
            self.all[index].began = at;
            self.all[index].was_challenged = false;
            self.register(index, sip);
        }
    }

    fn register(&mut self, index: usize, sip: &mut Transactions) {
        let Phone { user, cseq, login, .. } = &mut self.all[index];
        *cseq += 1;
        let name = user.name();
        let uri = format!("sip:{DOMAIN}");
        let authorization = match login {
            Some(login) => format!("Authorization: {}\r\n", login.credentials("REGISTER", &uri)),
            None => String::new(),
        };
        let text = format!(
            "REGISTER {uri} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {PRIVATE}:{PARTY_PORT};branch=z9hG4bK-r{index}-{cseq};rport\r\n\
             Max-Forwards: 70\r\nFrom: <sip:{name}@{DOMAIN}>;tag=r\r\nTo: <sip:{name}@{DOMAIN}>\r\n\
             Call-ID: {index}-registration\r\nCSeq: {cseq} REGISTER\r\n\
             Contact: <sip:{name}@{PRIVATE}:{PARTY_PORT}>\r\nExpires: 3600\r\n\
             User-Agent: Desk phone 1.0\r\n{authorization}Content-Length: 0\r\n\r\n"
        );
        sip.begin((Owner::Phone(index), *cseq), user.ip(), sip.edge, text);
    }

    pub(super) fn take_response(
        &mut self,
        response: Message<'_>,
        status: u16,
        sip: &mut Transactions,
    ) {
        let Some(index) = leading_number(response.header("Call-ID:")) else { return };
        let index = index as usize;
        if !sip.conclude((Owner::Phone(index), response.cseq()), status) {
            return;
        }
        let has_wrong_password = index + 1 == self.all.len();
        let phone = &mut self.all[index];
        match (status, response.granted_s()) {
            (401, _) if !phone.was_challenged => {
                let user = phone.user;
                let hash = if has_wrong_password { md5("wrong") } else { user.hash() };
                let nonce = response.nonce("WWW-Authenticate:").unwrap_or_default().to_owned();
                phone.login = Some(Login { user, hash, nonce, uses: 0 });
                phone.was_challenged = true;
                self.register(index, sip);
            }
            (401 | 403, _) if has_wrong_password => self.is_wrong_password_refused = true,
            (200, Some(granted_s)) => {
                sip.tally.registrations += 1;
                sip.tally.refresh_ms.push(phone.began.elapsed().as_secs_f64() * 1e3);
                self.plan_refresh(index, Duration::from_millis(900) * granted_s);
            }
            _ => self.fail(index, &status.to_string(), sip),
        }
    }

    fn plan_refresh(&mut self, index: usize, mut pause: Duration) {
        let share = index as f64 / self.all.len() as f64;
        let phone = &mut self.all[index];
        if !phone.has_registered {
            phone.has_registered = true;
            self.registered.push(phone.user);
            // The first refresh comes a little early, so that refreshes fill their whole interval.
            pause -= pause.saturating_sub(PING_EVERY).mul_f64(1.0 - share);
        }
        self.due.add(phone.began + pause, index);
    }

    pub(super) fn fail(&mut self, index: usize, answer: &str, sip: &mut Transactions) {
        sip.tally.fault(&format!("REGISTER got {answer}"));
        self.due.add(Instant::now() + RETRY_AFTER, index);
    }
}
