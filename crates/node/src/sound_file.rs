//! Reads sound files, makes them fit for a relay, and makes the file of a tone.

use std::f64::consts::TAU;
use std::io::{Cursor, Read};
use std::path::{Component, Path};

use bytes::Bytes;
use hound::{SampleFormat, WavSpec, WavWriter};

/// Bytes of one sound: 17 minutes of a recording.
pub(crate) const BYTES_MAX: usize = 16 << 20;
const TONE_MS_MAX: u32 = 60_000;
/// Samples in a second of a tone.
const RATE: u32 = 8_000;
/// Encodings of WAV (RFC 2361, appendix A).
const PCM: u16 = 1;
const FLOAT: u16 = 3;
/// Microsoft ADPCM, IMA ADPCM and GSM, which rtpengine accepts and then does not play.
const UNHEARD: [u16; 3] = [2, 0x11, 0x31];
/// The encoding stands further on in the chunk `fmt `.
const EXTENSIBLE: u16 = 0xfffe;

/// An application may have made `name` of what a caller sent. No link leads out of `folder`.
pub(crate) fn file(folder: &Path, name: &Path) -> Result<Bytes, String> {
    let outside = || Err("it is no file below `media.sounds`".into());
    if !name.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return outside();
    }
    let unread = |error: std::io::Error| format!("it cannot be read in `media.sounds`: {error}");
    let path = folder.join(name).canonicalize().map_err(unread)?;
    if !path.starts_with(folder.canonicalize().map_err(unread)?) || !path.is_file() {
        return outside();
    }
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(unread)?;
    file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(unread)?;
    Ok(bytes.into())
}

/// A WAV file of `HERTZ/MILLISECONDS`. At 0 Hz it is a pause.
pub(crate) fn tone(which: &str) -> Result<Bytes, String> {
    let numbers = which.split_once('/').map(|(hertz, ms)| (hertz.parse::<u32>(), ms.parse()));
    let Some((Ok(hertz @ ..4_000), Ok(ms @ 20..=TONE_MS_MAX))) = numbers else {
        return Err("write a tone like `tone:440/500`: below 4000 Hz, for 20 to 60000 ms".into());
    };
    let step = TAU * f64::from(hertz) / f64::from(RATE);
    let sample = |index| ((step * f64::from(index)).sin() * 8_000.0) as i16;
    wav(1, RATE, (0..ms * (RATE / 1_000)).map(sample))
}

/// The relay would open all that FFmpeg knows, also a playlist that names other files.
pub(crate) fn playable(file: Bytes) -> Result<Bytes, String> {
    match file[..] {
        _ if file.len() > BYTES_MAX => Err(too_long()),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'A', b'V', b'E', ..] => {
            fitted(&file).unwrap_or_else(|| Err("its WAV header is cut off or damaged".into()))
        }
        [b'I', b'D', b'3', ..] | [0xff, 0xe0..=0xfb, ..] => Ok(file),
        _ => Err("it is neither WAV nor MP3: save it as one of these".into()),
    }
}

pub(crate) fn too_long() -> String {
    format!("it has more than {} MiB", BYTES_MAX >> 20)
}

/// rtpengine accepts samples of more than 16 bits, and then plays nothing. For a file without
/// samples it names the length of the sound before. `None` if the header cannot be read.
fn fitted(file: &Bytes) -> Option<Result<Bytes, String>> {
    let (form, data) = (chunk(file, b"fmt ")?, chunk(file, b"data")?);
    let word = |at: usize| Some(u16::from_le_bytes(*form.get(at..)?.first_chunk()?));
    let encoding = if word(0)? == EXTENSIBLE { word(24)? } else { word(0)? };
    let (channels, rate) = (word(2)?, u32::from(word(4)?) | u32::from(word(6)?) << 16);
    if !(1..=32).contains(&channels) || !(1..=768_000).contains(&rate) {
        return None;
    }
    let width = usize::from(word(12)? / channels);
    let sample: fn(&[u8]) -> Option<i16> = match (encoding, width) {
        _ if data.is_empty() => return Some(tone("0/20")),
        (PCM, 3..=8) => |bytes| Some(i16::from_le_bytes(*bytes.last_chunk()?)),
        (FLOAT, 4) => |bytes| Some((f32::from_le_bytes(*bytes.last_chunk()?) * 32_767.0) as i16),
        (FLOAT, 8) => |bytes| Some((f64::from_le_bytes(*bytes.last_chunk()?) * 32_767.0) as i16),
        _ if UNHEARD.contains(&encoding) => {
            return Some(Err("a relay plays neither ADPCM nor GSM: save it as 16-bit PCM".into()));
        }
        // The relay knows the others, such as G.711.
        _ => return Some(Ok(file.clone())),
    };
    let frames = data.chunks_exact(width * usize::from(channels));
    Some(wav(channels, rate, frames.flat_map(|it| it.chunks_exact(width)).filter_map(sample)))
}

/// The content of the first chunk of this name. `hound` is not asked: it gives up at a chunk of an
/// odd length, and at the lengths that a program leaves when it writes to a pipe.
fn chunk<'a>(file: &'a [u8], name: &[u8; 4]) -> Option<&'a [u8]> {
    let mut rest = file.get(12..)?;
    loop {
        let (found, after) = rest.split_first_chunk::<4>()?;
        let (length, content) = after.split_first_chunk()?;
        let length = u32::from_le_bytes(*length) as usize;
        if found == name {
            return content.get(..length).filter(|_| length > 0).or(Some(content));
        }
        rest = content.get(length..)?.get(length % 2..)?;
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
