//! Links between processes. Each direction delivers in order, and can be cut, slow or closed by
//! itself.
//!
//! A direction that is cut keeps the messages that are sent on it, as TCP does. It delivers them
//! when it heals, if the receiver still listens.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use host::LinkId;
use vocab::Instant;

use crate::event::{Message, Node};

/// A link that a host wants dialled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dialling {
    pub(crate) number: u64,
    pub(crate) to: Node,
    pub(crate) back_off: Duration,
}

/// One end of a link.
#[derive(Clone, Copy, Debug)]
pub(crate) struct End {
    pub(crate) node: Node,
    /// The number of its process.
    pub(crate) process: u64,
    /// What its host calls the link.
    pub(crate) name: LinkId,
    pub(crate) is_open: bool,
    /// Its host was told that the link stands.
    pub(crate) is_up: bool,
}

/// One connection. The first end has dialled.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) ends: [End; 2],
    /// What waits on a way that is cut, by the end that it is for.
    pub(crate) waiting: [VecDeque<Message>; 2],
    pub(crate) made_at: Instant,
}

impl Link {
    pub(crate) fn joins_sites(&self) -> bool {
        matches!(self.ends[0].name, LinkId::ToSite(..))
    }
}

/// All links, and the ways within a site that are cut or slow.
#[derive(Debug, Default)]
pub(crate) struct Links {
    pub(crate) all: BTreeMap<u64, Link>,
    made: u64,
    /// Since when nothing passes, and the cut's number.
    cut: BTreeMap<(Node, Node), (Instant, u64)>,
    cuts: u64,
    /// Longest way of a message, microseconds.
    slow: BTreeMap<(Node, Node), u64>,
}

impl Links {
    /// `from` and `to`: the node, and the number of its process.
    pub(crate) fn make(
        &mut self,
        now: Instant,
        name: LinkId,
        from: (Node, u64),
        to: (Node, u64),
    ) -> u64 {
        self.made += 1;
        let accepted = match name {
            LinkId::ToSite(..) => LinkId::FromSite(self.made),
            _ => LinkId::Engine(self.made),
        };
        let end = |(node, process), name| End { node, process, name, is_open: true, is_up: false };
        let (ends, waiting) = ([end(from, name), end(to, accepted)], Default::default());
        self.all.insert(self.made, Link { ends, waiting, made_at: now });
        self.made
    }

    /// Cuts a way; the number by which it is healed.
    pub(crate) fn cut(&mut self, now: Instant, from: Node, to: Node) -> u64 {
        self.cuts += 1;
        let cut = self.cut.entry((from, to)).or_insert((now, 0));
        cut.1 = self.cuts;
        self.cuts
    }

    /// Heals a way, unless it was cut again since.
    pub(crate) fn heal(&mut self, from: Node, to: Node, cut: u64) {
        if self.cut.get(&(from, to)).is_some_and(|(_, number)| *number == cut) {
            self.cut.remove(&(from, to));
        }
    }

    pub(crate) fn cut_ways(&self) -> Vec<(Node, Node, u64)> {
        self.cut.iter().map(|((from, to), (_, number))| (*from, *to, *number)).collect()
    }

    pub(crate) fn cut_since(&self, from: Node, to: Node) -> Option<Instant> {
        self.cut.get(&(from, to)).map(|(since, _)| *since)
    }

    pub(crate) fn slow_down(&mut self, from: Node, to: Node, way_us: u64) {
        self.slow.insert((from, to), way_us);
    }

    pub(crate) fn speed_up(&mut self, from: Node, to: Node) {
        self.slow.remove(&(from, to));
    }

    pub(crate) fn speed_up_all(&mut self) {
        self.slow.clear();
    }

    pub(crate) fn way_us(&self, from: Node, to: Node) -> u64 {
        self.slow.get(&(from, to)).copied().unwrap_or(0)
    }

    /// The open ends of a node: link and end.
    pub(crate) fn ends_of(&self, node: Node) -> Vec<(u64, usize)> {
        let ends =
            self.all.iter().flat_map(|(id, link)| [0, 1].map(|end| (*id, end, link.ends[end])));
        ends.filter(|(.., of)| of.is_open && of.node == node)
            .map(|(id, end, _)| (id, end))
            .collect()
    }

    /// Forgets links that both ends have closed.
    pub(crate) fn prune(&mut self) {
        self.all.retain(|_, link| link.ends.iter().any(|end| end.is_open));
    }
}
