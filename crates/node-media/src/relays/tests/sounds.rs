//! What can be played, and what cannot.

use axum::routing::get;
use hound::SampleFormat::{Float, Int};

use super::*;

/// Half a second of 1,500 Hz, in stereo at 44.1 kHz.
const MP3: &[u8] = include_bytes!("1500-hz.mp3");

#[tokio::test]
async fn files_urls_recordings_and_tones_are_played_however_long() {
    let scratch = Scratch::new("media-sounds");
    let [folder, store] = ["sounds", "store"].map(|name| scratch.path().join(name));
    std::fs::create_dir_all(folder.join("de")).unwrap();
    std::fs::create_dir_all(&store).unwrap();
    let relay = Rtpengine::start(scratch.path(), "r");
    let section = relay.section();
    let mut desk =
        Desk::new(&format!("{PATIENT}sounds = {folder:?}{section}[storage]\nfolder = {store:?}"));
    let sounds = &desk.media.relays.sounds;
    let tone = async |hertz| sounds.fetch(&format!("tone:{hertz}/60000")).await.unwrap();
    std::fs::write(folder.join("de/Grüß Gott.wav"), tone(500).await).unwrap();
    sounds.storage.as_ref().unwrap().put("bob/1.wav", tone(700).await).await.unwrap();
    let web = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", web.local_addr().unwrap());
    let pages = axum::Router::new().route("/a.wav", get(tone(900).await));
    tokio::spawn(axum::serve(web, pages).into_future());

    let phone = Endpoint::new(400);
    phone.send_to(desk.meet("/s", &phone.sdp()).await.unwrap().sdp);
    desk.order("r/s", Party::A, Task::Hush).await.unwrap();
    for (sound, hertz) in [
        ("de/Grüß Gott.wav", 500),
        ("stored:bob/1.wav", 700),
        (&format!("{url}/a.wav?key=1"), 900),
        ("tone:1100/60000", 1_100),
    ] {
        assert_eq!(desk.play("r/s", sound).await.unwrap().ms, 60_000, "{sound}");
        phone.wait(hertz, 5);
    }
    desk.order("r/s", Party::A, Task::Hush).await.unwrap();
    let mut counts = Vec::new();
    desk.until("silence", |_| {
        counts.push(phone.heard(1_100).packets);
        matches!(counts[..], [.., before, _, _, now] if before == now)
    })
    .await;
    assert!(desk.play("r/other", "tone:400/100").await.unwrap().is_gone);

    let missing = desk.play("r/s", &format!("{url}/b.wav?key=1")).await.unwrap_err();
    assert_eq!(missing, format!("`{url}/b.wav`: its server answers 404 Not Found"));
    assert!(desk.play("r/s", "stored:bob/2.wav").await.unwrap_err().contains("lacks it"));
}

#[tokio::test]
async fn silence_needs_no_http_and_a_prompt_replaces_it() {
    let scratch = Scratch::new("media-played-silence");
    let relay = Rtpengine::start(scratch.path(), "r");
    let without_http = relay.section().replace("http =", "# http =");
    let mut desk = Desk::new(&format!("{PATIENT}{without_http}"));
    let phone = Endpoint::new(400);
    phone.send_to(desk.meet("/s", &phone.sdp()).await.unwrap().sdp);
    desk.play("r/s", SILENCE).await.unwrap();
    desk.until("half a second of silence", |_| phone.packets() >= 25).await;
    desk.play("r/s", "tone:600/400").await.unwrap();
    phone.wait(600, 15);
    let mut counts = Vec::new();
    desk.until("the end of all packets", |_| {
        counts.push(phone.packets());
        matches!(counts[..], [.., before, _, _, now] if before == now)
    })
    .await;
    assert!(phone.heard(600).packets <= 21, "the prompt is repeated as the silence was");
    assert!(phone.packets() < 1_000, "the silence has gone on to its end");
}

#[tokio::test]
async fn what_cannot_be_played_is_rejected_with_the_reason() {
    let scratch = Scratch::new("media-unplayed");
    let [folder, private] = ["sounds", "private.wav"].map(|name| scratch.path().join(name));
    std::fs::create_dir_all(&folder).unwrap();
    let relay = Rtpengine::start(scratch.path(), "r");
    let without_http = relay.section().replace("http =", "# http =");
    let mut desk = Desk::new(&format!("{PATIENT}sounds = {folder:?}{without_http}"));
    let wav = desk.media.relays.sounds.fetch("tone:400/100").await.unwrap();
    std::fs::write(&private, &wav).unwrap();
    std::os::unix::fs::symlink(&private, folder.join("link.wav")).unwrap();
    std::fs::write(folder.join("cut.wav"), &wav[..20]).unwrap();
    std::fs::write(folder.join("gsm.wav"), written_by_hand(400, 0x31, 1, None)).unwrap();
    std::fs::write(folder.join("list.wav"), "#EXTM3U\n").unwrap();
    std::fs::File::create(folder.join("huge.wav")).unwrap().set_len(17 << 20).unwrap();
    let phone = Endpoint::new(400);
    desk.meet("/s", &phone.sdp()).await.unwrap();
    for (sound, why) in [
        ("../private.wav", "no file below"),
        (private.to_str().unwrap(), "no file below"),
        ("link.wav", "no file below"),
        ("", "no file below"),
        ("missing.wav", "cannot be read"),
        ("cut.wav", "header is cut off"),
        ("gsm.wav", "save it as 16-bit PCM"),
        ("list.wav", "no WAV, MP3 or M4A"),
        ("huge.wav", "more than 16 MiB"),
        ("tone:440", "write a tone like"),
        ("tone:440/60001", "write a tone like"),
        ("tone:440/5000", "give `r` its `http`"),
        ("stored:a.wav", "no [storage]"),
    ] {
        let said = desk.play("r/s", sound).await.unwrap_err();
        assert!(said.contains(why), "{sound}: {said}");
    }
    assert_eq!(desk.play("r/s", "tone:600/3500").await.unwrap().ms, 3_500);
    phone.wait(600, 5);
}

#[tokio::test]
async fn files_are_played_as_editors_save_them() {
    let scratch = Scratch::new("media-forms");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}sounds = {:?}{}", scratch.path(), relay.section()));
    let (phone, path) = (Endpoint::new(0), scratch.path().join("a"));
    desk.meet("/s", &phone.sdp()).await.unwrap();
    for (hertz, channels, sample_rate, bits_per_sample, sample_format) in [
        (500, 2, 44_100, 16, Int),
        (700, 2, 48_000, 24, Int),
        (900, 1, 48_000, 32, Float),
        (1_100, 1, 11_025, 8, Int),
        (1_300, 2, 48_000, 8, Int),
    ] {
        let form = hound::WavSpec { channels, sample_rate, bits_per_sample, sample_format };
        let mut file = hound::WavWriter::create(&path, form).unwrap();
        for index in (0..sample_rate).flat_map(|index| vec![index; channels.into()]) {
            let turns = (index * hertz % sample_rate) as f32 / sample_rate as f32;
            let sample = (std::f32::consts::TAU * turns).sin() / 4.0;
            let written = match sample_format {
                Float => file.write_sample(sample),
                Int => file.write_sample((sample * (1 << (bits_per_sample - 1)) as f32) as i32),
            };
            written.unwrap();
        }
        file.finalize().unwrap();
        assert_eq!(desk.play("r/s", "a").await.unwrap().ms, 1_000, "{form:?}");
        phone.wait(hertz, 5);
    }
    // The head of a WAV file alone, and silent frames of MP3 at 128 kbit/s.
    let head = node_base::audio_file::tone("0/500").unwrap()[..44].to_vec();
    let frames = [&b"\xff\xfb\x90\x64"[..], &[0; 413]].concat().repeat(77);
    for (file, ms) in [(head, 20), (frames, 2_000)] {
        std::fs::write(&path, file).unwrap();
        assert!(desk.play("r/s", "a").await.unwrap().ms.abs_diff(ms) < 50);
    }
    std::fs::write(&path, MP3).unwrap();
    desk.play("r/s", "a").await.unwrap();
    phone.wait(1_500, 5);
}

/// Half a second of a tone at 44.1 kHz, behind a chunk of an odd length.
fn written_by_hand(hertz: u32, encoding: u16, width: u16, length: Option<u32>) -> Vec<u8> {
    let sample = |index| {
        let value = (std::f64::consts::TAU * f64::from(index * hertz) / 44_100.0).sin() / 4.0;
        match (encoding, width) {
            (1, _) => ((value * 2e9) as i32).to_le_bytes()[4 - usize::from(width)..].to_vec(),
            (3, 4) => (value as f32).to_le_bytes().to_vec(),
            (3, _) => value.to_le_bytes().to_vec(),
            _ => vec![audio_codec_algorithms::encode_ulaw((value * 32_767.0) as i16)],
        }
    };
    let data: Vec<u8> = (0..22_050).flat_map(sample).collect();
    [
        &b"RIFF\xff\xff\xff\xffWAVEJUNK\x03\0\0\0odd\0fmt \x12\0\0\0"[..],
        &[encoding, 1].map(u16::to_le_bytes).concat(),
        &[44_100, 44_100 * u32::from(width)].map(u32::to_le_bytes).concat(),
        &[width, 8 * width, 0].map(u16::to_le_bytes).concat(),
        b"data",
        &length.unwrap_or(data.len() as u32).to_le_bytes(),
        &data,
    ]
    .concat()
}

#[tokio::test]
async fn files_are_played_as_recorders_and_pipes_leave_them() {
    let scratch = Scratch::new("media-headers");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}sounds = {:?}{}", scratch.path(), relay.section()));
    let phone = Endpoint::new(0);
    desk.meet("/s", &phone.sdp()).await.unwrap();
    for (hertz, encoding, width, length) in [
        (500, 1, 3, None),
        (700, 1, 3, Some(u32::MAX)),
        (900, 1, 2, Some(0)),
        (1_100, 3, 4, Some(0)),
        (1_300, 3, 8, None),
        (1_500, 7, 1, None),
    ] {
        let file = written_by_hand(hertz, encoding, width, length);
        scratch.write("a", file);
        assert_eq!(desk.play("r/s", "a").await.unwrap().ms, 500, "{hertz} Hz");
        phone.wait(hertz, 5);
    }
    // G.711 that is too long for a datagram.
    let file = written_by_hand(1_700, 7, 1, Some(0));
    scratch.write("a", [&file[..], &file[file.len() - 22_050..].repeat(3)].concat());
    assert_eq!(desk.play("r/s", "a").await.unwrap().ms, 2_000);
    phone.wait(1_700, 5);
}

#[test]
fn only_forms_that_are_known_to_play_are_taken() {
    let tag = &b"ID3\x04\0\0\0\0\0\x02ab"[..];
    let aac = &b"\xff\xf1\x50\x40\x01\x7f\xfc\x01\x18\x20\x07".repeat(60)[..];
    let plays = |file: Vec<u8>| node_base::audio_file::playable(file.into()).is_ok();
    assert!(plays([tag, MP3].concat()) && !plays([tag, aac].concat()) && !plays(aac.into()));
    assert!(!plays([tag, b"#EXTM3U"].concat()) && !plays(tag[..11].into()));
    // A-law, G.726, G.722, and an encoding that has no name.
    for (encoding, is_played) in [(6, true), (0x45, false), (0x28f, false), (0x7777, false)] {
        assert_eq!(plays(written_by_hand(400, encoding, 1, None)), is_played, "{encoding}");
    }
}
