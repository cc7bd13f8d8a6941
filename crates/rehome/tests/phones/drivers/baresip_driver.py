"""A phone on baresip, driven by lines of JSON (see common.py)."""

import asyncio
import json
import logging
import sys
import uuid

import baresip
from baresip._native import lib
from baresip.events import Event

from common import tell, tone_file

WORDS = {
    Event.CALL_OUTGOING: "calling",
    Event.CALL_INCOMING: "incoming",
    Event.CALL_RINGING: "ringing",
    Event.CALL_HOLD: "held",
    Event.CALL_RESUME: "talking",
}


async def connect(call: baresip.Call, consultation: baresip.Call) -> None:
    """Completes an attended transfer. Only the binding refuses one whose target still rings."""
    if consultation.state is baresip.CallState.ESTABLISHED:
        return await call.attended_transfer(consultation)
    handles = f"{call.handle} {consultation.handle}"
    await call._execute_transfer(handles, cmd=lib.BP_CMD_CALL_REPLACE_TRANSFER, timeout=30)


class Phone:
    """The user agent and its calls."""

    def __init__(self, settings):
        self.settings = settings
        self.agent = None
        # Numbers by the handle that events name.
        self.numbers = {}
        # Calls by number, each from the moment that the library hands it out.
        self.calls = {}
        # What a call becomes with the next answer of the other end, and by itself if none comes.
        self.asked = {}
        self.timers = {}
        self.incoming = set()
        self.tasks = set()

    async def start(self):
        """Starts the stack."""
        settings = self.settings
        runtime = baresip.Runtime()
        edges = settings.get("edges") or [f"sip:{settings['proxy']};lr"]
        more = f"sip_listen {settings['address']}:5060\n"
        if "transport" in settings:
            # Otherwise a long INVITE moves a whole call from UDP to TCP.
            more += f"sip_transports {settings['transport']}\n"
            more += f"sip_cafile {settings['ca']}\nsip_verify_server yes\n"
        # With two edges it keeps a flow to each (RFC 5626).
        flows = ("sipnat=outbound", f'outbound2="{edges[1]}"') if edges[1:] else ()
        config = baresip.Config(
            net_interface=settings["address"],
            audio_source=f"aufile,{tone_file(settings)}" if "tone" in settings else None,
            native_log_level="debug",
            sip_trace=True,
            expose_headers=("Replaces",),
            max_concurrent_calls=None,
            instance_id=str(uuid.uuid4()) if flows else None,
            extra_config_text=more,
        )
        await runtime.start(config)
        account = baresip.Account(
            user=settings["user"],
            domain=settings["domain"],
            password=settings.get("password", ""),
            registrar=edges[0],
            transport=settings.get("transport", "udp"),
            extra_params=flows,
            reg_interval=3600 if settings.get("register") else 0,
            dtmf_mode=settings.get("digits", "rtpevent"),
            audio_codecs=() if settings.get("defaults") else ("PCMU",),
        )
        self.agent = await baresip.UserAgent.create(runtime, account)
        self.agent.on(self.hear)
        self.agent.on_incoming(self.ring)
        if settings.get("register"):
            self.begin(self.register())

    async def register(self):
        """Logs in."""
        try:
            await self.agent.register(timeout=30)
            tell("registered")
        except baresip.RegistrationError as error:
            tell("rejected", why=str(error))

    def ring(self, call):
        """Takes a new call; one that replaces another is answered at once (RFC 3891 §4)."""
        self.call(call.handle).set_result(call)
        if call.headers:
            self.begin(call.answer())

    def number(self, handle):
        """The number of a call."""
        return self.numbers.setdefault(handle, len(self.numbers) + 1)

    def call(self, handle):
        """The call of this handle, once there is one."""
        return self.calls.setdefault(
            self.number(handle), asyncio.get_running_loop().create_future()
        )

    def hear(self, event):
        """Tells what an event of the stack means."""
        if not event.call:
            return
        number = self.number(event.call)
        if event.event is Event.CALL_INCOMING:
            self.incoming.add(number)
        if event.event in WORDS:
            tell(WORDS[event.event], number, why=event.text)
        elif event.event is Event.CALL_REMOTE_SDP and event.text == "answer":
            self.settle(number)
        elif event.event is Event.CALL_ESTABLISHED:
            # Whoever was called makes an offer of its own within 300 ms. One that crosses it is
            # refused, and not every phone tries again: the call is told of when that is over.
            self.asked[number] = "talking"
            patience = 2 if number in self.incoming else 0
            loop = asyncio.get_running_loop()
            self.timers[number] = loop.call_later(patience, self.settle, number)
        elif event.event is Event.CALL_CLOSED:
            self.asked.pop(number, None)
            self.settle(number)
            tell("ended", number, why=event.text)
        elif event.event is Event.CALL_TRANSFER:
            self.begin(self.follow(event.call))

    def settle(self, number):
        """Tells what a call has become with an answer."""
        timer = self.timers.pop(number, None)
        if timer:
            timer.cancel()
        word = self.asked.pop(number, None)
        if word:
            tell(word, number)

    async def follow(self, handle):
        """Calls whom the other end wants to be called."""
        call = await self.call(handle)
        new = await call.accept_transfer()
        self.call(new.handle).set_result(new)

    def begin(self, work):
        """Does something while commands go on."""

        async def guarded():
            try:
                await work
            except baresip.BaresipError as error:
                tell("failed", why=str(error))

        task = asyncio.create_task(guarded())
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    def uri(self, user):
        """The address of a user."""
        return f"sip:{user}@{self.settings['domain']}"

    async def do(self, command):
        """Does what a command says."""
        word = command["do"]
        if word == "call":
            new = await self.agent.dial(self.uri(command["to"]), command.get("headers"))
            self.call(new.handle).set_result(new)
            return
        number = command["call"]
        call = await self.calls[number]
        if word == "digits":
            return await call.send_dtmf(command["digits"])
        if word in ("transfer", "connect"):
            try:
                if word == "transfer":
                    await call.transfer(self.uri(command["to"]))
                else:
                    await connect(call, await self.calls[command["with"]])
                tell("transferred", number)
            except baresip.TransferFailed as error:
                tell("refused", number, why=str(error))
            return
        acts = {
            "answer": call.answer,
            "refuse": call.reject,
            "hang up": call.hangup,
            "hold": call.hold,
            "resume": call.resume,
        }
        outcome = {"hold": "holding", "resume": "talking"}.get(word)
        for _ in range(20):
            # Told with the answer of the other end, which may be faster than this coroutine.
            self.asked[number] = outcome
            try:
                return await acts[word]()
            except baresip.StaleHandleError:
                raise
            except baresip.BaresipError as error:
                # The stack refuses for a moment, as while an ACK is on its way.
                del self.asked[number]
                refusal = error
                await asyncio.sleep(0.1)
        raise refusal


async def run(settings):
    """Works until standard input ends."""
    logging.basicConfig(
        filename=settings["log"], level=logging.DEBUG, format="%(asctime)s %(name)s %(message)s"
    )
    phone = Phone(settings)
    await phone.start()
    tell("ready")
    reader = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(reader)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    while line := await reader.readline():
        phone.begin(phone.do(json.loads(line)))


if __name__ == "__main__":
    asyncio.run(run(json.loads(sys.argv[1])))
