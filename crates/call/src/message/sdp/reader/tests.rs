//! SDP as phones write it.

use super::*;

#[test]
fn odd_spacing_case_and_line_ends_are_read() {
    let sdp = Sdp(b"v=0\ns=\xff a=ice-lite\r\nc=IN IP6 [::ffff:192.0.2.1] \r\n\r\n\
        m=audio  4000/2 RTP/AVP 0 96\na=rtcp-mux\na=RTPMAP:96  Telephone-Event/8000\na=sendonly \n\
        m=video\nc=IN IP4 phone.example\na=rtcp:53 IN IP4 192.0.2.2");
    let [audio, video] = sdp.streams().collect::<Vec<_>>()[..] else { panic!("two streams") };
    let line = MediaLine { kind: "audio", port: 4000, protocol: "RTP/AVP", formats: "0 96" };
    assert_eq!((audio.media(), video.media()), (Some(line), None));
    assert_eq!((sdp.address(), video.address()), (Some([192, 0, 2, 1].into()), None));
    assert_eq!(audio.dtmf(), Some("96"));
    assert_eq!(audio.lines().find_map(Line::direction), Some("sendonly"));
    assert!(audio.has("rtcp-mux") && !audio.has("rtcp") && !sdp.has("ice-lite"));
    assert_eq!(sdp.lines().find_map(Line::rtcp), Some((53, Some([192, 0, 2, 2].into()))));
    assert_eq!([sdp.with_streams(0).0, audio.0, video.0].concat(), sdp.0);
    assert_eq!(sdp.with_streams(2), sdp);
}
