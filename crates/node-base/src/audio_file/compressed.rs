//! Decodes MP3 and M4A to WAV of one channel. rtpengine 12.5 plays no MP3, and 26 does not know its
//! length. Deliberately absent: other codecs in M4A than AAC-LC, which is what phones record.

use std::io::Cursor;

use bytes::Bytes;
use symphonia::core::codecs::audio::AudioDecoder as _;
use symphonia::core::errors::Error;
use symphonia::core::formats::{FormatReader as _, TrackType};
use symphonia::core::io::MediaSourceStream;
use symphonia::default::codecs::AacDecoder;
use symphonia::default::formats::IsoMp4Reader;

use super::UNKNOWN;
use super::mono::Mono;

const NO_AAC: &str = "this M4A has no usual AAC sound: save it as MP3 or WAV";
const MIXED: &str = "this MP3 changes its format midway: save it anew";

pub(super) fn mp3(file: &Bytes) -> Result<Bytes, String> {
    let first = nanomp3::SliceReader::<i16>::new(file);
    // Bare AAC has the same tags and the same sync word.
    let channels = first.channels().ok_or(UNKNOWN)?;
    let rate = first.sample_rate();
    let mut mono = Mono::new(if channels == nanomp3::Channels::Mono { 1 } else { 2 }, rate);
    // Each part of a joined file begins with a tag, after whose length a reader stops.
    let mut bounds = vec![0];
    for frame in nanomp3::frames(file).skip(1) {
        if frame.channels != channels || frame.sample_rate != rate {
            return Err(MIXED.into());
        }
        if nanomp3::VbrTag::parse(frame.data).is_some() {
            bounds.push(frame.offset);
        }
    }
    bounds.push(file.len());
    for part in bounds.windows(2) {
        let mut reader = nanomp3::SliceReader::<i16>::new(&file[part[0]..part[1]]);
        // All frames have one format, so an error is padding or half a frame at the end.
        while let Ok(Some(frame)) = reader.read_frame() {
            mono.extend(frame.iter().copied())?;
        }
    }
    mono.into_wav()
}

pub(super) fn m4a(file: &Bytes) -> Result<Bytes, String> {
    let unread = |why: Error| format!("this M4A cannot be read ({why}): save it as MP3 or WAV");
    let source = MediaSourceStream::new(Box::new(Cursor::new(file.clone())), Default::default());
    let mut reader = IsoMp4Reader::try_new(source, Default::default()).map_err(unread)?;
    let track = reader.default_track(TrackType::Audio).ok_or(NO_AAC)?;
    let track_id = track.id;
    let codec = track.codec_params.as_ref().and_then(|it| it.audio()).ok_or(NO_AAC)?;
    let mut decoder = AacDecoder::try_new(codec, &Default::default()).or(Err(NO_AAC))?;
    let form = decoder.last_decoded().spec().clone();
    if !(7_350..=96_000).contains(&form.rate()) {
        return Err(NO_AAC.into());
    }
    let mut mono = Mono::new(form.channels().count(), form.rate());
    let mut frame: Vec<i16> = Vec::new();
    let mut bytes_read = 0;
    while let Some(packet) = reader.next_packet().map_err(unread)? {
        // A damaged table could name the same bytes, or none, billions of times.
        bytes_read += packet.data.len().max(1);
        if bytes_read > file.len() {
            return Err(NO_AAC.into());
        }
        if packet.track_id == track_id {
            decoder.decode(&packet).map_err(unread)?.copy_to_vec_interleaved(&mut frame);
            mono.extend(frame.iter().copied())?;
        }
    }
    mono.into_wav()
}
