//! What the destinations of an office can name, and the one check of a destination.

use office::Kind;
use office::destination::{Destination, Extension, FORMS, Resolver};

use super::trunk::FORMAT_ABROAD;
use crate::Office;
use crate::mistake::nearest;

/// The menus, groups, queues and rooms of an office, in the order in which they are offered a call.
pub fn resolver(office: &Office<'_>) -> Resolver {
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
    Resolver {
        plan: office.plan,
        extensions: menus
            .chain(switches)
            .chain(groups)
            .chain(queues)
            .chain(lots)
            .chain(rooms)
            .collect(),
    }
}

/// The remedy for a text that leads nowhere in this office.
pub fn lack(office: &Office<'_>, resolver: &Resolver, text: &str) -> Option<String> {
    let Some(destination) = Destination::parse(text) else { return Some(FORMS.into()) };
    match destination {
        Destination::Mailbox(_) if office.file.voicemail.is_none() => {
            Some("add [voicemail]".into())
        }
        Destination::Object(Kind::User, _) | Destination::Application { .. }
            if office.file.users.is_none() =>
        {
            Some("add [users]".into())
        }
        Destination::Object(kind, name) if resolver.resolve(destination, "").is_none() => {
            let of_kind = resolver.extensions.iter().filter(|it| it.kind == kind);
            let names: Vec<_> = of_kind.map(|it| it.name.as_str()).collect();
            Some(match nearest(name, &names) {
                Some(near) => format!("did you mean `{}:{near}`?", kind.word()),
                None => format!("the office needs a {} `{name}` for that", kind.word()),
            })
        }
        Destination::Dialled(number)
            if office.parking.iter().any(|lot| lot.numbers().any(|own| own == number)) =>
        {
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
