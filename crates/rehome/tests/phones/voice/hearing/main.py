"""Decodes what parties hear through real relays: `main.py PROGRAM FOLDER matrix|sources`.

It needs a network of its own. With REHOME_TEST_SIZE=full the matrix has every combination.
"""

import array
import asyncio
import itertools
import json
import os
import sys
import time
import traceback
import wave
from collections.abc import Awaitable, Callable
from pathlib import Path

from office import BEEP, CARRIER, CHOSEN, MENU, MUSIC, PHONE, THIRD, Office
from party import DOMAIN, Call
from sound import CODECS, SAMPLES, frame, has_tone
from stream import Stream, until

# A codec, and a form of DTMF.
Kind = tuple[str, str]
# It returns when the first relay and its tap have died.
Death = Callable[[], Awaitable[None]]
USUAL: Kind = ("PCMA", "events")
CALLS_AT_ONCE = 6


def kinds(*forms: str) -> list[Kind]:
    """G.729 distorts tones, so nobody sends them in it."""
    return [kind for kind in itertools.product(CODECS, forms) if kind != ("G729", "tones")]


def is_beyond_relay(ours: Kind, theirs: Kind) -> bool:
    """Whether docs/operating/relays.md says that a relay cannot convert the keys of these two."""
    if ours == ("opus", "narrow"):
        return theirs[0] == "opus"
    return ours[0] != "opus" and ours[1] == "info" and theirs == ("opus", "tones")


async def connect(office: Office, ours: Kind = USUAL, theirs: Kind = USUAL) -> tuple[Call, Stream]:
    number, far = office.expect(CARRIER, *theirs)
    call = await office.dial(number, *ours)
    await talk(call.stream, far)
    return call, far


async def talk(one: Stream, other: Stream) -> None:
    await asyncio.gather(one.hears(other.tone), other.hears(one.tone))


async def gets_keys(stream: Stream, as_tones: bool) -> None:
    def keys() -> str:
        return stream.keys_as_tones() if as_tones else "".join(stream.events.values())

    await until(lambda: f"5#1, not {keys()!r}, at {stream.ip}", lambda: keys() == "5#1", 15)


async def with_carrier(office: Office, ours: Kind, theirs: Kind) -> None:
    call, far = await connect(office, ours, theirs)
    await call.press("5#1")
    far.press("5#1")
    await gets_keys(far, far.form == "tones")
    await gets_keys(call.stream, call.stream.form == "tones")
    far.task.cancel()
    await call.hang_up()


async def with_menu(office: Office, ours: Kind) -> None:
    call = await office.dial("100", *ours)
    await call.stream.hears(MENU)
    await call.press("51")
    await call.stream.hears(CHOSEN, 15)
    await call.hang_up()


def matrix(office: Office) -> dict[str, Awaitable[None]]:
    phones = [*kinds("events", "info", "tones"), ("opus", "narrow")]
    pairs = list(itertools.product(phones, kinds("events", "own type", "tones")))
    if os.environ.get("REHOME_TEST_SIZE") != "full":
        # This step gives each kind of phone and each kind of carrier a turn.
        pairs = pairs[::11]
    pairs = [pair for pair in pairs if not is_beyond_relay(*pair)]
    turns = asyncio.Semaphore(CALLS_AT_ONCE)

    async def in_turn(case: Awaitable[None]) -> None:
        async with turns:
            await case

    cases = {f"{pair}": with_carrier(office, *pair) for pair in pairs}
    cases |= {f"{kind} at a menu": with_menu(office, kind) for kind in phones}
    return {name: in_turn(case) for name, case in cases.items()}


async def hold_and_resume(office: Office, death: Death) -> None:
    call, far = await connect(office, ("opus", "events"))
    await call.offer("inactive")
    await far.hears(MUSIC)
    await death()
    await far.hears(MUSIC)
    await call.offer()
    await talk(call.stream, far)


async def hold_and_transfer(office: Office, death: Death) -> None:
    call, far = await connect(office)
    await call.offer("sendonly")
    await far.hears(MUSIC)
    await death()
    await far.hears(MUSIC)
    number, third = office.expect(THIRD, "G722")
    await call.ask("REFER", "", f"Refer-To: <sip:{number}@{DOMAIN}>")
    await talk(far, third)


async def prompt_and_announcement(office: Office, death: Death) -> None:
    call = await office.dial("100", "PCMU", "tones")
    await call.stream.hears(MENU)
    await death()
    await call.stream.hears(MENU)
    office.carrier.expected["+4940999999"] = Stream(office.carrier.ip, THIRD), 183
    await call.press("1")
    await call.stream.hears(THIRD)


async def new_port(office: Office, death: Death) -> None:
    call, far = await connect(office)
    # The relay follows any sender for its first seconds.
    await until(lambda: "5 s of talk", lambda: len(far.heard) > 250)
    call.stream.change_port()
    began = time.monotonic()
    await call.stream.hears(CARRIER, 60)
    print(f"sound is back {time.monotonic() - began:.1f} s after a new port")
    await death()
    await talk(call.stream, far)


async def message(office: Office, death: Death, user: str, goes_on: bool) -> None:
    call = await office.dial(user)
    heard = call.stream.heard
    await until(lambda: "the beep", lambda: heard and all(has_tone(it, BEEP) for it in heard[-9:]))
    assert sum(max(it) > 1000 for it in heard) > 120, "the greeting is shorter than its words"
    await call.stream.hears(0)
    await until(lambda: "more than a piece", lambda: len(heard) > 600, 60)
    await death()
    spoken_s = len(heard) / 50
    if goes_on:
        call.stream.tone = THIRD
        await call.stream.hears(0)
        await until(lambda: "two more seconds", lambda: len(heard) > 100)
    await call.hang_up()
    box = f"/v1/voicemail/{user}"
    await until(lambda: "the message", lambda: json.loads(office.get(box))["messages"])
    [stored] = json.loads(office.get(box))["messages"]
    samples = array.array("h", office.get(f"{box}/{stored['id']}")[44:])
    frames = [samples[at : at + SAMPLES] for at in range(0, len(samples), SAMPLES)]
    before_s, after_s = (sum(has_tone(it, tone) for it in frames) / 50 for tone in (PHONE, THIRD))
    print(f"a message has {before_s} s of {spoken_s} s before the death, and {after_s} s after it")
    assert before_s >= spoken_s - 3 and (after_s > 1) == goes_on
    await until(lambda: "no pieces", lambda: not (office.folder / "storage/pieces").exists())


def sources(office: Office) -> dict[str, Awaitable[None]]:
    async def death() -> None:
        await asyncio.wait_for(barrier.wait(), 90)
        if office.processes["relay1"].poll() is None:
            counters = office.counters_of_tap(1)
            office.kill("relay1", "tap1")
            # They are the music, the menu, the greeting and the beep.
            assert counters["tap_prompts_loaded"] <= 4 < counters["tap_prompts_played"], counters

    plain = [hold_and_resume, hold_and_transfer, prompt_and_announcement, new_port]
    cases: dict[str, Awaitable[None]] = {it.__name__: it(office, death) for it in plain}
    cases["a message that goes on"] = message(office, death, "bob", True)
    cases["a message that ends"] = message(office, death, "carol", False)
    barrier = asyncio.Barrier(len(cases))
    return cases


async def main(program: str, folder: Path, part: str) -> bool:
    # The taps lack this folder, so the music is handed to them.
    (folder / "sounds").mkdir()
    with wave.open(str(folder / "sounds/music.wav"), "wb") as music:
        music.setparams((1, 2, 8000, 0, "NONE", ""))
        music.writeframes(frame((MUSIC,)) * 250)
    office = Office(program, folder)
    try:
        await office.start()
        cases = {"matrix": matrix, "sources": sources}[part](office)
        results = await asyncio.gather(*cases.values(), return_exceptions=True)
    finally:
        office.kill(*office.processes)
    for name, result in zip(cases, results):
        if result:
            lines = [it.lineno for it in traceback.extract_tb(result.__traceback__)]
            print(f"{name}, by the lines {lines}: {result!r}")
    print(f"{results.count(None)} of {len(cases)} cases are right")
    return any(results)


sys.exit(asyncio.run(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3])))
