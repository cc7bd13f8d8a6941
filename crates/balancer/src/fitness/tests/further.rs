//! A further host with a relay, in the data centre of host a.

use super::*;

const C: usize = 3;
const FIT: (RelayChoice, RelayProof) = (RelayChoice::Usual, RelayProof::Carries);
const FAILS: (RelayChoice, RelayProof) = (RelayChoice::Last, RelayProof::Fails);

impl Hosts {
    fn grown() -> Self {
        let mut hosts = Self::starting();
        let member = Member {
            name: "c".into(),
            site: SiteId(1),
            public: ([192, 0, 2, 4], 29_999).into(),
            private: ([10, 0, 0, 4], 6_062).into(),
            edge: None,
        };
        for edge in EDGES {
            let config = Config { further: vec![member.clone()], ..config(edge, 100) };
            hosts.cores[edge] = Fitness::new(hosts.now, config);
        }
        let responder = hosts.further.insert(Responder::new(hosts.now, member.name));
        responder.relay = Some(true);
        responder.tap = Some(true);
        hosts
    }

    pub(super) fn echo(&mut self, edge: usize, path: Path, from: SocketAddr, probe: &Bytes) {
        let core = &mut self.cores[edge];
        let is_lost = self.lossy.contains(&C) && core.own.number.is_multiple_of(4);
        if is_lost || self.cuts.contains(&(edge, C, path)) || self.stopped.contains(&C) {
            return;
        }
        let responder = self.further.as_mut().unwrap();
        let bytes = responder.answer(self.now, probe, &core.config.secret).unwrap();
        core.handle_input(self.now, Input::Beacon { path, from, bytes });
    }

    fn on_c(&self) -> [(RelayChoice, RelayProof); 2] {
        EDGES.map(|edge| self.cores[edge].advice().on_relay("c").unwrap())
    }
}

#[test]
fn a_relay_behind_closed_ports_is_never_vouched_for_until_they_open() {
    let mut hosts = Hosts::grown();
    hosts.cut(C, Path::Public);
    for _ in 0..30 {
        hosts.pass(100);
        assert!(hosts.on_c().iter().all(|(_, proof)| *proof != RelayProof::Carries));
    }
    assert_eq!(hosts.cores[A].table()[C].line, Grade::Unfit);
    hosts.cuts.clear();
    hosts.pass(31_000);
    assert_eq!(hosts.on_c(), [FIT; 2]);
}

#[test]
fn an_edge_without_a_line_neither_blames_nor_proves_its_neighbour() {
    for (parted_from, wanted) in [(A, FIT), (B, FAILS)] {
        let mut hosts = Hosts::grown();
        hosts.pass(2_000);
        hosts.cut(A, Path::Public);
        hosts.cuts.push((parted_from, C, Path::Public));
        hosts.pass(1_800);
        assert_eq!(hosts.on_c(), [wanted; 2]);
    }
}

#[test]
fn calls_leave_a_lossy_line_but_not_a_silent_tap_or_a_cut_link() {
    let mut hosts = Hosts::grown();
    hosts.cut(C, Path::Private);
    hosts.pass(2_000);
    assert_eq!(hosts.on_c(), [FIT; 2]);
    hosts.stopped.push(C);
    hosts.pass(3_000);
    assert_eq!(hosts.on_c(), [(RelayChoice::Last, RelayProof::None); 2]);
    hosts.stopped.clear();
    hosts.pass(300);
    assert_eq!(hosts.on_c(), [FIT; 2]);
    hosts.lossy.push(C);
    hosts.pass(13_000);
    assert_eq!(hosts.on_c(), [FAILS; 2]);
}
