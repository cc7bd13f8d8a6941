//! `[[call_queue]]`: the built-in call queues.

use std::collections::{BTreeMap, BTreeSet};

use applications::queue::{AGENTS_MAX, Queue, Queues};
use office::Kind;
use office::destination::Destination;

use super::destinations;
use crate::Office;
use crate::check::{Findings, prompts};

pub(crate) fn application(office: &Office<'_>) -> Queues {
    Queues {
        queues: office.call_queue.clone(),
        plan: office.plan,
        switches: office.switches.clone(),
        recordings: super::recording::of_office(office),
        music: super::hearing::music(office),
        language: super::hearing::language(office),
        domain: office.domains.first().cloned().unwrap_or_default(),
    }
}

pub(super) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    let all = &office.call_queue;
    if !all.is_empty() && (office.file.media.is_none() || office.file.users.is_none()) {
        let what = "a call queue needs a relay for its music, and users as its agents".into();
        findings.mistake(&["call_queue", "0"], what, "add [[media.relays]], and [users]");
    }
    if all.is_empty() {
        return;
    }
    let resolver = destinations::resolver(office);
    let places = first_places(all);
    let circling = places_in_circles(all, &places);
    for (index, queue) in all.iter().enumerate() {
        let place = index.to_string();
        let path = |key| ["call_queue", place.as_str(), key];
        if let Some((key, what, remedy)) = mistake(queue, index, &places, &circling) {
            findings.mistake(&path(key), what, remedy);
        }
        let is_group = |agent: &&String| {
            matches!(
                resolver.resolve(Destination::Dialled(agent), ""),
                Some(Destination::Object(Kind::Group, _))
            )
        };
        if let Some(agent) = queue.agents.iter().find(is_group) {
            findings.mistake(
                &path("agents"),
                format!("{agent} is a ring group"),
                "name its members",
            );
        }
        if let Some(text) = &queue.otherwise
            && let Some(remedy) = destinations::lack(office, &resolver, text)
        {
            findings.mistake(
                &path("otherwise"),
                format!("no caller can be sent to `{text}`"),
                &remedy,
            );
        }
        for (key, sound) in [("welcome", &queue.welcome), ("music", &queue.music)] {
            sound.iter().for_each(|sound| prompts::check(office.file, &path(key), sound, findings));
        }
    }
}

/// Whom a queue dials, each with its key.
pub(super) fn targets(queue: &Queue) -> impl Iterator<Item = (&'static str, &String)> {
    let agents = queue.agents.iter().map(|it| ("agents", it));
    agents.chain(queue.otherwise.iter().map(|it| ("otherwise", it)))
}

/// The place of the first queue with each number.
fn first_places(all: &[Queue]) -> BTreeMap<&str, usize> {
    let mut places = BTreeMap::new();
    for (place, queue) in all.iter().enumerate() {
        places.entry(queue.number.as_str()).or_insert(place);
    }
    places
}

/// The place of the queue that gets the callers whom this one gives up.
fn overflow(queue: &Queue, places: &BTreeMap<&str, usize>) -> Option<usize> {
    match Destination::parse(queue.otherwise.as_ref()?)? {
        Destination::Dialled(number) | Destination::Object(Kind::Queue, number) => {
            places.get(number).copied()
        }
        _ => None,
    }
}

/// The places of the queues that lead back to themselves. Each queue is visited once.
fn places_in_circles(all: &[Queue], places: &BTreeMap<&str, usize>) -> BTreeSet<usize> {
    let mut circling = BTreeSet::new();
    let mut visited = BTreeSet::new();
    for start in 0..all.len() {
        let mut way = Vec::new();
        let mut next = Some(start);
        while let Some(place) = next
            && visited.insert(place)
        {
            way.push(place);
            next = overflow(&all[place], places);
        }
        // A way that has run into itself is a circle from that queue on.
        if let Some(entry) = way.iter().position(|place| Some(*place) == next) {
            circling.extend(&way[entry..]);
        }
    }
    circling
}

fn mistake(
    queue: &Queue,
    place: usize,
    places: &BTreeMap<&str, usize>,
    circling: &BTreeSet<usize>,
) -> Option<(&'static str, String, &'static str)> {
    let Queue { number, agents, .. } = queue;
    let is_name = |name: &str| {
        (1..=64).contains(&name.len())
            && !name
                .contains(|it: char| it.is_whitespace() || it.is_control() || "@:,;".contains(it))
    };
    let users = agents.iter().map(|it| ("agents", it.strip_prefix("user:").unwrap_or(it)));
    let mut names = users.chain([("number", number.as_str())]);
    if let Some((key, name)) = names.find(|(_, name)| !is_name(name)) {
        Some((
            key,
            format!("{name:?} is neither a name nor a number"),
            "write one, without its domain",
        ))
    } else if places[number.as_str()] != place {
        Some(("number", format!("two call queues have the number {number}"), "change one"))
    } else if !(1..=AGENTS_MAX).contains(&agents.len()) {
        Some(("agents", format!("the queue has {} agents", agents.len()), "name 1 to 50"))
    } else if circling.contains(&place) {
        Some(("otherwise", format!("the queue {number} leads back to itself"), "name a user"))
    } else if let Some(agent) = agents.iter().find(|it| places.contains_key(it.as_str())) {
        Some(("agents", format!("{agent} is a queue"), "name users"))
    } else if let Some(at) = (0..agents.len()).find(|at| agents[..*at].contains(&agents[*at])) {
        Some(("agents", format!("{} is named twice", agents[at]), "remove one"))
    } else if queue.ring_s == 0 || queue.wait_s == 0 {
        let key = if queue.ring_s == 0 { "ring_s" } else { "wait_s" };
        Some((key, "no agent could answer in 0 seconds".into(), "write 1 or more"))
    } else {
        None
    }
}
