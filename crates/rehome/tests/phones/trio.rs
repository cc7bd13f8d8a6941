//! Three phones of different kinds, in each order that there is: so each kind does each thing to
//! each other kind. The trios work side by side.

use std::fmt::{self, Display};
use std::thread;

use serde_json::Value;

use crate::harness::stage::Stage;
use crate::network::Line;
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Call, Kind, Outcome, Phone};
use crate::scenarios::{self, Consultation, DAILY_LIFE, People};

const ORDERS: [[Kind; 3]; 6] = [
    [Baresip, Linphone, Pjsip],
    [Baresip, Pjsip, Linphone],
    [Linphone, Baresip, Pjsip],
    [Linphone, Pjsip, Baresip],
    [Pjsip, Baresip, Linphone],
    [Pjsip, Linphone, Baresip],
];
/// Names of the phones of a trio. `n` is one like `a`, behind a NAT.
const NAMES: [char; 4] = ['a', 'b', 'c', 'n'];

/// The user of a phone, and the number of its host.
fn place(trio: usize, name: usize) -> (String, u8) {
    let number = 10 * (trio + 1) + name;
    (format!("{}{trio}", NAMES[name]), u8::try_from(number).expect("there are few phones"))
}

/// All users, and the hosts of their phones.
pub(crate) fn users() -> impl Iterator<Item = (String, u8)> {
    (0..ORDERS.len()).flat_map(|trio| (0..NAMES.len()).map(move |name| place(trio, name)))
}

/// Who calls from where, for the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cast {
    pub(crate) kinds: Vec<Kind>,
    pub(crate) caller: Line,
}

impl Display for Cast {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds: Vec<String> = self.kinds.iter().map(Kind::to_string).collect();
        let nat = if self.caller == Line::BehindNat { "; the caller is behind a NAT" } else { "" };
        write!(out, "{}{nat}", kinds.join(", "))
    }
}

/// What became of one scenario with one cast.
pub(crate) struct Played {
    pub(crate) scenario: &'static str,
    pub(crate) cast: Cast,
    pub(crate) outcome: Outcome,
}

/// Three phones; of the first there is a second one behind a NAT.
pub(crate) struct Trio {
    kinds: [Kind; 3],
    a: Phone,
    b: Phone,
    c: Phone,
    behind_nat: Option<Phone>,
    consultation: Outcome<Consultation>,
    ringing: Outcome<(Call, Call)>,
}

impl Trio {
    /// Starts all phones.
    pub(crate) fn all(stage: &Stage) -> Vec<Self> {
        let start = |trio: usize, name: usize, kind: Kind| {
            let (user, number) = place(trio, name);
            let line = if NAMES[name] == 'n' { Line::BehindNat } else { Line::Open };
            Phone::start(stage, (kind, &user), (number, line), &Value::Null)
        };
        let trio = |(trio, kinds): (usize, &[Kind; 3])| Self {
            kinds: *kinds,
            a: start(trio, 0, kinds[0]),
            b: start(trio, 1, kinds[1]),
            c: start(trio, 2, kinds[2]),
            // One of each kind.
            behind_nat: (trio % 2 == 0).then(|| start(trio, 3, kinds[0])),
            consultation: Err("there was none".into()),
            ringing: Err("no phone rang".into()),
        };
        let mut trios: Vec<Self> = ORDERS.iter().enumerate().map(trio).collect();
        for phone in trios.iter_mut().flat_map(Self::phones) {
            phone.wait_ready().expect("a phone starts");
        }
        trios
    }

    fn phones(&mut self) -> impl Iterator<Item = &mut Phone> {
        [&mut self.a, &mut self.b, &mut self.c].into_iter().chain(&mut self.behind_nat)
    }

    /// Does something with the phones; when it fails they are started again, as they may have calls
    /// that nobody knows of.
    fn play<T>(&mut self, line: Line, act: impl Fn(&mut People<'_>) -> Outcome<T>) -> Outcome<T> {
        let a = match line {
            Line::Open => &mut self.a,
            Line::BehindNat | Line::BehindSymmetricNat => {
                self.behind_nat.as_mut().expect("it is asked of those that have it")
            }
        };
        let outcome = act(&mut People { a, b: &mut self.b, c: &mut self.c });
        if outcome.is_err() {
            for phone in self.phones() {
                phone.restart();
            }
            for phone in self.phones() {
                phone.wait_ready()?;
            }
        }
        outcome
    }

    /// All scenarios that need no accident.
    pub(crate) fn daily_life(&mut self) -> Vec<Played> {
        let mut played = Vec::new();
        for line in [Line::Open, Line::BehindNat] {
            if line == Line::BehindNat && self.behind_nat.is_none() {
                continue;
            }
            for &(scenario, act) in DAILY_LIFE {
                let cast = Cast { kinds: self.kinds.into(), caller: line };
                played.push(Played { scenario, cast, outcome: self.play(line, act) });
            }
        }
        played
    }

    /// Who calls when a site dies: the phone behind the NAT, where there is one.
    fn survivor(&self) -> Line {
        if self.behind_nat.is_some() { Line::BehindNat } else { Line::Open }
    }

    /// The first half of an attended transfer.
    pub(crate) fn consult(&mut self) -> Vec<Played> {
        self.consultation = self.play(self.survivor(), scenarios::consult);
        Vec::new()
    }

    /// The second half.
    pub(crate) fn connect(&mut self) -> Vec<Played> {
        self.go_on("attended transfer", self.consultation.clone(), scenarios::connect)
    }

    /// The first half of a call that rings while its site dies.
    pub(crate) fn ring(&mut self) -> Vec<Played> {
        self.ringing = self.play(self.survivor(), |people| scenarios::ring(people.a, people.b));
        Vec::new()
    }

    /// The second half.
    pub(crate) fn pick_up(&mut self) -> Vec<Played> {
        self.go_on("ringing call is answered", self.ringing.clone(), scenarios::pick_up)
    }

    fn go_on<T: Copy>(
        &mut self,
        scenario: &'static str,
        calls: Outcome<T>,
        act: fn(&mut People<'_>, T) -> Outcome,
    ) -> Vec<Played> {
        let caller = self.survivor();
        let outcome = match calls {
            Ok(calls) => self.play(caller, |people| act(people, calls)),
            Err(error) => Err(format!("before the site died: {error}")),
        };
        let cast = Cast { kinds: self.kinds.into(), caller };
        vec![Played { scenario, cast, outcome }]
    }
}

/// Lets all trios do the same, side by side.
pub(crate) fn each(trios: &mut [Trio], act: fn(&mut Trio) -> Vec<Played>) -> Vec<Played> {
    thread::scope(|scope| {
        let acts: Vec<_> = trios.iter_mut().map(|trio| scope.spawn(move || act(trio))).collect();
        let played = acts.into_iter().map(|act| act.join().expect("a scenario does not panic"));
        played.flatten().collect()
    })
}
