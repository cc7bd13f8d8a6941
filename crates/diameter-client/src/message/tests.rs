//! The layout of RFC 6733 §3 and §4.1, written out by hand, and lengths that lie.

use super::*;

const BYTES: &[u8] =
    b"\x01\x00\x00\x30\xd0\x00\x01\x10\x00\x00\x00\x04\x00\x00\x00\x07\x00\x00\x00\x09\
    \x00\x00\x01\x07\x40\x00\x00\x0ba;1\x00\
    \x00\x00\x02\xbd\x80\x00\x00\x0d\x00\x00\x28\xaf\x94\x00\x00\x00";

fn take(bytes: &[u8]) -> Result<Option<Message>, Malformed> {
    let mut framer = Framer::default();
    framer.push(bytes);
    framer.take()
}

#[test]
fn a_message_has_the_layout_of_the_rfc() {
    let vendors = Avp { code: 701, vendor: TGPP, is_mandatory: false, data: vec![0x94].into() };
    let message = Message {
        flags: Message::REQUEST | Message::PROXIABLE | Message::RETRANSMITTED,
        command: 272,
        application: 4,
        hop_by_hop: 7,
        end_to_end: 9,
        avps: vec![Avp::new(263, "a;1"), vendors],
    };
    assert_eq!(message.print(), BYTES);
    assert_eq!(take(BYTES), Ok(Some(message)));
    assert!((0..BYTES.len()).all(|end| take(&BYTES[..end]) == Ok(None)));
}

#[test]
fn wrong_lengths_are_refused() {
    for (at, byte, why) in [
        (0, b'H', Malformed::Version),
        (1, 0x11, Malformed::TooLarge),
        (3, 16, Malformed::Length),
        (3, 0x2f, Malformed::Length),
        (3, 24, Malformed::AvpLength),
        (27, 0, Malformed::AvpLength),
        (27, 7, Malformed::AvpLength),
        (27, 200, Malformed::AvpLength),
        (39, 11, Malformed::AvpLength),
    ] {
        let mut bytes = BYTES.to_vec();
        bytes[at] = byte;
        assert_eq!(take(&bytes), Err(why), "{byte} at {at}");
    }
}
