//! An office for tests: two sites with users, and phones that log in and send a tone each.

use std::sync::atomic::{AtomicU8, Ordering};
use std::thread;

use serde_json::{Value, json};

use crate::ear::Heard;
use crate::harness::config::{self, Intake};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::network::{self, CARRIER, EDGE, Line};
use crate::phone::{DOMAIN, Event, Kind, Outcome, Phone};
use crate::sites;

/// Half a second of sound.
const PACKETS: usize = 25;

static PHONES: AtomicU8 = AtomicU8::new(0);

/// Runs a test in a network of its own.
pub(crate) fn test(name: &'static str, play: impl FnOnce(&Stage) + Send) {
    let run = || {
        let stage = Stage::new(name);
        network::enter();
        play(&stage);
    };
    // A thread of its own, as it stays in the network that it enters.
    if let Err(panic) = thread::scope(|scope| scope.spawn(run).join()) {
        std::panic::resume_unwind(panic);
    }
}

/// Two sites behind a balancer, with a trunk at [`CARRIER`]. Phones register at site 1.
pub(crate) struct Office {
    pub(crate) sites: TwoSites,
}

impl Office {
    /// Each user has a name and further keys of its `[[user]]`. `more` gives a site further
    /// sections; keys before the first of them belong to `[users]`.
    pub(crate) fn two_sites(
        stage: &Stage,
        users: &[(&str, &str)],
        more: impl Fn(u16) -> String,
    ) -> Self {
        let sites = sites::two_with(stage, |site, intake| sections(intake, users, &more(site)));
        Self { sites }
    }

    /// Kills site 1 once everything has crossed, and routes its calls to site 2.
    pub(crate) fn lose_site_1(&mut self) {
        sites::lose_site_1(&mut self.sites);
    }
}

/// The sections of a site from `[sip]` on.
pub(crate) fn sections(intake: &Intake, users: &[(&str, &str)], more: &str) -> String {
    let user = |(name, keys): &(&str, &str)| {
        format!("[[user]]\nname = {name:?}\npassword = {:?}\n{keys}\n\n", password(name))
    };
    let users: String = users.iter().map(user).collect();
    // Calls between users must work without a default route.
    let hop = format!("next_hop = \"{CARRIER}\"");
    let routes = ["0", "+"].map(|prefix| format!("{{ user_prefix = {prefix:?}, {hop} }}"));
    let routes = format!("routes = [{}]", routes.join(", "));
    format!(
        "{}[registrar]\ndomains = [{DOMAIN:?}]\n\n\
         [[peer]]\nname = \"trunk\"\naddress = \"{}\"\n\n{users}\
         [users]\nhome_prefixes = [\"0\"]\ncalls_max = 20\ncalls_per_minute = 600\n{more}\n\n",
        config::sip(EDGE, intake, CARRIER, 500).replace(&hop, &routes),
        CARRIER.ip(),
    )
}

/// The password of a user.
pub(crate) fn password(user: &str) -> String {
    format!("the-password-of-{user}")
}

/// Starts a phone that tries to log in. `more` overrides the settings of its driver.
pub(crate) fn phone(stage: &Stage, (kind, user, line): (Kind, &str, Line), more: &Value) -> Phone {
    let number = PHONES.fetch_add(1, Ordering::Relaxed);
    // A packet of 20 ms tells multiples of 50 Hz apart. The round ones are left to servers.
    let tone = 550 + 100 * u32::from(number % 24);
    let mut settings = json!({ "register": true, "password": password(user), "tone": tone });
    for (key, value) in more.as_object().into_iter().flatten() {
        settings[key] = value.clone();
    }
    Phone::start(stage, (kind, user), (100 + number, line), &settings)
}

/// Starts phones, and waits until all have logged in.
pub(crate) fn phones<const N: usize>(stage: &Stage, all: [(Kind, &str, Line); N]) -> [Phone; N] {
    let mut phones = all.map(|one| phone(stage, one, &Value::Null));
    for phone in &mut phones {
        phone.shows(Event::Registered).expect("a phone logs in");
    }
    phones
}

/// Waits until each of two phones has heard the tone of the other one, from now on.
pub(crate) fn hear_each_other(one: &Phone, other: &Phone) -> Outcome<[Heard; 2]> {
    one.ear.forget();
    other.ear.forget();
    let hears = |who: &Phone, whom: &Phone| {
        who.ear.wait(whom.tone, PACKETS).map_err(|why| format!("{who} from {whom}: {why}"))
    };
    Ok([hears(one, other)?, hears(other, one)?])
}
