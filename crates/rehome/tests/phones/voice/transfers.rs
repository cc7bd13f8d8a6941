//! Each kind of phone presses Transfer, dials a queue, a mailbox or a colleague, and presses
//! Transfer again. Each is also transferred in that way.

use super::{dial, hang_up, hears, pick_up};
use crate::network::Line::{BehindNat, Open};
use crate::office::{self, hear_each_other};
use crate::phone::Event::{Calling, Ended, Holding, Incoming, Ringing, Talking};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Call, Outcome, Phone};
use crate::scenarios::let_go;

const NAMES: [&str; 3] = ["alice", "bob", "carol"];
const GREETING: u32 = 600;
const MUSIC: u32 = 800;

/// The three phones in their parts.
struct Parties<'a> {
    caller: &'a mut Phone,
    receptionist: &'a mut Phone,
    colleague: &'a mut Phone,
    receptionists_name: &'static str,
}

#[test]
fn each_phone_transfers_to_a_queue_a_mailbox_and_a_ringing_colleague() {
    office::test("transfers", |stage| {
        let mut more =
            format!("[notifier]\n[voicemail]\nsounds.greeting = 'tone:{GREETING}/20000'\n");
        for (at, name) in NAMES.iter().enumerate() {
            more += &format!(
                "[[call_queue]]\nnumber = '70{at}'\nagents = ['{name}']\n\
                 music = 'tone:{MUSIC}/5000'\nring_s = 60\n"
            );
        }
        let users = [("alice", ""), ("bob", ""), ("carol", ""), ("away", "")];
        let _office = super::office(stage, &users, &more);
        let all = [(Baresip, "alice", Open), (Pjsip, "bob", BehindNat), (Linphone, "carol", Open)];
        let mut phones = office::phones(stage, all);
        for (at, name) in NAMES.iter().enumerate() {
            let [colleague, receptionist, caller] = &mut phones;
            stage.say(&format!("{receptionist} transfers {caller}"));
            let receptionists_name = NAMES[(at + 1) % NAMES.len()];
            let mut parties = Parties { caller, receptionist, colleague, receptionists_name };
            parties.transfer_to_queue(&format!("70{at}")).expect("the caller reaches the agent");
            parties.transfer_to_mailbox().expect("the caller reaches the mailbox");
            parties.transfer_while_ringing(name).expect("the caller reaches the colleague");
            phones.rotate_left(1);
        }
    });
}

impl Parties<'_> {
    /// Returns the calls of the receptionist and of the caller.
    fn hold_caller(&mut self) -> Outcome<[Call; 2]> {
        let call = self.caller.call(self.receptionists_name)?;
        let held = pick_up(self.receptionist)?;
        self.caller.wait(Talking, call)?;
        self.receptionist.tell("hold", held)?;
        self.receptionist.wait(Holding, held)?;
        Ok([held, call])
    }

    /// Returns the caller's new call.
    fn connect(&mut self, held: [Call; 2], consultation: Call) -> Outcome<Call> {
        self.caller.ear.forget();
        self.receptionist.connect(held[0], consultation)?;
        self.receptionist.wait(Ended, consultation)?;
        let call = self.caller.new_call(Calling)?;
        self.caller.wait(Talking, call)?;
        let_go(self.receptionist, self.caller, held)?;
        Ok(call)
    }

    /// The colleague answers the call that has rung since before the transfer.
    fn finish(&mut self, call: Call, ringing: Call) -> Outcome {
        self.colleague.tell("answer", ringing)?;
        self.colleague.wait(Talking, ringing)?;
        hear_each_other(self.caller, self.colleague)?;
        hang_up(self.caller, call)?;
        self.colleague.wait(Ended, ringing)
    }

    fn transfer_to_queue(&mut self, number: &str) -> Outcome {
        let held = self.hold_caller()?;
        let consultation = dial(self.receptionist, number)?;
        let ringing = self.colleague.new_call(Incoming)?;
        let call = self.connect(held, consultation)?;
        hears(self.caller, MUSIC)?;
        self.finish(call, ringing)
    }

    fn transfer_to_mailbox(&mut self) -> Outcome {
        let held = self.hold_caller()?;
        let consultation = dial(self.receptionist, "away")?;
        let call = self.connect(held, consultation)?;
        hears(self.caller, GREETING)?;
        hang_up(self.caller, call)
    }

    fn transfer_while_ringing(&mut self, name: &str) -> Outcome {
        let held = self.hold_caller()?;
        let consultation = self.receptionist.call(name)?;
        let ringing = self.colleague.new_call(Incoming)?;
        self.receptionist.wait(Ringing, consultation)?;
        let call = self.connect(held, consultation)?;
        self.finish(call, ringing)
    }
}
