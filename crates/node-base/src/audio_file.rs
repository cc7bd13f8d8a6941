//! Reads sound files, makes them fit for a relay, and makes the file of a tone.

mod compressed;
mod decoded;
mod mono;

use std::f64::consts::TAU;
use std::io::{Cursor, Read};
use std::path::{Component, Path};
use std::sync::LazyLock;

use bytes::Bytes;
use hound::{SampleFormat, WavSpec, WavWriter};

use mono::Mono;

/// Bytes of one sound: 17 minutes of a recording.
pub const BYTES_MAX: usize = 16 << 20;
/// An uploaded WAV of up to this size is stored as it is.
const KEPT_WAV_MAX: usize = 8 << 20;
/// So is an MP3 that may fit a datagram, since a relay without HTTP could not play its samples.
const KEPT_MP3_MAX: usize = 64 << 10;
const TONE_MS_MAX: u32 = 60_000;
/// Samples in a second of a tone.
const RATE: u32 = 8_000;
/// Encodings of WAV (RFC 2361, appendix A).
const PCM: u16 = 1;
const FLOAT: u16 = 3;
const A_LAW: u16 = 6;
const MU_LAW: u16 = 7;
/// The encoding stands further on in the chunk `fmt `.
const EXTENSIBLE: u16 = 0xfffe;
const UNKNOWN: &str = "it is no WAV, MP3 or M4A: save it as one of these";
const DAMAGED: &str = "its WAV header is cut off or damaged";

/// An application may have made `name` of what a caller sent. No link leads out of `folder`.
pub fn file(folder: &Path, name: &Path) -> Result<Bytes, String> {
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

/// What follows `tone:` in the name of the built-in music.
pub const MUSIC: &str = "music";

/// 24 s of broken chords, each note of which fades like a plucked string.
fn music() -> Result<Bytes, String> {
    /// C, a, F, G, C, F, G and C, in semitones above 440 Hz. Telephones pass little below 300 Hz.
    const CHORDS: [[i32; 3]; 8] = [
        [-2, 3, 7],
        [0, 3, 7],
        [0, 3, 8],
        [-2, 2, 5],
        [3, 7, 10],
        [3, 8, 12],
        [2, 5, 10],
        [-2, 3, 7],
    ];
    const FIGURE: [usize; 6] = [0, 1, 2, 1, 2, 1];
    const BEAT: usize = RATE as usize / 2;
    let mut samples = vec![0; CHORDS.len() * FIGURE.len() * BEAT];
    let notes = CHORDS.iter().flat_map(|chord| FIGURE.map(|place| chord[place]));
    // The last beat is a rest, in which the music fades before it repeats.
    for (beat, note) in notes.take(samples.len() / BEAT - 1).enumerate() {
        let step = TAU * 440.0 * (f64::from(note) / 12.0).exp2() / f64::from(RATE);
        for (at, sample) in samples[beat * BEAT..][..2 * BEAT].iter_mut().enumerate() {
            let attack = (at as f64 / 80.0).min(1.0);
            let left = 1.0 - at as f64 / (2 * BEAT) as f64;
            *sample += (5_000.0 * attack * left * left * (step * at as f64).sin()) as i16;
        }
    }
    wav(1, RATE, samples.into_iter())
}

/// One WAV file of several that have 16 bits and one channel at 8 kHz.
pub fn joined(files: &[Vec<u8>]) -> Option<Bytes> {
    let is_plain =
        |it: &Wav<'_>| (it.encoding, it.channels, it.rate, it.width) == (PCM, 1, RATE, 2);
    let mut samples = Vec::new();
    for file in files {
        let (pairs, _) = Wav::read(file).filter(is_plain)?.data.as_chunks();
        samples.extend(pairs.iter().copied().map(i16::from_le_bytes));
    }
    wav(1, RATE, samples.into_iter()).ok()
}

/// A WAV file of `HERTZ/MILLISECONDS`, or of several with `+` between them. At 0 Hz it is a pause.
pub fn tone(which: &str) -> Result<Bytes, String> {
    static MADE: LazyLock<Result<Bytes, String>> = LazyLock::new(music);
    if which == MUSIC {
        return MADE.clone();
    }
    let wrong = "write a tone like `tone:440/500`: below 4000 Hz, for 20 to 60000 ms";
    let samples = tone_parts(which).ok_or(wrong)?.into_iter().flat_map(|(hertz, ms)| {
        let step = TAU * f64::from(hertz) / f64::from(RATE);
        (0..ms * (RATE / 1_000)).map(move |at| ((step * f64::from(at)).sin() * 8_000.0) as i16)
    });
    wav(1, RATE, samples)
}

/// The hertz and milliseconds of each part of a tone.
pub fn tone_parts(which: &str) -> Option<Vec<(u32, u32)>> {
    let mut left = TONE_MS_MAX;
    let each = which.split('+').map(|part| {
        let (hertz, ms) = part.split_once('/')?;
        let (Ok(hertz @ ..4_000), Ok(ms @ 20..)) = (hertz.parse(), ms.parse()) else { return None };
        left = left.checked_sub(ms)?;
        Some((hertz, ms))
    });
    each.collect()
}

/// A sound that every relay can play.
pub struct Playable {
    /// It holds PCM or G.711.
    pub wav: Bytes,
    /// The file that it was decoded from.
    pub mp3: Option<Bytes>,
}

enum Format {
    Wav,
    Mp3,
    M4a,
}

impl Format {
    fn of(file: &[u8]) -> Option<Self> {
        match file {
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'A', b'V', b'E', ..] => Some(Self::Wav),
            [b'I', b'D', b'3', ..] | [0xff, 0xe0..=0xff, ..] => Some(Self::Mp3),
            [_, _, _, _, b'f', b't', b'y', b'p', ..] => Some(Self::M4a),
            _ => None,
        }
    }
}

/// The relay would open all that FFmpeg knows, also a playlist that names other files.
pub fn playable(file: Bytes) -> Result<Playable, String> {
    if file.len() > BYTES_MAX {
        return Err(too_long());
    }
    Ok(match Format::of(&file).ok_or(UNKNOWN)? {
        Format::Wav => Playable { wav: fitted(&file).ok_or(DAMAGED)??, mp3: None },
        Format::Mp3 => Playable { wav: decoded::once(&file, compressed::mp3)?, mp3: Some(file) },
        Format::M4a => Playable { wav: decoded::once(&file, compressed::m4a)?, mp3: None },
    })
}

/// The file that is stored for an upload. A call has to decode it only if it is a very short or a
/// very long MP3.
pub fn for_storage(file: Bytes) -> Result<Bytes, String> {
    let stored = match Format::of(&file).ok_or(UNKNOWN)? {
        Format::Wav => {
            let wav = fitted(&file).ok_or(DAMAGED)??;
            if file.len() <= KEPT_WAV_MAX { file } else { in_mono(&wav)? }
        }
        Format::Mp3 => {
            let wav = compressed::mp3(&file)?;
            if file.len() <= KEPT_MP3_MAX || wav.len() > BYTES_MAX { file } else { wav }
        }
        Format::M4a => compressed::m4a(&file)?,
    };
    if stored.len() > BYTES_MAX {
        return Err("it is too long: cut it to five minutes, or save it as MP3 of 16 MiB".into());
    }
    Ok(stored)
}

/// A fitted WAV file without what no phone plays. Samples of one byte are small as they are.
fn in_mono(file: &Bytes) -> Result<Bytes, String> {
    let Wav { channels, rate, width, data, .. } = Wav::read(file).ok_or(DAMAGED)?;
    if width == 1 {
        return Ok(file.clone());
    }
    let mut mono = Mono::new(channels.into(), rate);
    let (pairs, _) = data.as_chunks();
    mono.extend(pairs.iter().copied().map(i16::from_le_bytes))?;
    mono.into_wav()
}

/// The samples of a WAV file, and their form.
struct Wav<'a> {
    encoding: u16,
    channels: u16,
    rate: u32,
    /// Bytes of a sample.
    width: usize,
    data: &'a [u8],
}

impl<'a> Wav<'a> {
    fn read(file: &'a [u8]) -> Option<Self> {
        let (form, data) = (chunk(file, b"fmt ")?, chunk(file, b"data")?);
        let word = |at: usize| Some(u16::from_le_bytes(*form.get(at..)?.first_chunk()?));
        let encoding = if word(0)? == EXTENSIBLE { word(24)? } else { word(0)? };
        let (channels, rate) = (word(2)?, u32::from(word(4)?) | u32::from(word(6)?) << 16);
        if !(1..=32).contains(&channels) || !(1..=768_000).contains(&rate) {
            return None;
        }
        Some(Self { encoding, channels, rate, width: usize::from(word(12)? / channels), data })
    }
}

/// A playable WAV file as a Creative Voice file, and its length in milliseconds, which newer
/// relays do not find out for every file.
///
/// rtpengine 12.5 before 12.5.1.32, which Debian 13 has, crashes if the thread of an HTTP request
/// makes an RTP packet (its issue 1936). That thread decodes only the first block of a file. In
/// this format the writer chooses the blocks, and a first one of one sample fills no packet.
pub fn as_voc(file: &[u8]) -> Option<(Vec<u8>, u64)> {
    let Wav { encoding, channels, rate, width, data } = Wav::read(file)?;
    let codec = match (encoding, width) {
        (PCM, 1) => 0,
        (PCM, 2) => 4,
        (A_LAW | MU_LAW, 1) => encoding as u8,
        _ => return None,
    };
    let frame = width * usize::from(channels);
    let (first, rest) = data.split_at_checked(frame)?;
    let form = [8 * width as u8, channels as u8, codec, 0, 0, 0, 0, 0];
    let first = [&rate.to_le_bytes()[..], &form, first].concat();
    // FFmpeg would cut a longer block, perhaps in the middle of a frame.
    let further = rest.chunks(2_048 / frame * frame).map(|block| (2, block));
    let mut voc = b"Creative Voice File\x1a\x1a\0\x14\x01\x1f\x11".to_vec();
    for (kind, block) in std::iter::once((9, &first[..])).chain(further) {
        voc.push(kind);
        voc.extend_from_slice(&block.len().to_le_bytes()[..3]);
        voc.extend_from_slice(block);
    }
    voc.push(0);
    Some((voc, (data.len() / frame) as u64 * 1_000 / u64::from(rate)))
}

/// The error for a file above the limit.
pub fn too_long() -> String {
    format!("it has more than {} MiB", BYTES_MAX >> 20)
}

/// rtpengine accepts samples of more than 16 bits, and then plays nothing. For a file without
/// samples it names the length of the sound before. `None` if the header cannot be read.
fn fitted(file: &Bytes) -> Option<Result<Bytes, String>> {
    let Wav { encoding, channels, rate, width, data } = Wav::read(file)?;
    let sample: fn(&[u8]) -> Option<i16> = match (encoding, width) {
        _ if data.len() < (width * usize::from(channels)).max(1) => return Some(tone("0/20")),
        (PCM, 3..=8) => |bytes| Some(i16::from_le_bytes(*bytes.last_chunk()?)),
        (FLOAT, 4) => |bytes| Some((f32::from_le_bytes(*bytes.last_chunk()?) * 32_767.0) as i16),
        (FLOAT, 8) => |bytes| Some((f64::from_le_bytes(*bytes.last_chunk()?) * 32_767.0) as i16),
        (PCM, 1 | 2) | (A_LAW | MU_LAW, 1) => return Some(Ok(file.clone())),
        // rtpengine accepts ADPCM, GSM, G.726 and G.722, and plays silence or at a wrong speed.
        _ => return Some(Err("it holds neither PCM nor G.711: save it as 16-bit PCM".into())),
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

#[cfg(test)]
mod tests;
