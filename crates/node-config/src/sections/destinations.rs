//! What the destinations of an office can name, and the one check of a destination.

use office::Kind;
use office::destination::{Destination, Extension, FORMS, Resolver};

use crate::Resolved;
use crate::mistake::nearest;

/// The menus, queues and rooms of an office, in the order in which they are offered a call.
pub fn resolver(config: &Resolved) -> Resolver {
    let numbered = |kind, number: &String| Extension {
        kind,
        name: number.clone(),
        numbers: vec![number.clone()],
        domain: None,
    };
    let menus = config.menu.iter().map(|menu| menu.extension(config));
    let queues = config.call_queue.iter().map(|queue| numbered(Kind::Queue, &queue.number));
    let rooms = config.conference.iter().map(|room| numbered(Kind::Room, &room.number));
    Resolver { plan: config.plan, extensions: menus.chain(queues).chain(rooms).collect() }
}

/// The remedy for a text that leads nowhere in this office.
pub fn lack(config: &Resolved, resolver: &Resolver, text: &str) -> Option<String> {
    let Some(destination) = Destination::parse(text) else { return Some(FORMS.into()) };
    match destination {
        Destination::Mailbox(_) if config.voicemail.is_none() => Some("add [voicemail]".into()),
        Destination::Object(Kind::User, _) if config.users.is_none() => Some("add [users]".into()),
        Destination::Object(kind, name) if resolver.resolve(destination, "").is_none() => {
            let of_kind = resolver.extensions.iter().filter(|it| it.kind == kind);
            let names: Vec<_> = of_kind.map(|it| it.name.as_str()).collect();
            Some(match nearest(name, &names) {
                Some(near) => format!("did you mean `{}:{near}`?", kind.word()),
                None => format!("the office needs a {} `{name}` for that", kind.word()),
            })
        }
        _ => None,
    }
}
