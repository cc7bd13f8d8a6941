"""A bot on Pipecat's own transport, provider detection and Twilio serializer. Its voice is a tone."""

import array
import asyncio

import uvicorn
from bot_manners import HERTZ, PORT, hand_over, hear, hum
from fastapi import FastAPI, WebSocket
from pipecat.frames import frames
from pipecat.pipeline.pipeline import Pipeline
from pipecat.pipeline.runner import PipelineRunner
from pipecat.pipeline.task import PipelineParams, PipelineTask
from pipecat.processors.frame_processor import FrameDirection, FrameProcessor
from pipecat.runner.utils import parse_telephony_websocket
from pipecat.serializers.twilio import TwilioFrameSerializer
from pipecat.transports.websocket.fastapi import FastAPIWebsocketParams, FastAPIWebsocketTransport

app = FastAPI()


class Mind(FrameProcessor):
    def __init__(self, call: str) -> None:
        super().__init__()
        self.call = call

    async def say(self, hertz: int) -> None:
        audio = array.array("h", hum(hertz)).tobytes()
        for _ in range(100):
            await self.push_frame(frames.TTSAudioRawFrame(audio, 8000, 1))

    async def process_frame(self, frame: frames.Frame, direction: FrameDirection) -> None:
        await super().process_frame(frame, direction)
        await self.push_frame(frame, direction)
        if isinstance(frame, frames.StartFrame):
            await self.say(HERTZ)
        elif isinstance(frame, frames.InputAudioRawFrame):
            hear([sample >= 0 for sample in array.array("h", frame.audio)])
        elif isinstance(frame, frames.InputDTMFFrame) and frame.button.value == "1":
            await self.broadcast_interruption()
            # An interruption also drops what is queued right behind it.
            asyncio.get_running_loop().call_later(0.2, self.create_task, self.say(HERTZ + 200))
        elif isinstance(frame, frames.InputDTMFFrame):
            await asyncio.to_thread(hand_over, self.call)


@app.websocket("/")
async def serve(socket: WebSocket) -> None:
    await socket.accept()
    provider, call = await parse_telephony_websocket(socket)
    assert provider == "twilio"
    print(f"{call['body']['from_number']} begins, resumed {call['body']['resumed']}")
    # To hang up, the serializer would call Twilio's REST API.
    offline = TwilioFrameSerializer.InputParams(auto_hang_up=False)
    serializer = TwilioFrameSerializer(call["stream_id"], call["call_id"], params=offline)
    both = FastAPIWebsocketParams(
        audio_in_enabled=True, audio_out_enabled=True, serializer=serializer
    )
    transport = FastAPIWebsocketTransport(socket, both)
    pipeline = Pipeline([transport.input(), Mind(call["call_id"]), transport.output()])
    rates = PipelineParams(audio_in_sample_rate=8000, audio_out_sample_rate=8000)
    await PipelineRunner(handle_sigint=False).run(PipelineTask(pipeline, params=rates))


uvicorn.run(app, port=PORT, timeout_graceful_shutdown=1)
