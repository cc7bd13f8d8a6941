//! What becomes of compressed and of large sounds.

use super::*;

/// A quarter of a second of 1,000 Hz, in stereo at 44.1 kHz.
const M4A: &[u8] = include_bytes!("1000-hz.m4a");

/// Silent frames in mono at 48 kHz and 320 kbit/s, each of 24 ms.
fn mp3(frames: usize) -> Bytes {
    [&b"\xff\xfb\xe4\xc4"[..], &[0; 956]].concat().repeat(frames).into()
}

fn samples(file: &[u8]) -> Vec<i16> {
    hound::WavReader::new(file).unwrap().into_samples().map(Result::unwrap).collect()
}

#[test]
fn a_second_caller_gets_the_samples_that_were_decoded_for_the_first() {
    for file in [mp3(12), M4A.into()] {
        let first = playable(file.clone()).unwrap().wav;
        let second = playable(file.to_vec().into()).unwrap().wav;
        assert_eq!(first.as_ptr(), second.as_ptr());
    }
}

#[test]
fn an_m4a_is_stored_as_wav_of_the_same_pitch_and_a_part_of_one_is_refused() {
    let stored = for_storage(M4A.into()).unwrap();
    assert_eq!(Wav::read(&stored).unwrap().rate, 22_050);
    let tenth_of_a_second = &samples(&stored)[2_205..4_410];
    let waves = tenth_of_a_second.windows(2).filter(|pair| pair[0] < 0 && pair[1] >= 0).count();
    assert!(waves.abs_diff(100) <= 1, "{waves}");
    assert!(for_storage(M4A[..500].into()).unwrap_err().contains("save it as MP3 or WAV"));
}

#[test]
fn an_mp3_is_stored_decoded_unless_it_fits_a_datagram() {
    assert_eq!(for_storage(mp3(12)), Ok(mp3(12)));
    let (_, ms) = as_voc(&for_storage(mp3(70)).unwrap()).unwrap();
    assert_eq!(ms, 70 * 24);
}

#[test]
fn an_mp3_may_be_padded_or_joined_but_keeps_its_format() {
    let ms = |file: Vec<u8>| for_storage(file.into()).map(|wav| as_voc(&wav).unwrap().1);
    let padded = ms([&mp3(70)[..], &[0; 500]].concat()).unwrap();
    assert!(padded >= 69 * 24, "{padded} ms");
    let cut_off = ms(mp3(71)[..70 * 960 + 500].to_vec()).unwrap();
    assert!(cut_off >= 69 * 24, "{cut_off} ms");
    let mut tagged = mp3(71).to_vec();
    tagged[21..33].copy_from_slice(b"Xing\0\0\0\x01\0\0\0\x46");
    assert_eq!(ms(tagged.repeat(2)), Ok(140 * 24));
    let stereo = [&b"\xff\xfb\xe4\x04"[..], &[0; 956]].concat().repeat(20);
    assert!(ms([&mp3(70)[..], &stereo].concat()).unwrap_err().contains("changes its format"));
}

#[test]
fn a_large_stereo_wav_shrinks_to_a_quarter_and_a_small_one_stays() {
    let small = wav(2, 48_000, [100, 300].into_iter().cycle().take(8)).unwrap();
    assert_eq!(for_storage(small.clone()).as_ref(), Ok(&small));
    // A length of 0 stands for the rest of the file.
    let large = [&small[..40], &[0; 4], &small[44..].repeat(KEPT_WAV_MAX / 16)].concat();
    let stored = for_storage(large.into()).unwrap();
    let Wav { channels, rate, data, .. } = Wav::read(&stored).unwrap();
    assert_eq!((channels, rate, data.len()), (1, 24_000, KEPT_WAV_MAX / 4));
    assert_eq!(data[..2], 200_i16.to_le_bytes());
}
