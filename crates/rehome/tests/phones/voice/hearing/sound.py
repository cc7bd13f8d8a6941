"""Tones, and the codecs of the libraries that Debian's rtpengine brings."""

import ctypes
import functools
import math
import struct
from collections.abc import Sequence

SAMPLES = 160
# The payload type and the `a=rtpmap` of each codec.
CODECS = {
    "PCMA": (8, "PCMA/8000"),
    "PCMU": (0, "PCMU/8000"),
    "G722": (9, "G722/8000"),
    "opus": (111, "opus/48000/2"),
    "G729": (18, "G729/8000"),
}
# The two tones of each key that the tests press (ITU-T Q.23), and its event (RFC 4733).
KEYS = {"1": (697, 1209), "5": (770, 1336), "#": (941, 1477)}
EVENTS = "0123456789*#"
SPANDSP = ctypes.CDLL("libspandsp.so.2")
OPUS = ctypes.CDLL("libopus.so.0")
BCG729 = ctypes.CDLL("libbcg729.so.0")
G722_AT_8_KHZ = 1
OPUS_FOR_AUDIO = 2049


@functools.cache
def frame(tones: tuple[int, ...], number: int = 0) -> bytes:
    """The 20 ms with this number of a sum of tones."""
    times = range(number * SAMPLES, (number + 1) * SAMPLES)
    samples = [sum(6000 * math.sin(math.tau * it * at / 8000) for it in tones) for at in times]
    return struct.pack(f"{SAMPLES}h", *map(round, samples))


def has_tone(samples: Sequence[int], hertz: int) -> bool:
    """Whether a tone is audible and has a quarter of the power, by Goertzel's algorithm."""
    factor = 2 * math.cos(math.tau * hertz / 8000)
    last = before = 0.0
    for sample in samples:
        last, before = sample + factor * last - before, last
    power = sum(sample * sample for sample in samples)
    of_tone = 2 * (last * last + before * before - factor * last * before)
    return power > 40_000 * len(samples) and of_tone > power * len(samples) / 4


def state(library: ctypes.CDLL, name: str, *arguments: int | None) -> ctypes.c_void_p:
    function = getattr(library, name)
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*arguments))


class Codec:
    """An encoder and a decoder for samples at 8 kHz."""

    def __init__(self, name: str) -> None:
        self.name = name
        if name == "opus":
            self.encoder = state(OPUS, "opus_encoder_create", 8000, 1, OPUS_FOR_AUDIO, None)
            self.decoder = state(OPUS, "opus_decoder_create", 8000, 1, None)
        elif name == "G722":
            self.encoder = state(SPANDSP, "g722_encode_init", None, 64000, G722_AT_8_KHZ)
            self.decoder = state(SPANDSP, "g722_decode_init", None, 64000, G722_AT_8_KHZ)
        elif name == "G729":
            self.encoder = state(BCG729, "initBcg729EncoderChannel", 0)
            self.decoder = state(BCG729, "initBcg729DecoderChannel")
        else:
            self.encoder = self.decoder = state(SPANDSP, "g711_init", None, name == "PCMU")

    def encode(self, pcm: bytes) -> bytes:
        out = ctypes.create_string_buffer(500)
        if self.name == "opus":
            size = OPUS.opus_encode(self.encoder, pcm, SAMPLES, out, len(out))
        elif self.name == "G729":
            size = 20
            length = ctypes.byref(ctypes.c_uint8())
            for at in (0, 10):
                BCG729.bcg729Encoder(self.encoder, pcm[16 * at :], ctypes.byref(out, at), length)
        else:
            encode = SPANDSP.g722_encode if self.name == "G722" else SPANDSP.g711_encode
            size = encode(self.encoder, out, pcm, SAMPLES)
        return out.raw[:size]

    def decode(self, payload: bytes) -> list[int]:
        out = (ctypes.c_short * 16_000)()
        if self.name == "opus":
            size = OPUS.opus_decode(self.decoder, payload, len(payload), out, len(out), 0)
        elif self.name == "G729":
            size = len(payload) // 10 * 80
            for at in range(0, size // 8, 10):
                into = ctypes.byref(out, 16 * at)
                BCG729.bcg729Decoder(self.decoder, payload[at:], 10, 0, 0, 0, into)
        else:
            decode = SPANDSP.g722_decode if self.name == "G722" else SPANDSP.g711_decode
            size = decode(self.decoder, out, payload, len(payload))
        return out[: max(size, 0)]
