//! Translates a call's question into a Diameter request, and the Diameter answer into a verdict: a
//! reply for the application, a final failure, or a failure that is worth another try.
//!
//! All that identifies a request is computed from the question and the configuration. So every
//! engine of every site sends the same one, and a server finds the duplicate by Origin-Host and
//! End-to-End Identifier (RFC 6733 §3), or by Session-Id and request number (RFC 8506 §5.7).

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};
use siphasher::sip128::SipHasher24;

use crate::dictionary::Dictionary;
use crate::message::{Avp, Interface, Message, code};
use crate::template::{Command, Template};

/// Bytes of the AVPs of a request.
const REQUEST_BYTES_MAX: usize = 65_000;
/// Charging in the IMS (TS 32.299 §7.1.12).
const SERVICE_CONTEXT: &str = "32260@3gpp.org";

/// The names in requests, which are the same at all engines.
#[derive(Clone, Debug)]
pub struct Names {
    /// A `*` at its beginning stands for eight hexadecimal digits that the session decides.
    pub origin_host: String,
    /// The realm of that host.
    pub origin_realm: String,
    /// The realm of the servers.
    pub destination_realm: String,
}

/// A question of a call.
#[derive(Clone, Copy, Debug)]
pub struct Asked<'a> {
    /// Its id, which is the same wherever and whenever it is asked.
    pub id: [u8; 16],
    /// The id of the call.
    pub call: &'a str,
    /// The application that asks.
    pub application: &'a str,
    /// The name that the application gave to the question.
    pub name: &'a str,
    /// JSON.
    pub body: &'a [u8],
    /// It may have been sent before.
    pub is_repeated: bool,
}

/// What an answer means for its question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The application gets this.
    Reply(Value),
    /// Asking again would not help.
    Rejected(String),
    /// Asking again may help.
    Silent(String),
}

/// What one service knows of requests and answers.
#[derive(Clone, Debug)]
pub struct Translator {
    /// The AVPs.
    pub dictionary: Dictionary,
    /// Who asks whom.
    pub names: Names,
    /// The applications of Diameter that the service offers to its peers.
    pub interfaces: Vec<Interface>,
    /// The configured requests, by the names of their questions.
    pub templates: BTreeMap<String, Template>,
}

impl Translator {
    /// The request for a question, and the template by which its answer is read.
    pub fn request(&self, asked: &Asked<'_>) -> Result<(Message, Template), String> {
        let name = asked.name;
        let body: Value = serde_json::from_slice(asked.body).map_err(|error| error.to_string())?;
        let template = match self.templates.get(name) {
            Some(template) => template.filled(&body)?,
            None if body.get("command").is_none() => {
                return Err(format!(
                    "{name:?} is not in `questions`, and its body has no `command`"
                ));
            }
            None => Template::deserialize(body)
                .map_err(|error| error.to_string().chars().take(200).collect::<String>())?,
        };
        template.check_outline(&self.dictionary, &self.interfaces)?;
        let mut avps = self.dictionary.encode(&template.avps)?;
        let mut added = self.added(asked, template.command, &template.session, &avps);
        // What the application gives goes before what Rehome would add, and takes its place.
        for own in &mut added {
            if let Some(at) = avps.iter().position(|avp| avp.is(own.code)) {
                *own = avps.remove(at);
            }
        }
        added.append(&mut avps);
        if added.iter().map(|avp| 16 + avp.data.len()).sum::<usize>() > REQUEST_BYTES_MAX {
            return Err(format!("the request has more than {REQUEST_BYTES_MAX} bytes"));
        }
        let repeated = if asked.is_repeated { Message::RETRANSMITTED } else { 0 };
        let request = Message {
            flags: Message::REQUEST | Message::PROXIABLE | repeated,
            command: template.command.code(),
            application: template.command.interface().id(),
            hop_by_hop: 0,
            end_to_end: word(&asked.id, 0),
            avps: added,
        };
        Ok((request, template))
    }

    /// The AVPs that Rehome writes, with Session-Id as the first (RFC 6733 §8.8).
    fn added(&self, asked: &Asked<'_>, command: Command, session: &str, given: &[Avp]) -> Vec<Avp> {
        let given = |code| given.iter().find(|avp| avp.is(code)).and_then(Avp::as_number);
        // Only the first request of a session has the number 0.
        let number = |is_first: bool| if is_first { 0 } else { word(&asked.id, 1) >> 1 | 1 };
        // An event is a session of its own.
        let (is_event, rest) = match command {
            Command::CreditControl => {
                let kind = given(416);
                let count = Avp::number(415, number(matches!(kind, Some(1 | 4))));
                (kind == Some(4), vec![Avp::new(461, SERVICE_CONTEXT), count])
            }
            Command::Accounting => {
                let kind = given(480);
                (kind == Some(1), vec![Avp::number(485, number(matches!(kind, Some(1 | 2))))])
            }
            // Auth-Session-State: NO_STATE_MAINTAINED.
            Command::UserData | Command::ProfileUpdate => (true, vec![Avp::number(277, 1)]),
        };
        let interface = command.interface();
        let event = if is_event { asked.id } else { [0; 16] };
        let parts = json!([asked.call, asked.application, interface.id(), session, event]);
        let hash = SipHasher24::new().hash(parts.to_string().as_bytes()).as_bytes();
        let Names { origin_host, origin_realm, destination_realm } = &self.names;
        let host = origin_host.replacen('*', &format!("{:08x}", word(&hash, 2)), 1);
        let session = format!("{host};{};{};{}", word(&hash, 0), word(&hash, 1), asked.call);
        let mut avps = vec![
            Avp::new(code::SESSION_ID, session),
            Avp::new(code::ORIGIN_HOST, host),
            Avp::new(code::ORIGIN_REALM, origin_realm.clone()),
            Avp::new(283, destination_realm.clone()),
            interface.avp(),
        ];
        avps.extend(rest);
        avps
    }

    /// Reads the answer to a request that was made of `template`.
    ///
    /// An application that asks hears refusals such as "no credit" as replies. Nobody reads the
    /// answer to a tell, so a refusal there is a rejection, which is logged.
    #[must_use]
    pub fn verdict(&self, template: &Template, is_tell: bool, answer: &Message) -> Verdict {
        let experimental = || {
            let members = answer.find(code::EXPERIMENTAL_RESULT)?.members();
            members.iter().find(|avp| avp.is(code::EXPERIMENTAL_RESULT_CODE))?.as_number()
        };
        let why = || {
            let result = experimental().filter(|_| answer.result().is_none());
            let result = result.map_or(answer.result_text(), |it| format!("the experimental {it}"));
            let failed = answer.find(code::FAILED_AVP).map(Avp::members).unwrap_or_default();
            let about = failed.first().map(|avp| format!(", about {}", self.dictionary.name(avp)));
            format!("it answers {result}{}", about.unwrap_or_default())
        };
        let Some(result) = answer.result().or_else(experimental) else {
            return Verdict::Silent(why());
        };
        // These results of the base protocol say that the request itself is faulty (§7.1.5).
        let is_faulty = matches!(answer.result(), Some(5001 | 5004..=5018));
        match (result, is_tell) {
            (2000..3000, true) => Verdict::Reply(Value::Null),
            // The transient failures of credit control are about the account, and are final.
            (3000..4010 | 4013..5000, true) => Verdict::Silent(why()),
            (_, true) => Verdict::Rejected(why()),
            (_, false) if is_faulty => Verdict::Rejected(why()),
            (_, false) => Verdict::Reply(template.reply_of(self.dictionary.decode(&answer.avps))),
        }
    }
}

fn word(bytes: &[u8; 16], index: usize) -> u32 {
    u32::from_be_bytes(bytes.as_chunks::<4>().0[index])
}

#[cfg(test)]
mod tests;
