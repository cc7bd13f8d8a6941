//! The directory of each site with its switches, the service that sets them, and their lamps.

use std::time::Duration;

use applications::switch::Codes;
use applications::switch::lamps::Lamps;
use call::{Question, Replied, Told};
use interface::json;
use office::history::Author;
use office::switch::{Switches, Wish};
use office::{Address, Claims, Kind, OPERATOR, Office};

use super::layout::{DOMAIN, Place};
use super::net::{Mail, Net};
use super::sites::{EPOCH_MS, SYNC};
use crate::directories::Disk;
use crate::directories::offices::Lenient;

/// A reply waits so long for another site to store its change.
const REPLICATED_WITHIN: Duration = Duration::from_secs(2);
pub(super) const REPEATED: &str = "feature codes that another process had carried out";

pub(super) struct Directories {
    disks: [Disk; 3],
    processes: [Process; 3],
}

/// What is lost when a site is killed.
#[derive(Default)]
struct Process {
    lamps: Lamps,
    /// The replies that wait for another site, each with the time at which it leaves anyway.
    replies: Vec<(Duration, engine::Input)>,
    has_written: bool,
}

fn wall_ms(net: &Net) -> u64 {
    EPOCH_MS + net.now.as_millis() as u64
}

fn give(net: &mut Net, site: usize, input: engine::Input) {
    net.give(SYNC, Place::Site(site), Mail::Host(Box::new(host::Input::Engine(input))));
}

impl Directories {
    pub(super) fn new() -> Self {
        Self { disks: [1, 2, 3].map(Disk::with_id), processes: Default::default() }
    }

    pub(super) fn kill(&mut self, site: usize) {
        self.processes[site] = Process::default();
    }

    fn switches(&self, site: usize) -> Switches {
        let Ok(office) = Office::read(&self.disks[site], OPERATOR);
        Switches::of(&office, DOMAIN)
    }

    pub(super) fn ask(&mut self, net: &mut Net, site: usize, question: &Question) {
        let wish: Wish = serde_json::from_slice(&question.body).expect("the codes ask so");
        let address = Address::new(OPERATOR, Kind::Switch, &wish.switch);
        let asker = Author { by: question.id.to_string(), at_ms: wall_ms(net) };
        let disk = &mut self.disks[site];
        let Ok(order) = wish.order(disk, &address, &asker);
        if let Some(order) = order {
            let Ok(changed) =
                office::change(disk, &Claims::default(), &mut Lenient::default(), &order);
            changed.expect("nothing has come between the reading and the change");
            self.processes[site].has_written = true;
        } else if !self.processes[site].has_written {
            net.report.count(REPEATED);
        }
        let reply = json!({ "on": self.switches(site).is_on(&wish.switch) });
        net.note(format_args!("site {} has the switch at {reply}", site + 1));
        let replied =
            Replied { id: question.id, result: Ok(reply.to_string().into()), affinity: None };
        let input = engine::Input::Replied { key: question.key, replied };
        self.processes[site].replies.push((net.now + REPLICATED_WITHIN, input));
    }

    /// Each site that runs hands its directory to those that it reaches, and publishes its lamps.
    pub(super) fn survey(&mut self, net: &mut Net, codes: &Codes) {
        let running: Vec<_> =
            (0..net.layout.sites).filter(|site| net.truth.runs(Place::Site(*site))).collect();
        for &site in &running {
            let mut is_replicated = false;
            for &other in running.iter().filter(|other| **other != site) {
                if net.truth.are_joined(Place::Site(site), Place::Site(other)) {
                    let message = self.disks[site].whole();
                    let Ok(_) = office::merge(&mut self.disks[other], wall_ms(net), &message);
                    is_replicated = true;
                }
            }
            let now = net.now;
            let replies = &mut self.processes[site].replies;
            for (_, reply) in replies.extract_if(.., |(due, _)| is_replicated || *due <= now) {
                // A blow can then fall between the copy and the reply.
                net.messages += u64::from(site == 0);
                give(net, site, reply);
            }
            self.publish(net, site, codes.clone());
        }
    }

    fn publish(&mut self, net: &mut Net, site: usize, mut codes: Codes) {
        codes.ring.switches = self.switches(site);
        let lamps = &mut self.processes[site].lamps;
        lamps.set(wall_ms(net), OPERATOR, codes.panel());
        while let Some((key, change)) = lamps.poll(wall_ms(net)) {
            let told = Told {
                ticket: 0,
                application: interface::RESOURCES.into(),
                key,
                idempotency_key: String::new(),
                body: change.to_string().into(),
            };
            give(net, site, engine::Input::Told(Box::new(told)));
        }
    }
}
