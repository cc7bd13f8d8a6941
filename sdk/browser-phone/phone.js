// A phone for one call at a time, on JsSIP. When its edge is lost, it logs in at the next one, and
// the call goes on. It stores nothing. docs/guide/phones.md says what the server needs.

const { UA, WebSocketInterface } = JsSIP;
// No STUN server is needed: the relay answers to the address that the sound comes from.
const SOUND = { mediaConstraints: { audio: true, video: false } };
const CONTROLS = ["account", "dial", "keys", "answer", "hold", "resume", "hang-up"];

const element = (id) => document.getElementById(id);
let agent;
let call;

// Names and reasons come from other people, so they are only ever shown as text.
function say(id, text) {
  element(id).textContent = text;
}

function offer(...controls) {
  for (const id of CONTROLS) element(id).hidden = !controls.includes(id);
}

function reason({ cause, message, response = message }) {
  return response?.status_code ? `${response.status_code} ${response.reason_phrase}` : cause;
}

// An edge that loses power closes no connection, and a browser would not notice that for minutes.
// So this socket sends keep-alives, and gives up after 10 s without an answer (RFC 5626 §4.4.1).
function watchedSocket(url) {
  const inner = new WebSocketInterface(url);
  let timer;
  let unanswered;
  const socket = {
    url,
    via_transport: inner.via_transport,
    sip_uri: inner.sip_uri,
    send: (message) => inner.send(message),
    connect() {
      unanswered = 0;
      timer = setInterval(() => {
        unanswered += 1;
        if (unanswered > 2) inner.ondisconnect(true);
        else inner.send("\r\n\r\n");
      }, 5000);
      inner.connect();
    },
    disconnect() {
      clearInterval(timer);
      inner.disconnect();
    },
  };
  inner.onconnect = () => socket.onconnect();
  inner.ondata = (data) => {
    unanswered = 0;
    socket.ondata(data);
  };
  inner.ondisconnect = (...why) => {
    socket.disconnect();
    socket.ondisconnect(...why);
  };
  return socket;
}

function logIn() {
  agent?.removeAllListeners().stop();
  const edges = element("edges").value.trim().split(/\s+/);
  agent = new UA({
    uri: `sip:${element("address").value}`,
    password: element("password").value,
    // JsSIP takes the heaviest socket that has not failed.
    sockets: edges.map((url, place) => ({
      socket: watchedSocket(url),
      weight: edges.length - place,
    })),
    // In seconds. Requests for this phone wait only a short time for it to come back.
    connection_recovery_min_interval: 1,
    connection_recovery_max_interval: 4,
  });
  let edge;
  agent.on("connecting", ({ socket }) => {
    edge = socket.url;
    say("line", `Connecting to ${edge}…`);
  });
  agent.on("disconnected", () => say("line", `No connection to ${edge}. Trying again…`));
  agent.on("registered", () => {
    say("line", `Logged in as ${agent.configuration.uri.user} at ${edge}.`);
    if (!call) offer("dial");
  });
  agent.on("registrationFailed", (event) => {
    say("line", `Not logged in: ${reason(event)}.`);
    if (!call) offer("account");
    // JsSIP does not try again by itself, not even while one site takes over from another.
    const status = event.response?.status_code ?? 500;
    if (status >= 500) setTimeout(() => agent.isConnected() && agent.register(), 2000);
  });
  agent.on("newRTCSession", ({ session }) => {
    if (call) session.terminate({ status_code: 486 });
    else follow(session);
  });
  agent.start();
}

function follow(session) {
  call = session;
  const name = call.remote_identity.display_name || call.remote_identity.uri.user;
  if (call.direction === "incoming") {
    say("call", `Call from ${name}.`);
    offer("answer", "hang-up");
    call.on("peerconnection", ({ peerconnection }) => play(peerconnection));
  } else {
    say("call", `Calling ${name}…`);
    offer("hang-up");
    play(call.connection);
    call.on("progress", () => say("call", `Ringing at ${name}…`));
  }
  // The relay needs none of the browser's addresses, so there is no reason to wait for all of them.
  call.on("icecandidate", ({ ready }) => ready());
  const show = () => {
    const { local, remote } = session.isOnHold();
    say("call", `${local ? "Holding" : remote ? "Held by" : "Talking to"} ${name}.`);
    offer("keys", local ? "resume" : "hold", "hang-up");
  };
  call.on("confirmed", show);
  // A change of our own is shown once the other side has agreed to it.
  element("hold").onclick = () => session.hold({}, show);
  element("resume").onclick = () => session.unhold({}, show);
  for (const change of ["hold", "unhold"]) {
    call.on(change, ({ originator }) => originator === "remote" && show());
  }
  call.on("ended", end).on("failed", end);
}

function play(connection) {
  connection.addEventListener("track", ({ track }) => {
    element("speaker").srcObject = new MediaStream([track]);
  });
}

function end(event) {
  call = undefined;
  say("call", `The call has ended: ${reason(event)}.`);
  offer("dial");
}

// JsSIP throws when an address cannot be read.
function onSubmit(form, status, act) {
  element(form).onsubmit = (event) => {
    event.preventDefault();
    try {
      act();
    } catch (error) {
      say(status, `That did not work: ${error.message}`);
    }
  };
}

onSubmit("account", "line", logIn);
onSubmit("dial", "call", () => agent.call(element("number").value.replace(/\s/g, ""), SOUND));
element("answer").onclick = () => {
  offer("hang-up");
  call.answer(SOUND);
};
element("hang-up").onclick = () => call.terminate();
for (const key of "123456789*0#") {
  const button = element("keys").appendChild(document.createElement("button"));
  button.textContent = key;
  button.onclick = () => call.sendDTMF(key, { transportType: "RFC2833" });
}
window.addEventListener("pagehide", () => agent?.stop());
say("line", "Log in to make and take calls.");
offer("account");
