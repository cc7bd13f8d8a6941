//! The lamps of switches follow from the directory, whoever has changed that.
//!
//! Each host publishes all of them: at its start, at each change, and then ever more seldom, in
//! case a site has lost one. The time of a switch orders these, so a host that lags changes no
//! lamp.

use std::collections::{BTreeMap, BTreeSet};

use interface::{Body, Value, json, user_resource};

use super::{Code, Codes};
use crate::packages::{dialog, presence};

const PAUSE_MIN_MS: u64 = 2_000;
const PAUSE_MAX_MS: u64 = 900_000;

/// A switch as a part of a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lamp {
    /// `PACKAGE:NAME`.
    pub resource: String,
    switch: String,
}

/// What a lamp shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Light {
    is_on: bool,
    changed_ms: u64,
}

/// The lamps of one office.
pub type Panel = BTreeMap<Lamp, Light>;

impl Codes {
    /// The lamps of all switches that have a code.
    #[must_use]
    pub fn panel(&self) -> Panel {
        let mut panel = Panel::new();
        let Some(shown) = self.ring.shown else { return panel };
        let packages =
            [shown.in_dialog.then_some(dialog::NAME), shown.in_presence.then_some(presence::NAME)];
        for (switch, position) in self.ring.switches.positions.iter() {
            let light = Light { is_on: position.on, changed_ms: position.changed_ms };
            for watched in self.keys_of(switch) {
                for package in packages.iter().flatten() {
                    let resource = format!("{package}:{watched}");
                    panel.insert(Lamp { resource, switch: switch.clone() }, light);
                }
            }
        }
        panel
    }

    /// What the BLF keys of a switch watch and dial, as `NAME@DOMAIN`.
    fn keys_of(&self, name: &str) -> Vec<String> {
        let own = office::switch::personal(name).map(|(feature, _)| feature);
        let mut all = Vec::new();
        for (keys, code) in &self.codes {
            match code {
                Code::Office { switch, .. } if switch == name => {
                    all.extend(self.ring.domains.iter().map(|domain| user_resource(keys, domain)));
                }
                Code::Toggle(feature) if Some(*feature) == own => {
                    if let Some((user, domain)) = self.ring.switches.owner_of(name)
                        && self.ring.domains.iter().any(|ours| ours == domain)
                    {
                        all.push(user_resource(&format!("{keys}*{user}"), domain));
                    }
                }
                Code::Office { .. } | Code::Toggle(_) | Code::Off(_) => {}
            }
        }
        all
    }
}

impl Lamp {
    /// A dark lamp keeps a part, because a resource forgets the order of one that was removed.
    fn body(&self, is_on: bool) -> Body {
        if self.resource.starts_with(dialog::NAME) {
            dialog::of_switch(is_on)
        } else if is_on {
            presence::on_the_phone()
        } else {
            presence::nothing()
        }
    }
}

/// Decides when one host publishes which lamp.
#[derive(Debug, Default)]
pub struct Lamps {
    /// The lamps of each office.
    offices: BTreeMap<String, Vec<Lamp>>,
    turns: BTreeMap<Lamp, Turn>,
    /// The lamps by the time at which each is due.
    queue: BTreeSet<(u64, Lamp)>,
}

#[derive(Debug)]
struct Turn {
    /// `None` if the switch is gone.
    light: Option<Light>,
    due_ms: u64,
    pause_ms: u64,
}

impl Lamps {
    /// Takes the present lamps of an office.
    pub fn set(&mut self, now_ms: u64, office: &str, panel: Panel) {
        let before = self.offices.insert(office.into(), panel.keys().cloned().collect());
        // Somebody waits for a change, so it overtakes the lamps that a process starts with.
        let due_ms = if before.is_some() { 0 } else { now_ms };
        for gone in before.into_iter().flatten().filter(|lamp| !panel.contains_key(lamp)) {
            self.plan(gone, Turn { light: None, due_ms, pause_ms: PAUSE_MIN_MS });
        }
        for (lamp, light) in panel {
            if self.turns.get(&lamp).is_none_or(|turn| turn.light != Some(light)) {
                self.plan(lamp, Turn { light: Some(light), due_ms, pause_ms: PAUSE_MIN_MS });
            }
        }
    }

    /// The next lamp that is due: its resource, and the change for [`interface::RESOURCES`].
    pub fn poll(&mut self, now_ms: u64) -> Option<(String, Value)> {
        self.queue.first().filter(|(due_ms, _)| *due_ms <= now_ms)?;
        let (_, lamp) = self.queue.pop_first()?;
        let Turn { light, pause_ms, .. } = self.turns.remove(&lamp)?;
        let change = json!({
            "part": format!("switch-{}", lamp.switch),
            "body": light.map(|it| lamp.body(it.is_on)),
            "order": light.map_or(0, |it| it.changed_ms),
        });
        if light.is_some() || pause_ms < PAUSE_MAX_MS {
            let due_ms = now_ms + pause_ms;
            let pause_ms = PAUSE_MAX_MS.min(2 * pause_ms);
            self.plan(lamp.clone(), Turn { light, due_ms, pause_ms });
        }
        Some((lamp.resource, change))
    }

    fn plan(&mut self, lamp: Lamp, turn: Turn) {
        if let Some(earlier) = self.turns.get(&lamp) {
            self.queue.remove(&(earlier.due_ms, lamp.clone()));
        }
        self.queue.insert((turn.due_ms, lamp.clone()));
        self.turns.insert(lamp, turn);
    }
}
