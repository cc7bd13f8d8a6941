//! One direction of SRTP with AES_CM_128_HMAC_SHA1_80 (RFC 3711), keyed by SDES (RFC 4568).
//!
//! Deliberately absent: SRTCP, header extensions, and protection against replays.

use std::collections::BTreeMap;

use aes::Aes128;
use aes::cipher::{BlockCipherEncrypt as _, KeyInit as _};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use ring::hmac;

pub(super) const SUITE: &str = "AES_CM_128_HMAC_SHA1_80";
pub(super) const HEADER_BYTES: usize = 12;
const TAG_BYTES: usize = 10;

pub(super) struct Srtp {
    /// The master key and salt, as the SDP has them.
    pub(super) inline: String,
    cipher: Aes128,
    authentication: hmac::Key,
    salt: u128,
    /// The highest index that has come from each source.
    highest: BTreeMap<u128, u64>,
}

impl Srtp {
    /// Derives the session keys (§4.3.1).
    pub(super) fn new(inline: &str) -> Self {
        let master = BASE64_STANDARD.decode(inline).expect("a key is in Base64");
        let (key, salt) = master.split_at(16);
        let derive = |label: u128, length| {
            let mut derived = vec![0; length];
            apply_keystream(&cipher_of(key), number(salt) ^ (label << 48), &mut derived);
            derived
        };
        Self {
            inline: inline.into(),
            cipher: cipher_of(&derive(0, 16)),
            authentication: hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &derive(1, 20)),
            salt: number(&derive(2, 14)),
            highest: BTreeMap::new(),
        }
    }

    /// `index` is the sequence number, with the count of its rollovers above it.
    pub(super) fn protect(&self, packet: &mut Vec<u8>, index: u64) {
        self.crypt(packet, index);
        let tag = self.tag(packet, index);
        packet.extend(tag);
    }

    /// Returns the RTP packet, if it is authentic under the nearest index (§3.3.1).
    pub(super) fn unprotect<'a>(&mut self, packet: &'a mut [u8]) -> Option<&'a [u8]> {
        let (packet, tag) = packet.split_at_mut(packet.len().checked_sub(TAG_BYTES)?);
        let source = number(packet.get(8..HEADER_BYTES)?);
        let sequence = u16::from_be_bytes([packet[2], packet[3]]);
        let highest = self.highest.get(&source).copied().unwrap_or(sequence.into());
        let ahead = sequence.wrapping_sub(highest as u16).cast_signed();
        let index = highest.checked_add_signed(ahead.into()).unwrap_or(sequence.into());
        if self.tag(packet, index) != tag {
            return None;
        }
        self.highest.insert(source, highest.max(index));
        self.crypt(packet, index);
        Some(packet)
    }

    fn crypt(&self, packet: &mut [u8], index: u64) {
        let (header, payload) = packet.split_at_mut(HEADER_BYTES);
        let nonce = self.salt ^ (number(&header[8..]) << 48) ^ u128::from(index);
        apply_keystream(&self.cipher, nonce, payload);
    }

    fn tag(&self, packet: &[u8], index: u64) -> Vec<u8> {
        let rollovers = ((index >> 16) as u32).to_be_bytes();
        hmac::sign(&self.authentication, &[packet, &rollovers].concat()).as_ref()[..TAG_BYTES]
            .into()
    }
}

fn cipher_of(key: &[u8]) -> Aes128 {
    Aes128::new_from_slice(key).expect("a key has 16 bytes")
}

fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |number, byte| number << 8 | u128::from(*byte))
}

/// AES in counter mode (§4.1.1).
fn apply_keystream(cipher: &Aes128, nonce: u128, bytes: &mut [u8]) {
    for (chunk, counter) in bytes.chunks_mut(16).zip(nonce << 16..) {
        let mut block = aes::Block::from(counter.to_be_bytes());
        cipher.encrypt_block(&mut block);
        chunk.iter_mut().zip(block).for_each(|(byte, key)| *byte ^= key);
    }
}
