//! Makes the file of a tone, and makes other files fit for a relay.

use std::f64::consts::TAU;
use std::io::Cursor;

use bytes::Bytes;
use hound::{SampleFormat, WavReader, WavSpec, WavWriter};

/// Bytes of one sound: 17 minutes of a recording.
pub(super) const BYTES_MAX: usize = 16 << 20;
const TONE_MS_MAX: u32 = 60_000;
/// Samples in a second of a tone.
const RATE: u32 = 8_000;

/// A WAV file of `HERTZ/MILLISECONDS`. At 0 Hz it is a pause.
pub(super) fn tone(which: &str) -> Result<Bytes, String> {
    let numbers = which.split_once('/').map(|(hertz, ms)| (hertz.parse::<u32>(), ms.parse()));
    let Some((Ok(hertz @ ..4_000), Ok(ms @ 20..=TONE_MS_MAX))) = numbers else {
        return Err("write a tone like `tone:440/500`: below 4000 Hz, for 20 to 60000 ms".into());
    };
    let step = TAU * f64::from(hertz) / f64::from(RATE);
    let sample = |index| ((step * f64::from(index)).sin() * 8_000.0) as i16;
    wav(1, RATE, (0..ms * (RATE / 1_000)).map(sample))
}

/// The relay would open all that FFmpeg knows, also a playlist that names other files.
pub(super) fn playable(file: Bytes) -> Result<Bytes, String> {
    match file[..] {
        _ if file.len() > BYTES_MAX => Err(too_long()),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'A', b'V', b'E', ..] => fitted(file),
        [b'I', b'D', b'3', ..] | [0xff, 0xe0..=0xfb, ..] => Ok(file),
        _ => Err("it is neither WAV nor MP3".into()),
    }
}

pub(super) fn too_long() -> String {
    format!("it has more than {} MiB", BYTES_MAX >> 20)
}

/// rtpengine accepts samples of more than 16 bits, and then plays nothing. For a file without
/// samples it names the length of the sound before.
fn fitted(file: Bytes) -> Result<Bytes, String> {
    // The relay knows encodings that this reader lacks, such as G.711.
    let Ok(reader) = WavReader::new(&file[..]) else { return Ok(file) };
    let WavSpec { channels, sample_rate, bits_per_sample, sample_format } = reader.spec();
    if sample_rate == 0 || bits_per_sample > 32 {
        Err("its samples cannot be played: save it with 16 bits".into())
    } else if sample_format == SampleFormat::Float {
        let samples = reader.into_samples::<f32>().map_while(Result::ok);
        wav(channels, sample_rate, samples.map(|sample| (sample * 32_767.0) as i16))
    } else if bits_per_sample > 16 {
        let samples = reader.into_samples::<i32>().map_while(Result::ok);
        wav(channels, sample_rate, samples.map(|sample| (sample >> (bits_per_sample - 16)) as i16))
    } else if reader.into_inner().is_empty() {
        tone("0/20")
    } else {
        Ok(file)
    }
}

fn wav(
    channels: u16,
    sample_rate: u32,
    mut samples: impl Iterator<Item = i16>,
) -> Result<Bytes, String> {
    let form =
        WavSpec { channels, sample_rate, bits_per_sample: 16, sample_format: SampleFormat::Int };
    let mut file = Cursor::new(Vec::new());
    let written = WavWriter::new(&mut file, form).and_then(|mut writer| {
        samples.try_for_each(|sample| writer.write_sample(sample))?;
        writer.finalize()
    });
    written.map(|()| file.into_inner().into()).map_err(|error| error.to_string())
}
