//! The flows: which phones there are, and what their users do.

use std::time::Duration;

use interface::host::Deployed;
use interface::{Application, Begin, Call, NoSettings, Refused, Request};
use sip_message::StatusCode;

use super::anchored::{Move, Office};
use super::play::{Play, Step};
use super::posts;
use super::queue::CallCentre;
use super::reception::{Parked, Reception};
use crate::mixed::actor::{Cast, Seat};
use crate::mixed::faults::OPENING;
use crate::mixed::layout::{DOMAIN, EDGE, phone_address};
use crate::mixed::users::Binding;
use crate::mixed::{trunk, watchers};

/// What phones and programs do in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// A call between two peers.
    Plain,
    /// The same from a phone over TCP.
    Tcp,
    /// A user has two phones, of which one is switched off.
    Fork,
    /// A user does not answer, so another one is rung.
    Forward,
    /// An application proxies the call.
    Proxied,
    /// Both phones want reliable provisional responses.
    Prack,
    /// Each phone holds the call.
    ReInvite,
    /// The caller gives up while it rings.
    Cancel,
    /// The callee is referred to a third phone.
    BlindTransfer,
    /// The same after a consultation, which the new call replaces.
    AttendedTransfer,
    /// A user registers, and is called.
    Register,
    /// A box subscribes, and is told two versions.
    Subscribe,
    /// A user presses the BLF key of a switch twice, and watches its lamp.
    FeatureCode,
    /// A program posts events to an application.
    Post,
    /// Rehome moves the call of a trunk.
    Trunk(Move),
    /// So many callers wait in a queue, and are served by so many agents.
    Queue(u8, u8),
    /// The two members of a group ring, and one answers.
    Group,
    /// The members of a group ring in turn, the one first who has been idle longest.
    GroupInTurn,
    /// A call of a trunk is parked, and a lamp shows it.
    Parking(Parked),
    /// Of four carriers, the first is full and the second is silent. The third one connects the
    /// callee, so the fourth must get no call.
    Carriers,
}

impl Flow {
    /// Each one.
    pub const ALL: &[Self] = &[
        Self::Plain,
        Self::Tcp,
        Self::Fork,
        Self::Forward,
        Self::Proxied,
        Self::Prack,
        Self::ReInvite,
        Self::Cancel,
        Self::BlindTransfer,
        Self::AttendedTransfer,
        Self::Register,
        Self::Subscribe,
        Self::FeatureCode,
        Self::Post,
        Self::Queue(2, 1),
        Self::Group,
        Self::GroupInTurn,
        Self::Parking(Parked::Blind),
        Self::Parking(Parked::Attended),
        Self::Parking(Parked::Recalled),
        Self::Carriers,
        Self::Trunk(Move::Blind),
        Self::Trunk(Move::Twice),
        Self::Trunk(Move::Outbound),
        Self::Trunk(Move::Attended),
        Self::Trunk(Move::AttendedOutside),
        Self::Trunk(Move::WhileRinging),
        Self::Trunk(Move::Refused),
        Self::Trunk(Move::Recalled),
        Self::Trunk(Move::SecondTry),
        Self::Trunk(Move::PickUp),
        Self::Trunk(Move::ForwardKey),
    ];

    pub(super) fn cast(self, cast: &mut Cast<'_>) {
        match self {
            Self::Subscribe => {
                watchers::cast_at(cast, [15, 1].map(|it| OPENING + Duration::from_secs(it)).into());
            }
            Self::FeatureCode => cast.add(super::feature_code::Key::new),
            Self::Post => posts::cast(cast),
            Self::Queue(callers, agents) => cast
                .add(|cast, seat| CallCentre::of_queue(cast, seat, callers.into(), agents.into())),
            Self::Group => cast.add(|cast, seat| CallCentre::of_group(cast, seat, 2)),
            Self::GroupInTurn => {
                cast.add(|cast, seat| Reception::of_group_in_turn(&mut cast.setup, seat))
            }
            Self::Parking(how) => {
                cast.add(|cast, seat| Reception::of_parking(&mut cast.setup, seat, how))
            }
            Self::Trunk(it) => cast.add(|cast, seat| Office::new(it, cast, seat)),
            _ => cast.add(|cast, seat| self.play(cast, seat)),
        }
        if self == Self::Tcp {
            // A connection does not outlive its balancer.
            cast.actors[0].1 = cast.layout.balancers() - 1;
        }
    }

    fn steps(self) -> Vec<Step> {
        use Step::{Bye, Cancel, Dial, Follow, Hold, Notify, Refer, Ring};
        let (peer, user) = (|to| format!("sip:to{to}@{EDGE}"), |to| format!("sip:{to}@{DOMAIN}"));
        match self {
            Self::Fork | Self::Register => vec![Dial(0, user("bob")), Bye(1)],
            Self::Forward => vec![Dial(0, user("absent")), Bye(0)],
            Self::ReInvite => vec![Dial(0, peer(1)), Hold(0), Hold(1), Bye(1)],
            Self::Carriers => vec![Dial(0, format!("sip:+491701234567@{EDGE}")), Bye(0)],
            Self::Cancel => vec![Ring(0, peer(1)), Cancel(0)],
            Self::BlindTransfer => {
                vec![Dial(0, peer(1)), Refer(peer(3), None), Follow(4), Notify(1), Bye(0), Bye(3)]
            }
            Self::AttendedTransfer => {
                let calls = [Dial(0, peer(1)), Dial(2, peer(3))];
                let transfer = [Refer(peer(3), Some(2)), Follow(4), Bye(3), Notify(1)];
                calls.into_iter().chain(transfer).chain([Bye(0), Bye(4)]).collect()
            }
            _ => vec![Dial(0, peer(1)), Bye(0)],
        }
    }

    fn play(self, cast: &mut Cast<'_>, seat: Seat) -> Play {
        let users: &[&str] = match self {
            Self::Register => &["bob"],
            Self::Fork => &["bob", "bob"],
            Self::Forward => &["bob", "absent"],
            _ => &[],
        };
        let mut play = Play::new(seat, self.steps());
        for (phone, user) in (1..).zip(users) {
            let times = (OPENING, Duration::from_secs(3_600));
            play.bindings.push(Binding::new(user, seat.phone(phone), seat, times));
            let forward = (*user == "absent").then(|| format!("sip:bob@{DOMAIN}"));
            cast.setup.users.insert((*user).into(), forward.into_iter().collect());
        }
        if users.is_empty() {
            cast.setup.peers.push(seat.phone(0).ip());
            cast.setup.routes.extend([1, 3].map(|it| (format!("to{it}"), seat.phone(it))));
        } else {
            cast.setup.users.insert(play.lines[0].agent.name.clone(), Vec::new());
        }
        match self {
            Self::Tcp => play.lines[0].agent.transport = "tcp",
            Self::Fork => play.switched_off = Some(2),
            Self::Forward => play.lines[2].manner.rings_for = None,
            Self::Cancel => play.lines[1].manner.rings_for = None,
            Self::Prack => play.lines.iter_mut().for_each(|it| it.manner.is_reliable = true),
            Self::Carriers => {
                for (name, phone) in [("full", 2), ("silent", 4), ("working", 1), ("unused", 3)] {
                    trunk::add_static(&mut cast.setup, name, seat.phone(phone));
                    cast.setup.carriers.push(name.into());
                }
                let contact = format!("<sip:{}>", seat.phone(2));
                play.lines[2].refusal = Some((StatusCode::SERVICE_UNAVAILABLE, contact));
                play.switched_off = Some(4);
            }
            Self::Proxied => cast.setup.chain.push(Deployed::of(Proxy)),
            _ => {}
        }
        play
    }
}

/// Proxies each call to the second phone, and stays in its route.
struct Proxy;

impl Application for Proxy {
    const NAME: &'static str = "proxy";
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        let to = vec![format!("sip:callee@{}", phone_address(0, 1)).into()];
        Ok(Begin::Proxy { to, stay: true })
    }
}
