//! What the destinations of an office can name, and the one check of a destination.

pub mod reach;

use office::Kind;
use office::destination::{Destination, Extension, FORMS, Resolver};

use super::trunk::FORMAT_ABROAD;
use crate::Office;
use crate::mistake::nearest;

/// A wrong name is compared with at most so many others, because an office can have thousands of
/// both.
const SUGGESTED_FROM_MAX: usize = 50;

/// Indexes the extensions of an office. Make it once for all look-ups of a check.
pub fn resolver(office: &Office<'_>) -> Resolver {
    Resolver::new(office.plan, extensions(office))
}

/// The destinations of an office that may name a user, each behind its key.
pub fn naming_users<'a>(office: &'a Office<'_>) -> Vec<(String, &'a String)> {
    let mut all = super::open_names::destinations_of(office);
    for (index, queue) in office.call_queue.iter().enumerate() {
        all.extend(queue.agents.iter().map(|to| (format!("call_queue.{index}.agents"), to)));
    }
    all
}

/// The menus, groups, queues and rooms of an office, in the order in which they are offered a call.
pub(crate) fn extensions(office: &Office<'_>) -> Vec<Extension> {
    let numbered = |kind, number: &String| Extension {
        kind,
        name: number.clone(),
        numbers: vec![number.clone()],
        domain: None,
    };
    let menus = office.menu.iter().map(|menu| menu.extension(office));
    let switches = office.switch.iter().filter_map(super::switch::Section::extension);
    let groups = office.ring_group.iter().map(super::ring_group::Section::extension);
    let queues = office.call_queue.iter().map(|queue| numbered(Kind::Queue, &queue.number));
    let rooms = office.conference.iter().map(|room| numbered(Kind::Room, &room.number));
    let lots = office.parking.iter().map(super::parking::extension);
    menus.chain(switches).chain(groups).chain(queues).chain(lots).chain(rooms).collect()
}

fn is_of_parking(resolver: &Resolver, number: &str) -> bool {
    let mut lots = resolver.owners_of(number).filter(|owner| owner.kind == Kind::Parking);
    lots.any(|lot| lot.numbers.iter().any(|own| own == number))
}

/// Whether only the objects can tell if a destination leads anywhere.
pub(crate) fn awaits(office: &Office<'_>, resolver: &Resolver, to: Destination<'_>) -> bool {
    match to {
        Destination::Object(..) => office.awaits_objects && resolver.resolve(to, "").is_none(),
        Destination::Trunk { name, .. } => office.awaits_trunk(name),
        _ => false,
    }
}

/// The remedy for a text that leads nowhere in this office.
pub fn lack(office: &Office<'_>, resolver: &Resolver, text: &str) -> Option<String> {
    let Some(destination) = Destination::parse(text) else { return Some(FORMS.into()) };
    match destination {
        _ if awaits(office, resolver, destination) => None,
        Destination::Mailbox(_) if office.file.voicemail.is_none() => {
            Some("add [voicemail]".into())
        }
        Destination::Object(Kind::User, _) | Destination::Application { .. }
            if office.file.users.is_none() =>
        {
            Some("add [users]".into())
        }
        Destination::Object(kind, name) if resolver.resolve(destination, "").is_none() => {
            let of_kind = resolver.extensions().iter().filter(|it| it.kind == kind);
            let names: Vec<_> =
                of_kind.take(SUGGESTED_FROM_MAX).map(|it| it.name.as_str()).collect();
            Some(match nearest(name, &names) {
                Some(near) => format!("did you mean `{}:{near}`?", kind.word()),
                None => format!("the office needs a {} `{name}` for that", kind.word()),
            })
        }
        Destination::Dialled(number) if is_of_parking(resolver, number) => {
            Some("only users park calls; a queue lets callers wait".into())
        }
        Destination::Trunk { name, .. } => match office.trunk(name) {
            Some(trunk) if trunk.misreads_numbers_of(office) => Some(FORMAT_ABROAD.into()),
            Some(_) => None,
            None => Some("name a trunk of this office, or a shared one".into()),
        },
        Destination::Application { name, .. } => {
            let mut takers =
                office.file.installed.0.iter().filter(|it| it.kind.deployed().is_some());
            let is_there = takers.any(|entry| entry.name == name && entry.hears_calls());
            (!is_there).then(|| format!("add [application.{name}], which has to hear calls begin"))
        }
        _ => None,
    }
}
