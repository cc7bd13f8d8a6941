//! A call to a number of a customer's PBX (decision 62).
//!
//! A PBX with an address is called through its trunk. One that registers is rung as the phones of
//! its user are, so it is reached behind a NAT and after a failover.

use interface::{Begin, Refused};
use office::destination::{Asked, Destination};
use sip_message::NameAddr;
use telephone::{Format, Number};

use super::{Address, Miss, Ring, Turn, ask_user};

/// A PBX of the office.
#[derive(Clone, Debug)]
pub struct Pbx {
    /// The name of its trunk.
    pub trunk: String,
    /// The prefixes of its numbers, with `+`.
    pub blocks: Vec<String>,
    /// The name of the user that it registers as; `None` if it has an address.
    pub user: Option<String>,
    /// How it wants numbers; `None` is with `+`.
    pub format: Option<Format>,
}

impl Ring {
    /// The PBX that owns a number in any spelling, and that number with `+`.
    pub(super) fn pbx_with(&self, dialled: &str) -> Option<(&Pbx, String)> {
        if self.pbxs.is_empty() {
            return None;
        }
        let number = Number::dialled(dialled, self.plan)?.canonical().into_owned();
        let owns = |pbx: &&Pbx| pbx.blocks.iter().any(|block| number.starts_with(block));
        Some((self.pbxs.iter().find(owns)?, number))
    }

    /// A number of a PBX, as that PBX wants it.
    pub(super) fn callee_at_pbx(&self, number: &str) -> Option<String> {
        let (pbx, _) = self.pbx_with(number)?;
        Some(Number::dialled(number, self.plan)?.written(pbx.format.unwrap_or(Format::Plus)))
    }

    /// A caller's address, as the PBX that owns `number` wants it.
    pub(super) fn caller_at_pbx(&self, number: &str, from: &str) -> Option<String> {
        let (pbx, _) = self.pbx_with(number)?;
        let mut from = NameAddr::parse(&from.to_owned().into()).ok()?;
        let written =
            Number::in_uri(&from.uri, self.plan)?.written(pbx.format.unwrap_or(Format::Plus));
        from.uri = telephone::with_number(&from.uri, &written)?;
        String::from_utf8(from.print().into()).ok()
    }
}

impl<'t> Turn<'t, '_> {
    /// The PBX that owns the present target, and that target as a number with `+`.
    pub(super) fn pbx_of_target(&self) -> Option<(&'t Pbx, Address)> {
        let hunt = &self.hunt;
        let is_for_user = hunt.is_for_user && hunt.at.is_dialled || hunt.at.at_pbx.is_some();
        if self.ring.pbxs.is_empty()
            || hunt.is_message
            || is_for_user
            || Asked::by_text(&hunt.at.to).is_some()
        {
            return None;
        }
        let target = self.ring.local(&hunt.at.to)?;
        let (pbx, name) = self.ring.pbx_with(&target.name)?;
        Some((pbx, Address { name, ..target }))
    }

    pub(super) fn call_pbx(&mut self, pbx: &Pbx, called: Address) -> Result<(), Refused> {
        if let Some(user) = &pbx.user {
            let user = Address { name: user.clone(), domain: called.domain }.uri();
            if self.hunt.behind.iter().any(|tried| tried.to == user && tried.at_pbx.is_some()) {
                return self.missed(Miss::Loop);
            }
            self.hunt.at.to = user;
            self.hunt.at.at_pbx = Some(called.name);
            if let Some(last) = self.hunt.behind.last_mut() {
                last.clone_from(&self.hunt.at);
            }
            return ask_user(self.call, "user", &self.hunt.at.to);
        }
        let to = Destination::Trunk { name: &pbx.trunk, called: &called.name }.uri(&called.domain);
        if self.hunt.at.is_dialled {
            self.call.retarget(&to)?;
            return self.call.decide(Begin::Pass);
        }
        self.hunt.at.to = to;
        self.hunt.at.is_barred = false;
        self.leave_office()
    }

    /// Whether the caller has dialled a PBX, and is to hear what that has answered. The `forward`
    /// of its user is for the time in which the PBX is out of order.
    pub(super) fn is_answer_of_pbx(&self, status: u16) -> bool {
        let is_out_of_order = matches!(status, 408 | 430 | 500..=599);
        let stop = &self.hunt.at;
        stop.at_pbx.is_some() && stop.is_dialled && status >= 400 && !is_out_of_order
    }
}
