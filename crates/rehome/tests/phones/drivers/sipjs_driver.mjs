// A phone on SIP.js, over WebSocket, driven by lines of JSON (see common.py).
//
// Node.js has no WebRTC, so the phone negotiates plain RTP and sends no sound.

import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Inviter, Registerer, SessionState, UserAgent } from "sip.js";
import WebSocket from "ws";

globalThis.WebSocket = WebSocket;

const settings = JSON.parse(process.argv[2]);
const calls = [];
// What the phone shows, by the direction in the other end's SDP.
const SHOWN = { sendrecv: "talking", recvonly: "holding", sendonly: "held" };

const uri = (user) => UserAgent.makeURI(`sip:${user}@${settings.domain}`);
const status = ({ message }) => `${message.statusCode} ${message.reasonPhrase}`;

function tell(event, session, why) {
  console.log(JSON.stringify({ event, call: session && calls.indexOf(session) + 1, why }));
}

// What SIP.js asks for the SDP of one call.
class Media {
  version = 0;
  holds = false;
  remote = undefined;

  async getDescription() {
    const answer = this.remote === "sendonly" ? "recvonly" : "sendrecv";
    const lines = [
      "v=0",
      `o=- 1 ${++this.version} IN IP4 ${settings.address}`,
      "s=-",
      `c=IN IP4 ${settings.address}`,
      "t=0 0",
      "m=audio 20000 RTP/AVP 0",
      `a=${this.holds ? "sendonly" : answer}`,
    ];
    return { contentType: "application/sdp", body: `${lines.join("\r\n")}\r\n` };
  }

  async setDescription(sdp) {
    this.remote = sdp.match(/^a=(sendonly|recvonly|inactive)/m)?.[1] ?? "sendrecv";
  }

  hasDescription(contentType) {
    return contentType === "application/sdp";
  }

  close() {}
}

function showMedia(session) {
  const event = SHOWN[session.sessionDescriptionHandler.remote];
  if (event && event !== session.data) tell(event, session);
  session.data = event;
}

function add(session, event) {
  calls.push(session);
  tell(event, session);
  session.stateChange.addListener((state) => {
    if (state === SessionState.Terminated) tell("ended", session);
  });
  session.delegate = {
    onAck: () => showMedia(session),
    onRefer: (referral) => referral.accept().then(() => dial(referral.makeInviter())),
  };
}

function dial(inviter) {
  add(inviter, "calling");
  const onProgress = () => tell("ringing", inviter);
  return inviter.invite({ requestDelegate: { onProgress, onAccept: () => showMedia(inviter) } });
}

// The library rings, and ends a call that is replaced.
function onInvite(invitation) {
  add(invitation, "incoming");
  if (invitation.replacee) invitation.accept();
}

function hold(session, holds) {
  session.sessionDescriptionHandler.holds = holds;
  const onReject = (response) => tell("failed", session, status(response));
  return session.invite({ requestDelegate: { onAccept: () => showMedia(session), onReject } });
}

function refer(session, target) {
  const onNotify = async (notification) => {
    await notification.accept();
    const code = Number(notification.request.body.split(" ")[1]);
    if (code < 200) return;
    tell(code < 300 ? "transferred" : "refused", session, `${code}`);
    if (code < 300) await session.bye();
  };
  const onReject = (response) => tell("refused", session, status(response));
  return session.refer(target, { onNotify, requestDelegate: { onReject } });
}

const COMMANDS = {
  call: (_, { to }) => dial(new Inviter(agent, uri(to))),
  answer: (call) => call.accept(),
  refuse: (call) => call.reject({ statusCode: 486 }),
  "hang up": (call) => (call.state === SessionState.Established ? call.bye() : call.cancel()),
  hold: (call) => hold(call, true),
  resume: (call) => hold(call, false),
  transfer: (call, { to }) => refer(call, uri(to)),
  connect: (call, command) => refer(call, calls[command.with - 1]),
};

const agent = new UserAgent({
  uri: uri(settings.user),
  authorizationPassword: settings.password,
  // The default of 5 s is too short for a busy machine.
  transportOptions: { server: settings.edges[0], connectionTimeout: 60 },
  sessionDescriptionHandlerFactory: () => new Media(),
  sipExtensionReplaces: "Supported",
  delegate: { onInvite },
  logBuiltinEnabled: false,
  logConnector: (_level, _category, _label, text) => appendFileSync(settings.log, `${text}\n`),
});
await agent.start();
tell("ready");
await new Registerer(agent).register({
  requestDelegate: {
    onAccept: () => tell("registered"),
    onReject: (response) => tell("rejected", undefined, status(response)),
  },
});
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const call = calls[command.call - 1];
  COMMANDS[command.do](call, command).catch((error) => tell("failed", call, `${error}`));
}
process.exit(0);
