//! A socket filter (classic BPF) with which the kernel drops a share of the initial INVITEs.
//!
//! It drops only what it is certain of: `INVITE sip:` to a user who is no emergency number,
//! with a line `To: ...>` near the top, which cannot have a tag. The [`Lot`] is a hash, so a
//! retransmission shares the fate of its first copy.
//!
//! Classic BPF has no loops, and a load beyond the end drops the datagram. So each search is
//! unrolled, and follows a check of the length.

use nix::libc::{
    BPF_ABS, BPF_ADD, BPF_ALU, BPF_B, BPF_H, BPF_IMM, BPF_IND, BPF_JA, BPF_JEQ, BPF_JGE, BPF_JGT,
    BPF_JMP, BPF_LD, BPF_LDX, BPF_LEN, BPF_MEM, BPF_MISC, BPF_MUL, BPF_RET, BPF_RSH, BPF_ST,
    BPF_STX, BPF_SUB, BPF_TAX, BPF_TXA, BPF_X,
};
use socket2::SockFilter;

/// The filter sees the UDP header first.
const PAYLOAD: u32 = 8;
const USER: u32 = PAYLOAD + "INVITE sip:".len() as u32;
/// Bytes of the To line whose end is searched for.
const LINE_MAX: u32 = 80;
/// Bytes that are searched for To after one check of the length.
const BLOCK: u32 = 48;
/// Bytes of a Call-ID that count for its lot.
const CALL_ID_MAX: u32 = 64;
const MULTIPLIER: u32 = 0x9e37_79b1;

/// What decides whether an INVITE is among the dropped share.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Lot {
    /// The lines before To. This makes the shorter program.
    OfRequest,
    /// The Call-ID, if it is found. So a caller who has been challenged gets through again.
    OfCall,
}

/// The program that drops `share` of the INVITEs whose To begins within about `window` bytes.
pub(super) fn program(share: f64, emergency: &[String], window: u32, lot: Lot) -> Vec<SockFilter> {
    let mut it = Program::default();
    it.require_length(USER + 4);
    for (at, text) in [(0, b"INVI"), (4, b"TE s"), (7, b"sip:")] {
        it.op(BPF_LD | BPF_ABS, PAYLOAD + at);
        it.require(BPF_JEQ, word(text));
    }
    it.spare(emergency);
    it.find_to(window);
    it.require_no_tag();
    if lot == Lot::OfCall {
        it.find_call_id(window);
        it.hash_call_id();
    }
    it.op(BPF_LD | BPF_MEM, 0);
    it.pass_if(BPF_JGT, (share * f64::from(u32::MAX)) as u32);
    it.op(BPF_RET, 0);
    it.code.into_iter().map(|(code, yes, no, k)| SockFilter::new(code as u16, yes, no, k)).collect()
}

fn word(text: &[u8]) -> u32 {
    text.iter().fold(0, |word, byte| word << 8 | u32::from(*byte))
}

#[derive(Default)]
struct Program {
    /// The opcode, how many instructions a test skips if it holds and if not, and the operand.
    code: Vec<(u32, u8, u8, u32)>,
    /// The jumps that wait for [`Self::end_search`].
    hits: Vec<usize>,
    /// The jumps that leave the lot as it is, and wait for the end of [`Self::hash_call_id`].
    settled: Vec<usize>,
}

impl Program {
    /// Passes a user part that begins like one of the numbers, or with an escape or a separator.
    fn spare(&mut self, emergency: &[String]) {
        for at in USER..USER + 3 {
            self.op(BPF_LD | BPF_B | BPF_ABS, at);
            self.pass_if(BPF_JGT, 127);
            self.test(BPF_JEQ, word(b"+"), 2, 0);
            self.require(BPF_JGE, word(b"0"));
        }
        for number in emergency.iter().filter(|number| !number.is_empty()) {
            let start = &number.as_bytes()[..number.len().min(3)];
            self.op(BPF_LD | BPF_ABS, USER);
            self.op(BPF_ALU | BPF_RSH, 32 - 8 * start.len() as u32);
            self.pass_if(BPF_JEQ, word(start));
        }
    }

    /// Leaves the lot in the first word of memory, and in X an offset up to 2 before the To line.
    fn find_to(&mut self, window: u32) {
        self.op(BPF_LDX | BPF_IMM, 0);
        for block in (USER..window).step_by(BLOCK as usize) {
            self.require_length(block + BLOCK + 4);
            for at in (block..block + BLOCK).step_by(3) {
                self.op(BPF_LD | BPF_ABS, at);
                self.test(BPF_JEQ, word(b"\r\nTo"), 2, 0);
                self.test(BPF_JEQ, word(b"\nTo:"), 1, 0);
                self.test(BPF_JEQ, word(b"To: "), 0, 2);
                self.hit(at - 1);
                self.op(BPF_ALU | BPF_ADD | BPF_X, 0);
                self.op(BPF_ALU | BPF_MUL, MULTIPLIER);
                self.op(BPF_MISC | BPF_TAX, 0);
            }
        }
        self.end_search();
        self.op(BPF_STX, 0);
        self.op(BPF_MISC | BPF_TAX, 0);
        self.op(BPF_LD | BPF_LEN, 0);
        self.op(BPF_ALU | BPF_SUB | BPF_X, 0);
        self.require(BPF_JGE, LINE_MAX + 4);
        // The hit may have been `Reply-To: ` or `Topic:`.
        for (at, skipped) in [(0, 5), (1, 3), (2, 1)] {
            self.op(BPF_LD | BPF_IND, at);
            self.test(BPF_JEQ, word(b"\nTo:"), skipped, 0);
        }
        self.pass();
    }

    /// Passes unless the line ends with `>` and is not folded (RFC 3261 §7.3.1).
    fn require_no_tag(&mut self) {
        for at in (6..LINE_MAX).step_by(2) {
            self.op(BPF_LD | BPF_B | BPF_IND, at);
            self.test(BPF_JGT, word(b"\r"), 2, 0);
            self.hit(at - 2);
        }
        self.end_search();
        self.op(BPF_ALU | BPF_ADD | BPF_X, 0);
        self.op(BPF_MISC | BPF_TAX, 0);
        // The search has met either byte of the CRLF.
        self.op(BPF_LD | BPF_B | BPF_IND, 2);
        self.test(BPF_JEQ, word(b"\n"), 3, 0);
        self.op(BPF_MISC | BPF_TXA, 0);
        self.op(BPF_ALU | BPF_ADD, 1);
        self.op(BPF_MISC | BPF_TAX, 0);
        self.op(BPF_LD | BPF_IND, 0);
        self.require(BPF_JGE, word(b">\r\nA"));
        self.pass_if(BPF_JGT, word(b">\r\nz"));
    }

    /// Leaves in X the offset of the line feed before the Call-ID.
    fn find_call_id(&mut self, window: u32) {
        const NAME: &[u8] = b"\nCall-ID: ";
        // One load in each stride meets one of the seven words of the name.
        const STRIDE: u32 = 7;
        for block in (USER..window).step_by((STRIDE * STRIDE) as usize) {
            self.op(BPF_LD | BPF_LEN, 0);
            self.settle_unless(BPF_JGE, block + STRIDE * STRIDE);
            for at in (block..block + STRIDE * STRIDE).step_by(STRIDE as usize) {
                self.op(BPF_LD | BPF_ABS, at);
                for (left, text) in (0..STRIDE as u8).rev().zip(NAME.windows(4)) {
                    self.test(BPF_JEQ, word(text), left, if left == 0 { 2 } else { 0 });
                }
                self.hit(at + 1 - STRIDE);
            }
        }
        self.settle();
        self.land_hits();
        self.op(BPF_MISC | BPF_TAX, 0);
        self.op(BPF_LD | BPF_LEN, 0);
        self.op(BPF_ALU | BPF_SUB | BPF_X, 0);
        self.settle_unless(BPF_JGE, STRIDE + NAME.len() as u32 + CALL_ID_MAX);
        for at in 0..STRIDE {
            self.op(BPF_LD | BPF_IND, at);
            self.test(BPF_JEQ, word(b"\nCal"), 0, 2);
            self.hit(at);
        }
        self.settle();
        self.land_hits();
        self.op(BPF_ALU | BPF_ADD | BPF_X, 0);
        self.op(BPF_MISC | BPF_TAX, 0);
        // The hit may have been `Call-Info`.
        self.op(BPF_LD | BPF_IND, 5);
        self.settle_unless(BPF_JEQ, word(b"-ID:"));
    }

    /// Replaces the lot with a hash of the value of the line at X, two bytes at a time.
    fn hash_call_id(&mut self) {
        const VALUE: u32 = "\nCall-ID:".len() as u32;
        self.op(BPF_STX, 1);
        self.op(BPF_ST, 0);
        for at in (VALUE..VALUE + CALL_ID_MAX).step_by(2) {
            self.op(BPF_LD | BPF_H | BPF_IND, at);
            self.op(BPF_LDX | BPF_MEM, 0);
            self.op(BPF_ALU | BPF_ADD | BPF_X, 0);
            self.op(BPF_ALU | BPF_MUL, MULTIPLIER);
            self.op(BPF_ST, 0);
            self.op(BPF_LDX | BPF_MEM, 1);
            self.op(BPF_LD | BPF_B | BPF_IND, at + 1);
            self.settle_unless(BPF_JGT, word(b"\r"));
        }
        self.hits = std::mem::take(&mut self.settled);
        self.land_hits();
    }

    fn settle_unless(&mut self, test: u32, operand: u32) {
        self.test(test, operand, 1, 0);
        self.settle();
    }

    fn settle(&mut self) {
        self.settled.push(self.code.len());
        self.op(BPF_JMP | BPF_JA, 0);
    }

    /// Two instructions that leave a search with this value in A.
    fn hit(&mut self, value: u32) {
        self.op(BPF_LD | BPF_IMM, value);
        self.hits.push(self.code.len());
        self.op(BPF_JMP | BPF_JA, 0);
    }

    /// A search without a hit passes the datagram.
    fn end_search(&mut self) {
        self.pass();
        self.land_hits();
    }

    fn land_hits(&mut self) {
        for at in self.hits.drain(..) {
            self.code[at].3 = (self.code.len() - at - 1) as u32;
        }
    }

    fn require_length(&mut self, bytes: u32) {
        self.op(BPF_LD | BPF_LEN, 0);
        self.require(BPF_JGE, bytes);
    }

    /// Two instructions that pass the datagram unless the test holds.
    fn require(&mut self, test: u32, operand: u32) {
        self.test(test, operand, 1, 0);
        self.pass();
    }

    fn pass_if(&mut self, test: u32, operand: u32) {
        self.test(test, operand, 0, 1);
        self.pass();
    }

    fn pass(&mut self) {
        self.op(BPF_RET, u32::MAX);
    }

    fn test(&mut self, test: u32, operand: u32, yes: u8, no: u8) {
        self.code.push((BPF_JMP | test, yes, no, operand));
    }

    fn op(&mut self, code: u32, operand: u32) {
        self.code.push((code, 0, 0, operand));
    }
}

#[cfg(test)]
mod tests;
