//! The allocator as a program uses it, with blocks that are filled to their last byte.

use super::*;

/// A block in which every byte is `mark`.
struct Block {
    at: *mut u8,
    layout: Layout,
    mark: u8,
}

// SAFETY: a `Block` is the only owner of its memory.
unsafe impl Send for Block {}

impl Block {
    fn new(size: usize, align: usize, mark: u8) -> Self {
        let layout = Layout::from_size_align(size, align).unwrap();
        // SAFETY: no test asks for 0 bytes.
        Self { at: unsafe { Allocator.alloc(layout) }, layout, mark }.filled()
    }

    fn filled(self) -> Self {
        assert!(!self.at.is_null() && self.at.addr().is_multiple_of(self.layout.align()));
        // SAFETY: the block has this size.
        unsafe { self.at.write_bytes(self.mark, self.layout.size()) };
        self
    }

    fn begins_with_marks(&self, count: usize) -> bool {
        // SAFETY: callers name no more bytes than were written.
        unsafe { std::slice::from_raw_parts(self.at, count) }.iter().all(|it| *it == self.mark)
    }

    fn resized(mut self, size: usize) -> Self {
        let kept = size.min(self.layout.size());
        // SAFETY: the block was allocated with this layout.
        self.at = unsafe { Allocator.realloc(self.at, self.layout, size) };
        self.layout = Layout::from_size_align(size, self.layout.align()).unwrap();
        assert!(self.begins_with_marks(kept), "the content moves with the block");
        self.filled()
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        assert!(self.begins_with_marks(self.layout.size()), "another block has overlapped it");
        // SAFETY: the block was allocated with this layout.
        unsafe { Allocator.dealloc(self.at, self.layout) }
    }
}

/// How many blocks the lists of this thread hold.
fn kept() -> usize {
    let next = |block: &*mut u8| {
        // SAFETY: the first word of a block on a list points to the next one.
        (!block.is_null()).then(|| unsafe { block.cast::<*mut u8>().read() })
    };
    let length = |list: &List| std::iter::successors(Some(list.first.get()), next).count() - 1;
    LISTS.with(|lists| lists.iter().map(length).sum())
}

#[test]
fn each_size_has_the_smallest_class_that_holds_it() {
    for size in 1..5_000 {
        let class = class_of(Layout::from_size_align(size, 8).unwrap());
        assert_eq!(class, SIZES.iter().position(|it| *it >= size), "{size}");
    }
    assert_eq!(class_of(Layout::from_size_align(64, 32).unwrap()), None);
}

#[test]
fn the_block_that_was_freed_last_is_used_first() {
    let _keeping = Keeping::begin();
    let blocks = [(); 3].map(|()| Block::new(100, 8, 1));
    let [first, second, third] = blocks.each_ref().map(|block| block.at);
    drop(blocks);
    let again = [97, 112, 100].map(|size| Block::new(size, 1, 2));
    assert_eq!(again.each_ref().map(|block| block.at), [third, second, first]);
}

#[test]
fn a_thread_keeps_a_bounded_number_and_only_while_it_is_told_to() {
    let free_many = || drop((0..3 * KEPT_MAX).map(|_| Block::new(40, 8, 1)).collect::<Vec<_>>());
    free_many();
    assert_eq!(kept(), 0);
    let keeping = Keeping::begin();
    free_many();
    assert_eq!(kept(), KEPT_MAX);
    drop(keeping);
    free_many();
    assert_eq!(kept(), 0);
}

#[test]
fn zeroed_memory_is_zero_although_used_blocks_are_kept() {
    let _keeping = Keeping::begin();
    drop(Block::new(100, 8, 0xff));
    let layout = Layout::from_size_align(100, 8).unwrap();
    // SAFETY: the size is not 0.
    let block = Block { at: unsafe { Allocator.alloc_zeroed(layout) }, layout, mark: 0 };
    assert!(block.begins_with_marks(100));
}

/// Allocates, resizes and frees in a seeded order. Returns the blocks that are left.
fn churn(mut seed: u64, mut blocks: Vec<Block>) -> Vec<Block> {
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % bound
    };
    for step in 0..20_000 {
        let size = 1 + below([64, 700, 6_000][step % 3]);
        if blocks.is_empty() || below(500) >= blocks.len() {
            blocks.push(Block::new(size, 1 << below(7), step as u8));
            continue;
        }
        let block = blocks.swap_remove(below(blocks.len()));
        if below(2) == 0 {
            blocks.push(block.resized(size));
        }
    }
    blocks
}

#[test]
fn no_two_blocks_overlap_whichever_thread_has_allocated_or_freed_them() {
    let mut blocks = Vec::new();
    for (seed, keeps) in (1..).zip([true, false, true, true]) {
        let work = move || {
            let _keeping = keeps.then(Keeping::begin);
            churn(seed, blocks)
        };
        blocks = std::thread::scope(|scope| scope.spawn(work).join().unwrap());
        assert!(blocks.len() > 100);
    }
}

#[test]
fn a_block_that_cannot_grow_stays_as_it_is() {
    let _keeping = Keeping::begin();
    for size in [10_000, 100] {
        let block = Block::new(size, 8, 7);
        // SAFETY: the block was allocated with this layout. No machine has so much memory.
        assert!(unsafe { Allocator.realloc(block.at, block.layout, 1 << 62) }.is_null());
        assert!(block.begins_with_marks(size) && kept() == 0, "it is not freed");
    }
}
