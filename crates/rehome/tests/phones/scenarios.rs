//! What people do with phones. The phone `a` always calls; `b` is called; `c` is who a call is
//! transferred to.

use crate::phone::Event::{Calling, Ended, Held, Holding, Incoming, Ringing, Talking, Transferred};
use crate::phone::{Call, Kind, Outcome, Phone};

/// Three people with a phone each.
pub(crate) struct People<'a> {
    pub(crate) a: &'a mut Phone,
    pub(crate) b: &'a mut Phone,
    pub(crate) c: &'a mut Phone,
}

/// A name for the table, and what is done.
pub(crate) type Scenario = (&'static str, fn(&mut People<'_>) -> Outcome);

/// All of them but the one that a site dies in.
pub(crate) const DAILY_LIFE: &[Scenario] = &[
    ("call, caller hangs up", caller_hangs_up),
    ("call, callee hangs up", callee_hangs_up),
    ("caller holds and resumes", caller_holds),
    ("callee holds and resumes", callee_holds),
    ("callee is busy", busy),
    ("caller cancels", cancel),
    ("no answer", no_answer),
    ("blind transfer", blind_transfer),
    ("attended transfer", attended_transfer),
];

/// One phone calls another, which answers. Returns the call as each of them counts it.
pub(crate) fn talk(caller: &mut Phone, callee: &mut Phone) -> Outcome<[Call; 2]> {
    let (ours, theirs) = ring(caller, callee)?;
    callee.tell("answer", theirs)?;
    caller.wait(Talking, ours)?;
    callee.wait(Talking, theirs)?;
    Ok([ours, theirs])
}

/// The same, but nobody answers.
pub(crate) fn ring(caller: &mut Phone, callee: &mut Phone) -> Outcome<(Call, Call)> {
    let ours = caller.call(&callee.user)?;
    let theirs = callee.new_call(Incoming)?;
    caller.wait(Ringing, ours)?;
    Ok((ours, theirs))
}

/// `b` answers a call of `a` that rings. Then `a` holds it, and `b` hangs up.
pub(crate) fn pick_up(
    People { a, b, .. }: &mut People<'_>,
    (ours, theirs): (Call, Call),
) -> Outcome {
    b.tell("answer", theirs)?;
    a.wait(Talking, ours)?;
    b.wait(Talking, theirs)?;
    hold_and_resume((a, ours), (b, theirs))?;
    hang_up((b, theirs), (a, ours))
}

/// One end hangs up, and both show it.
pub(crate) fn hang_up(who: (&mut Phone, Call), other: (&mut Phone, Call)) -> Outcome {
    who.0.tell("hang up", who.1)?;
    other.0.wait(Ended, other.1)?;
    who.0.wait(Ended, who.1)
}

fn caller_hangs_up(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let [ours, theirs] = talk(a, b)?;
    hang_up((a, ours), (b, theirs))
}

fn callee_hangs_up(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let [ours, theirs] = talk(a, b)?;
    hang_up((b, theirs), (a, ours))
}

pub(crate) fn hold_and_resume(who: (&mut Phone, Call), other: (&mut Phone, Call)) -> Outcome {
    who.0.tell("hold", who.1)?;
    other.0.wait(Held, other.1)?;
    who.0.wait(Holding, who.1)?;
    who.0.tell("resume", who.1)?;
    other.0.wait(Talking, other.1)?;
    who.0.wait(Talking, who.1)
}

fn caller_holds(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let [ours, theirs] = talk(a, b)?;
    hold_and_resume((a, ours), (b, theirs))?;
    hang_up((a, ours), (b, theirs))
}

fn callee_holds(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let [ours, theirs] = talk(a, b)?;
    hold_and_resume((b, theirs), (a, ours))?;
    hang_up((a, ours), (b, theirs))
}

fn never_answered(phone: &mut Phone, call: Call) -> Outcome {
    phone.wait(Ended, call)?;
    if phone.has_shown(Talking, call) {
        return Err(format!("{phone} showed a conversation that never was"));
    }
    Ok(())
}

fn busy(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let (ours, theirs) = ring(a, b)?;
    b.tell("refuse", theirs)?;
    never_answered(a, ours)?;
    never_answered(b, theirs)
}

fn cancel(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let (ours, theirs) = ring(a, b)?;
    a.tell("hang up", ours)?;
    never_answered(b, theirs)?;
    never_answered(a, ours)
}

/// Rehome gives up before the people do.
fn no_answer(People { a, b, .. }: &mut People<'_>) -> Outcome {
    let (ours, theirs) = ring(a, b)?;
    never_answered(a, ours)?;
    never_answered(b, theirs)
}

/// Whether `a` hears that `b` has reached `c`. Linphone 5.1 tells it with a header
/// `Subscription-State: terminated;reason=reason=noresource`, a message that PJSIP throws away
/// whole, as it is not in the grammar of RFC 6665 §8.4. SIP.js 0.21 ends the subscription with
/// its first NOTIFY, which says `100 Trying`, so Sofia-SIP refuses the later ones.
fn is_told(a: &Phone, b: &Phone) -> bool {
    !matches!((a.kind, b.kind), (Kind::Pjsip, Kind::Linphone) | (Kind::Sofia, Kind::SipJs))
}

/// `b` has reached `c`, so that the call between `a` and `b` ends.
pub(crate) fn let_go(a: &mut Phone, b: &mut Phone, [ours, theirs]: [Call; 2]) -> Outcome {
    if is_told(a, b) {
        a.wait(Transferred, ours)?;
    } else {
        a.tell("hang up", ours)?;
    }
    a.wait(Ended, ours)?;
    b.wait(Ended, theirs)
}

pub(crate) fn blind_transfer(People { a, b, c }: &mut People<'_>) -> Outcome {
    let first = talk(a, b)?;
    a.transfer(first[0], &c.user)?;
    let from_b = b.new_call(Calling)?;
    let at_c = c.new_call(Incoming)?;
    c.tell("answer", at_c)?;
    b.wait(Talking, from_b)?;
    c.wait(Talking, at_c)?;
    let_go(a, b, first)?;
    hang_up((c, at_c), (b, from_b))
}

/// Two calls of `a`: to `b`, who is on hold, and to `c`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Consultation {
    with_b: [Call; 2],
    with_c: [Call; 2],
}

/// `a` talks to `b`, and then asks `c`.
pub(crate) fn consult(People { a, b, c }: &mut People<'_>) -> Outcome<Consultation> {
    let with_b = talk(a, b)?;
    a.tell("hold", with_b[0])?;
    b.wait(Held, with_b[1])?;
    a.wait(Holding, with_b[0])?;
    let with_c = talk(a, c)?;
    Ok(Consultation { with_b, with_c })
}

/// `a` connects the two and is out of it. The phone of `c` takes the call of `b` for that of `a`
/// (RFC 3891 §3): it does not ring again.
pub(crate) fn connect(people: &mut People<'_>, calls: Consultation) -> Outcome {
    let [from_b, at_c] = hand_over(people, calls)?;
    hang_up((people.b, from_b), (people.c, at_c))
}

/// The same, but `b` and `c` talk on. Returns their calls.
pub(crate) fn hand_over(people: &mut People<'_>, calls: Consultation) -> Outcome<[Call; 2]> {
    let People { a, b, c } = people;
    let Consultation { with_b, with_c } = calls;
    a.connect(with_b[0], with_c[0])?;
    let from_b = b.new_call(Calling)?;
    let at_c = c.new_call(Incoming)?;
    b.wait(Talking, from_b)?;
    c.wait(Talking, at_c)?;
    c.wait(Ended, with_c[1])?;
    a.wait(Ended, with_c[0])?;
    let_go(a, b, with_b)?;
    Ok([from_b, at_c])
}

fn attended_transfer(people: &mut People<'_>) -> Outcome {
    let calls = consult(people)?;
    connect(people, calls)
}
