//! Runs a witness: the socket of its probes and reports, and its admin requests.

use balancer::Witness;
use balancer::witness::{Input, Output};
use node_base::clock::Clock;
use node_base::keyring::Keyring;
use vocab::Instant;

use crate::admin::{Answer, Ask, Body, Refusal};
use crate::event::Event;
use crate::net::udp::Udp;
use crate::roles::fitness::FitnessShell;

pub(crate) struct WitnessShell {
    core: Witness,
    name: String,
    clock: Clock,
    udp: Udp,
    keyring: Keyring,
    pub(crate) fitness: Option<FitnessShell>,
    wake_at: Instant,
}

impl WitnessShell {
    pub(crate) fn new(
        core: Witness,
        name: String,
        clock: Clock,
        udp: Udp,
        keyring: Keyring,
    ) -> Self {
        Self { core, name, clock, udp, keyring, fitness: None, wake_at: Instant(0) }
    }

    pub(crate) async fn datagrams(&self) {
        self.udp.ready().await;
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.wake_at.min(self.fitness.as_ref().map_or(Instant::NEVER, FitnessShell::wake_at))
    }

    pub(crate) fn receive(&mut self, now: Instant) -> usize {
        let core = &mut self.core;
        self.udp.receive(|_, bytes| core.handle_input(now, Input::Datagram { bytes }))
    }

    pub(crate) fn turn(&mut self, now: Instant) {
        if self.wake_at <= now {
            self.core.handle_input(now, Input::Wake);
        }
        if let Some(fitness) = &mut self.fitness {
            fitness.turn(now, None);
        }
        loop {
            match self.core.poll_output() {
                Output::Send { to, bytes } => self.udp.send(to, bytes),
                Output::WakeAt(at) => {
                    self.wake_at = at;
                    break;
                }
            }
        }
        self.udp.flush();
    }

    pub(crate) fn take(&mut self, now: Instant, event: Event) {
        match event {
            Event::Admin(ask, answer) => {
                let said = self.answer(now, &ask);
                // A client that went away needs no answer.
                drop(answer.send(said));
            }
            Event::Changed(config, done) => {
                if let Some(fitness) = &mut self.fitness {
                    fitness.change(&config);
                }
                if let Some(section) = &config.witness {
                    self.core.readdress(node_config::cores::witness(&config, section, 0));
                }
                self.core.set_secret(self.keyring.get());
                let _is_awaited = done.send(());
            }
            Event::Tier(..)
            | Event::Site(..)
            | Event::Coordination(_)
            | Event::Database(_)
            | Event::Disk(_)
            | Event::Queue(_)
            | Event::Ordered { .. }
            | Event::Replied { .. }
            | Event::CdrCopiesWritten { .. }
            | Event::Nudge(_)
            | Event::Users(_)
            | Event::Offices(..)
            | Event::Resolved { .. } => {
                debug_assert!(false, "a witness has its probes, and nothing else");
            }
        }
    }

    fn answer(&self, now: Instant, ask: &Ask) -> Answer {
        match ask {
            Ask::Health => Body::healthy(),
            Ask::Status => Body::json(&self.status(now)),
            Ask::Metrics => Ok(Body::metrics(&self.status(now), None)),
            Ask::Route
            | Ask::SetRoute(_)
            | Ask::Fit
            | Ask::Bgp(_)
            | Ask::Sites
            | Ask::Partitions
            | Ask::MoveSlots(_)
            | Ask::CancelMove(_)
            | Ask::Refound
            | Ask::Calls { .. }
            | Ask::Call(_)
            | Ask::Registrations { .. }
            | Ask::Phones(_)
            | Ask::Resources(_)
            | Ask::Resource(_)
            | Ask::End(_)
            | Ask::Applications
            | Ask::History(_)
            | Ask::Tell(_)
            | Ask::Quarantine
            | Ask::Quarantined(_)
            | Ask::DropQuarantined(_)
            | Ask::Statistics
            | Ask::Backup
            | Ask::Activate(_)
            | Ask::StopActivating(_)
            | Ask::Delete(_)
            | Ask::Replication(..)
            | Ask::Retarget(_)
            | Ask::Sweep(_)
            | Ask::Evacuate(_)
            | Ask::RoundTrip(_)
            | Ask::Return(_) => Err(Refusal::wrong_role(
                "a witness probes, and does nothing else: see `rehome status`; edges judge",
            )),
            #[cfg(feature = "faults")]
            Ask::Forget => Err(Refusal::wrong_role("a witness keeps no calls")),
        }
    }

    fn status(&self, now: Instant) -> admin_api::StatusReply {
        let mut status = crate::roles::status::of_witness(
            &self.name,
            &self.core.picture(now),
            self.clock.uptime(),
        );
        status.counters.extend(node_media::tap::counters::all());
        status.secret = Some(node_base::keyring::status(&self.keyring.get()));
        if let Some(fitness) = &self.fitness {
            fitness.report(&mut status);
        }
        crate::admin::report(&mut status);
        status.counters.insert("udp_send_dropped".into(), self.udp.dropped());
        status
    }
}
