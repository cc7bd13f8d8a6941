//! The faults of the soak. Each is a list of steps, after which all that is still broken is mended.

use Damage::{Cut, CutBehindRouter, DropsLargePackets, Lossy};
use Path::{Link, Uplink};
use Step::{
    Apply, Break, FillDisk, Freeze, FreezeHost, HangDisk, Kill, KillService, PowerOff, PowerOn,
    RestartService, Settle, ShiftClock, TakeDescriptors, Wait,
};

/// The hosts, by their places in the world: the active one, the standby and the witness.
pub(super) const A: usize = 0;
pub(super) const B: usize = 1;
pub(super) const W: usize = 2;

/// A fault lasts so long that a call which waits for its end is found silent, or too slow.
const OUTAGE: Step = Wait(12);

pub(super) struct Fault {
    pub(super) name: &'static str,
    pub(super) steps: &'static [Step],
}

impl Fault {
    /// Whether messages of the phones are lost at random.
    pub(super) fn loses_sip(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Break(_, Uplink, Lossy)))
    }
}

/// One thing that happens to a host. A text names one of the programs that its service runs.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// So many seconds pass.
    Wait(u64),
    /// Time passes until the deployment is whole.
    Settle,
    PowerOff(usize),
    PowerOn(usize),
    FreezeHost(usize),
    Kill(usize, &'static str),
    Freeze(usize, &'static str),
    /// The program can open no further file or socket.
    TakeDescriptors(usize, &'static str),
    /// The service crashes, and is started again as its unit would do it.
    KillService(usize),
    RestartService(usize),
    Break(usize, Path, Damage),
    FillDisk(usize),
    /// No `fsync` returns.
    HangDisk(usize),
    /// The wall clock jumps an hour ahead, until the host boots.
    ShiftClock(usize),
    /// A change that restarts both sites is applied at this host.
    Apply(usize),
}

#[derive(Clone, Copy)]
pub(super) enum Path {
    /// The way to phones, to the carrier, and to the public addresses of the other hosts.
    Uplink,
    /// The way between the private addresses of the hosts.
    Link,
}

#[derive(Clone, Copy)]
pub(super) enum Damage {
    Cut,
    /// Only BGP and BFD pass, so the router goes on believing in the host.
    CutBehindRouter,
    /// A fifth of the packets is lost in each direction.
    Lossy,
    /// An MTU black hole.
    DropsLargePackets,
}

const fn fault(name: &'static str, steps: &'static [Step]) -> Fault {
    Fault { name, steps }
}

pub(super) const FAULTS: &[Fault] = &[
    fault("a-dies", &[PowerOff(A), OUTAGE]),
    fault("b-dies", &[PowerOff(B), OUTAGE]),
    fault(
        "b-dies-after-a-returns",
        &[PowerOff(A), OUTAGE, PowerOn(A), Wait(3), PowerOff(B), OUTAGE],
    ),
    fault("witness-then-a", &[PowerOff(W), Wait(5), PowerOff(A), OUTAGE]),
    fault("a-freezes", &[FreezeHost(A), OUTAGE]),
    fault("a-service-killed", &[KillService(A), Wait(3)]),
    fault("a-edge-killed", &[Kill(A, "edge"), Wait(3)]),
    fault("a-site-killed", &[Kill(A, "site"), Wait(3)]),
    fault("a-bird-killed", &[Kill(A, "bird"), Wait(3)]),
    fault("b-relay-killed", &[Kill(B, "rtpengine"), Wait(3)]),
    fault("a-edge-frozen", &[Freeze(A, "edge"), OUTAGE]),
    fault("a-site-frozen", &[Freeze(A, "site"), OUTAGE]),
    fault("b-edge-frozen", &[Freeze(B, "edge"), OUTAGE]),
    fault("b-relay-frozen", &[Freeze(B, "rtpengine"), OUTAGE]),
    fault("a-site-out-of-descriptors", &[TakeDescriptors(A, "site"), OUTAGE]),
    fault("apply", &[Apply(B), OUTAGE]),
    fault("apply-while-b-is-dead", &[PowerOff(B), Wait(5), Apply(A), Wait(5)]),
    fault("rolling-restart", &[RestartService(A), Wait(3), Settle, RestartService(B), Wait(3)]),
    fault("a-loses-uplink", &[Break(A, Uplink, Cut), OUTAGE]),
    fault("a-loses-uplink-behind-router", &[Break(A, Uplink, CutBehindRouter), OUTAGE]),
    fault("b-loses-uplink", &[Break(B, Uplink, Cut), OUTAGE]),
    fault("a-uplink-lossy", &[Break(A, Uplink, Lossy), OUTAGE]),
    fault("b-uplink-lossy", &[Break(B, Uplink, Lossy), OUTAGE]),
    fault("a-loses-link", &[Break(A, Link, Cut), OUTAGE]),
    fault("b-loses-link", &[Break(B, Link, Cut), OUTAGE]),
    fault("link-hiccup", &[Break(B, Link, Cut), Wait(2)]),
    fault("link-lossy", &[Break(B, Link, Lossy), OUTAGE]),
    fault("link-drops-large-packets", &[Break(B, Link, DropsLargePackets), OUTAGE]),
    // A host that hears no other one begins to serve after 35 s.
    fault(
        "a-boots-without-link",
        &[PowerOff(A), Wait(5), Break(A, Link, Cut), PowerOn(A), Wait(50)],
    ),
    fault("a-clock-steps-then-a-dies", &[ShiftClock(A), Wait(5), PowerOff(A), OUTAGE]),
    fault("a-disk-full", &[FillDisk(A), OUTAGE]),
    fault("b-disk-full-then-a-dies", &[FillDisk(B), Wait(5), PowerOff(A), OUTAGE]),
    fault("a-disk-hangs-then-b-dies", &[HangDisk(A), Wait(5), PowerOff(B), OUTAGE]),
    fault("b-disk-hangs-then-a-dies", &[HangDisk(B), Wait(5), PowerOff(A), OUTAGE]),
];
