//! Two kinds of access to the world: observers read it, and operators change it. The world's state
//! is one value, and each kind of access has a type of its own.

use std::ops::Deref;

use crate::world::World;

/// The world as observers see it, who change nothing.
#[derive(Clone, Copy)]
pub(crate) struct Seen<'w>(&'w World);

/// What operators, and those who break things on purpose, do to whole sites.
pub(crate) struct Operators<'w>(pub(crate) &'w mut World);

impl World {
    pub(crate) fn seen(&self) -> Seen<'_> {
        Seen(self)
    }

    pub(crate) fn operators(&mut self) -> Operators<'_> {
        Operators(self)
    }
}

impl Deref for Seen<'_> {
    type Target = World;

    fn deref(&self) -> &World {
        self.0
    }
}
