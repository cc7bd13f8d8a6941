//! The program's allocator: mimalloc, behind short lists of the blocks that were freed last
//! (`docs/decisions/0038-the-block-freed-last-is-used-first.md`).
//!
//! This is the only file of the project with `unsafe` code, because no allocator can be written
//! without it. It rests on two rules:
//!
//! 1. Every small block is taken from mimalloc with the layout of its class, on whichever thread.
//!    So any block of a class serves any request of that class.
//! 2. A block on a list belongs to that list alone, and its first word points to the next one.

#![expect(unsafe_code, reason = "`GlobalAlloc` is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::marker::PhantomData;
use std::ptr;

use mimalloc::MiMalloc;

/// The sizes of the classes. They are mimalloc's own, so that rounding up wastes nothing more.
const SIZES: [usize; 28] = [
    16, 32, 48, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 384, 448, 512, 640, 768, 896, 1024,
    1280, 1536, 1792, 2048, 2560, 3072, 3584, 4096,
];
/// The alignment of small blocks; each size is a multiple of it.
const ALIGN: usize = 16;
const STEPS: usize = SIZES[SIZES.len() - 1] / ALIGN + 1;
/// The class of each size, in steps of [`ALIGN`].
static CLASSES: [u8; STEPS] = classes();
/// Blocks on one list. All lists together hold 3.2 MiB at most.
const KEPT_MAX: usize = 128;

/// The allocator of the program `rehome`, with which a call costs less CPU time than with the
/// system's. A program chooses it with
/// `#[global_allocator] static ALLOCATOR: rehome::Allocator = rehome::Allocator;`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Allocator;

/// The freed blocks of one class, the latest first.
struct List {
    first: Cell<*mut u8>,
    /// How many more it takes. It is always 0 on a thread without a [`Keeping`].
    room: Cell<usize>,
}

thread_local! {
    // Without a destructor and a lazy start, these can be used at any moment of a thread's life.
    static LISTS: [List; SIZES.len()] = const {
        [const { List { first: Cell::new(ptr::null_mut()), room: Cell::new(0) } }; SIZES.len()]
    };
}

/// While this lives, its thread keeps freed blocks. Other threads use mimalloc alone, so that they
/// leave nothing behind when they end.
pub(crate) struct Keeping(PhantomData<*const ()>);

impl Keeping {
    pub(crate) fn begin() -> Self {
        empty_lists(KEPT_MAX);
        Self(PhantomData)
    }
}

impl Drop for Keeping {
    fn drop(&mut self) {
        empty_lists(0);
    }
}

/// Gives this thread's blocks back to mimalloc, and lets each list take `room` new ones.
fn empty_lists(room: usize) {
    LISTS.with(|lists| {
        for (class, list) in lists.iter().enumerate() {
            while let Some(block) = list.take() {
                // SAFETY: the list has given the block up (rule 2), which has this layout (rule 1).
                unsafe { MiMalloc.dealloc(block, layout_of(class)) }
            }
            list.room.set(room);
        }
    });
}

impl List {
    #[inline]
    fn take(&self) -> Option<*mut u8> {
        let block = Some(self.first.get()).filter(|block| !block.is_null())?;
        // SAFETY: `keep` has written this word, and nobody has had the block since (rule 2).
        self.first.set(unsafe { block.cast::<*mut u8>().read() });
        self.room.set(self.room.get() + 1);
        Some(block)
    }

    /// Says whether the list had room.
    ///
    /// # Safety
    /// `block` is of this list's class, and nobody uses it any more.
    #[inline]
    unsafe fn keep(&self, block: *mut u8) -> bool {
        let Some(room) = self.room.get().checked_sub(1) else { return false };
        // SAFETY: the smallest class has the size and the alignment of two pointers.
        unsafe { block.cast::<*mut u8>().write(self.first.replace(block)) };
        self.room.set(room);
        true
    }
}

// SAFETY: a block has at least the size and the alignment that were asked for (rule 1), and is
// handed out again only after it was freed (rule 2). Nothing here unwinds or allocates by itself.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let class = class_of(layout);
        let kept = class.and_then(|class| LISTS.with(|lists| lists[class].take()));
        // SAFETY: the caller's size is not 0, and that of no class is.
        kept.unwrap_or_else(|| unsafe { MiMalloc.alloc(class.map_or(layout, layout_of)) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as in `alloc`.
        unsafe { MiMalloc.alloc_zeroed(class_of(layout).map_or(layout, layout_of)) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let class = class_of(layout);
        // SAFETY: the caller gives the block up, and names the layout that it was allocated for.
        // That leads to the same class as it did then.
        unsafe {
            if !class.is_some_and(|class| LISTS.with(|lists| lists[class].keep(block))) {
                MiMalloc.dealloc(block, class.map_or(layout, layout_of));
            }
        }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, old: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller promises that `size` makes a layout with the old alignment, and that
        // `block` is its own. A new block cannot overlap it.
        unsafe {
            let new = Layout::from_size_align_unchecked(size, old.align());
            match (class_of(old), class_of(new)) {
                (None, None) => MiMalloc.realloc(block, old, size),
                (before, after) if before == after => block,
                _ => {
                    let moved = self.alloc(new);
                    if !moved.is_null() {
                        ptr::copy_nonoverlapping(block, moved, size.min(old.size()));
                        self.dealloc(block, old);
                    }
                    moved
                }
            }
        }
    }
}

/// The class of a small block; `None` for one that is large or strictly aligned.
#[inline]
fn class_of(layout: Layout) -> Option<usize> {
    let class = CLASSES.get(layout.size().div_ceil(ALIGN)).filter(|_| layout.align() <= ALIGN);
    class.map(|class| usize::from(*class))
}

#[inline]
fn layout_of(class: usize) -> Layout {
    // SAFETY: `ALIGN` is a power of two, and the sizes are far from overflowing.
    unsafe { Layout::from_size_align_unchecked(SIZES[class], ALIGN) }
}

const fn classes() -> [u8; STEPS] {
    let (mut table, mut step, mut class) = ([0; STEPS], 0, 0);
    while step < STEPS {
        if SIZES[class as usize] < step * ALIGN {
            class += 1;
        }
        table[step] = class;
        step += 1;
    }
    table
}

#[cfg(test)]
mod tests;
